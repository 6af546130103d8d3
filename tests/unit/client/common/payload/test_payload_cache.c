/*
 * What the cache of layouts keeps, and how much memory that takes.
 */
#include <criterion/criterion.h>

#include "tests/support/payload_pair.h"

enum { LIMIT = 256 * 1024 };

static struct payload_pair pair;

static void start(void)
{
    pair = payload_pair_open(LIMIT);
    cr_assert_eq(payload_cache_bytes(pair.cached), 0);
}

static void stop(void)
{
    payload_cache_limit(pair.cached, 0);
    cr_assert_eq(payload_cache_bytes(pair.cached), 0);
    payload_pair_close(&pair);
}

static bool hits(unsigned device, unsigned layout)
{
    char topic[32], text[32];

    (void)snprintf(topic, sizeof topic, "a/%u", device);
    (void)snprintf(text, sizeof text, "{\"x%u\":1}", layout);
    CHECK(payload_cache_bytes(pair.cached) <= LIMIT);
    return payload_pair_hits(&pair, topic, text);
}

static unsigned cycle(unsigned first, unsigned count)
{
    unsigned sum = 0;

    for (unsigned i = first; i < first + count; i++)
        sum += hits(i, i % 3);
    return sum;
}

Test(payload_cache, topics_share_their_layouts, .init = start)
{
    cr_expect_eq(cycle(0, 500), 0);
    cr_expect_eq(cycle(0, 500), 500);
    cr_expect_eq(pair.cached->cache.layouts.count, 3);
    stop();
}

Test(payload_cache, a_full_cache_keeps_most_entries_and_admits_new_topics, .init = start)
{
    unsigned count = cycle(0, 2000);

    for (unsigned i = 0; i < 5; i++)
        count = cycle(0, 2000);
    cr_expect(count > pair.cached->cache.topics.count * 9 / 10 && count > 700 && count < 2000);
    for (unsigned i = 0; i < 150; i++)
        count = cycle(2000, 100);
    cr_expect_gt(count, 90);
    stop();
}

Test(payload_cache, each_topic_that_outlasts_an_eviction_is_found, .init = start)
{
    unsigned count;

    (void)cycle(0, 700);
    payload_cache_limit(pair.cached, LIMIT / 4);
    cr_expect_leq(payload_cache_bytes(pair.cached), LIMIT / 4);
    count = pair.cached->cache.topics.count;
    payload_cache_limit(pair.cached, LIMIT);
    cr_expect(count > 100 && cycle(0, 700) == count);
    stop();
}

Test(payload_cache, a_topic_may_alternate_between_four_layouts, .init = start)
{
    for (unsigned i = 0; i < 20; i++)
        cr_expect_eq(hits(0, i % 4), i >= 4);
    stop();
}

Test(payload_cache, a_topic_that_keeps_missing_is_rarely_tried_and_recovers, .init = start)
{
    unsigned tried = 0;

    for (unsigned i = 0; i < 1000; i++) {
        cr_assert_not(payload_pair_hits(&pair, "a/0", "+1")); /* No slot takes that sign. */
        tried += pair.cached->cache.may_learn;
    }
    cr_expect_lt(tried, 150);
    for (unsigned i = 0; !hits(0, 0); i++)
        cr_assert_lt(i, 500);
    cr_expect(hits(0, 0));
    stop();
}

Test(payload_cache, other_rules_take_effect_at_once, .init = start)
{
    for (unsigned i = 0; i < 6; i++) {
        pair.set = i % PAYLOAD_PAIR_RULE_SETS;
        cr_expect_not(hits(0, 0));
        cr_expect(hits(0, 0));
    }
    stop();
}
