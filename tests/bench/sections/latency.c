/*
 * Times small requests, one at a time. latency.py compiles this program, and gives it one turn on
 * each line of its input. The response to a line is a line of durations in nanoseconds.
 *
 *     latency FOLDER [CA_FILE TOKEN]
 *     KIND COUNT NODES HTTP_PORT          NODES: the native addresses; all ports are on loopback
 *
 * Each turn has a new connection, since the cost depends on the worker that accepts it. A wrong
 * response ends the program.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdalign.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/millrace_arrow.h"
#include "client/millrace_messages.h"

enum { WARM_UP = 20, COUNT_MAX = 10000, ECHO_BYTES = 128, PAGE = 4096, PAGES = 256 };

#define LATEST         4.25 /* The newest value of pump 7, as latency.py writes it. */
#define LATEST_IN_JSON "4.25"

struct client {
    struct millrace_login login;
    SSL_CTX *tls; /* NULL: connections are not encrypted. */
    int echo, file;
    uint64_t pages_written;
    int64_t row_ns;
    /* Each turn has at most one of these. */
    BIO *http;
    struct millrace *queries;
    struct millrace_messages *messages;
};

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    (void)fprintf(stderr, "latency: %s\n", what);
    exit(1);
}

static void succeed(enum millrace_code code)
{
    if (code != MILLRACE_OK)
        require(false, millrace_last_error(NULL));
}

static int64_t now_ns(clockid_t clock)
{
    struct timespec now;

    (void)clock_gettime(clock, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

static struct sockaddr_in loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int connect_to(struct sockaddr_in address)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;

    require(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 &&
                connect(fd, (struct sockaddr *)&address, sizeof address) == 0,
            "cannot connect");
    return fd;
}

/* ---- Floors -------------------------------------------------------------------------------- */

/* Return a connection to a child process that echoes it, and ends with it. */
static int start_echo(void)
{
    struct sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0), fd;
    char bytes[ECHO_BYTES];
    pid_t child;

    require(listener >= 0 && bind(listener, (struct sockaddr *)&address, size) == 0 &&
                listen(listener, 1) == 0 &&
                getsockname(listener, (struct sockaddr *)&address, &size) == 0,
            "cannot listen");
    child = fork();
    require(child >= 0, "cannot start the echo");
    if (child == 0) {
        fd = connect_to(address);
        while (recv(fd, bytes, sizeof bytes, MSG_WAITALL) == sizeof bytes)
            require(write(fd, bytes, sizeof bytes) == sizeof bytes, "cannot echo");
        _exit(0);
    }
    fd = accept(listener, NULL, NULL);
    require(fd >= 0 && close(listener) == 0, "cannot accept the echo");
    return fd;
}

static void echo(struct client *client)
{
    char bytes[ECHO_BYTES] = {0};

    require(write(client->echo, bytes, sizeof bytes) == sizeof bytes &&
                recv(client->echo, bytes, sizeof bytes, MSG_WAITALL) == sizeof bytes,
            "there is no echo");
}

static void sync_page(struct client *client)
{
    static alignas(PAGE) const char page[PAGE] = {1};
    off_t offset = (off_t)(client->pages_written++ % PAGES * PAGE);

    require(pwrite(client->file, page, PAGE, offset) == PAGE && fdatasync(client->file) == 0,
            "cannot write a page");
}

/* Like a node's log, the file is filled beforehand, so that a sync allocates no blocks. */
static void open_file(struct client *client, const char *folder)
{
    client->file = open(folder, O_TMPFILE | O_WRONLY | O_DIRECT, 0600);
    require(client->file >= 0, "cannot create a file for direct writes");
    for (int i = 0; i < PAGES; i++)
        sync_page(client);
}

/* ---- HTTP ---------------------------------------------------------------------------------- */

static void open_http(struct client *client, uint16_t port)
{
    client->http = BIO_new_socket(connect_to(loopback(port)), BIO_CLOSE);
    if (client->tls != NULL)
        client->http = BIO_push(BIO_new_ssl(client->tls, 1), client->http);
}

static bool is_complete(const char *response)
{
    const char *body = strstr(response, "\r\n\r\n"), *length = strstr(response, "Content-Length:");

    return body != NULL &&
           (length == NULL || strlen(body + 4) == strtoul(strchr(length, ':') + 1, NULL, 10));
}

static void post(struct client *client, const char *path, const char *body, const char *expected)
{
    const char *token = client->login.token;
    char text[4096];
    int size = snprintf(text, sizeof text,
                        "POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\n%s%s%sContent-Length: %zu\r\n"
                        "Content-Type: application/x-www-form-urlencoded\r\n\r\n%s",
                        path, *token != '\0' ? "Authorization: Token " : "", token,
                        *token != '\0' ? "\r\n" : "", strlen(body), body);

    require(BIO_write(client->http, text, size) == size, "cannot send a request");
    size = 0;
    do {
        int got = BIO_read(client->http, text + size, (int)sizeof text - 1 - size);

        require(got > 0, "the response is incomplete");
        size += got;
        text[size] = '\0';
    } while (!is_complete(text));
    require(strstr(text, expected) != NULL, text);
}

static void http_last(struct client *client)
{
    post(client, "/query?db=default", "q=SELECT+last(bar)+FROM+pump+WHERE+id='7'", LATEST_IN_JSON);
}

static void http_limit(struct client *client)
{
    post(client, "/query?db=default",
         "q=SELECT+bar+FROM+pump+WHERE+id='7'+ORDER+BY+time+DESC+LIMIT+1", LATEST_IN_JSON);
}

