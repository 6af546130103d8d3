/*
 * host.h - what the examples use in place of a device: a file as flash, and stdin as a sensor.
 */
#ifndef CLIENT_EMBEDDED_EXAMPLES_HOST_H
#define CLIENT_EMBEDDED_EXAMPLES_HOST_H

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "../millrace_outbox.h"

enum { PAGE_BYTES = 4096, PAGE_COUNT = 16 };

static int flash_file;

static bool flash_read(void *file, uint32_t at, void *data, size_t size)
{
    return pread(*(int *)file, data, size, at) == (ssize_t)size;
}

static bool flash_program(void *file, uint32_t at, const void *data, size_t size)
{
    return pwrite(*(int *)file, data, size, at) == (ssize_t)size;
}

static bool flash_erase(void *file, uint32_t at)
{
    char ones[PAGE_BYTES];

    memset(ones, 0xff, sizeof ones);
    return flash_program(file, at, ones, sizeof ones);
}

static uint64_t read_clock_ms(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static uint32_t clock_ms(void *context)
{
    (void)context;
    return (uint32_t)read_clock_ms(CLOCK_MONOTONIC);
}

static const struct millrace_device device = {
    .page_size = PAGE_BYTES,
    .page_count = PAGE_COUNT,
    .unit = 4,
    .context = &flash_file,
    .read = flash_read,
    .program = flash_program,
    .erase = flash_erase,
    .clock_ms = clock_ms,
};

static bool succeeded(const char *what, enum millrace_outbox_result result)
{
    static const char *const names[] = {"OK",    "EMPTY",   "FULL",    "INVALID",
                                        "FLASH", "NO_TIME", "NETWORK", "REFUSED"};

    if (result != MILLRACE_OUTBOX_OK)
        fprintf(stderr, "cannot %s: MILLRACE_OUTBOX_%s\n", what, names[result]);
    return result == MILLRACE_OUTBOX_OK;
}

static bool open_outbox(struct millrace_outbox *box, const char *path)
{
    flash_file = open(path, O_RDWR | O_CREAT, 0600);
    if (flash_file < 0) {
        perror(path);
        return false;
    }
    return succeeded("open the outbox", millrace_outbox_open(box, &device));
}

static enum millrace_outbox_result put_pressure(struct millrace_outbox *box, long centibar)
{
    struct millrace_line line;

    millrace_line_begin(&line, "pump");
    millrace_line_tag(&line, "hall", "south wing");
    millrace_line_decimal(&line, "bar", centibar, 2);
    return millrace_outbox_put(box, line.text, line.size);
}

/* Each line of stdin is a pressure in hundredths of a bar, which takes 1 ms to measure. */
static bool measure(struct millrace_outbox *box)
{
    char text[32], *end;

    while (fgets(text, sizeof text, stdin) != NULL) {
        long centibar = strtol(text, &end, 10);
        bool is_integer = end != text && (*end == '\n' || *end == '\0');

        if (!succeeded("store a pressure",
                       is_integer ? put_pressure(box, centibar) : MILLRACE_OUTBOX_INVALID))
            return false;
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
    return true;
}

#endif
