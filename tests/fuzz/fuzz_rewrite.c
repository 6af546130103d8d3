/*
 * Decodes untrusted bytes as the progress of a rewrite, a cursor, a history, and a scale.
 * Whatever is accepted must survive a round trip.
 */
#include <stdlib.h>

#include "client/cli/rewrite/rewrite_record.h"
#include "client/cli/rewrite/rewrite_scale.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_scale(struct slice input)
{
    char *text = strndup(input.data, input.size);
    uint64_t bits = key_hash(input.data, input.size), result;
    struct rewrite_scale scale;

    CHECK(text != NULL);
    for (enum field_type type = FIELD_FLOAT;
         type < FIELD_TYPE_END && rewrite_scale_parse(text, &scale) == ERR_OK; type++)
        (void)rewrite_scale_apply(&scale, type, bits, rewrite_scale_type(&scale, type), &result);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = {size > 0 ? (const char *)data : "", size};
    struct rewrite_progress progress;
    struct rewrite_cursor cursor;
    struct rewrite_entry entry;
    struct reader history;
    struct bytes out = {0};

    if (rewrite_record_get_progress(input, &progress) == ERR_OK) {
        rewrite_record_put_progress(&progress, &out);
        CHECK(rewrite_record_get_progress(bytes_text(&out), &progress) == ERR_OK);
    }
    bytes_clear(&out);
    if (rewrite_record_get_cursor(input, &cursor)) {
        rewrite_record_put_cursor(&cursor, &out);
        CHECK(slice_equal(bytes_text(&out), input));
    }
    bytes_clear(&out);
    if (rewrite_record_get_history(input, &history) == ERR_OK) {
        rewrite_record_put_history(history, NULL, &out);
        CHECK(rewrite_record_get_history(bytes_text(&out), &history) == ERR_OK);
        while (rewrite_record_next(&history, &entry))
            (void)rewrite_record_overlaps(&entry, &entry);
    }
    bytes_fini(&out);
    try_scale(input);
    return 0;
}
