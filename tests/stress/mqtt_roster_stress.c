/*
 * Workers take each other's sessions over while the roster grows. Exactly one session of each
 * identifier must stay current, and every place must be returned.
 */
#include "node/write/mqtt/mqtt_roster.h"
#include "storage/base/check.h"
#include "tests/support/threads.h"

enum { DEVICES = 10000 };

static struct node node;
static struct worker workers[THREADS];
static struct mqtt_roster_entry entries[THREADS][DEVICES];
static const struct access_key key = {.kind = ACCESS_TRUSTED};
static pthread_barrier_t joined;
static atomic_uint replaced;

uint64_t worker_now_ms(void)
{
    return 1;
}

static enum err join(struct mqtt_roster_entry *entry, struct worker *worker, uint32_t device,
                     uint32_t count_max)
{
    struct worker *older;

    return mqtt_roster_join(entry, worker, &key,
                            (struct slice){(const char *)&device, sizeof device}, count_max,
                            &older);
}

static void count(struct mqtt_roster_entry *entry, uint64_t since_ms)
{
    (void)entry;
    CHECK(since_ms == 1);
    atomic_fetch_add(&replaced, 1);
}

static void run(uint32_t number)
{
    struct worker *worker = &workers[number];
    struct mqtt_roster_entry *own = entries[number];

    worker->node = &node;
    for (uint32_t i = 0; i < DEVICES; i++) {
        CHECK(join(&own[i], worker, i, DEVICES) == ERR_OK);
        CHECK(mqtt_roster_reseat(&own[i / 2], &key) == ERR_OK);
    }
    (void)pthread_barrier_wait(&joined);
    mqtt_roster_each_replaced(worker, count);
    for (uint32_t i = 0; i < DEVICES; i++)
        mqtt_roster_leave(&own[i]);
}

int main(void)
{
    struct mqtt_roster_entry last[2] = {0};

    CHECK(pthread_barrier_init(&joined, NULL, THREADS) == 0);
    threads_run(run);
    CHECK(replaced == (THREADS - 1) * DEVICES);
    CHECK(join(&last[0], workers, 0, 1) == ERR_OK);
    CHECK(join(&last[1], workers, 1, 1) == ERR_LIMIT);
    return 0;
}
