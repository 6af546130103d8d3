/*
 * flash_rig.h - NOR flash in memory, and a device that uses an outbox in it while its power is cut.
 *
 * A torn program or erase changes a random subset of the bits that it should. With a unit of 8
 * bytes or more the flash has ECC, so a torn unit may also become unreadable. One fault in four
 * leaves the power on, and half of those report success.
 */
#ifndef TESTS_SUPPORT_FLASH_RIG_H
#define TESTS_SUPPORT_FLASH_RIG_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/embedded/millrace_outbox.h"
#include "tests/support/seed.h"

#define RIG_TIME_MS          UINT64_C(1700000000000)
#define RIG_CHECK(condition) ((condition) ? (void)0 : rig_fail(#condition))

enum { RIG_BYTES = MILLRACE_OUTBOX_UNIT_MAX > 32 ? 20480 : 4096, RIG_ROWS = 1024 };

struct rig_row {
    uint64_t put_ms, stamp_ms; /* Its true time, and that of its first delivery, or 0. */
    bool owed;                 /* It was stored, and has not been acknowledged. */
    bool estimated;
};

struct rig {
    struct millrace_device device;
    struct millrace_outbox box;
    uint8_t cells[RIG_BYTES];
    bool unreadable[RIG_BYTES], programmed[RIG_BYTES];
    uint64_t random, now_ms;
    uint32_t countdown;            /* Programs and erases until a fault; 0: never. */
    uint32_t no_erase, no_program; /* Bit N is set if that always fails in page N. */
    bool off, knows_time;
    struct rig_row rows[RIG_ROWS]; /* By number, modulo RIG_ROWS. */
    uint64_t put, settled, stamp_ms;
    uint64_t cuts, torn_erases, delivered, repeated, estimated, missing, dropped;
};

static inline void rig_fail(const char *condition)
{
    fprintf(stderr, "the outbox violates: %s\n", condition);
    abort();
}

static inline uint32_t rig_below(struct rig *rig, uint32_t below)
{
    return (uint32_t)seed_below(&rig->random, below);
}

static inline bool rig_read(void *context, uint32_t at, void *data, size_t size)
{
    struct rig *rig = context;

    RIG_CHECK(at + size <= rig->device.page_size * rig->device.page_count);
    memcpy(data, rig->cells + at, size);
    return memchr(rig->unreadable + at, true, size) == NULL;
}

/* Change a few, half or most of the bits that differ from `data`. Returns what the driver does. */
static inline bool rig_tear(struct rig *rig, uint32_t at, const uint8_t *data, size_t size)
{
    static const uint32_t chances[] = {0, 1, 8, 128, 248, 255, 256};
    uint32_t chance = chances[rig_below(rig, 7)];

    for (size_t i = 0; i < size * 8; i++) {
        if (rig_below(rig, 256) < chance)
            rig->cells[at + i / 8] ^=
                (uint8_t)((rig->cells[at + i / 8] ^ data[i / 8]) & 1 << i % 8);
    }
    for (size_t i = 0; rig->device.unit >= 8 && i < size; i += rig->device.unit)
        memset(rig->unreadable + at + i, rig_below(rig, 4) == 0, rig->device.unit);
    rig->off = rig_below(rig, 4) != 0;
    rig->countdown = 1 + rig_below(rig, 40);
    return !rig->off && rig_below(rig, 2) == 0;
}

static inline bool rig_program(void *context, uint32_t at, const void *data, size_t size)
{
    struct rig *rig = context;
    bool again = rig->programmed[at];
    uint8_t wanted[MILLRACE_OUTBOX_UNIT_MAX];

    if (rig->off || rig->no_program >> at / rig->device.page_size & 1)
        return false;
    RIG_CHECK(size == rig->device.unit && at % size == 0);
    for (size_t i = 0; i < size; i++)
        wanted[i] = rig->cells[at + i] & ((const uint8_t *)data)[i];
    rig->programmed[at] = true;
    /* Only a fault can make a unit look erased that is not. Flash with ECC then corrupts it. */
    RIG_CHECK(!again || rig->countdown > 0);
    if (rig->countdown > 0 && --rig->countdown == 0)
        return rig_tear(rig, at, wanted, size);
    memcpy(rig->cells + at, wanted, size);
    if (again && size >= 8)
        memset(rig->unreadable + at, true, size);
    return true;
}

static inline bool rig_erase(void *context, uint32_t at)
{
    struct rig *rig = context;
    uint32_t size = rig->device.page_size;
    uint8_t ones[RIG_BYTES];

    if (rig->off || rig->no_erase >> at / size & 1)
        return false;
    RIG_CHECK(at % size == 0 && at < size * rig->device.page_count);
    memset(ones, 0xff, size);
    if (rig->countdown > 0 && (--rig->countdown == 0 || rig_below(rig, 8) == 0)) {
        rig->torn_erases++;
        return rig_tear(rig, at, ones, size);
    }
    memcpy(rig->cells + at, ones, size);
    memset(rig->unreadable + at, false, size);
    memset(rig->programmed + at, false, size);
    return true;
}

static inline uint32_t rig_clock_ms(void *context)
{
    return (uint32_t)((struct rig *)context)->now_ms;
}

static inline void rig_restart(struct rig *rig)
{
    rig->dropped += rig->box.dropped;
    rig->off = rig->knows_time = false;
    RIG_CHECK(millrace_outbox_open(&rig->box, &rig->device) == MILLRACE_OUTBOX_OK);
}

