/*
 * Fuzzes OTLP metrics in JSON. The protobuf must stay within its bound, and must not depend on the
 * size of the steps.
 */
#include <stdlib.h>

#include "node/write/decode/otlp_json.h"
#include "tests/fuzz/series_walk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum err transcode(struct slice text, size_t step, struct bytes *out)
{
    char *scratch = memchr(text.data, '\\', text.size) != NULL ? malloc(text.size) : NULL;
    struct otlp_json json;
    enum err err;

    otlp_json_init(&json, text, scratch);
    while ((err = otlp_json_step(&json, step, out)) == ERR_OK)
        continue;
    free(scratch);
    CHECK(out->size <= text.size * OTLP_JSON_GROWTH);
    return err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct series_source source;
    struct slice text = {size > 0 ? (const char *)data : "", size};
    struct bytes whole = {0}, stepped = {0};
    enum err err = transcode(text, SIZE_MAX, &whole);

    CHECK(transcode(text, 1, &stepped) == err);
    CHECK(slice_equal(bytes_text(&whole), bytes_text(&stepped)));
    if (err == ERR_END && otlp_check(bytes_text(&whole)) == ERR_OK) {
        series_source_init_otlp(&source, bytes_text(&whole), "", "");
        series_walk(&source, NULL);
    }
    bytes_fini(&whole);
    bytes_fini(&stepped);
    return 0;
}
