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
static struct mqtt_filters set;

static void add_word(struct words *words, const char *text)
{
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

Test(mqtt_filters, two_overlap_if_a_topic_matches_both_and_then_have_a_cover)
{
    for (uint32_t pair = 0; pair < filters.count * filters.count; pair++) {
        const char *a = filters.texts[pair / filters.count],
                   *b = filters.texts[pair % filters.count];
        char cover[MQTT_FILTERS_COVER_MAX];
        bool overlaps = mqtt_filters_cover(a, b, cover);
        bool is_shared = false, is_covered = true, a_has_b = true;

        for (uint32_t i = 0; i < topics.count; i++) {
            const char *topic = topics.texts[i];

            is_shared |= matches(a, topic) && matches(b, topic);
            a_has_b &= matches(a, topic) || !matches(b, topic);
            is_covered &=
                !overlaps || matches(cover, topic) || !(matches(a, topic) || matches(b, topic));
        }
        if (overlaps != is_shared || !is_covered || (mqtt_filters_covers(a, b) && !a_has_b))
            cr_assert_fail("\"%s\" and \"%s\"", a, b);
    }
}

Test(mqtt_filters, a_cover_is_narrow_and_may_be_longer_than_both)
{
    char a[OPTIONS_TOPIC_MAX] = "/+/", b[OPTIONS_TOPIC_MAX] = "+//", cover[MQTT_FILTERS_COVER_MAX];

    cr_assert(mqtt_filters_cover("plant/+/temp", "plant/oven/+", cover));
    cr_assert_str_eq(cover, "plant/+/+");
    cr_assert(mqtt_filters_covers("plant/#", "plant") &&
              !mqtt_filters_covers("plant/+", "plant/#"));
    memset(a + 3, 'x', sizeof a - 4);
    memset(b + 3, 'x', sizeof b - 4);
    cr_assert(mqtt_filters_cover(a, b, cover) && strlen(cover) == OPTIONS_TOPIC_MAX);
}

Test(mqtt_filters, a_set_is_bounded)
{
    for (uint32_t i = 0; i <= MQTT_FILTERS_MAX; i++)
        cr_assert_eq(mqtt_filters_add(&set, topics.texts[i]), i < MQTT_FILTERS_MAX);
    mqtt_filters_remove(&set, 0);
    cr_assert_eq(mqtt_filters_find(&set, topics.texts[MQTT_FILTERS_MAX - 1]), MQTT_FILTERS_MAX - 2);
}
