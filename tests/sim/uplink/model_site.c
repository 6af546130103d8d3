#include <stdlib.h>

#include "client/common/protocol/registry_wire.h"
#include "client/uplink/uplink_spans.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/block/row_set.h"
#include "tests/sim/uplink/model.h"

const char *const model_tables[MODEL_TABLES] = {"a", "b", "c"};
const char *const model_hosts[MODEL_HOSTS] = {"h0", "h1", "h2", "h3"};

uint32_t model_site_shard(uint32_t series)
{
    return (series * 7 + series / MODEL_HOSTS) % model.shard_count;
}

struct slice model_site_key(uint32_t series, char *buffer)
{
    struct tag tag = {slice_from_text("host"), slice_from_text(model_hosts[series % MODEL_HOSTS])};

    return (struct slice){buffer, key_write(slice_from_text("d"),
                                            slice_from_text(model_tables[series / MODEL_HOSTS]),
                                            &tag, 1, buffer, 64)};
}

bool model_site_matches(const struct tombstone *tombstone, uint32_t series, uint32_t second)
{
    char key[64];
    size_t size = model_site_key(series, key).size;
    int64_t time_ns = second * NS_PER_S;

    return time_ns >= tombstone->first_ns && time_ns <= tombstone->last_ns &&
           tombstone_has_table(tombstone, (struct slice){key, key_table_size(key, size)}) &&
           tombstone_matches(tombstone, (struct slice){key, size}) &&
           (tombstone->rows.size == 0 || row_set_has(tombstone->rows, series, time_ns));
}

/* ---- What users and nodes do --------------------------------------------------------------- */

void model_site_write(uint32_t series, uint32_t second, uint32_t value)
{
    struct model_shard *shard = &model.shards[model_site_shard(series)];

    if (shard->write_count < MODEL_WRITES_MAX && second >= model.cutoff_s)
        shard->writes[shard->write_count++] =
            (struct model_write){++shard->applied, series, second, value, true, false};
}

static bool is_cut(const struct model_shard *shard, uint32_t before)
{
    for (uint32_t i = 0; i < shard->mark.range_count; i++) {
        uint64_t cuts[] = {shard->mark.ranges[i].since, shard->mark.ranges[i].upto};

        for (int k = 0; k < 2; k++) {
            if (shard->writes[before - 1].index <= cuts[k] && cuts[k] < shard->writes[before].index)
                return true;
        }
    }
    return false;
}

/* Cuts only save bytes, so they are sometimes ignored. */
void model_site_merge(struct model_shard *shard)
{
    uint32_t at = shard->write_count > 1 ? 1 + model_below(shard->write_count - 1) : 0;

    if (at > 0 && (!is_cut(shard, at) || model_chance(4)))
        shard->writes[at].begins_source = model_chance(5);
    shard->applied++;
}

static int64_t cutoff(void)
{
    return model.cutoff_s > 0 ? model.cutoff_s * NS_PER_S : INT64_MIN;
}

static bool is_visible(const struct model_write *write)
{
    return !write->deleted && write->second >= model.cutoff_s;
}

void model_site_rows(struct model_rows *ret_rows)
{
    memset(ret_rows, 0, sizeof *ret_rows);
    for (struct model_shard *s = model.shards; s < model.shards + model.shard_count; s++) {
        for (struct model_write *w = s->writes; w < s->writes + s->write_count; w++) {
            if (is_visible(w))
                ret_rows->at[w->series][w->second] = w->value;
        }
    }
}

/* ---- Marks --------------------------------------------------------------------------------- */

static struct mark mark_of(const struct model_shard *shard, struct mark_key key)
{
    struct mark mark = shard->mark.version != 0 ? shard->mark : mark_initial(key);

    mark.key = key;
    mark.state = (struct slice){(const char *)shard->state, shard->state_size};
    mark.deletes = (struct slice){(const char *)shard->deletes, shard->deletes_size};
    mark.refusal = mark.removals = (struct slice){"", 0};
    return mark;
}

/* Returns false after a conflict. */
static bool set_mark(struct model_shard *shard, const struct mark *mark)
{
    if (shard->mark.version != 0 && mark->wants_deletes == shard->mark.wants_deletes &&
        mark->wants_pruning == shard->mark.wants_pruning &&
        mark->range_count == shard->mark.range_count &&
        memcmp(mark->ranges, shard->mark.ranges, mark->range_count * sizeof *mark->ranges) == 0 &&
        slice_equal(mark->state, mark_of(shard, mark->key).state))
        return true;
    if (mark->version != shard->mark.version)
        return false;
    CHECK(mark->state.size <= sizeof shard->state);
    if (mark->state.size > 0)
        memmove(shard->state, mark->state.data, mark->state.size);
    shard->state_size = mark->state.size;
    shard->mark = *mark;
    shard->mark.version = ++shard->applied;
    model.mark_writes++;
    return true;
}

