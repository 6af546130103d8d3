#include "client/gateway/opcua/opcua_series.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/field_fit.h"
#include "client/common/payload/payload_rule.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

#define STALE_BITS UINT64_C(0x7ff0000000000002) /* The NaN that ends a series for PromQL. */
#define NONE       KEY_INDEX_NONE
/* The bits that say that a queue has overflowed. They describe the delivery, not the value. */
#define OVERFLOW_BITS (UA_STATUSCODE_INFOTYPE_DATAVALUE | UA_STATUSCODE_INFOBITS_OVERFLOW)
#define INFO_BITS     UINT32_C(0x3ff)
/* A change takes this long to get into a subscription's queue. */
#define SETTLE_NS (2 * NS_PER_S)

enum { SLOTS_MAX = 2 * OPCUA_SESSION_TIMEOUT_S }; /* The most that are written at once. */

struct opcua_series_entry {
    char *path;        /* Owned. */
    uint32_t pattern;  /* The index of the pattern that gives its tags. */
    uint32_t owner;    /* The variable that feeds it. */
    uint32_t variable; /* The variable that has its path, or NONE. */
    uint64_t round;    /* The last sample that had a value for it. */
    bool is_live;      /* It has a current value, which the next members describe. */
    UA_StatusCode quality;
    struct line_field value; /* Its text is owned. */
    int64_t time_ns;
};

/* A sample on its way into rows. */
struct sample {
    struct opcua_series *series;
    struct opcua_variable *variable;
    uint32_t owner;
    int64_t time_ns;
    UA_StatusCode quality;
    bool is_first, is_past, is_known;
    const char *problem;
    uint64_t digest;
    uint32_t fed_count, fed[OPCUA_LEAVES_MAX];
};

/* A value that is being compared with the current one of a variable. */
struct comparison {
    const struct opcua_series *series;
    uint32_t owner, leaf_count, equal_count;
    double tolerance;
};

/* A gateway's first value of a variable, as it compares with the stored rows. */
struct recall {
    struct opcua_stored *stored;
    const struct opcua_stored_row *newest; /* NULL if there is none. */
    bool differs;
};

static const struct line_field no_value = {.type = FIELD_FLOAT, .bits = STALE_BITS};

/* ---- The table ----------------------------------------------------------------------------- */

static void forget_value(struct opcua_series *series, struct opcua_series_entry *entry)
{
    series->text_bytes -= entry->value.text.size;
    free((void *)(uintptr_t)entry->value.text.data);
    entry->value = no_value;
    entry->is_live = false;
}

void opcua_series_fini(struct opcua_series *series)
{
    for (uint32_t i = 0; i < series->count; i++) {
        forget_value(series, &series->entries[i]);
        free(series->entries[i].path);
    }
    for (uint32_t i = 0; i < series->variable_count; i++) {
        UA_NodeId_clear(&series->variables[i].id);
        free(series->variables[i].fed);
    }
    free(series->entries);
    free(series->variables);
    key_index_fini(&series->index);
    opcua_types_fini(&series->types);
    opcua_stored_fini(&series->stored);
}

void opcua_series_recall(struct opcua_series *series, struct opcua_stored *stored, bool has_backlog)
{
    opcua_stored_fini(&series->stored);
    series->stored = *stored;
    series->has_backlog = has_backlog;
    *stored = (struct opcua_stored){0};
    for (uint32_t i = 0; i < series->variable_count; i++)
        series->variables[i].is_recalled = false;
}

static struct slice path_of(const void *owner, uint32_t at)
{
    return slice_from_text(((const struct opcua_series *)owner)->entries[at].path);
}

static uint32_t find_entry(const struct opcua_series *series, struct slice path)
{
    return key_index_find(&series->index, series, path_of, path, key_hash(path.data, path.size));
}

/* Its tags come from the pattern that selects `variable_path`. Returns NONE at a limit. */
static uint32_t add_entry(struct opcua_series *series, struct slice path,
                          struct slice variable_path)
{
    const struct opcua_patterns *patterns = &series->session->server->paths;
    const char *pattern = opcua_path_match(patterns, variable_path);
    struct opcua_series_entry entry = {.owner = NONE, .variable = NONE, .value = no_value};

