/*
 * ledger.h - which rows of a writer were acknowledged, and which were read back: a bit each.
 *
 * Thread    One at a time calls ledger_acknowledge(). The main thread reads back after all writers
 *           have ended.
 * Memory    2 bits a row, in chunks of LEDGER_CHUNK_ROWS, of which there can be LEDGER_CHUNKS_MAX.
 */
#ifndef LOADGEN_LEDGER_H
#define LOADGEN_LEDGER_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

enum { LEDGER_CHUNK_ROWS = 1 << 20, LEDGER_CHUNKS_MAX = 1 << 14 };

struct ledger_chunk {
    uint64_t acknowledged[LEDGER_CHUNK_ROWS / 64];
    uint64_t read[LEDGER_CHUNK_ROWS / 64];
};

struct ledger {
    struct ledger_chunk *chunks[LEDGER_CHUNKS_MAX]; /* Owned; NULL: no memory was reserved yet. */
};

struct ledger_count {
    uint64_t acknowledged; /* Rows that were acknowledged. */
    uint64_t read;         /* Rows that were read back, each counted once. */
    uint64_t lost;         /* Rows that were acknowledged, but not read back. */
    uint64_t unknown;    /* Rows that were read back, but not acknowledged: the answer was lost. */
    uint64_t first_lost; /* The number of the first lost row. */
};

/** Take memory for rows below `rows`, before they are acknowledged. ERR_NO_MEMORY, ERR_LIMIT. */
MUST_CHECK enum err ledger_reserve(struct ledger *ledger, uint64_t rows);
void ledger_fini(struct ledger *ledger);
void ledger_acknowledge(struct ledger *ledger, uint64_t row);
/** The same for `count` rows from `row` on. */
void ledger_acknowledge_many(struct ledger *ledger, uint64_t row, uint32_t count);
bool ledger_is_acknowledged(const struct ledger *ledger, uint64_t row);
/** Note that a row was read back. False: it was before, or it was never reserved. */
bool ledger_read(struct ledger *ledger, uint64_t row);
/** Forget what was read back, to read it again. */
void ledger_rewind(struct ledger *ledger);
struct ledger_count ledger_count(const struct ledger *ledger);

#endif
