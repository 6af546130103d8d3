/*
 * Decodes untrusted bytes as a response about marks, as saved marks, and as a log entry with the
 * request in it. A shard must be able to save and reload whatever it accepts.
 */
#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/mark_status.h"
#include "storage/base/buf.h"
#include "storage/base/check.h"
#include "storage/snapshot/marks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void show(const struct bytes *list)
{
    struct mark_statuses sums;
    struct bytes text = {0};
    json_t *uplinks;

    CHECK(mark_status_sum(list, 1, 0, &sums));
    uplinks = mark_status_json(&sums);
    CHECK(uplinks != NULL);
    mark_status_metrics(&sums, &text);
    free(sums.items);
    bytes_fini(&text);
    json_decref(uplinks);
}

static void save_and_show(struct marks *marks)
{
    struct bytes bytes = {0};
    struct mark_response response = {0};

    marks_encode(marks, &bytes);
    CHECK(marks_check(bytes.data, bytes.size) == ERR_OK);
    bytes_clear(&bytes);
    mark_request_put_response(&response, &bytes);
    for (uint32_t i = 0; i < marks->count; i++)
        mark_request_put_item(&(struct mark_item){.mark = marks->items[i].mark}, &bytes);
    CHECK(mark_request_get_response(bytes.data, bytes.size, &response) == ERR_OK);
    show(&bytes);
    bytes_fini(&bytes);
    marks_fini(marks);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = {0};
    struct marks marks = {0};
    struct mark_request request;
    struct buf *entry;
    int64_t time_ns;

    bytes_put(&input, data, size);
    show(&input);
    if (marks_check(data, size) == ERR_OK) {
        CHECK(marks_load(&marks, &input) == ERR_OK);
        save_and_show(&marks);
    }
    entry = buf_from(&input);
    CHECK(entry != NULL);
    if (mark_request_read_entry(entry, &request, &time_ns) == ERR_OK && request.op == MARK_SET) {
        CHECK(marks_change(&marks, &request, 1, time_ns) == ERR_OK);
        CHECK(marks_check_request(&marks, &request, 1) == MARKS_SAME);
        save_and_show(&marks);
    }
    buf_unref(entry);
    bytes_fini(&input);
    return 0;
}
