/*
 * One start of a device without a clock. It stores its measurements, and then tries to deliver
 * all that its outbox holds. $MILLRACE_TOKEN is its token, if the site requires one.
 *
 *     with_sender FLASH_FILE HOST PORT DATABASE < pressures
 */
#include <netdb.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "../millrace_sender.h"
#include "host.h"

static bool send_all(void *socket, const void *data, size_t size)
{
    return send(*(int *)socket, data, size, MSG_NOSIGNAL) == (ssize_t)size;
}

static bool receive_all(void *socket, void *data, size_t size)
{
    return recv(*(int *)socket, data, size, MSG_WAITALL) == (ssize_t)size;
}

static void report(void *context, uint32_t code, const char *message)
{
    (void)context;
    fprintf(stderr, "error %u: %s\n", (unsigned)code, message);
}

static int connect_to(const char *host, const char *port)
{
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    struct timeval timeout = {.tv_sec = 30};
    int fd;

    if (getaddrinfo(host, port, &hints, &found) != 0)
        return -1;
    fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
                    connect(fd, found->ai_addr, found->ai_addrlen) != 0)) {
        close(fd);
        fd = -1;
    }
    freeaddrinfo(found);
    return fd;
}

static enum millrace_outbox_result deliver(struct millrace_sender *sender,
                                           struct millrace_outbox *box, const char *database)
{
    enum millrace_outbox_result result;

    result = millrace_sender_start(sender, database, getenv("MILLRACE_TOKEN"));
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_set_time(sender, box);
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_drain(sender, box);
    return result;
}

int main(int argc, char **argv)
{
    int fd;
    struct millrace_sender sender = {
        .context = &fd, .send = send_all, .receive = receive_all, .report = report};
    struct millrace_outbox box;
    bool measured, delivered;

    if (argc != 5) {
        fprintf(stderr, "usage: with_sender FLASH_FILE HOST PORT DATABASE < pressures\n");
        return 2;
    }
    if (!open_outbox(&box, argv[1]))
        return 1;
    measured = measure(&box);
    fd = connect_to(argv[2], argv[3]);
    delivered =
        succeeded("deliver", fd < 0 ? MILLRACE_OUTBOX_NETWORK : deliver(&sender, &box, argv[4]));
    printf("%u stored, %u rejected, %u refused, %u torn pages\n", (unsigned)sender.stored,
           (unsigned)sender.rejected, (unsigned)box.refused, (unsigned)box.torn_pages);
    return measured && delivered ? 0 : 1;
}
