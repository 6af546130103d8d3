/*
 * draft_rivals.c - the other columns of a row of draft.h that hold times.
 *
 * A row has one timestamp, so such a *rival* is stored as a field, and the summary says so. If the
 * time column was only guessed from its cells, a rival of the same kind ends the text, unless the
 * cells decide between the two:
 *
 *     12:00  12:00     it is the same moment, in the zone of the import or in UTC
 *     12:00  12:15     it ends an interval, at which the next row begins
 *     12:00  09:00     it stays the same while the time changes
 *
 * Rivals are sought in the first PROBED_ROWS rows, and then followed through the survey.
 */
#include "client/cli/read/draft.h"
#include "client/cli/read/time_format.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"
#include "storage/text/epoch.h"

enum { PROBED_ROWS = 32, PARTS_MIN = 4, TIME_SIZE_MIN = 4, TIME_SIZE_MAX = 80 };

#define YEAR_NS (366 * 86400 * NS_PER_S)
/* Numbers that count up by one are taken for seconds only if they are more recent than this. */
#define COUNTER_AGE_NS (10 * YEAR_NS)

static uint64_t distance(int64_t one, int64_t other)
{
    return one > other ? (uint64_t)one - (uint64_t)other : (uint64_t)other - (uint64_t)one;
}

void draft_rivals_row(struct draft *draft)
{
    struct time_rivals *rivals = &draft->rivals;
    int64_t ns = draft->row.time_ns;

    rivals->previous_ns = rivals->rows++ > 0 ? rivals->present_ns : ns;
    rivals->present_ns = ns;
    rivals->steps += ns != rivals->previous_ns;
    rivals->has_leap |= ns != rivals->previous_ns && distance(ns, rivals->previous_ns) != NS_PER_S;
    if (rivals->rows <= PROBED_ROWS)
        rivals->kind = draft_time_kind(draft, draft->time_text);
}

/* `east_s` is as for calendar_read_local(). */
static bool read_rival(const struct draft *draft, struct slice text, const int32_t *east_s,
                       int64_t *ret_ns)
{
    const char *format = draft->options->time_format;
    enum calendar_order order = draft->dates;
    struct calendar_time time;

    if ((format == NULL || time_format_read(format, text, east_s, &time) != ERR_OK) &&
        calendar_read_local(text, &order, east_s, &time) != ERR_OK)
        return epoch_read(text, 0, ret_ns) == ERR_OK;
    *ret_ns = time.first_ns;
    return true;
}

/* Whether a text may be a time in a form that is not known, such as "31-Jan-26 12h00". */
static bool has_parts_of_time(struct slice text)
{
    unsigned numbers = 0;

    for (size_t i = 0; i < text.size; i++)
        numbers += ascii_is_digit(text.data[i]) && (i == 0 || !ascii_is_digit(text.data[i - 1]));
    return numbers >= PARTS_MIN && memchr(text.data, ' ', text.size) != NULL &&
           cell_look(text) == CELL_TEXT;
}

static struct time_rival *probe(struct draft *draft, const struct known_column *column,
                                struct slice text)
{
    struct time_rivals *rivals = &draft->rivals;
    enum draft_time_kind kind = draft_time_kind(draft, text);
    bool is_equal = draft->is_time_guessed && kind == rivals->kind;
    int64_t ns;

