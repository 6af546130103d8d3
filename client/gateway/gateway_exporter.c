#include "client/gateway/gateway_exporter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "storage/base/clk.h"
#include "storage/base/thread.h"

enum {
    DEFAULT_PORT = 7404,
    CLIENTS_MAX = 16,
    REQUEST_MAX = 8192,
    CLIENT_MS = 10000,
    POLL_MS = 1000,
    NO_DESCRIPTOR_MS = 100, /* The pause while accept() fails. */
};

struct client {
    int fd; /* It is -1 if the slot is free. */
    uint64_t since_ms;
    size_t received, sent;
    char request[REQUEST_MAX + 1];
    struct bytes response; /* Empty until the request is complete. */
};

struct gateway_exporter {
    gateway_exporter_fn write;
    void *ctx;
    int listener, stop; /* The second is an eventfd. */
    struct thread thread;
    struct client clients[CLIENTS_MAX]; /* For the thread alone. */
};

void gateway_exporter_read(struct yaml_value section, struct gateway_exporter_config *ret_config)
{
    struct yaml_value host = yaml_config_get(section, "host");
    struct in6_addr address;

    *ret_config = (struct gateway_exporter_config){.host = yaml_config_text(host, "127.0.0.1")};
    if (!yaml_config_has(section))
        return;
    yaml_config_keys(section, "host, port");
    ret_config->port =
        (uint16_t)yaml_config_int(yaml_config_get(section, "port"), 1, UINT16_MAX, DEFAULT_PORT);
    if (inet_pton(AF_INET, ret_config->host, &address) != 1 &&
        inet_pton(AF_INET6, ret_config->host, &address) != 1)
        yaml_config_fail(host, "expected an IP address, such as 10.0.0.1 or \"::\"");
}

/* ---- Clients ------------------------------------------------------------------------------- */

static void close_client(struct client *client)
{
    if (client->fd >= 0)
        (void)close(client->fd);
    bytes_fini(&client->response);
    *client = (struct client){.fd = -1};
}

