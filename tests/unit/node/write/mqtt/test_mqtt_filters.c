/*
 * Overlaps and covering filters, checked against the matching of every short topic.
 */
#include "node/write/mqtt/mqtt_filters.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "client/common/formats/mqtt_packet.h"

enum { WORDS_MAX = 1600 };

struct words {
    uint32_t count;
    char texts[WORDS_MAX][16];
};

static struct words filters, topics;
static struct mqtt_filters set, refused;

static void add_word(void *ctx, const char *text)
{
    struct words *words = ctx;

    cr_assert(words->count < WORDS_MAX && strlen(text) < sizeof *words->texts);
    (void)stpcpy(words->texts[words->count++], text);
}

/* Topics have one level more than filters, and a name that no filter has. */
static void make_words(void)
{
    static const char *const levels[] = {"a", "", "$s", "b", "+", "#"};

    for (uint32_t depth = 1, count = 6; depth <= 4; depth++, count *= 6) {
        for (uint32_t number = 0; number < count; number++) {
            char text[16], *end = text;

            for (uint32_t i = 0, rest = number; i < depth; i++, rest /= 6)
                end = stpcpy(stpcpy(end, i > 0 ? "/" : ""), levels[rest % 6]);
            if (strpbrk(text, "+#") == NULL)
                add_word(&topics, text);
            if (depth < 4 && !strchr(text, 'b') &&
                mqtt_packet_filter_is_valid(slice_from_text(text)))
                add_word(&filters, text);
        }
    }
}

TestSuite(mqtt_filters, .init = make_words);

static bool matches(const char *filter, const char *topic)
{
    return mqtt_packet_filter_matches(slice_from_text(filter), slice_from_text(topic));
}

static bool merge(const char *a, const char *b, const char *c)
{
    set.count = 0;
    cr_assert(mqtt_filters_add(&set, a) && mqtt_filters_add(&set, b) && mqtt_filters_add(&set, c));
    return mqtt_filters_merge(&set, &refused);
}

Test(mqtt_filters, two_overlap_if_a_topic_matches_both_and_are_then_merged)
{
    for (uint32_t pair = 0; pair < filters.count * filters.count; pair++) {
        const char *a = filters.texts[pair / filters.count],
                   *b = filters.texts[pair % filters.count];
        bool is_shared = false, is_covered = true, is_disjoint = merge(a, b, b);

        for (uint32_t i = 0; i < topics.count; i++) {
            const char *topic = topics.texts[i];
            int count =
                matches(set.texts[0], topic) + (set.count > 1 && matches(set.texts[1], topic));

            is_shared |= matches(a, topic) && matches(b, topic);
            is_covered &= count == 1 || !(matches(a, topic) || matches(b, topic));
        }
        if (!is_disjoint || !is_covered || mqtt_filters_overlap(a, b) != is_shared)
            cr_assert_fail("\"%s\" and \"%s\"", a, b);
    }
}

Test(mqtt_filters, a_merge_is_narrow_and_is_merged_again)
{
    cr_assert(merge("plant/+/temp", "yard", "plant/oven/+") && set.count == 2);
    cr_assert(mqtt_filters_has(&set, "yard") && mqtt_filters_has(&set, "plant/+/+"));
    cr_assert(merge("plant/pump/flow", "plant/+/temp", "plant/oven/+") && set.count == 1);
}

Test(mqtt_filters, a_refused_or_overlong_filter_replaces_none)
{
    char a[OPTIONS_TOPIC_MAX] = "/+/", b[OPTIONS_TOPIC_MAX] = "+//";

    cr_assert(mqtt_filters_add(&refused, "#"));
    cr_assert(!merge("#", "plant/#", "plant/oven") && set.count == 2);
    cr_assert(mqtt_filters_has(&set, "#") && mqtt_filters_has(&set, "plant/#"));
    memset(a + 3, 'x', sizeof a - 4);
    memset(b + 3, 'x', sizeof b - 4);
    cr_assert(!merge(a, b, b) && set.count == 2);
}

Test(mqtt_filters, each_filter_that_matches_a_topic_is_visited_once)
{
    static struct words visited;

    for (uint32_t i = 0; i < topics.count; i++) {
        visited.count = 0;
        mqtt_filters_each_covering(slice_from_text(topics.texts[i]), add_word, &visited);
        for (uint32_t at = 0; at < filters.count; at++) {
            int count = 0;

            for (uint32_t seen = 0; seen < visited.count; seen++)
                count += strcmp(visited.texts[seen], filters.texts[at]) == 0;
            if (count != matches(filters.texts[at], topics.texts[i]))
                cr_assert_fail("\"%s\" for \"%s\"", filters.texts[at], topics.texts[i]);
        }
    }
    visited.count = 0;
    mqtt_filters_each_covering(slice_from_text("a/+/#"), add_word, &visited);
    cr_assert_eq(visited.count, 5, "#, a/#, +/#, a/+/# and +/+/#");
}

Test(mqtt_filters, a_set_is_bounded)
{
    for (uint32_t i = 0; i <= MQTT_FILTERS_MAX; i++)
        cr_assert_eq(mqtt_filters_add(&set, topics.texts[i]), i < MQTT_FILTERS_MAX);
    mqtt_filters_remove(&set, 0);
    cr_assert_eq(mqtt_filters_find(&set, topics.texts[MQTT_FILTERS_MAX - 1]), MQTT_FILTERS_MAX - 2);
}
