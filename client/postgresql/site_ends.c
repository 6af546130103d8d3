#include "client/postgresql/site_ends.h"

#include "client/postgresql/cells.h"

enum { WATERMARKS_LEVEL = 14 }; /* A site below this feature level may not know the statement. */

struct watermark {
    List *tags; /* Names and values in turn; at least one of each. */
    struct site_end end;
};

static void lower_end(struct site_end *end, struct site_end other)
{
    end->open_ns = Min(end->open_ns, other.open_ns);
    end->closed_ns = Min(end->closed_ns, other.closed_ns);
}

/* ---- Reading ---- */

/* Split "NAME=VALUE,..." in place. A backslash escapes the next character. */
static List *split_tags(char *text)
{
    List *parts = list_make1(text);
    char *to = text;

    for (const char *from = text; *from != '\0'; from++) {
        if (*from == ',' || *from == '=') {
            *to++ = '\0';
            parts = lappend(parts, to);
            continue;
        }
        from += from[0] == '\\' && from[1] != '\0';
        *to++ = *from;
    }
    *to = '\0';
    if (list_length(parts) % 2 != 0)
        elog(ERROR, "a watermark has malformed tags");
    return parts;
}

static struct cells column_named(const struct remote *remote, const char *name)
{
    return cells_bind(remote, cells_find(remote, name, 0, INT_MAX));
}

static void add_watermarks(struct site_ends *ends, const struct source *source)
{
    const struct remote *remote = source->remote;
    struct cells policies = column_named(remote, "policy"), tags = column_named(remote, "tags");
    struct cells times = column_named(remote, "watermark"), states = column_named(remote, "state");

    for (int64 row = 0; row < remote->batch.length; row++) {
        int64 time_ns = cells_is_null(&times, row) ? 0 : cells_integer(&times, row);
        struct watermark *watermark;

        if (strcmp(cells_string(&policies, row), source->policy) != 0)
            continue;
        watermark = palloc(sizeof *watermark);
        watermark->tags = split_tags(pstrdup(cells_string(&tags, row)));
        watermark->end = strcmp(cells_string(&states, row), "closed") == 0
                             ? (struct site_end){INT64_MAX, time_ns}
                             : (struct site_end){time_ns, INT64_MAX};
        lower_end(&ends->earliest, watermark->end);
        ends->watermarks = lappend(ends->watermarks, watermark);
    }
}

static const char *first_value(const struct watermark *watermark)
{
    return lsecond(watermark->tags);
}

static int compare_watermarks(const ListCell *a, const ListCell *b)
{
    return strcmp(first_value(lfirst(a)), first_value(lfirst(b)));
}

const struct site_ends *site_ends_read(const struct source *source)
{
    struct site_ends *ends;

    if (source->policy == NULL || source->remote->level < WATERMARKS_LEVEL)
        return NULL;
    ends = palloc(sizeof *ends);
    *ends = (struct site_ends){{INT64_MAX, INT64_MAX}, NIL};
    remote_start(source->remote, "SHOW WATERMARKS", NULL);
    while (remote_next(source->remote))
        add_watermarks(ends, source);
    list_sort(ends->watermarks, compare_watermarks);
    return ends->watermarks != NIL ? ends : NULL;
}

/* ---- Matching ---- */

static bool has_all_tags(const List *series, const List *tags)
{
    int found = 0;

    for (int i = 0; i < list_length(tags); i += 2) {
        for (int k = 0; k < list_length(series); k += 2)
            found += strcmp(list_nth(tags, i), list_nth(series, k)) == 0 &&
                     strcmp(list_nth(tags, i + 1), list_nth(series, k + 1)) == 0;
    }
    return 2 * found == list_length(tags);
}

static int find_first_with(const List *watermarks, const char *value)
{
    int low = 0, high = list_length(watermarks);

    while (low < high) {
        int middle = low + (high - low) / 2;

        if (strcmp(first_value(list_nth(watermarks, middle)), value) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct site_end site_ends_find(const struct site_ends *ends, const List *series)
{
    struct site_end end = {INT64_MAX, INT64_MAX};

    for (int k = 1; k < list_length(series); k += 2) {
        const char *value = list_nth(series, k);

        for (int at = find_first_with(ends->watermarks, value); at < list_length(ends->watermarks);
             at++) {
            const struct watermark *watermark = list_nth(ends->watermarks, at);

            if (strcmp(first_value(watermark), value) != 0)
                break;
            if (has_all_tags(series, watermark->tags))
                lower_end(&end, watermark->end);
        }
    }
    return end;
}
