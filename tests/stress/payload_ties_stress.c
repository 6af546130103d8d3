/*
 * Workers place different values at the same timestamps of the same series, while the table grows
 * and evicts. No two of them may get one microsecond.
 */
#include <stdatomic.h>
#include <stdlib.h>

#include "client/common/payload/payload_ties.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/types.h"
#include "tests/support/threads.h"

enum { ROWS = 40000, BUSY_SERIES = 8, SERIES = 8001 };

static struct payload_ties *ties;
static atomic_uint next;
static atomic_uint taken[ROWS]; /* A bit for each microsecond after the row's timestamp. */

static void run(uint32_t number)
{
    struct payload_ties_source source = payload_ties_begin(ties, 0);
    struct line *row = calloc(1, sizeof *row);

    (void)number;
    CHECK(row != NULL);
    row->field_count = 1;
    for (unsigned value;
         (value = atomic_fetch_add_explicit(&next, 1, memory_order_relaxed)) < 2 * ROWS;) {
        unsigned at = value / 2, series = at % (at % 2 ? BUSY_SERIES : SERIES), bit;
        int64_t time_ns = (1000 + at) * (int64_t)NS_PER_S;

        row->fields[0] = (struct line_field){.name = {"a", 1}, .type = FIELD_INT, .bits = value};
        row->time_ns = time_ns;
        if (payload_ties_place(&source, key_hash(&series, sizeof series), INT64_MAX, row) !=
            PAYLOAD_TIES_PLACED)
            continue;
        CHECK(row->time_ns - time_ns < 2 * PAYLOAD_TIE_UNIT_NS);
        bit = row->time_ns == time_ns ? 1 : 2;
        CHECK((atomic_fetch_or_explicit(&taken[at], bit, memory_order_relaxed) & bit) == 0);
    }
    free(row);
}

int main(void)
{
    for (size_t bytes_max = 1 << 17; bytes_max <= 1 << 25; bytes_max <<= 4) {
        unsigned pairs = 0;

        ties = payload_ties_new(bytes_max);
        CHECK(ties != NULL);
        next = 0;
        threads_run(run);
        for (unsigned at = 0; at < ROWS; at++)
            pairs += atomic_exchange(&taken[at], 0) == 3;
        CHECK(pairs > ROWS / 2); /* Only a thread that falls behind finds its row forgotten. */
        payload_ties_free(ties);
    }
    return 0;
}