    if (series->count == series->session->server->series_max ||
        !ARRAY_GROW(series->entries, series->capacity, series->count, 64) ||
        key_index_reserve(&series->index, 1) != ERR_OK ||
        (entry.path = strndup(path.data, path.size)) == NULL)
        return NONE;
    CHECK(pattern != NULL);
    while (patterns->all[entry.pattern] != pattern)
        entry.pattern++;
    series->entries[series->count] = entry;
    key_index_add(&series->index, key_hash(path.data, path.size), series->count);
    return series->count++;
}

struct opcua_variable *opcua_series_variable(struct opcua_series *series, struct slice path)
{
    uint32_t at = find_entry(series, path);

    if (at == NONE && (at = add_entry(series, path, path)) == NONE)
        return NULL;
    if (series->entries[at].variable == NONE) {
        if (!ARRAY_GROW(series->variables, series->variable_capacity, series->variable_count, 64))
            return NULL;
        series->entries[at].variable = series->variable_count;
        series->variables[series->variable_count++] = (struct opcua_variable){.series = at};
    }
    return &series->variables[series->entries[at].variable];
}

bool opcua_series_is_listed(const struct opcua_series *series, struct slice path)
{
    uint32_t at = find_entry(series, path);

    return at != NONE && series->entries[at].variable != NONE &&
           series->variables[series->entries[at].variable].is_listed;
}

const char *opcua_series_path(const struct opcua_series *series,
                              const struct opcua_variable *variable)
{
    return series->entries[variable->series].path;
}

const char *opcua_series_failure(const struct opcua_variable *variable)
{
    return opcua_series_is_measured(variable->last.status)
               ? "the server sends no sample"
               : UA_StatusCode_name(variable->last.status);
}

static void trust(struct opcua_variable *variable)
{
    variable->is_withheld = variable->is_unreadable = false;
    variable->differs_ns = 0;
}