    if (kind == DRAFT_TIME_NONE && draft->is_time_guessed && rivals->kind == DRAFT_TIME_UNIX &&
        has_parts_of_time(text)) {
        kind = DRAFT_TIME_ODD;
        is_equal = true;
    }
    if (kind == DRAFT_TIME_CLOCK && rivals->kind == DRAFT_TIME_DATE &&
        draft->options->time == NULL && rivals->clock.text[0] == '\0')
        rivals->clock = quote(column->name);
    if (kind < DRAFT_TIME_UNIX || rivals->count == INTAKE_TIMES_MAX)
        return NULL;
    /* Many counters and serial numbers would be times, but few lie near the row's own. */
    if (kind < DRAFT_TIME_DATE && !is_equal &&
        !(read_rival(draft, text, NULL, &ns) && distance(ns, rivals->present_ns) < YEAR_NS))
        return NULL;
    rivals->columns[rivals->count] = (struct time_rival){
        .column = known_number(&draft->known, column),
        .name = quote(column->name),
        .hash = key_hash(text.data, text.size),
        .is_equal = is_equal,
    };
    return &rivals->columns[rivals->count++];
}

static void follow(const struct draft *draft, struct time_rival *rival, struct slice text)
{
    static const int32_t utc = 0;
    const struct time_rivals *rivals = &draft->rivals;
    int64_t now_ns = rivals->present_ns, before_ns = rivals->previous_ns, ns, utc_ns;

    rival->changes |= rival->hash != key_hash(text.data, text.size);
    if (slice_equal(text, draft->time_text))
        return;
    if (!read_rival(draft, text, NULL, &ns) || !read_rival(draft, text, &utc, &utc_ns)) {
        rival->differs = true;
        return;
    }
    rival->differs |= ns != now_ns && utc_ns != now_ns;
    rival->links +=
        now_ns > before_ns ? rival->previous_ns == now_ns : now_ns < before_ns && ns == before_ns;
    rival->previous_ns = ns;
}

void draft_rivals_value(struct draft *draft, const struct known_column *column, struct slice text)
{
    struct time_rivals *rivals = &draft->rivals;
    struct time_rival *rival = NULL;

    if (text.size < TIME_SIZE_MIN || text.size > TIME_SIZE_MAX)
        return;
    for (uint32_t i = 0; i < rivals->count; i++)
        if (rivals->columns[i].column == known_number(&draft->known, column))
            rival = &rivals->columns[i];
    if (rival == NULL && rivals->rows <= PROBED_ROWS)
        rival = probe(draft, column, text);
    if (rival != NULL && rival->is_equal)
        follow(draft, rival, text);
}

enum err draft_rivals_check(const struct draft *draft)
{
    const struct time_rivals *rivals = &draft->rivals;
    bool is_old = rivals->present_ns < draft->guess_max_ns - COUNTER_AGE_NS;

    if (rivals->clock.text[0] != '\0')
        return err_set(ERR_CANCELED,
                       "a column may be the time of day of the dates: add it with --time "
                       "'%.44s,%s', or store the rows at midnight with --time '%.44s'",
                       draft->time_name, rivals->clock.text, draft->time_name);
    for (uint32_t i = 0; i < rivals->count; i++) {
        const struct time_rival *rival = &rivals->columns[i];

        if (rival->differs && (rival->changes || rivals->steps == 0) &&
            rival->links <= rivals->steps / 2)
            return err_set(ERR_CANCELED,
                           "both \"%.60s\" and \"%s\" may be the time of a row: choose one with "
                           "--time; if each has its own values, import them in turn with --omit",
                           draft->time_name, rival->name.text);
    }
    if (draft->is_time_guessed && rivals->kind == DRAFT_TIME_UNIX &&
        ((rivals->rows > 1 && rivals->steps == 0) || (is_old && !rivals->has_leap)))
        return err_set(ERR_CANCELED,
                       "\"%.60s\" may be Unix time, or a serial number or counter: confirm it with "
                       "--time '%.60s', or name another column",
                       draft->time_name, draft->time_name);
    return ERR_OK;
}

void draft_rivals_report(struct draft *draft)
{
    const struct time_rivals *rivals = &draft->rivals;
    struct intake_summary *summary = &draft->summary;

    for (uint32_t i = 0; i < rivals->count; i++)
        draft_remember(summary->rivals, &summary->rival_count, INTAKE_TIMES_MAX,
                       rivals->columns[i].name);
}
