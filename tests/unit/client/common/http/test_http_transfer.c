/* What the HTTP client makes of responses. The test is the server. tests/integration has TLS and
 * proxies, in test_webhooks.py, test_uplink_http.py and test_scrape.py. */
#include "client/common/http/http_transfer.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <netdb.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct {
    bool is_done, is_cut;
    struct err_note result;
    int status;
    char request[512], body[16], type[16];
} seen;

static void done(void *ctx, enum err err, const struct http_transfer_response *response)
{
    struct slice type = http_headers_find(response->head, "Content-Type");

    (void)ctx;
    err_save(&seen.result, err);
    seen.is_done = true;
    seen.is_cut = response->is_cut;
    seen.status = response->status;
    memcpy(seen.body, response->body.data, response->body.size);
    memcpy(seen.type, type.data, type.size);
}

/* Post to a server that reads the request, writes `response` and hangs up. */
static enum err exchange(const char *response)
{
    static const struct http_transfer_ops ops = {.done = done};
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), fd = -1;
    socklen_t size = sizeof address;
    struct http_transfer_pool *pool;
    struct http_transfer *transfer;
    char url[32];

    memset(&seen, 0, sizeof seen);
    (void)signal(SIGPIPE, SIG_IGN);
    cr_assert(bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 1) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    (void)snprintf(url, sizeof url, "http://127.0.0.1:%u", ntohs(address.sin_port));
    cr_assert_eq(setenv("http_proxy", url, 1), 0); /* A request to a proxy would have the URL. */
    cr_assert(unsetenv("no_proxy") == 0 && unsetenv("NO_PROXY") == 0);
    cr_assert_eq(http_transfer_pool_new(1, &pool), ERR_OK, "%s", err_detail());
    cr_assert_eq(
        http_transfer_start(pool,
                            &(struct http_transfer_request){.ops = &ops,
                                                            .url = url,
                                                            .headers = slice_from_text("A: 1\r\n"),
                                                            .is_post = true,
                                                            .body = slice_from_text("end"),
                                                            .user = "me",
                                                            .password = "secret",
                                                            .body_max = 8},
                            &transfer),
        ERR_OK);
    while (!text_has_suffix(seen.request, "\r\n\r\nend")) {
        size_t used = strlen(seen.request);

        http_transfer_run(pool, 1);
        cr_assert_not(seen.is_done, "%s", seen.result.detail);
        if (fd >= 0 || (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0)
            (void)recv(fd, seen.request + used, sizeof seen.request - 1 - used, 0);
    }
    cr_assert_eq(write(fd, response, strlen(response)), (ssize_t)strlen(response));
    cr_assert(close(fd) == 0 && close(listener) == 0);
    while (!seen.is_done)
        http_transfer_run(pool, 100);
    http_transfer_pool_free(pool);
    return seen.result.code;
}

#define OK      "HTTP/1.1 200 OK\r\n"
#define CHUNKED OK "Transfer-Encoding: chunked\r\n\r\n"

Test(http_transfer, a_request_has_its_credentials_and_ignores_the_proxy_variables)
{
    cr_assert_eq(exchange("HTTP/1.1 204 \r\n\r\n"), ERR_OK);
    cr_assert(text_starts_with(seen.request, "POST / HTTP/1.1\r\n"), "%s", seen.request);
    cr_assert_not_null(strstr(seen.request, "\r\nAuthorization: Basic bWU6c2VjcmV0\r\n"));
    cr_assert(strstr(seen.request, "\r\nA: 1\r\n") && !strstr(seen.request, "Content-Type"));
}

Test(http_transfer, a_response_is_read_whole_however_it_is_framed)
{
    static const char *const responses[] = {
        OK "Content-Length: 3\r\n\r\nabc",
        OK "\r\nabc",
        "HTTP/1.0 200 OK\n\nabc",
        CHUNKED "1\r\na\r\n00000002\r\nbc\r\n0\r\nContent-Type: trailer\r\n\r\n",
        "HTTP/1.1 100 \r\n\r\nHTTP/1.1 103 \r\nContent-Type: early\r\n\r\n" OK "\r\nabc",
    };

    for (size_t i = 0; i < sizeof responses / sizeof *responses; i++) {
        cr_assert_eq(exchange(responses[i]), ERR_OK, "%zu: %s", i, seen.result.detail);
        cr_assert(seen.status == 200 && !seen.is_cut && seen.type[0] == '\0', "%zu", i);
        cr_assert_str_eq(seen.body, "abc");
    }
}

Test(http_transfer, an_incomplete_or_oversized_response_is_an_error)
{
    static const char *const headless[] = {"", "HTTP/1.1 20", "SSH-2.0-OpenSSH\r\n",
                                           "HTTP/1.1 100 \r\n\r\n",
                                           "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n"};

    for (size_t i = 0; i < sizeof headless / sizeof *headless; i++)
        cr_assert(exchange(headless[i]) == ERR_IO && seen.status == 0, "%s", headless[i]);
    cr_assert(exchange(OK "Content-Length: 6\r\n\r\n") == ERR_IO && seen.is_cut);
    cr_assert(exchange(CHUNKED "1\r\na\r\n") == ERR_IO && seen.is_cut && seen.status == 200);
    cr_assert(exchange(OK "\r\n123456789") == ERR_TOO_LARGE && seen.status == 200);
    cr_assert_str_eq(seen.body, "12345678");
}

static atomic_uint lookups, released; /* How many have begun, and how many of those may end. */

/* Every name leads to loopback. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    void *symbol = dlsym(RTLD_NEXT, "getaddrinfo");
    __typeof__(getaddrinfo) *real;

    (void)name;
    memcpy(&real, &symbol, sizeof real);
    for (unsigned number = ++lookups; number > released;)
        (void)usleep(1000);
    return real("127.0.0.1", service, req, pai);
}

Test(http_transfer, a_late_lookup_is_named_and_serves_a_later_transfer, .timeout = 60)
{
    static const struct http_transfer_ops ops = {.done = done};
    const struct http_transfer_request request = {
        .ops = &ops, .url = "http://plc.test:1/", .timeout_ms = 20};
    struct http_transfer_pool *pool;
    struct http_transfer *transfer;

    cr_assert_eq(http_transfer_pool_new(1, &pool), ERR_OK);
    /* A transfer's own lookup hangs, so only the cache can lead to the closed port. */
    for (bool is_first = true; strstr(seen.result.detail, "refused") == NULL; is_first = false) {
        seen.is_done = false;
        cr_assert_eq(http_transfer_start(pool, &request, &transfer), ERR_OK);
        while (!seen.is_done)
            http_transfer_run(pool, 10);
        cr_assert(!is_first || strstr(seen.result.detail, "during the DNS lookup"), "%s",
                  seen.result.detail);
        released = lookups;
    }
    released = UINT32_MAX;
    http_transfer_pool_free(pool);
}