static void clear_deletes(struct model_shard *shard, uint64_t upto)
{
    struct reader list = reader_on(shard->deletes, shard->deletes_size), rest = list;
    struct removal removal;

    while (tombstones_next(&list, &removal.tombstone, NULL) && removal.tombstone.index <= upto)
        rest = list;
    shard->deletes_size = reader_left(&rest);
    memmove(shard->deletes, rest.at, shard->deletes_size);
    rest = list = reader_on(shard->removals, shard->removals_size);
    while (removals_next(&list, &removal, NULL) && removal.tombstone.index <= upto &&
           removal.tombstone.index <= shard->recorded)
        rest = list;
    shard->removals_size = reader_left(&rest);
    memmove(shard->removals, rest.at, shard->removals_size);
    shard->applied++;
    model.mark_writes++;
}

/* The leader takes its time to find the rows of a delete. */
static struct slice show_removals(struct model_shard *shard, struct bytes *out)
{
    struct reader list = reader_on(shard->removals, shard->removals_size);
    struct removal removal;

    shard->recorded = model_chance(2) ? shard->recorded : shard->applied;
    while (removals_next(&list, &removal, NULL)) {
        struct bytes one = {0};

        if (removal.tombstone.index > shard->recorded) {
            removal.flags |= REMOVAL_PENDING;
            removal.series = reader_on(NULL, 0);
        }
        removal_put(&removal, &one);
        bytes_put_string(out, one.data, one.size);
        bytes_fini(&one);
    }
    return (struct slice){(const char *)out->data, out->size};
}

void model_site_resend(struct model_shard *shard, int64_t from_ns, int64_t to_ns)
{
    struct mark mark = mark_of(shard, shard->mark.key);
    struct bytes state = {0};

    if (mark.version == 0)
        return;
    CHECK(uplink_spans_resend(&mark, from_ns, to_ns, &state) == ERR_OK);
    CHECK(set_mark(shard, &mark));
    bytes_fini(&state);
}

static enum err maybe_fail(void)
{
    model_disturb();
    return model_chance(150) ? err_set(ERR_TIMEOUT, "no leader") : ERR_OK;
}

/* The response goes through the real codec, which also checks the ranges. */
static enum err call_mark(struct uplink_source *source, const struct mark_request *request,
                          struct mark_reply *reply)
{
    struct model_shard *shard = &model.shards[request->shard];
    struct mark_response response = {.knows_removals = true};
    struct mark_key key = request->mark.key;
    struct mark_item item;
    struct bytes bytes = {0}, removals = {0};

    (void)source;
    if (maybe_fail() != ERR_OK)
        return ERR_TIMEOUT;
    if (request->op == MARK_SET && model.before_set != NULL)
        model.before_set(&request->mark);
    if (request->op == MARK_SET)
        response.conflict = !set_mark(shard, &request->mark);
    else if (request->op == MARK_CLEAR)
        clear_deletes(shard, request->deletes_upto);
    response.applied_index = shard->applied;
    response.cutoff_ns = cutoff();
    mark_request_put_response(&response, &bytes);
    item = (struct mark_item){.mark = mark_of(shard, key)};
    item.mark.removals = show_removals(shard, &removals);
    if (shard->mark.version != 0)
        mark_request_put_item(&item, &bytes);
    bytes_fini(&removals);
    if (maybe_fail() != ERR_OK) {
        bytes_fini(&bytes);
        return ERR_TIMEOUT;
    }
    bytes_fini(&reply->bytes);
    reply->bytes = bytes;
    CHECK(mark_request_get_response(bytes.data, bytes.size, &reply->response) == ERR_OK);
    response = reply->response;
    reply->mark = mark_request_next(&response, &item) ? item.mark : mark_initial(key);
    return response.conflict ? err_set(ERR_SEQUENCE, "a conflict") : ERR_OK;
}

/* ---- Changes ------------------------------------------------------------------------------- */

/* The writes of the sources that a range selects, by index. */
static uint32_t select_writes(const struct changes_range *range, struct model_write *ret_writes)
{
    const struct model_shard *shard = &model.shards[range->shard];
    uint32_t count = 0;

    CHECK(range->upto == 0 || range->upto >= range->since);
    for (uint32_t first = 0, end; first < shard->write_count; first = end) {
        for (end = first + 1; end < shard->write_count && !shard->writes[end].begins_source;)
            end++;
        if (shard->writes[end - 1].index <= range->since ||
            (range->upto != 0 && shard->writes[first].index > range->upto))
            continue;
        for (const struct model_write *w = shard->writes + first; w < shard->writes + end; w++) {
            if (is_visible(w) && w->second * NS_PER_S >= range->from_ns &&
                w->second * NS_PER_S < range->to_ns)
                ret_writes[count++] = *w;
        }
    }
    return count;
}

