/*
 * lookup_fake.h - for tests of MQTT inboxes: a site in which every series is empty. Its queries end
 * at once, unless the test holds them back.
 */
#ifndef TESTS_UNIT_NODE_WRITE_MQTT_LOOKUP_FAKE_H
#define TESTS_UNIT_NODE_WRITE_MQTT_LOOKUP_FAKE_H

#include "node/cluster/routing/query.h"
#include "storage/base/check.h"

struct query_run {
    struct query_sink sink; /* Zeroed: it has ended. */
    unsigned series;        /* How many values its first condition lists. */
    bool is_cut;            /* The test sets it: the page ends early. */
};

static struct query_run queries[256];
static unsigned query_count;
static bool holds_queries;

static inline void end_query(struct query_run *run, enum err code)
{
    struct query_sink sink = run->sink;

    run->sink = (struct query_sink){0};
    sink.end(sink.ctx,
             &(struct message_query_end){.code = code,
                                         .text = {"why", 3},
                                         .next.series = run->is_cut ? 0 : QUERY_PLACE_END});
}

enum err query_start(struct worker *of, struct message_query *message,
                     const struct query_sink *sink, struct query_run **ret_run)
{
    struct query_run *run = &queries[query_count++ % 256];

    (void)of;
    CHECK(message->query.page.on || message->query.limit > 0); /* One shard, or a survey. */
    CHECK(message->query.consistency == QUERY_LINEARIZABLE);
    *run = (struct query_run){.sink = *sink, .series = message->query.where_count > 0};
    for (const char *at = message->query.where->value; run->series > 0 && *at != '\0'; at++)
        run->series += *at == '|';
    message_query_fini(message);
    *ret_run = holds_queries ? run : NULL;
    if (!holds_queries)
        end_query(run, ERR_OK);
    return ERR_OK;
}

void query_abandon(struct query_run *run)
{
    run->sink = (struct query_sink){0};
}

#endif
