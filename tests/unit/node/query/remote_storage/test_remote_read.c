#include "node/query/remote_storage/remote_read.h"

#include <criterion/criterion.h>

Test(remote_read, a_truncated_request_is_rejected)
{
    static const struct metric_scope scope = {.database = "d", .plain_tables = ""};
    /* This is valid Snappy, but its query announces five bytes and has none. */
    struct slice body = slice_from_text("\x02\x04\x0a\x05");
    struct job *job = NULL;
    uint64_t bytes;
    bool streamed;

    cr_assert_eq(remote_read_new(&scope, body, &streamed, &bytes, &job), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "not a Prometheus ReadRequest"), "%s", err_detail());
    cr_assert_null(job);
}
