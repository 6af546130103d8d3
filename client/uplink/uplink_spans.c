#include "client/uplink/uplink_spans.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

enum { FLAG_SUSPECT = 1, FLAG_REFILL = 2, FLAG_HISTORY = 4, FLAGS_END = 8 };
enum { VERSION_PLAIN = 1, ALL_TABLES = 255 };

static_assert((UPLINK_SPANS_MAX + 1) * (NAME_SIZE_MAX + 64) + sizeof(struct uplink_tables) +
                      sizeof(struct uplink_journal) <=
                  MARK_STATE_MAX,
              "any state fits");

static bool has_valid_repeat(const struct uplink_span *span)
{
    return span->repeat.upto == 0 || (span->repeat.upto > span->since &&
                                      (span->upto == 0 || span->upto == span->repeat.upto));
}

/* Whether the spans partition all timestamps, and no pass ends below its start. */
static bool is_valid(const struct uplink_spans *spans)
{
    bool valid = spans->count >= 1 && spans->count <= UPLINK_SPANS_MAX;

    for (uint32_t i = 0; i < spans->count && valid; i++) {
        const struct uplink_span *span = &spans->span[i];

        valid = (i == 0 ? span->from_ns == INT64_MIN : span->from_ns > span[-1].from_ns) &&
                (span->upto == 0 || span->upto >= span->since) && has_valid_repeat(span);
    }
    return valid;
}

void uplink_spans_init(struct uplink_spans *spans)
{
    memset(spans, 0, offsetof(struct uplink_spans, span));
    spans->count = 1;
    spans->span[0] = (struct uplink_span){.from_ns = INT64_MIN};
}

/* ---- Encoding ------------------------------------------------------------------------------ */

static void put_place(const struct uplink_place *place, struct bytes *out)
{
    bytes_put_string(out, place->table, strlen(place->table));
    bytes_put_varint(out, place->at.series);
    bytes_put_u64(out, (uint64_t)place->at.time_ns);
}

static void put_version_2(const struct uplink_spans *spans, struct bytes *out)
{
    for (uint32_t i = 0; i < spans->count; i++) {
        const struct uplink_repeat *repeat = &spans->span[i].repeat;

        bytes_put_varint(out, repeat->upto);
        if (repeat->upto != 0) {
            bytes_put_u64(out, repeat->tables);
            bytes_put_u8(out, repeat->fills);
        }
    }
    bytes_put_u8(out, (uint8_t)(spans->known.is_all ? ALL_TABLES : spans->known.count));
    for (uint32_t i = 0; i < spans->known.count; i++)
        bytes_put_u32(out, spans->known.hashes[i]);
    uplink_journal_put(&spans->journal, out);
}

enum err uplink_spans_write(const struct uplink_spans *spans, struct mark *mark,
                            struct bytes *state)
{
    bool refill = spans->refill.tombstone != 0, history = spans->history != 0;

    DCHECK(is_valid(spans));
    bytes_clear(state);
    bytes_put_u8(state, spans->has_journal ? UPLINK_SPANS_VERSION : VERSION_PLAIN);
    bytes_put_u8(state, (uint8_t)(spans->suspect * FLAG_SUSPECT | refill * FLAG_REFILL |

                                  history * FLAG_HISTORY));
    bytes_put_u64(state, spans->owner);
    bytes_put_u64(state, spans->target);
    bytes_put_u64(state, (uint64_t)spans->verified_ns);
    bytes_put_varint(state, spans->deleted);
    if (history)
        bytes_put_u64(state, spans->history);
    if (refill) {
        bytes_put_varint(state, spans->refill.tombstone);
        bytes_put_varint(state, spans->refill.shard);
        put_place(&spans->refill.place, state);
    }
    for (uint32_t i = 0; i < spans->count; i++) {
        const struct uplink_span *span = &spans->span[i];

        mark->ranges[i] = (struct mark_range){span->from_ns, span->since, span->upto};
        bytes_put_u64(state, (uint64_t)span->sent_ns);
        if (span->upto != 0) {
            bytes_put_u64(state, (uint64_t)span->began_ns);
            put_place(&span->place, state);
        }
    }
    if (spans->has_journal)
        put_version_2(spans, state);
    mark->range_count = spans->count;
    mark->state = (struct slice){(const char *)state->data, state->size};
    return state->failed ? err_set(ERR_NO_MEMORY, "no memory for an uplink's position") : ERR_OK;
}

static uint32_t get_number(struct reader *reader)
{
    uint64_t number = reader_varint(reader);

    reader->bad |= number > UINT32_MAX;
    return (uint32_t)number;
}

/* Read a time of the site's clock. Negative ones are rejected, so that differences cannot
 * overflow. */
static int64_t get_clock(struct reader *reader)
{
    uint64_t time_ns = reader_u64(reader);

    reader->bad |= time_ns > INT64_MAX;
    return (int64_t)time_ns;
}