static enum err read_tables(struct uplink_source *source, const struct changes_range *range,
                            struct changes_tables *tables)
{
    struct model_write writes[MODEL_WRITES_MAX];
    bool has[MODEL_TABLES] = {false};

    (void)source;
    changes_reader_fini(tables);
    if (maybe_fail() != ERR_OK)
        return ERR_TIMEOUT;
    for (uint32_t count = select_writes(range, writes); count > 0; count--)
        has[writes[count - 1].series / MODEL_HOSTS] = true;
    tables->tables = calloc(MODEL_TABLES, sizeof *tables->tables);
    CHECK(tables->tables != NULL);
    for (uint32_t i = 0; i < MODEL_TABLES; i++) {
        if (has[i])
            tables->tables[tables->count++].name = model_tables[i];
    }
    tables->state = (struct query_state){model.shards[range->shard].applied, cutoff()};
    return maybe_fail();
}

static int compare_writes(const void *left, const void *right)
{
    const struct model_write *a = left, *b = right;

    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    if (a->second != b->second)
        return a->second < b->second ? -1 : 1;
    return a->index > b->index ? -1 : 1;
}

static void add_row(struct columns *columns, const struct model_write *write)
{
    const char *names[] = {"time", "series", "value"};
    uint64_t values[] = {write->second * (uint64_t)NS_PER_S, write->series, write->value};
    uint32_t at;

    for (uint32_t i = 0; i < 3 && columns->rows == 0; i++)
        CHECK(columns_column(columns, slice_from_text(names[i]),
                             i == 0 ? COLUMN_TIME : COLUMN_FIELD, FIELD_INT, &at) == ERR_OK);
    CHECK(columns_row(columns) == ERR_OK);
    for (uint32_t i = 0; i < 3; i++)
        columns_set(columns, i, values[i]);
}

static enum err read_page(struct uplink_source *source, const struct changes_range *range,
                          const struct changes_page *page, struct query_place *place)
{
    struct model_write writes[MODEL_WRITES_MAX];
    struct query_place next = {.series = QUERY_PLACE_END};
    struct millrace_result part = {0};
    uint32_t count, rows_max = 1 + model_below(6);
    enum err err = maybe_fail();

    (void)source;
    if (err != ERR_OK)
        return err;
    count = select_writes(range, writes);
    qsort(writes, count, sizeof *writes, compare_writes);
    for (const struct model_write *w = writes; w < writes + count; w++) {
        struct query_place at = {w->series, w->second * NS_PER_S};

        if (strcmp(model_tables[w->series / MODEL_HOSTS], page->table) != 0 ||
            at.series < place->series ||
            (at.series == place->series && at.time_ns < place->time_ns) ||
            (w > writes && w->series == w[-1].series && w->second == w[-1].second))
            continue;
        if (part.columns.rows == rows_max) {
            next = at;
            break;
        }
        add_row(&part.columns, w);
    }
    err = maybe_fail();
    if (err == ERR_OK && part.columns.rows > 0 && page->on_part(page->ctx, &part) != 0)
        err = ERR_CANCELED;
    if (err == ERR_OK)
        *place = next;
    columns_fini(&part.columns);
    return err;
}

/* ---- Deletes ------------------------------------------------------------------------------- */

/* Append a pass with the rows of a range that the removal's tombstone matches, as
 * storage/store_removal.c does. Only the times of those are returned. */
static struct mark_gap record(const struct removal *removal, struct changes_range range,
                              uint64_t *pass, struct bytes *out)
{
    struct model_write writes[MODEL_WRITES_MAX];
    uint32_t count = select_writes(&range, writes), table = MODEL_TABLES, spans = 0;
    struct removal_span list[MODEL_SECONDS];
    struct mark_gap times = {0};
    char key[64];

    qsort(writes, count, sizeof *writes, compare_writes);
    for (const struct model_write *w = writes; w < writes + count; w++) {
        int64_t time_ns = w->second * NS_PER_S;

        if ((w == writes || w->series != w[-1].series || w->second != w[-1].second) &&
            model_site_matches(&removal->tombstone, w->series, w->second)) {
            list[spans++] =
                (struct removal_span){time_ns, time_ns, 1, 0, removal_hash(time_ns, w->value)};
            mark_gap_add(&times, 1, time_ns, time_ns);
        }
        if (spans == 0 || (w + 1 < writes + count && w[1].series == w->series))
            continue;
        *pass += w->series / MODEL_HOSTS != table;
        table = w->series / MODEL_HOSTS;
        if (out != NULL)
            removal_put_series(*pass, model_site_key(w->series, key), list, spans, out);
        spans = 0;
    }
    return times;
}

