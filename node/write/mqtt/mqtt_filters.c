#include "node/write/mqtt/mqtt_filters.h"

#include "storage/base/check.h"

/* ---- Sets ---------------------------------------------------------------------------------- */

uint32_t mqtt_filters_find(const struct mqtt_filters *filters, const char *filter)
{
    uint32_t at = 0;

    while (at < filters->count && strcmp(filters->texts[at], filter) != 0)
        at++;
    return at;
}

bool mqtt_filters_add(struct mqtt_filters *filters, const char *filter)
{
    CHECK(strlen(filter) < OPTIONS_TOPIC_MAX);
    if (mqtt_filters_has(filters, filter))
        return true;
    if (filters->count == MQTT_FILTERS_MAX)
        return false;
    (void)stpcpy(filters->texts[filters->count++], filter);
    return true;
}

void mqtt_filters_remove(struct mqtt_filters *filters, uint32_t at)
{
    CHECK(at < filters->count);
    filters->count--;
    memmove(filters->texts + at, filters->texts + at + 1,
            (filters->count - at) * sizeof *filters->texts);
}

/* ---- Overlaps ------------------------------------------------------------------------------ */

/* Remove the first level. A level may be empty, so `rest->data` becomes NULL after the last. */
static struct slice next_level(struct slice *rest)
{
    const char *slash = memchr(rest->data, '/', rest->size);
    struct slice level = {rest->data, slash != NULL ? (size_t)(slash - rest->data) : rest->size};

    *rest = slash != NULL ? (struct slice){slash + 1, rest->size - level.size - 1}
                          : (struct slice){NULL, 0};
    return level;
}

static bool is_rest_wild(struct slice rest)
{
    return rest.size == 1 && rest.data[0] == '#';
}

bool mqtt_filters_cover(const char *a, const char *b, char ret_cover[MQTT_FILTERS_COVER_MAX])
{
    struct slice rest_a = slice_from_text(a), rest_b = slice_from_text(b);
    char *end = ret_cover;

    CHECK(rest_a.size < OPTIONS_TOPIC_MAX && rest_b.size < OPTIONS_TOPIC_MAX);
    if ((a[0] == '$') != (b[0] == '$'))
        return false;
    while (!is_rest_wild(rest_a) && !is_rest_wild(rest_b)) {
        struct slice of_a, of_b, level;

        if (rest_a.data == NULL || rest_b.data == NULL) {
            end[-1] = '\0'; /* Each filter has a level. */
            return rest_a.data == NULL && rest_b.data == NULL;
        }
        of_a = next_level(&rest_a);
        of_b = next_level(&rest_b);
        if (!slice_equal(of_a, of_b) && !slice_is(of_a, "+") && !slice_is(of_b, "+"))
            return false;
        level = slice_is(of_b, "+") ? of_b : of_a;
        end = stpcpy(mempcpy(end, level.data, level.size), "/");
    }
    (void)stpcpy(end, "#");
    return true;
}

bool mqtt_filters_overlap(const char *a, const char *b)
{
    char cover[MQTT_FILTERS_COVER_MAX];

    return mqtt_filters_cover(a, b, cover);
}

bool mqtt_filters_covers(const char *wide, const char *narrow)
{
    char cover[MQTT_FILTERS_COVER_MAX];

    return mqtt_filters_cover(wide, narrow, cover) && strcmp(cover, wide) == 0;
}