static void get_place(struct reader *reader, struct uplink_place *place)
{
    struct slice table = reader_slice(reader, NAME_SIZE_MAX);

    memcpy(place->table, table.data, table.size);
    place->table[table.size] = '\0';
    reader->bad |= strlen(place->table) != table.size;
    place->at.series = get_number(reader);
    place->at.time_ns = (int64_t)reader_u64(reader);
}

static void get_state(struct reader *reader, struct uplink_spans *spans)
{
    unsigned flags = reader_u8(reader);

    reader->bad |= flags >= FLAGS_END;
    spans->suspect = (flags & FLAG_SUSPECT) != 0;
    spans->owner = reader_u64(reader);
    spans->target = reader_u64(reader);
    spans->verified_ns = get_clock(reader);
    spans->deleted = reader_varint(reader);
    if ((flags & FLAG_HISTORY) != 0) {
        spans->history = reader_u64(reader);
        reader->bad |= spans->history == 0;
    }
    if ((flags & FLAG_REFILL) != 0) {
        spans->refill.tombstone = reader_varint(reader);
        spans->refill.shard = get_number(reader);
        get_place(reader, &spans->refill.place);
        reader->bad |= spans->refill.tombstone == 0;
    }
    for (uint32_t i = 0; i < spans->count; i++) {
        struct uplink_span *span = &spans->span[i];

        span->sent_ns = get_clock(reader);
        if (span->upto != 0) {
            span->began_ns = get_clock(reader);
            get_place(reader, &span->place);
        }
    }
}

static void get_version_2(struct reader *reader, struct uplink_spans *spans)
{
    uint32_t count;

    for (uint32_t i = 0; i < spans->count; i++) {
        struct uplink_repeat *repeat = &spans->span[i].repeat;

        repeat->upto = reader_varint(reader);
        if (repeat->upto != 0) {
            repeat->tables = reader_u64(reader);
            repeat->fills = reader_bool(reader);
        }
        reader->bad |= !has_valid_repeat(&spans->span[i]);
    }
    count = reader_u8(reader);
    spans->known.is_all = count == ALL_TABLES;
    reader->bad |= count > UPLINK_KNOWN_MAX && count != ALL_TABLES;
    while (count <= UPLINK_KNOWN_MAX && spans->known.count < count)
        spans->known.hashes[spans->known.count++] = reader_u32(reader);
    uplink_journal_get(reader, &spans->journal);
}

enum err uplink_spans_read(struct uplink_spans *spans, const struct mark *mark)
{
    struct reader reader = reader_on(mark->state.data, mark->state.size);
    unsigned version = reader_u8(&reader);

    uplink_spans_init(spans);
    if (version > UPLINK_SPANS_VERSION)
        return err_set(ERR_VERSION, "the position has version %u: upgrade this program", version);
    spans->count = mark->range_count;
    for (uint32_t i = 0; i < spans->count; i++) {
        const struct mark_range *range = &mark->ranges[i];

        spans->span[i] = (struct uplink_span){
            .from_ns = range->from_ns, .since = range->since, .upto = range->upto};
    }
    if (mark->state.size == 0)
        return ERR_OK;
    get_state(&reader, spans);
    spans->has_journal = version == UPLINK_SPANS_VERSION;
    if (spans->has_journal)
        get_version_2(&reader, spans);
    if (version != 0 && reader_done(&reader))
        return ERR_OK;
    uplink_spans_init(spans);
    return err_set(ERR_INVALID, "the position is malformed: remove it with `millrace uplink "
                                "forget`, after which all rows are sent again");
}

/* ---- Splitting and joining ----------------------------------------------------------------- */

static bool same_state(const struct uplink_span *a, const struct uplink_span *b)
{
    return a->since == b->since && a->upto == b->upto && a->repeat.upto == b->repeat.upto &&
           a->repeat.tables == b->repeat.tables && a->repeat.fills == b->repeat.fills &&
           (a->upto == 0 || (a->place.at.series == b->place.at.series &&
                             a->place.at.time_ns == b->place.at.time_ns &&
                             !strcmp(a->place.table, b->place.table)));
}

/* Whether `other` has sent everything that `span` has, so that the progress of `span` is valid for
 * both. An open pass is not extended to the other span, where it might send older versions than
 * that span has already sent. */
static bool is_covered(const struct uplink_span *span, const struct uplink_span *other)
{
    return same_state(span, other) ||
           (span->upto == 0 && uplink_spans_reached(span) <= other->since);
}

/* Make a span repeat the rows after `since` too. `repeat.upto` may be lower than its own. */
static void add_repeat(struct uplink_span *span, uint64_t since, struct uplink_repeat repeat)
{
    repeat.upto = min_u64(repeat.upto, uplink_spans_reached(span));
    repeat.tables |= span->repeat.tables;
    repeat.fills |= span->repeat.fills;
    *span = (struct uplink_span){.from_ns = span->from_ns, .since = min_u64(since, span->since)};
    if (repeat.upto > span->since)
        span->repeat = repeat;
}

