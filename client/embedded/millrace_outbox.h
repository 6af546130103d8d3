/*
 * millrace_outbox.h - a queue of rows in a microcontroller's flash, which survives power cuts.
 *
 * Freestanding C99 for little-endian CPUs: no heap, no globals and no C library. Calls for one
 * outbox must not overlap. docs/write/microcontrollers.md is the manual.
 *
 * A power cut can tear any program or erase. These invariants make that harmless:
 *
 * 1. The flash is a ring of pages, each with a sequence number and a checksum. A page is live if
 *    its number is within page_count - 2 of the newest one, so one page is always dead. A page
 *    counts only with a valid record, so that repeated cuts cannot use up pages.
 * 2. A page is erased just before its use, and only if it has no undelivered row. A worn-out page
 *    is skipped, together with its number.
 * 3. Nothing is written to a page after a torn record. Readers search past bad records.
 * 4. A record's mark is programmed only after an acknowledgment. A mark with two or more zeros in
 *    its first byte therefore means delivered. A failure to program or read it only causes a
 *    repeat.
 * 5. A repeat must have the same timestamp, or it would become a second row. A row that is put
 *    while the time is known holds that time. Any other row holds its uptime, and its timestamp
 *    depends only on it and the later, immutable records up to the first anchor, which holds the
 *    time of a start. Such rows leave one more page free, so that their anchor fits.
 * 6. Two rows must not have the same timestamp, or one could overwrite the other. A row or anchor
 *    therefore gets a time after that of the newest record, which is read from the flash.
 * 7. Whatever is programmed is read back, and each failure is counted.
 * 8. A row gets an *ordered* mark only if no earlier row is undelivered. An open therefore skips
 *    the pages before such marks. Beyond the page headers, it reads about two pages, and the first
 *    row of each page that has undelivered ones.
 */
#ifndef CLIENT_EMBEDDED_MILLRACE_OUTBOX_H
#define CLIENT_EMBEDDED_MILLRACE_OUTBOX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The largest `unit`. Define it as 32 to 512 for such flash. A write takes twice that of stack. */
#ifndef MILLRACE_OUTBOX_UNIT_MAX
#define MILLRACE_OUTBOX_UNIT_MAX 16
#endif

enum {
    MILLRACE_OUTBOX_TEXT_MAX = 255,  /* Bytes of a row without its timestamp. */
    MILLRACE_OUTBOX_LINE_SIZE = 292, /* Also holds time_estimated, the timestamp and a NUL. */
};

enum millrace_outbox_result {
    MILLRACE_OUTBOX_OK,
    MILLRACE_OUTBOX_EMPTY,   /* There are no more rows. */
    MILLRACE_OUTBOX_FULL,    /* The row was not stored. Deliver some rows first. */
    MILLRACE_OUTBOX_INVALID, /* An argument is wrong, so a retry would fail too. */
    MILLRACE_OUTBOX_FLASH,   /* A program or an erase failed. A retry may succeed. */
    MILLRACE_OUTBOX_NO_TIME, /* Rows are waiting for the time. Set it first. */
    MILLRACE_OUTBOX_NETWORK, /* Sender: the connection failed, or a response was malformed. */
    MILLRACE_OUTBOX_REFUSED, /* Sender: the node responded with an error. The rows are kept. */
};

/** The flash and the clock. `at` counts bytes from the first page. Callbacks return success. */
struct millrace_device {
    uint32_t page_size;  /* Bytes of one erase, to all ones: a power of two, from 64 and 4 units. */
    uint32_t page_count; /* At least 3. */
    uint32_t unit;       /* Bytes that are programmed at once: a power of two. */
    bool drop_oldest;    /* A full outbox drops its oldest page instead of refusing the row. */
    void *context;       /* The first argument of each callback. */
    /* Any size and alignment. Fail only if the data is lost for good, as after an ECC error. */
    bool (*read)(void *context, uint32_t at, void *data, size_t size);
    /* One aligned unit. `data` is aligned to 4 bytes. */
    bool (*program)(void *context, uint32_t at, const void *data, size_t size);
    bool (*erase)(void *context, uint32_t at);
    /* A monotonic counter, which may start anywhere, and may wrap after 2^32 ms. */
    uint32_t (*clock_ms)(void *context);
};

/** The caller may read the counters, which start at 0 with each open. The rest is private. */
struct millrace_outbox {
    uint32_t refused; /* Rows that were not stored: the outbox was full, or they are invalid. */
    uint32_t dropped; /* Undelivered rows that gave way to newer ones. */
    uint32_t flash_errors; /* Failed tries to write a record or mark, even if a retry succeeded. */
    uint32_t torn_pages;   /* Places with torn or corrupt records, which have been skipped. */
    uint32_t time_resets;  /* The time went back by over a day, so timestamps may be reused. */