static void http_selector(struct client *client)
{
    post(client, "/api/v1/query", "query=pump_bar%7Bid=%227%22%7D", LATEST_IN_JSON);
}

static void http_write(struct client *client)
{
    char line[64];

    (void)snprintf(line, sizeof line, "valve,id=7 open=0.5 %" PRId64, ++client->row_ns);
    post(client, "/write?db=default", line, "HTTP/1.1 204 ");
}

/* ---- The library --------------------------------------------------------------------------- */

static void require_latest(const struct millrace_result *result)
{
    struct millrace_value value;

    require(millrace_result_rows(result) == 1 &&
                millrace_result_get(result, 0, millrace_result_columns(result) - 1, &value) &&
                value.as.f == LATEST,
            "the result is not the latest value");
}

static void library_query(struct client *client)
{
    const struct millrace_condition pump = {"id", "=", "7"};
    const struct millrace_query query = {
        .table = "pump", .where = &pump, .where_count = 1, .last = 1};
    struct millrace_result *result;

    succeed(millrace_query(client->queries, &query, &result));
    require_latest(result);
    millrace_result_free(result);
}

static void library_influxql(struct client *client)
{
    struct millrace_cursor *cursor;
    const struct millrace_result *part;

    succeed(millrace_influxql(client->queries, "SELECT last(bar) FROM pump WHERE id = '7'", NULL,
                              &cursor));
    succeed(millrace_cursor_next(cursor, &part));
    require_latest(part);
    require(millrace_cursor_next(cursor, &part) == MILLRACE_END, "the result does not end");
    millrace_cursor_close(cursor);
}

static void library_write(struct client *client)
{
    const struct millrace_tag valve = {"id", "7"};
    const struct millrace_value value = millrace_double("open", 0.5);
    const struct millrace_message row = {"valve", &valve, 1, &value, 1, ++client->row_ns};

    succeed(millrace_messages_write(client->messages, &row));
}

/* ---- Turns --------------------------------------------------------------------------------- */

static const struct kind {
    const char *name;
    enum { NOTHING, HTTP, QUERIES, MESSAGES } needs;
    void (*request)(struct client *client);
} kinds[] = {
    {"echo", NOTHING, echo},
    {"sync", NOTHING, sync_page},
    {"http-last", HTTP, http_last},
    {"http-limit", HTTP, http_limit},
    {"http-selector", HTTP, http_selector},
    {"http-write", HTTP, http_write},
    {"library-query", QUERIES, library_query},
    {"library-influxql", QUERIES, library_influxql},
    {"library-write", MESSAGES, library_write},
};

static const struct kind *find_kind(const char *name)
{
    size_t at = 0;

    while (strcmp(kinds[at].name, name) != 0)
        require(++at < sizeof kinds / sizeof *kinds, "there is no such kind of request");
    return &kinds[at];
}

static void time_requests(struct client *client, const struct kind *kind, unsigned long count)
{
    static int64_t durations_ns[COUNT_MAX];

    require(count <= COUNT_MAX, "the turn is too long");
    for (int i = 0; i < WARM_UP; i++)
        kind->request(client);
    for (unsigned long i = 0; i < count; i++) {
        int64_t began_ns = now_ns(CLOCK_MONOTONIC);

        kind->request(client);
        durations_ns[i] = now_ns(CLOCK_MONOTONIC) - began_ns;
    }
    for (unsigned long i = 0; i < count; i++)
        (void)printf("%" PRId64 " ", durations_ns[i]);
}

static void take_turn(struct client *client, const struct kind *kind, unsigned long count,
                      const char *nodes, uint16_t http_port)
{
    const struct millrace_options options = {.nodes = nodes};

    client->http = NULL;
    client->queries = NULL;
    client->messages = NULL;
    if (kind->needs == HTTP)
        open_http(client, http_port);
    else if (kind->needs == QUERIES)
        succeed(millrace_open_as(&options, &client->login, &client->queries));
    else if (kind->needs == MESSAGES)
        succeed(millrace_messages_open(&options, &client->login, &client->messages));
    time_requests(client, kind, count);
    BIO_free_all(client->http);
    succeed(millrace_close(client->queries));
    succeed(millrace_messages_close(client->messages));
    require(puts("") >= 0 && fflush(stdout) == 0, "cannot print");
}

int main(int argc, char **argv)
{
    struct client client = {.login = {sizeof client.login, "", "", "", ""},
                            .row_ns = now_ns(CLOCK_REALTIME)};
    char kind[32], count[16], nodes[256], port[8];

    require(argc == 2 || argc == 4, "usage: latency FOLDER [CA_FILE TOKEN]");
    client.echo = start_echo();
    open_file(&client, argv[1]);
    if (argc == 4) {
        client.login.tls_ca = argv[2];
        client.login.token = argv[3];
        client.tls = SSL_CTX_new(TLS_client_method());
        require(client.tls != NULL && SSL_CTX_load_verify_file(client.tls, argv[2]) == 1,
                "cannot read the CA's certificate");
        SSL_CTX_set_verify(client.tls, SSL_VERIFY_PEER, NULL);
        SSL_CTX_set_read_ahead(client.tls, 1); /* One system call reads a record with its header. */
    }
    while (scanf("%31s %15s %255s %7s", kind, count, nodes, port) == 4)
        take_turn(&client, find_kind(kind), strtoul(count, NULL, 10), nodes,
                  (uint16_t)strtoul(port, NULL, 10));
    SSL_CTX_free(client.tls);
    return 0;
}