void uplink_spans_join(struct uplink_spans *spans, uint32_t at)
{
    struct uplink_span *first = &spans->span[at], *second = first + 1;
    int64_t from_ns = first->from_ns;

    CHECK(at + 1 < spans->count);
    if (is_covered(second, first)) {
        *first = *second;
    } else if (!is_covered(first, second) && (first->repeat.upto | second->repeat.upto) != 0) {
        add_repeat(first, second->since,
                   (struct uplink_repeat){uplink_spans_reached(second), second->repeat.tables,
                                          second->repeat.fills});
    } else if (!is_covered(first, second)) {
        if (second->since < first->since)
            *first = *second;
        first->upto = 0;
    }
    first->from_ns = from_ns;
    spans->count--;
    memmove(second, second + 1, (spans->count - at - 1) * sizeof *second);
    DCHECK(is_valid(spans));
}

/* The width of the time range whose progress is discarded if a span is joined with the next one. */
static uint64_t join_cost(const struct uplink_spans *spans, uint32_t at)
{
    const struct uplink_span *first = &spans->span[at], *second = first + 1;
    uint64_t before = (uint64_t)second->from_ns - (uint64_t)first->from_ns;
    uint64_t after = (uint64_t)uplink_spans_end(spans, at + 1) - (uint64_t)second->from_ns;

    return (is_covered(first, second) ? 0 : before) + (is_covered(second, first) ? 0 : after);
}

static void make_space(struct uplink_spans *spans, uint32_t more)
{
    while (spans->count + more > UPLINK_SPANS_MAX) {
        uint32_t best = 0;

        for (uint32_t i = 1; i + 2 < spans->count; i++) {
            if (join_cost(spans, i) <= join_cost(spans, best))
                best = i;
        }
        uplink_spans_join(spans, best);
    }
}

static uint32_t find(const struct uplink_spans *spans, int64_t time_ns)
{
    uint32_t at = spans->count - 1;

    while (spans->span[at].from_ns > time_ns)
        at--;
    return at;
}

void uplink_spans_split(struct uplink_spans *spans, int64_t time_ns)
{
    struct uplink_span *span;

    if (time_ns == INT64_MAX || spans->span[find(spans, time_ns)].from_ns == time_ns)
        return;
    make_space(spans, 1);
    span = &spans->span[find(spans, time_ns)];
    memmove(span + 1, span, (size_t)(spans->span + spans->count - span) * sizeof *span);
    span[1].from_ns = time_ns;
    spans->count++;
    DCHECK(is_valid(spans));
}

/* Lower the spans of a range to `since`. With a `repeat.upto` of 0, that is no repeat. */
static void lower(struct uplink_spans *spans, int64_t from_ns, int64_t to_ns, uint64_t since,
                  struct uplink_repeat repeat)
{
    if (from_ns >= to_ns)
        return;
    make_space(spans, 2);
    uplink_spans_split(spans, from_ns);
    uplink_spans_split(spans, to_ns);
    for (uint32_t i = find(spans, from_ns); i < spans->count && spans->span[i].from_ns < to_ns; i++)
        add_repeat(&spans->span[i], since, repeat);
    for (uint32_t i = spans->count - 1; i > 0; i--) {
        const struct uplink_span *span = &spans->span[i];

        if (span->since == since && span->upto == 0 && same_state(span, span - 1))
            uplink_spans_join(spans, i - 1);
    }
    DCHECK(is_valid(spans));
}

void uplink_spans_rewind(struct uplink_spans *spans, int64_t from_ns, int64_t to_ns)
{
    lower(spans, from_ns, to_ns, 0, (struct uplink_repeat){0});
}

void uplink_spans_repeat(struct uplink_spans *spans, struct uplink_range range, uint64_t since)
{
    lower(spans, range.from_ns, range.to_ns, since,
          (struct uplink_repeat){UINT64_MAX, range.tables, range.fills});
}

enum err uplink_spans_resend(struct mark *mark, int64_t from_ns, int64_t to_ns, struct bytes *state)
{
    struct uplink_spans spans;
    enum err err = uplink_spans_read(&spans, mark);

    if (err != ERR_OK)
        return err;
    uplink_spans_rewind(&spans, from_ns, to_ns);
    /* Change the mark even if the range was due anyway, so that a running sender notices the
     * request. */
    spans.owner++;
    return uplink_spans_write(&spans, mark, state);
}

/* ---- Tables -------------------------------------------------------------------------------- */

static uint32_t hash_of(const char *name)
{
    return (uint32_t)key_hash(name, strlen(name));
}

struct uplink_tables uplink_spans_tables(const char *const *names, uint32_t count)
{
    struct uplink_tables tables = {.is_all = count == 0};

    for (; tables.count < min_u32(count, UPLINK_KNOWN_MAX); tables.count++)
        tables.hashes[tables.count] = hash_of(names[tables.count]);
    return tables;
}

bool uplink_spans_has_table(const struct uplink_tables *tables, const char *name)
{
    uint32_t hash = hash_of(name);

    for (uint32_t i = 0; i < tables->count; i++) {
        if (tables->hashes[i] == hash)
            return true;
    }
    return tables->is_all;
}