    bool knows_time;                      /* The time has been set since the open. */
    bool needs_anchor;                    /* Rows are waiting for an anchor. */
    bool has_recalled;                    /* `unused_ms` and `needs_anchor` cover earlier starts. */
    const struct millrace_device *device; /* Borrowed for as long as the outbox is used. */
    uint32_t page_size, unit;             /* Copies from the device, which make the code smaller. */
    uint32_t total, geometry;  /* The bytes of all pages, and the checksum of the sizes. */
    uint32_t pages;            /* The number of live pages before the newest. */
    uint32_t sequence, offset; /* The newest page's number, and address minus position. */
    uint32_t head, tail;       /* The positions of the next record and the oldest row. */
    uint32_t start;            /* Identifies this start: `head` at the open. */
    uint32_t noted_start;      /* The start of the newest record. */
    uint32_t clock_ms;         /* The latest reading of the device's clock. */
    uint32_t dated_at;         /* The position of the untimed row that was dated last. */
    uint32_t dated_size;       /* The distance from there to its anchor; 0: there is no such row. */
    uint32_t anchor_start;     /* The start of that anchor. */
    uint64_t dated_ms;         /* The time at which the start of that row began. */
    uint64_t now_ms;    /* As of `clock_ms`: since 1970 if that is known, or else since the open. */
    uint64_t unused_ms; /* The earliest time that the next row may get. */
    uint64_t used_ms;   /* The lowest uptime that the next row without the time may get. */
};

/** Find the rows in the flash, which may hold anything at first. Nothing is written.
 *  Errors    INVALID: the geometry is not supported, or the flash has an outbox of another one. */
enum millrace_outbox_result millrace_outbox_open(struct millrace_outbox *box,
                                                 const struct millrace_device *device);

/** Set the current time, in ms since 1970. This also dates the rows that were put without it.
 *  Later rows never get an earlier time, unless it goes back by over a day: see `time_resets`.
 *  Errors    INVALID: it is not between the years 2001 and 2255. FLASH: the time is not set. */
enum millrace_outbox_result millrace_outbox_set_time(struct millrace_outbox *box, uint64_t time_ms);

/** Store one line of line protocol, without a timestamp or a final newline. After OK, it survives
 *  a power cut. Its time is now, but at least 1 ms after that of the previous row, even of an
 *  earlier start. If that is a second or more ahead, the row gets the field time_estimated=true.
 *  Errors    FULL, INVALID. FLASH: the row may or may not be stored. */
enum millrace_outbox_result millrace_outbox_put(struct millrace_outbox *box, const char *text,
                                                size_t size);

/** Copy an undelivered row, with its timestamp in ms and a NUL, and set `*id` to identify it.
 *  id        On entry, 0 for the oldest row, or the ID of a row to get the one after it.
 *  Errors    EMPTY, NO_TIME. */
enum millrace_outbox_result millrace_outbox_next(struct millrace_outbox *box, uint32_t *id,
                                                 char ret_line[MILLRACE_OUTBOX_LINE_SIZE],
                                                 size_t *ret_size);

/** Mark a row as delivered, once the site has acknowledged it. A row that is gone is ignored.
 *  Errors    FLASH: the row may be delivered again. Go on with the next row. */
enum millrace_outbox_result millrace_outbox_pop(struct millrace_outbox *box, uint32_t id);

/* ---- Formatting a row: the table, then any tags, then at least one field ---- */

/** Pass `text` and `size` to millrace_outbox_put(), which refuses a line that is too long or out
 *  of order, or has a name or tag value that is empty or has a backslash or control character. */
struct millrace_line {
    size_t size;    /* Above MILLRACE_OUTBOX_TEXT_MAX after any mistake. */
    bool has_field; /* Tags can no longer be added. */
    char text[MILLRACE_OUTBOX_TEXT_MAX];
};

void millrace_line_begin(struct millrace_line *line, const char *table);
void millrace_line_tag(struct millrace_line *line, const char *name, const char *value);
void millrace_line_integer(struct millrace_line *line, const char *name, int64_t value);
/** Add a float from a fixed-point number: 2150 with 2 decimals is 21.50. At most 18 decimals. */
void millrace_line_decimal(struct millrace_line *line, const char *name, int64_t value,
                           unsigned decimals);
void millrace_line_string(struct millrace_line *line, const char *name, const char *value);

/* ---- Shared with the sender ---- */

/** Continue a CRC-32C, which begins with 0. */
uint32_t millrace_outbox_crc(uint32_t crc, const void *data, size_t size);
/** Divide in place by less than 2^31, and return the remainder. Small CPUs cannot divide. */
uint32_t millrace_outbox_divide(uint64_t *number, uint32_t divisor);

#ifdef __cplusplus
}
#endif

#endif
