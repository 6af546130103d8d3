/*
 * Workers add points to the same series. A torn update would pair one point's time with another's
 * content, and look like a conflict.
 */
#include <pthread.h>

#include "node/write/decode/otlp_streams.h"
#include "storage/base/check.h"

enum { THREADS = 4, TURNS = 20000 };

static struct otlp_streams streams;

static void *run(void *arg)
{
    for (uint32_t i = 1; i <= TURNS; i++)
        CHECK(!otlp_streams_add(&streams, &(struct otlp_streams_point){.content = i, .time_ms = i},
                                0));
    return arg;
}

int main(void)
{
    pthread_t threads[THREADS];

    for (int i = 0; i < THREADS; i++)
        CHECK(pthread_create(&threads[i], NULL, run, NULL) == 0);
    for (int i = 0; i < THREADS; i++)
        (void)pthread_join(threads[i], NULL);
    (void)otlp_streams_add(&streams, &(struct otlp_streams_point){.time_ms = TURNS + 1}, 0);
    CHECK(otlp_streams_add(&streams,
                           &(struct otlp_streams_point){.content = 1, .time_ms = TURNS + 1}, 0));
    return 0;
}
