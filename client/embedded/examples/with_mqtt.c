/*
 * One start of a device with a clock and an MQTT client, for which mosquitto_pub stands in.
 *
 *     with_mqtt FLASH_FILE HOST PORT < pressures
 */
#include <sys/wait.h>

#include "host.h"

/* Publish with QoS 1. Returns whether the PUBACK has arrived. */
static bool publish(const char *host, const char *port, const char *line)
{
    pid_t child = fork();
    int status;

    if (child == 0) {
        execlp("mosquitto_pub", "mosquitto_pub", "-h", host, "-p", port, "-q", "1", "-t", "pumps",
               "-m", line, (char *)NULL);
        perror("mosquitto_pub");
        _exit(1);
    }
    return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

static enum millrace_outbox_result deliver(struct millrace_outbox *box, const char *host,
                                           const char *port)
{
    enum millrace_outbox_result result;
    char line[MILLRACE_OUTBOX_LINE_SIZE];
    uint32_t id = 0;
    size_t size;

    while ((result = millrace_outbox_next(box, &id, line, &size)) == MILLRACE_OUTBOX_OK) {
        if (!publish(host, port, line))
            return MILLRACE_OUTBOX_NETWORK;
        /* If this fails, the row is only sent again, so the others need not wait. */
        succeeded("mark a row as delivered", millrace_outbox_pop(box, id));
    }
    return result == MILLRACE_OUTBOX_EMPTY ? MILLRACE_OUTBOX_OK : result;
}

int main(int argc, char **argv)
{
    struct millrace_outbox box;
    bool measured;

    if (argc != 4) {
        fprintf(stderr, "usage: with_mqtt FLASH_FILE HOST PORT < pressures\n");
        return 2;
    }
    if (!open_outbox(&box, argv[1]) ||
        !succeeded("set the time", millrace_outbox_set_time(&box, read_clock_ms(CLOCK_REALTIME))))
        return 1;
    measured = measure(&box);
    return succeeded("deliver", deliver(&box, argv[2], argv[3])) && measured ? 0 : 1;
}