/** Open an outbox in flash that holds zeros. */
static inline void rig_init(struct rig *rig, uint32_t page_size, uint32_t page_count, uint32_t unit)
{
    memset(rig, 0, sizeof *rig);
    rig->device = (struct millrace_device){page_size, page_count,  unit,      false,       rig,
                                           rig_read,  rig_program, rig_erase, rig_clock_ms};
    rig->now_ms = RIG_TIME_MS;
    rig_restart(rig);
}

/* ---- Power cuts ---- */

static inline size_t rig_format(uint64_t number, char *text)
{
    return (size_t)snprintf(text, MILLRACE_OUTBOX_LINE_SIZE, "t n=%" PRIu64 ",s=\"%.*s\"", number,
                            (int)(number * 7 % 30), "abcdefghijklmnopqrstuvwxyz0123");
}

static inline void rig_put(struct rig *rig)
{
    char text[MILLRACE_OUTBOX_LINE_SIZE];
    enum millrace_outbox_result result;

    if (rig->put - rig->settled >= RIG_ROWS / 2)
        return;
    result = millrace_outbox_put(&rig->box, text, rig_format(rig->put, text));
    RIG_CHECK(result != MILLRACE_OUTBOX_INVALID);
    if (result != MILLRACE_OUTBOX_FULL)
        rig->rows[rig->put++ % RIG_ROWS] =
            (struct rig_row){.put_ms = rig->now_ms, .owed = result == MILLRACE_OUTBOX_OK};
}

/* The outbox claims to hold no row before `number`. */
static inline void rig_settle(struct rig *rig, uint64_t number)
{
    for (; rig->settled < number; rig->settled++)
        rig->missing += rig->rows[rig->settled % RIG_ROWS].owed;
    RIG_CHECK(rig->missing <= (rig->device.drop_oldest ? rig->dropped + rig->box.dropped : 0));
}

static inline struct rig_row *rig_check_line(struct rig *rig, const char *line, bool is_oldest)
{
    uint64_t number = strtoull(line + 4, NULL, 10), stamp_ms;
    struct rig_row *row = &rig->rows[number % RIG_ROWS];
    char text[MILLRACE_OUTBOX_LINE_SIZE];
    size_t size = rig_format(number, text);
    bool estimated;

    RIG_CHECK(number < rig->put && strncmp(line, text, size) == 0);
    estimated = strncmp(line + size, ",time_estimated=true ", 21) == 0;
    stamp_ms = strtoull(line + size + (estimated ? 21 : 1), NULL, 10);
    RIG_CHECK(estimated ? stamp_ms >= row->put_ms && stamp_ms < rig->now_ms
                        : stamp_ms == row->put_ms);
    RIG_CHECK(row->stamp_ms == 0 || (row->stamp_ms == stamp_ms && row->estimated == estimated));
    if (row->stamp_ms == 0 && !rig->device.drop_oldest) {
        RIG_CHECK(stamp_ms > rig->stamp_ms);
        rig->stamp_ms = stamp_ms;
    }
    rig->repeated += row->stamp_ms != 0;
    rig->delivered += row->stamp_ms == 0;
    rig->estimated += row->stamp_ms == 0 && estimated;
    row->stamp_ms = stamp_ms;
    row->estimated = estimated;
    if (is_oldest)
        rig_settle(rig, number);
    return row;
}

/* Send up to four rows, and acknowledge most of them in reverse, with puts in between. */
static inline enum millrace_outbox_result rig_deliver(struct rig *rig)
{
    enum millrace_outbox_result result = MILLRACE_OUTBOX_OK;
    uint32_t ids[4], id = 0, count = 0, window = 1 + rig_below(rig, 4);
    char line[MILLRACE_OUTBOX_LINE_SIZE];
    struct rig_row *rows[4];
    size_t size;

    for (; count < window; count++) {
        result = millrace_outbox_next(&rig->box, &id, line, &size);
        if (result != MILLRACE_OUTBOX_OK)
            break;
        RIG_CHECK(size == strlen(line));
        rows[count] = rig_check_line(rig, line, count == 0);
        ids[count] = id;
    }
    RIG_CHECK(result != MILLRACE_OUTBOX_NO_TIME || !rig->knows_time);
    if (count == 0 && result == MILLRACE_OUTBOX_EMPTY)
        rig_settle(rig, rig->put);
    while (count-- > 0 && !rig->off) {
        rig->now_ms++;
        if (rig->countdown > 0 && rig_below(rig, 16) == 0) {
            rig_put(rig);
        } else {
            rows[count]->owed = false;
            millrace_outbox_pop(&rig->box, ids[count]);
        }
    }
    return result;
}

/** Cut the power `cuts` times, and abort if a row is lost, changed or out of order. */
static inline void rig_cut_power(struct rig *rig, uint64_t cuts)
{
    for (; rig->cuts < cuts; rig->cuts++) {
        rig->countdown =
            1 + rig_below(rig, rig_below(rig, 2)
                                   ? 10
                                   : 800 / (rig->device.unit < 16 ? rig->device.unit : 16));
        for (uint32_t puts = rig_below(rig, 100); !rig->off; puts = (puts + 1) % 100) {
            rig->now_ms += 1 + rig_below(rig, 100000);
            if (rig_below(rig, 12) == 0)
                rig->knows_time |=
                    millrace_outbox_set_time(&rig->box, rig->now_ms) == MILLRACE_OUTBOX_OK;
            else if (rig_below(rig, 100) < puts)
                rig_put(rig);
            else
                rig_deliver(rig);
        }
        rig->now_ms += 1000;
        rig_restart(rig);
    }
    rig->countdown = UINT32_MAX;
    while (millrace_outbox_set_time(&rig->box, ++rig->now_ms) != MILLRACE_OUTBOX_OK ||
           rig->settled < rig->put) {
        if (rig->off)
            rig_restart(rig);
        rig_deliver(rig);
    }
}

#endif
