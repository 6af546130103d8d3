/*
 * crowd_driver.c - any number of MQTT devices on loopback, for tests/clients/test_crowd.py.
 *
 *    crowd_driver NODE_PID
 *
 * For each line of its input, it prints one line: the command, its count, and the nanoseconds of
 * CPU time that the node has spent for each. It exits with 1 at the first surprise.
 *
 *    connect COUNT TOKEN   open so many more connections
 *    publish FIRST STEP    from device FIRST on, every STEPth publishes its number with QoS 1
 *    await-end COUNT -     wait until the node has closed the oldest COUNT
 *    count-open 0 -        count those that it has not closed
 */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

enum { DEVICES_MAX = 4000000, AT_ONCE = 500, PORTS = 20000, FIRST_PORT = 10000, MQTT_PORT = 1883 };
enum { CONNECT = 0x10, CONNACK = 0x20, PUBLISH = 0x32, PUBACK = 0x40, BODY_MAX = 127 };

static int sockets[DEVICES_MAX];
static uint32_t device_count;

static size_t put_string(char *at, const char *text)
{
    at[0] = 0;
    at[1] = (char)strlen(text);
    return (size_t)(stpcpy(at + 2, text) - at);
}

static void send_packet(uint32_t device, char type, char *packet, size_t size)
{
    packet[0] = type;
    packet[1] = (char)(size - 2);
    if (size > 2 + BODY_MAX || send(sockets[device], packet, size, MSG_NOSIGNAL) != (ssize_t)size)
        err(1, "device %" PRIu32 " cannot send", device);
}

static void expect(uint32_t device, uint8_t type, uint8_t last)
{
    uint8_t packet[4] = {0};

    if (recv(sockets[device], packet, sizeof packet, MSG_WAITALL) != sizeof packet ||
        memcmp(packet, (uint8_t[]){type, 2, 0, last}, sizeof packet) != 0)
        errx(1, "device %" PRIu32 " is refused with %02x %02x", device, packet[0], packet[3]);
}

/* The kernel's search for a free port would take longer than all else. */
static void connect_one(uint32_t device, const char *token)
{
    static const char head[] =
        "..\0\4MQTT\4\xc2\xff\xff"; /* A login, and the longest keep-alive. */
    struct sockaddr_in from = {.sin_family = AF_INET,
                               .sin_port = htons((uint16_t)(FIRST_PORT + device % PORTS)),
                               .sin_addr = {htonl(INADDR_LOOPBACK + 1 + device / PORTS)}};
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(MQTT_PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    char packet[256], name[16];
    size_t size = sizeof head - 1;

    sockets[device] = socket(AF_INET, SOCK_STREAM, 0);
    if (sockets[device] < 0 || bind(sockets[device], (struct sockaddr *)&from, sizeof from) != 0 ||
        connect(sockets[device], (struct sockaddr *)&to, sizeof to) != 0)
        err(1, "device %" PRIu32 " cannot connect", device);
    (void)snprintf(name, sizeof name, "d%" PRIu32, device);
    memcpy(packet, head, size);
    size += put_string(packet + size, name);
    size += put_string(packet + size, name);
    send_packet(device, CONNECT, packet, size + put_string(packet + size, token));
}

static uint32_t connect_all(uint32_t count, const char *token)
{
    if (count > DEVICES_MAX - device_count)
        errx(1, "too many devices");
    for (uint32_t end = device_count + count; device_count < end;) {
        uint32_t first = device_count;

        while (device_count < end && device_count < first + AT_ONCE)
            connect_one(device_count++, token);
        for (uint32_t device = first; device < device_count; device++)
            expect(device, CONNACK, 0);
    }
    return count;
}

static void publish_one(uint32_t device)
{
    char packet[128], topic[32];
    size_t size = 2;

    (void)snprintf(topic, sizeof topic, "crowd/%" PRIu32, device);
    size += put_string(packet + size, topic);
    packet[size++] = 0;
    packet[size++] = 1;
    size +=
        (size_t)snprintf(packet + size, sizeof packet - size, "{\"number\": %" PRIu32 "}", device);
    send_packet(device, PUBLISH, packet, size);
}

static uint32_t publish_all(uint32_t next, uint32_t step)
{
    uint32_t count = 0;

    while (next < device_count) {
        uint32_t first = next;

        for (; next < device_count && next < first + AT_ONCE * step; next += step, count++)
            publish_one(next);
        for (uint32_t device = first; device < next; device += step)
            expect(device, PUBACK, 1);
    }
    return count;
}

static uint32_t count_open(uint32_t among, int flags)
{
    uint32_t count = 0;
    char byte;

    for (uint32_t device = 0; device < among; device++)
        count += recv(sockets[device], &byte, 1, flags) < 0 && errno == EAGAIN;
    return count;
}

static uint32_t run(const char *command, uint32_t number, const char *word)
{
    if (strcmp(command, "connect") == 0)
        return connect_all(number, word);
    if (strcmp(command, "publish") == 0)
        return publish_all(number, (uint32_t)strtoul(word, NULL, 10));
    if (strcmp(command, "await-end") == 0)
        return number - count_open(number, 0);
    if (strcmp(command, "count-open") == 0)
        return count_open(device_count, MSG_DONTWAIT);
    errx(1, "unknown command %s", command);
}

static int64_t cpu_ns(clockid_t node)
{
    struct timespec now;

    if (clock_gettime(node, &now) != 0)
        err(1, "the node has ended");
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

int main(int argc, char **argv)
{
    char command[16], number[16], word[64];
    clockid_t node;

    if (argc != 2 || clock_getcpuclockid((pid_t)strtol(argv[1], NULL, 10), &node) != 0)
        errx(2, "usage: crowd_driver NODE_PID");
    while (scanf("%15s %15s %63s", command, number, word) == 3) {
        int64_t before_ns = cpu_ns(node);
        uint32_t count = run(command, (uint32_t)strtoul(number, NULL, 10), word);

        printf("%s %" PRIu32 " %" PRId64 "\n", command, count,
               (cpu_ns(node) - before_ns) / (count > 0 ? count : 1));
        (void)fflush(stdout);
    }
    return 0;
}