static void accept_client(struct gateway_exporter *exporter)
{
    int fd = accept4(exporter->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    struct client *oldest = exporter->clients;

    if (fd < 0) {
        (void)poll(NULL, 0, NO_DESCRIPTOR_MS);
        return;
    }
    for (struct client *client = oldest; client < exporter->clients + CLIENTS_MAX; client++)
        oldest = client->since_ms < oldest->since_ms ? client : oldest;
    close_client(oldest);
    oldest->fd = fd;
    oldest->since_ms = clk_coarse_ms();
}

static void respond(struct gateway_exporter *exporter, struct client *client)
{
    static const char wanted[] = "GET /metrics";
    bool found = strncmp(client->request, wanted, sizeof wanted - 1) == 0 &&
                 strchr(" ?", client->request[sizeof wanted - 1]) != NULL;
    struct bytes body = {0};
    char head[160];

    if (found)
        exporter->write(exporter->ctx, &body);
    else
        bytes_put_text(&body, "millrace-gateway serves only GET /metrics\n");
    (void)snprintf(head, sizeof head,
                   "HTTP/1.1 %s\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\n"
                   "Content-Length: %zu\r\nConnection: close\r\n\r\n",
                   found ? "200 OK" : "404 Not Found", body.size);
    bytes_put_text(&client->response, head);
    bytes_put(&client->response, body.data, body.size);
    client->response.failed |= body.failed;
    bytes_fini(&body);
}

/* Read or write what the socket takes. Returns false once the connection is finished. */
static bool serve(struct gateway_exporter *exporter, struct client *client)
{
    bool reads = client->response.size == 0;
    ssize_t size = reads ? recv(client->fd, client->request + client->received,
                                REQUEST_MAX - client->received, 0)
                         : send(client->fd, client->response.data + client->sent,
                                client->response.size - client->sent, MSG_NOSIGNAL);

    if (size <= 0)
        return size < 0 && (errno == EAGAIN || errno == EINTR);
    if (!reads) {
        client->sent += (size_t)size;
        return client->sent < client->response.size;
    }
    client->received += (size_t)size;
    if (strstr(client->request, "\r\n\r\n") == NULL && strstr(client->request, "\n\n") == NULL)
        return client->received < REQUEST_MAX;
    respond(exporter, client);
    return !client->response.failed;
}

static void run(void *arg)
{
    struct gateway_exporter *exporter = arg;
    struct pollfd ready[CLIENTS_MAX + 2] = {[CLIENTS_MAX] = {exporter->listener, POLLIN, 0},
                                            [CLIENTS_MAX + 1] = {exporter->stop, POLLIN, 0}};

    while (ready[CLIENTS_MAX + 1].revents == 0) {
        for (int i = 0; i < CLIENTS_MAX; i++) {
            const struct client *client = &exporter->clients[i];

            ready[i] = (struct pollfd){client->fd, client->response.size > 0 ? POLLOUT : POLLIN, 0};
        }
        if (poll(ready, CLIENTS_MAX + 2, POLL_MS) < 0)
            continue;
        for (int i = 0; i < CLIENTS_MAX; i++) {
            struct client *client = &exporter->clients[i];

            if (client->fd >= 0 && (clk_coarse_ms() - client->since_ms > CLIENT_MS ||
                                    (ready[i].revents != 0 && !serve(exporter, client))))
                close_client(client);
        }
        if (ready[CLIENTS_MAX].revents != 0)
            accept_client(exporter);
    }
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static enum err open_port(struct gateway_exporter *exporter,
                          const struct gateway_exporter_config *config)
{
    struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV,
                             .ai_socktype = SOCK_STREAM},
                    *address;
    enum err err = ERR_OK;
    char port[8];
    int on = 1;

    (void)snprintf(port, sizeof port, "%u", config->port);
    if (getaddrinfo(config->host, port, &hints, &address) != 0)
        return err_set(ERR_IO, "cannot use metrics.host %s", config->host);
    exporter->listener = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (exporter->listener < 0 ||
        setsockopt(exporter->listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(exporter->listener, address->ai_addr, address->ai_addrlen) != 0 ||
        listen(exporter->listener, CLIENTS_MAX) != 0)
        err = err_set(ERR_IO,
                      "cannot listen on TCP port %s of %s: %s; check metrics.host and metrics.port",
                      port, config->host, strerror(errno));
    freeaddrinfo(address);
    return err;
}

static void free_exporter(struct gateway_exporter *exporter)
{
    for (int i = 0; i < CLIENTS_MAX; i++)
        close_client(&exporter->clients[i]);
    if (exporter->listener >= 0)
        (void)close(exporter->listener);
    if (exporter->stop >= 0)
        (void)close(exporter->stop);
    free(exporter);
}

enum err gateway_exporter_start(const struct gateway_exporter_config *config,
                                gateway_exporter_fn write, void *ctx,
                                struct gateway_exporter **ret_exporter)
{
    struct gateway_exporter *exporter;
    enum err err;

    *ret_exporter = NULL;
    if (config->port == 0)
        return ERR_OK;
    exporter = calloc(1, sizeof *exporter);
    if (exporter == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to serve metrics");
    exporter->write = write;
    exporter->ctx = ctx;
    exporter->listener = -1;
    exporter->stop = eventfd(0, EFD_CLOEXEC);
    for (int i = 0; i < CLIENTS_MAX; i++)
        exporter->clients[i].fd = -1;
    err = exporter->stop < 0 ? err_set(ERR_IO, "cannot serve metrics: %s", strerror(errno))
                             : open_port(exporter, config);
    if (err == ERR_OK)
        err = thread_start(&exporter->thread, "metrics", 0, run, exporter);
    if (err != ERR_OK) {
        free_exporter(exporter);
        return err;
    }
    *ret_exporter = exporter;
    return ERR_OK;
}

void gateway_exporter_stop(struct gateway_exporter *exporter)
{
    if (exporter == NULL)
        return;
    (void)eventfd_write(exporter->stop, 1);
    thread_join(&exporter->thread);
    free_exporter(exporter);
}
