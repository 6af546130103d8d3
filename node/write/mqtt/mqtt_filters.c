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

/* ---- Levels -------------------------------------------------------------------------------- */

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

/* A filter that is being built. A slash follows each level, and the last one becomes the NUL. */
struct draft {
    size_t size; /* Above the size of `text`: the filter is too long. */
    char text[OPTIONS_TOPIC_MAX];
};

static void append(struct draft *draft, struct slice level)
{
    if (draft->size + level.size < sizeof draft->text) {
        memcpy(draft->text + draft->size, level.data, level.size);
        draft->text[draft->size + level.size] = '/';
    }
    draft->size += level.size + 1;
}

/* False: it is empty or too long. */
static bool finish(struct draft *draft)
{
    if (draft->size < 2 || draft->size > sizeof draft->text)
        return false;
    draft->text[draft->size - 1] = '\0';
    return true;
}

/* ---- Overlaps ------------------------------------------------------------------------------ */

/* Build the narrowest filter that covers two. False: they do not overlap. */
static bool cover(const char *a_text, const char *b_text, struct draft *draft)
{
    struct slice a = slice_from_text(a_text), b = slice_from_text(b_text);

    if ((a_text[0] == '$') != (b_text[0] == '$'))
        return false;
    while (!is_rest_wild(a) && !is_rest_wild(b)) {
        struct slice of_a, of_b;

        if (a.data == NULL || b.data == NULL)
            return a.data == NULL && b.data == NULL;
        of_a = next_level(&a);
        of_b = next_level(&b);
        if (!slice_equal(of_a, of_b) && !slice_is(of_a, "+") && !slice_is(of_b, "+"))
            return false;
        append(draft, slice_is(of_b, "+") ? of_b : of_a);
    }
    append(draft, slice_from_text("#"));
    return true;
}

bool mqtt_filters_overlap(const char *a, const char *b)
{
    return cover(a, b, &(struct draft){0});
}

/* False: no pair can be merged. */
static bool merge_pair(struct mqtt_filters *filters, const struct mqtt_filters *refused,
                       bool *ret_is_disjoint)
{
    *ret_is_disjoint = true;
    for (uint32_t later = 1; later < filters->count; later++) {
        for (uint32_t earlier = 0; earlier < later; earlier++) {
            struct draft both = {0};

            if (!cover(filters->texts[earlier], filters->texts[later], &both))
                continue;
            *ret_is_disjoint = false;
            if (!finish(&both) || mqtt_filters_has(refused, both.text))
                continue;
            mqtt_filters_remove(filters, later);
            mqtt_filters_remove(filters, earlier);
            (void)mqtt_filters_add(filters, both.text);
            return true;
        }
    }
    return false;
}

bool mqtt_filters_merge(struct mqtt_filters *filters, const struct mqtt_filters *refused)
{
    bool is_disjoint;

    while (merge_pair(filters, refused, &is_disjoint))
        continue;
    return is_disjoint;
}

/* ---- Covering filters ---------------------------------------------------------------------- */

/* Copy the first `count` levels, with a `+` for each that has a bit in `wild`. False: the result
 * would not cover them, or another value of `wild` gives it too. */
static bool vary(struct slice *rest, uint32_t count, uint32_t wild, struct draft *draft)
{
    for (uint32_t i = 0; i < count; i++) {
        struct slice level = next_level(rest);
        bool is_wild = i < MQTT_FILTERS_LEVELS_VARIED && wild >> i & 1;

        if (is_wild && (slice_is(level, "+") || (i == 0 && slice_starts_with(level, "$"))))
            return false;
        append(draft, is_wild ? slice_from_text("+") : level);
    }
    return true;
}

void mqtt_filters_each_covering(struct slice covered, void (*visit)(void *ctx, const char *filter),
                                void *ctx)
{
    bool is_reserved = slice_starts_with(covered, "$"); /* A leading wildcard does not match it. */
    struct slice after = covered;

    /* Each turn visits the filters that have `count` levels before their end or their `#`. */
    for (uint32_t count = 0; count < OPTIONS_TOPIC_MAX; count++) {
        uint32_t varied = count < MQTT_FILTERS_LEVELS_VARIED ? count : MQTT_FILTERS_LEVELS_VARIED;

        for (uint32_t wild = 0; wild < UINT32_C(1) << varied; wild++) {
            struct slice rest = covered;
            struct draft exact = {0}, open;

            if (!vary(&rest, count, wild, &exact))
                continue;
            open = exact;
            append(&open, slice_from_text("#"));
            if (after.data == NULL && finish(&exact))
                visit(ctx, exact.text);
            if ((count > 0 || !is_reserved) && finish(&open))
                visit(ctx, open.text);
        }
        if (after.data == NULL || is_rest_wild(after))
            return;
        (void)next_level(&after);
    }
}
