/*
 * The port for metrics, on loopback.
 */
#include "client/gateway/gateway_exporter.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <unistd.h>

enum { BODY_SIZE = 8 << 20 }; /* More than a socket takes at once. */

static struct sockaddr_in address = {.sin_family = AF_INET};
static struct gateway_exporter_config config = {.host = "127.0.0.1"};
static struct gateway_exporter *exporter;
static int reserved;

static void write_body(void *ctx, struct bytes *out)
{
    (void)ctx;
    memset(bytes_add(out, BODY_SIZE), 'x', BODY_SIZE);
}

/* A socket that is bound but does not listen keeps the port from other tests. */
static void start(void)
{
    socklen_t size = sizeof address;
    int on = 1;

    reserved = socket(AF_INET, SOCK_STREAM, 0);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    cr_assert_eq(setsockopt(reserved, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    cr_assert_eq(bind(reserved, (struct sockaddr *)&address, size), 0);
    cr_assert_eq(getsockname(reserved, (struct sockaddr *)&address, &size), 0);
    config.port = ntohs(address.sin_port);
    cr_assert_eq(gateway_exporter_start(&config, write_body, NULL, &exporter), ERR_OK);
}

static void stop(void)
{
    gateway_exporter_stop(exporter);
    (void)close(reserved);
}

TestSuite(gateway_exporter, .init = start, .fini = stop);

static int send_text(const char *text)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    cr_assert_eq(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    cr_assert_eq(send(fd, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
    return fd;
}

/* Read until the end, and close. Returns the number of bytes. */
static size_t drain(int fd)
{
    static char piece[65536];
    size_t total = 0;

    for (ssize_t size; (size = recv(fd, piece, sizeof piece, 0)) > 0;)
        total += (size_t)size;
    (void)close(fd);
    return total;
}

Test(gateway_exporter, a_client_that_does_not_read_holds_up_no_other)
{
    int stalled = send_text("GET /metrics HTTP/1.1\r\n\r\n");
    int split = send_text("GET /metrics?a=b HTTP/1.1\r\n");

    cr_assert_gt(drain(send_text("GET /metrics HTTP/1.0\n\n")), BODY_SIZE);
    cr_assert_eq(send(split, "\r\n", 2, MSG_NOSIGNAL), 2);
    cr_assert_gt(drain(split), BODY_SIZE);
    (void)close(stalled);
}

Test(gateway_exporter, other_and_endless_requests_get_no_metrics)
{
    static char endless[9000];

    memset(endless, 'a', sizeof endless - 1);
    cr_assert_eq(drain(send_text(endless)), 0);
    cr_assert_lt(drain(send_text("POST /metrics HTTP/1.1\r\n\r\n")), 1000);
}

Test(gateway_exporter, a_port_in_use_is_an_error_that_names_the_setting)
{
    struct gateway_exporter *second;

    cr_assert_eq(gateway_exporter_start(&config, write_body, NULL, &second), ERR_IO);
    cr_assert_not_null(strstr(err_detail(), "metrics.port"));
}
