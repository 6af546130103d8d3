/*
 * A proxy's URL, and its reply. A login adds no line to a request, and it does not matter in which
 * pieces a reply arrives.
 */
#include "client/common/net/proxy.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_url(struct slice url)
{
    struct proxy proxy;
    struct bytes request = {0};
    size_t lines = 0;

    if (proxy_parse(url, &proxy) != ERR_OK)
        return;
    CHECK(proxy.port != 0);
    CHECK(proxy_put_request(&proxy, proxy.host, proxy.port, &request) == ERR_OK);
    for (size_t i = 0; i < request.size; i++)
        lines += request.data[i] == '\n';
    CHECK(lines == (proxy.login[0] != '\0' ? 5 : 4));
    bytes_fini(&request);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct proxy proxy;
    struct slice text = {(const char *)data, size};
    struct proxy_reply whole = {0}, pieces = {0};
    enum err err = ERR_END;
    size_t at = 0;

    check_url(text);
    while (err == ERR_END && at < size)
        err = proxy_take_reply(&pieces, &proxy, 1, (struct slice){text.data + at++, 1});
    CHECK(err != ERR_OK || pieces.status / 100 == 2);
    CHECK(proxy_take_reply(&whole, &proxy, 1, text) == (err == ERR_OK && at < size ? ERR_IO : err));
    return 0;
}