static void record_flights(const struct removal *removal, struct changes_range range,
                           uint64_t *pass, struct bytes *out)
{
    struct mark_gap times = record(removal, range, pass, NULL);

    range = (struct changes_range){.shard = range.shard,
                                   .upto = range.upto,
                                   .from_ns = times.first_ns,
                                   .to_ns = times.last_ns + 1};
    if (times.count > 0)
        (void)record(removal, range, pass, out);
}

static void put_removal(const struct model_shard *shard, struct removal removal, struct bytes *out)
{
    struct changes_range all = {.shard = removal.shard, .from_ns = INT64_MIN, .to_ns = INT64_MAX};
    const struct mark *mark = &shard->mark;
    struct bytes one = {0};
    uint64_t pass = 0;

    removal.rows = record(&removal, all, &pass, NULL);
    removal_put(&removal, &one);
    for (uint32_t i = 0; i < mark->range_count; i++) {
        const struct mark_range *range = &mark->ranges[i];
        struct changes_range part = {.shard = all.shard,
                                     .upto = range->since,
                                     .from_ns = range->from_ns,
                                     .to_ns =
                                         i + 1 < mark->range_count ? range[1].from_ns : INT64_MAX};

        if (range->since > 0)
            (void)record(&removal, part, &pass, &one);
        part.since = range->since;
        part.upto = range->upto;
        if (range->upto > range->since) {
            record_flights(&removal, part, &pass, &one);
            part.since = range->upto;
        }
        part.upto = 0;
        record_flights(&removal, part, &pass, &one);
    }
    if (removal.rows.count > 0 || FAULT("rule.removed_rows"))
        bytes_put_string(out, one.data, one.size);
    bytes_fini(&one);
}

/* A delete for which the mark has no space is left out altogether. */
void model_site_delete(struct model_shard *shard, struct slice encoded)
{
    struct removal removal = {.time_ns = (int64_t)model.now_ns,
                              .shard = (uint32_t)(shard - model.shards)};
    uint8_t *list = model.is_level_6 ? shard->deletes : shard->removals;
    size_t *size = model.is_level_6 ? &shard->deletes_size : &shard->removals_size;
    size_t buffer = model.is_level_6 ? sizeof shard->deletes : sizeof shard->removals;
    struct bytes entry = {0};
    bool reaches;

    CHECK(tombstone_get(encoded.data, encoded.size, &removal.tombstone) == ERR_OK);
    removal.tombstone.index = ++shard->applied;
    removal.flags = tombstone_is_pruning(&removal.tombstone) ? REMOVAL_PRUNING : 0;
    reaches = removal_reaches(&shard->mark, removal.flags);
    if (model.is_level_6)
        tombstones_add(&entry, shard->applied, encoded);
    else if (reaches)
        put_removal(shard, removal, &entry);
    for (struct model_write *w = shard->writes;
         w < shard->writes + shard->write_count && *size + entry.size <= buffer; w++) {
        if (!is_visible(w) || !model_site_matches(&removal.tombstone, w->series, w->second))
            continue;
        w->deleted = true;
        model.may_delete[w->value] |= reaches && !model.is_level_6;
        model.pruned.at[w->series][w->second] |= !reaches;
    }
    if (entry.size > 0 && *size + entry.size <= buffer) {
        memcpy(list + *size, entry.data, entry.size);
        *size += entry.size;
    }
    bytes_fini(&entry);
}

static struct uplink_clock read_clock(struct uplink_source *source)
{
    (void)source;
    return (struct uplink_clock){model.now_ns, (int64_t)model.now_ns};
}

/* The site accepts each record and reports none, so the sender keeps its own. identity_main.c
 * simulates the registry. */
static enum err call_registry(struct uplink_source *source, const struct registry_request *request,
                              struct bytes *response)
{
    (void)source;
    registry_wire_put_view(&(struct registry_view){.exists = true,
                                                   .version = request->op == REGISTRY_SET,
                                                   .state = request->state},
                           response);
    return ERR_OK;
}

const struct uplink_source_ops model_site_ops = {.clock = read_clock,
                                                 .mark = call_mark,
                                                 .tables = read_tables,
                                                 .page = read_page,
                                                 .registry = call_registry};
