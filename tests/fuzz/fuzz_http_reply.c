/*
 * Parses arbitrary bytes as the body of a line protocol server's response. An error must never be
 * read as an acknowledgment. The excerpt that is quoted from it must be printable, and must not
 * contain the secret.
 */
#include "client/uplink/target/http/http_reply.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice body = {(const char *)data, size}, secret = slice_from_text("secret");
    char quoted[64];

    CHECK(http_reply_read(400, false, NULL, body).kind != HTTP_REPLY_STORED);
    CHECK((http_reply_read(200, false, NULL, body).kind == HTTP_REPLY_STORED) == (size == 0));
    http_reply_quote(body, &secret, 1, quoted, sizeof quoted);
    CHECK(strstr(quoted, "secret") == NULL);
    for (const char *at = quoted; *at != '\0'; at++)
        CHECK(*at >= ' ' && *at <= '~');
    return 0;
}
