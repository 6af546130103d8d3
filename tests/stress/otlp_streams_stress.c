/*
 * Workers add points to the same series. A torn update would pair one point's time with another's
 * content, and look like a conflict.
 */
#include "node/write/decode/otlp_streams.h"
#include "storage/base/check.h"
#include "tests/support/threads.h"

enum { TURNS = 20000 };

static struct otlp_streams streams;

static void run(uint32_t number)
{
    (void)number;
    for (uint32_t i = 1; i <= TURNS; i++)
        CHECK(!otlp_streams_add(&streams, &(struct otlp_streams_point){.content = i, .time_ms = i},
                                0));
}

int main(void)
{
    threads_run(run);
    (void)otlp_streams_add(&streams, &(struct otlp_streams_point){.time_ms = TURNS + 1}, 0);
    CHECK(otlp_streams_add(&streams,
                           &(struct otlp_streams_point){.content = 1, .time_ms = TURNS + 1}, 0));
    return 0;
}