void opcua_series_retire(struct opcua_series *series, struct opcua_variable *variable)
{
    for (uint32_t i = 0; i < variable->fed_count; i++) {
        if (series->entries[variable->fed[i]].owner == (uint32_t)(variable - series->variables))
            forget_value(series, &series->entries[variable->fed[i]]);
    }
    variable->state = OPCUA_ABSENT;
    variable->problem = NULL;
    variable->has_sample = variable->refuses_deadband = false;
    trust(variable);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static void add_field(struct line *row, const char *name, struct line_field field)
{
    field.name = slice_from_text(name);
    row->fields[row->field_count++] = field;
}

static double number_of(const struct line_field *value)
{
    if (value->type == FIELD_FLOAT)
        return float_from_bits(value->bits);
    return value->type == FIELD_INT ? (double)(int64_t)value->bits : (double)value->bits;
}

static void add_value(struct line *row, const struct line_field *value)
{
    struct line_field number = *value;
    bool is_signed = value->type == FIELD_INT;

    if (value->type == FIELD_STRING) {
        add_field(row, "value_string", *value);
    } else if (value->type == FIELD_FLOAT || field_fit_value(&number, FIELD_FLOAT)) {
        add_field(row, "value", number);
    } else {
        number.type = FIELD_FLOAT;
        number.bits = float_to_bits(number_of(value));
        add_field(row, "value", number);
        add_field(row, is_signed ? "value_integer" : "value_unsigned", *value);
    }
}

static void write_row(struct opcua_series *series, const struct opcua_series_entry *entry,
                      const struct line_field *value, UA_StatusCode quality, int64_t time_ns,
                      bool may_be_old)
{
    const struct opcua_server *server = series->session->server;
    const char *pattern = server->paths.all[entry->pattern];
    struct slice path = slice_from_text(entry->path), levels = path;
    struct line *row = &series->row;

    row->table = slice_from_text(server->table);
    row->tags[0] = (struct tag){slice_from_text("server"), slice_from_text(server->name)};
    memcpy(&row->tags[1], server->tags, server->tag_count * sizeof *server->tags);
    row->tag_count = 1 + server->tag_count;
    while (payload_rule_next_name(&pattern, &levels, &row->tags[row->tag_count]))
        row->tag_count++;
    row->tags[row->tag_count++] = (struct tag){slice_from_text("path"), path};
    row->field_count = 0;
    add_value(row, value);
    add_field(row, "quality", (struct line_field){.type = FIELD_INT, .bits = quality});
    row->has_time = true;
    row->time_ns = time_ns;
    series->session->host.put(series->session->host.ctx, row, may_be_old);
}

static void write_sample(const struct sample *sample, const struct opcua_series_entry *entry,
                         const struct line_field *value)
{
    if (!sample->is_known)
        write_row(sample->series, entry, value, sample->quality, sample->time_ns,
                  sample->is_first || sample->is_past);
}

/* ---- Samples ------------------------------------------------------------------------------- */

/* Make a leaf the current value of its series. Returns false if its text does not fit. */
static bool remember(const struct sample *sample, struct opcua_series_entry *entry,
                     const struct line_field *leaf)
{
    struct opcua_series *series = sample->series;
    char *text = NULL;

    if (leaf->text.size > 0) {
        if (series->text_bytes - entry->value.text.size + leaf->text.size > OPCUA_TEXTS_BYTES_MAX ||
            (text = malloc(leaf->text.size)) == NULL)
            return false;
        memcpy(text, leaf->text.data, leaf->text.size);
    }
    forget_value(series, entry);
    series->text_bytes += leaf->text.size;
    entry->value = (struct line_field){
        .type = leaf->type, .bits = leaf->bits, .text = {text, leaf->text.size}};
    entry->is_live = true;
    entry->owner = sample->owner;
    entry->quality = sample->quality;
    entry->time_ns = sample->time_ns;
    return true;
}

/* A series belongs to the variable of its path, or else to the first that has a leaf for it. */
static bool is_fed_by_other(const struct sample *sample, const struct opcua_series_entry *entry)
{
    if (entry->variable != NONE &&
        sample->series->variables[entry->variable].state == OPCUA_MONITORED)
        return entry->variable != sample->owner;
    return entry->is_live && entry->owner != sample->owner;
}

static void digest_leaf(void *ctx, const struct line_field *leaf)
{
    uint64_t *digest = ctx;
    uint64_t parts[] = {*digest, leaf->type == FIELD_STRING
                                     ? key_hash(leaf->text.data, leaf->text.size)
                                     : leaf->bits};

    *digest = key_hash(parts, sizeof parts);
}

static void take_leaf(void *ctx, const struct line_field *leaf)
{
    struct sample *sample = ctx;
    struct opcua_series *series = sample->series;
    struct slice own = path_of(series, sample->variable->series);
    uint32_t at =
        leaf->name.size == own.size ? sample->variable->series : find_entry(series, leaf->name);
    struct opcua_series_entry *entry;

    digest_leaf(&sample->digest, leaf);
    if (at == NONE && opcua_path_match(&series->session->server->exclude, leaf->name) != NULL)
        return;
    if (at == NONE && (at = add_entry(series, leaf->name, own)) == NONE) {
        sample->problem = OPCUA_SERIES_FULL;
        return;
    }
    entry = &series->entries[at];
    if (is_fed_by_other(sample, entry))
        return;
    if (entry->round == series->round) {
        sample->problem = "two of its members have the same name";
    } else if (!sample->is_past && !remember(sample, entry, leaf)) {
        sample->problem = "the texts of the server's variables exceed 32 MiB; narrow paths";
    } else {
        entry->round = series->round;
        sample->fed[sample->fed_count++] = at;
        write_sample(sample, entry, leaf);
    }
}

static void end_series(const struct sample *sample, uint32_t at)
{
    struct opcua_series_entry *entry = &sample->series->entries[at];

    if (entry->round == sample->series->round || is_fed_by_other(sample, entry))
        return;
    write_sample(sample, entry, &no_value);
    if (!sample->is_past)
        forget_value(sample->series, entry);
}

static UA_StatusCode quality_of(UA_StatusCode status)
{
    if ((status & OVERFLOW_BITS) != OVERFLOW_BITS)
        return status;
    return status & ((status & INFO_BITS) == UA_STATUSCODE_INFOBITS_OVERFLOW
                         ? ~(UA_StatusCode)OVERFLOW_BITS
                         : ~(UA_StatusCode)UA_STATUSCODE_INFOBITS_OVERFLOW);
}

static void leave_out(const struct sample *sample)
{
    struct opcua_series *series = sample->series;

    series->counters[OPCUA_LEFT_OUT]++;
    series->lost++;
    (void)snprintf(series->loss, sizeof series->loss, "left out a value of %s: %.200s",
                   quote(path_of(series, sample->variable->series)).text, sample->problem);
}

static void convert(struct sample *sample, const UA_DataValue *data)
{
    struct opcua_series *series = sample->series;
    const struct opcua_variable *variable = sample->variable;
    const char *problem = NULL;

    sample->owner = (uint32_t)(variable - series->variables);
    sample->quality = quality_of(data->status);
    sample->fed_count = 0;
    sample->problem = NULL;
    series->round++;
    if (!UA_StatusCode_isBad(data->status))
        problem = opcua_value_flatten(&series->types, path_of(series, variable->series),
                                      &data->value, take_leaf, sample);
    sample->problem = problem != NULL ? problem : sample->problem;
    if (sample->problem != NULL && !sample->is_known)
        leave_out(sample);
    if (sample->is_past && sample->fed_count > 0)
        return;
    for (uint32_t i = 0; i < variable->fed_count; i++)
        end_series(sample, variable->fed[i]);
    if (variable->fed_count == 0 && sample->fed_count == 0)
        end_series(sample, variable->series);
}

static bool is_near(const struct line_field *a, const struct line_field *b, double tolerance)
{
    if (a->type == FIELD_STRING || b->type == FIELD_STRING)
        return a->type == b->type && slice_equal(a->text, b->text);
    return a->bits == b->bits ||
           ((tolerance > 0 || a->type == FIELD_FLOAT) &&
            fabs(number_of(a) - number_of(b)) <= tolerance) ||
           (isnan(number_of(a)) && isnan(number_of(b)));
}

static bool is_current(const struct comparison *comparison, uint32_t at)
{
    const struct opcua_series_entry *entry = &comparison->series->entries[at];

    return entry->is_live && entry->owner == comparison->owner;
}

static void compare_leaf(void *ctx, const struct line_field *leaf)
{
    struct comparison *comparison = ctx;
    uint32_t at = find_entry(comparison->series, leaf->name);

    comparison->leaf_count++;
    comparison->equal_count +=
        at != NONE && is_current(comparison, at) &&
        is_near(&comparison->series->entries[at].value, leaf, comparison->tolerance);
}

uint64_t opcua_series_digest(const struct opcua_series *series,
                             const struct opcua_variable *variable, const UA_DataValue *data)
{
    uint64_t digest = 0;

    if (!UA_StatusCode_isBad(data->status))
        (void)opcua_value_flatten(&series->types, path_of(series, variable->series), &data->value,
                                  digest_leaf, &digest);
    return digest;
}

/* A server may send its last sample again, as in a new session. That must keep its time, unlike a
 * change whose timestamps stand still. */
static bool is_resent(const struct opcua_series *series, const struct opcua_variable *variable,
                      const UA_DataValue *data)
{
    const struct opcua_stamps *last = &variable->last;
    bool has_same_stamp = data->sourceTimestamp != 0
                              ? data->sourceTimestamp == last->source
                              : data->serverTimestamp != 0 && data->serverTimestamp == last->server;

    return has_same_stamp && quality_of(data->status) == quality_of(last->status) &&
           opcua_series_digest(series, variable, data) == variable->digest;
}

static void recall_leaf(void *ctx, const struct line_field *leaf)
{
    struct recall *recall = ctx;
    const struct opcua_stored_row *row = opcua_stored_find(recall->stored, leaf->name);
    struct line_field number = *leaf;

    if (row == NULL)
        return;
    if (recall->newest == NULL || row->time_ns > recall->newest->time_ns)
        recall->newest = row;
    if (leaf->type == FIELD_STRING)
        recall->differs |= row->text != key_hash(leaf->text.data, leaf->text.size);
    else if (leaf->type != FIELD_FLOAT && !field_fit_value(&number, FIELD_FLOAT))
        recall->differs |= row->exact != leaf->bits;
    else
        recall->differs |=
            row->number != number_of(leaf) && !(isnan(row->number) && isnan(number_of(leaf)));
}

/* Look up the last row of a variable, once after each takeover. */
static struct recall recall_row(struct opcua_series *series, struct opcua_variable *variable,
                                const UA_DataValue *data, int64_t now_ns)
{
    struct recall recall = {.stored = &series->stored};
    struct slice path = path_of(series, variable->series);

    if (variable->is_recalled || series->stored.count == 0)
        return recall;
    variable->is_recalled = true;
    if (!UA_StatusCode_isBad(data->status))
        (void)opcua_value_flatten(&series->types, path, &data->value, recall_leaf, &recall);
    if (recall.newest == NULL && (recall.newest = opcua_stored_find(recall.stored, path)) != NULL)
        recall.differs = !isnan(recall.newest->number);
    recall.differs |= recall.newest != NULL && recall.newest->quality != quality_of(data->status);
    variable->is_unchanged = !recall.differs;
    /* A row from the future must not pull the new ones there. */
    if (recall.newest == NULL || recall.newest->time_ns > now_ns + OPCUA_LATE_NS)
        return (struct recall){0};
    variable->last.taken_ns = variable->settled_ns = recall.newest->time_ns;
    return series->has_backlog || variable->has_sample ? (struct recall){0} : recall;
}

static int64_t stamp(struct opcua_series *series, struct opcua_variable *variable,
                     const UA_DataValue *data, int64_t now_ns, int64_t after_ns)
{
    const struct opcua_clock *clock = &series->session->clock;
    struct recall recall = recall_row(series, variable, data, now_ns);
    const struct opcua_server *server = series->session->server;
    const struct opcua_stamps *last = &variable->last;
    struct opcua_arrival arrival = {.setting = server->time,
                                    .is_first = !variable->has_sample,
                                    .now_ns = now_ns,
                                    .after_ns = after_ns,
                                    .sampling_ns = variable->sampling_ms * NS_PER_MS,
                                    .repeat_ns = server->repeat_ns};
    int64_t time_ns, source_ns = opcua_clock_to_site(clock, data->sourceTimestamp, now_ns);

    if (recall.newest != NULL) {
        variable->last.status = recall.newest->quality;
        time_ns = opcua_clock_resume(clock, &variable->last, data, &arrival, !recall.differs);
    } else {
        time_ns = opcua_clock_stamp(clock, &variable->last, data, &arrival);
    }
    variable->changed_ns =
        recall.newest != NULL && time_ns == last->taken_ns && source_ns != 0 ? source_ns : time_ns;
    if (variable->unverified_ns != 0 && last->clock != OPCUA_TIME_SOURCE && last->error_s != 0) {
        series->counters[OPCUA_GAPS]++;
        opcua_series_lose(series, variable->unverified_ns, opcua_series_path(series, variable),
                          "its history was read by the source's clock, which has proven wrong",
                          "set that clock, or set time: server");
    }
    if (last->is_proven || last->clock != OPCUA_TIME_SOURCE)
        variable->unverified_ns = 0;
    return time_ns;
}

static void note_sample(struct opcua_series *series, struct opcua_variable *variable,
                        const UA_DataValue *data, int64_t now_ns)
{
    const UA_Variant *value = &data->value;

    if (opcua_series_is_measured(data->status)) {
        variable->was_measured = true;
        variable->failed_ns = 0;
    } else if (variable->failed_ns == 0) {
        variable->failed_ns = now_ns;
    }
    variable->has_sample = true;
    if (value->type == NULL || (value->type->pointerFree && UA_Variant_isScalar(value)))
        return;
    variable->size =
        max_u32(variable->size, (uint32_t)UA_calcSizeBinary(value, OPCUA_TYPE(VARIANT)));
    series->size_max = max_u32(series->size_max, variable->size);
}

int64_t opcua_series_put(struct opcua_series *series, struct opcua_variable *variable,
                         const UA_DataValue *data, int64_t known_ns, int64_t after_ns)
{
    const struct opcua_clock *clock = &series->session->clock;
    int64_t now_ns = opcua_session_now_ns(series->session);
    bool recurs = is_resent(series, variable, data);
    int64_t time_ns =
        recurs ? variable->last.time_ns : stamp(series, variable, data, now_ns, after_ns);
    int64_t seen_ns = max_i64(time_ns, opcua_clock_to_site(clock, data->serverTimestamp, now_ns));
    struct sample sample = {.series = series,
                            .variable = variable,
                            .time_ns = time_ns,
                            .is_first = recurs || !variable->has_sample,
                            .is_known = seen_ns < known_ns};

    convert(&sample, data);
    series->counters[OPCUA_SAMPLES] += !sample.is_known;
    series->counters[OPCUA_BAD_SAMPLES] +=
        !sample.is_known && !opcua_series_is_measured(data->status);
    note_sample(series, variable, data, now_ns);
    variable->digest = sample.digest;
    variable->problem = sample.problem;
    trust(variable);
    if (sample.fed_count == 0)
        return time_ns;
    if (ARRAY_RESERVE(variable->fed, variable->fed_capacity, sample.fed_count)) {
        memcpy(variable->fed, sample.fed, sample.fed_count * sizeof *sample.fed);
        variable->fed_count = sample.fed_count;
    } else { /* Nothing could end these series, so they must not repeat. */
        for (uint32_t i = 0; i < sample.fed_count; i++)
            forget_value(series, &series->entries[sample.fed[i]]);
    }
    return time_ns;
}

void opcua_series_put_past(struct opcua_series *series, struct opcua_variable *variable,
                           const UA_DataValue *data, int64_t time_ns)
{
    struct sample sample = {
        .series = series, .variable = variable, .time_ns = time_ns, .is_past = true};

    series->counters[OPCUA_HISTORY_SAMPLES]++;
    convert(&sample, data);
}

void opcua_series_lose(struct opcua_series *series, int64_t since_ns, const char *path,
                       const char *cause, const char *remedy)
{
    series->lost++;
    (void)snprintf(series->loss, sizeof series->loss, "may lack samples since %s: %s: %.200s; %s",
                   quote_time(since_ns).text, quote(slice_from_text(path)).text, cause, remedy);
    if (log_line_allowed(&series->gap_log, 10000))
        log_warn("server=%s may lack samples since %s: %s: %s; %s", series->session->server->name,
                 quote_time(since_ns).text, path, cause, remedy);
}

/* ---- Repeats ------------------------------------------------------------------------------- */

bool opcua_series_agrees(const struct opcua_series *series, const struct opcua_variable *variable,
                         const UA_DataValue *read)
{
    /* The server has applied the deadband to values that were not rounded to decimals. */
    struct comparison comparison = {.series = series,
                                    .owner = (uint32_t)(variable - series->variables),
                                    .tolerance = 2 * series->session->server->deadband};
    uint32_t count = 0;

    if (!opcua_series_is_measured(read->status) || !opcua_series_is_measured(variable->last.status))
        return opcua_series_is_measured(read->status) ==
               opcua_series_is_measured(variable->last.status);
    for (uint32_t i = 0; i < variable->fed_count; i++)
        count += is_current(&comparison, variable->fed[i]);
    (void)opcua_value_flatten(&series->types, path_of(series, variable->series), &read->value,
                              compare_leaf, &comparison);
    return comparison.equal_count >= count;
}

int64_t opcua_series_due(int64_t through_ns, int64_t period_ns)
{
    return floor_divide(through_ns - SETTLE_NS, period_ns) * period_ns;
}

static void repeat_slot(struct opcua_series *series, int64_t slot_ns)
{
    int64_t repeat_ns = series->session->server->repeat_ns;

    for (uint32_t i = 0; i < series->count; i++) {
        const struct opcua_series_entry *entry = &series->entries[i];
        struct opcua_variable *variable = entry->is_live ? &series->variables[entry->owner] : NULL;
        int64_t time_ns = slot_ns;

        if (variable == NULL || variable->is_withheld || !opcua_series_is_measured(entry->quality))
            continue;
        if (variable->last.lag_ns > SETTLE_NS / 2)
            time_ns = floor_divide(slot_ns - variable->last.lag_ns, repeat_ns) * repeat_ns;
        if (entry->time_ns >= time_ns)
            continue;
        variable->last.repeated_ns = max_i64(variable->last.repeated_ns, time_ns);
        write_row(series, entry, &entry->value, entry->quality, time_ns, false);
    }
}

void opcua_series_repeat(struct opcua_series *series, int64_t through_ns)
{
    int64_t repeat_ns = series->session->server->repeat_ns, due_ns;

    if (repeat_ns == 0)
        return;
    due_ns = opcua_series_due(through_ns, repeat_ns);
    /* The site's clock may have been set. */
    if (series->slot_ns == 0 || llabs(due_ns - series->slot_ns) / repeat_ns > SLOTS_MAX)
        series->slot_ns = floor_divide(through_ns, repeat_ns) * repeat_ns;
    while (series->slot_ns < due_ns) {
        series->slot_ns += repeat_ns;
        repeat_slot(series, series->slot_ns);
    }
}
