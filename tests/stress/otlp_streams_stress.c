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
    for (uint32_t i = 1; i <= TURNS; i++) {
        struct otlp_streams_point point = {.content = i, .time_ms = i};

        CHECK(otlp_streams_admit(&streams, &point, 0));
        otlp_streams_add(&streams, &point, 0);
    }
}

int main(void)
{
    struct otlp_streams_point last = {.time_ms = TURNS + 1};

    threads_run(run);
    otlp_streams_add(&streams, &last, 0);
    last.content = 1;
    CHECK(!otlp_streams_admit(&streams, &last, 0));
    return 0;
}
