#include "client/postgresql/periods.h"

#include <access/htup_details.h>
#include <catalog/pg_type.h>
#include <executor/spi.h>
#include <funcapi.h>
#include <utils/array.h>
#include <utils/builtins.h>
#include <utils/datum.h>
#include <utils/float.h>
#include <utils/jsonb.h>
#include <utils/lsyscache.h>
#include <utils/memutils.h>
#include <utils/timestamp.h>

#include "client/postgresql/strings.h"

enum { BATCH_ROWS = 1000 };

enum {
    ARGUMENT_READINGS,
    ARGUMENT_TAG_NAMES,
    ARGUMENT_IDENTIFYING,
    ARGUMENT_SHOWN,
    ARGUMENT_SINCE,
    ARGUMENT_UNTIL,
    ARGUMENT_REFUSES_TIES,
    ARGUMENT_MERGES,
    ARGUMENT_MAX_AGE, /* This and the following may be null. */
    ARGUMENT_STEP,
    ARGUMENT_LONE_THING,
};

enum { ROW_STAMP, ROW_PLACE, ROW_READING, ROW_TAGS };
enum { OUT_TAGS, OUT_BEGAN, OUT_ENDED, OUT_SECONDS, OUT_VALUE, OUT_STATE, OUT_COUNT };

struct period {
    TimestampTz began, ended; /* They are equal if there is no period. */
    Datum reading;
};

struct periods {
    ReturnSetInfo *result;
    Datum *tag_names;
    /* The numbers of leading tags that identify a thing, that are shown, and of all. */
    int identifying, shown, tag_count;
    TimestampTz since, until;
    bool refuses_ties, merges;
    Datum max_age, step; /* Intervals, or 0. */
    Oid type;            /* That of the readings. */
    int16 type_size;
    bool is_by_value;

    /* What outlives a batch is in this context, and is freed when it is replaced. */
    MemoryContext memory;
    Datum *series; /* The tags of the latest reading. A null is 0. */
    Datum tags;    /* The shown ones as jsonb. It is 0 before the first reading. */
    bool is_open;  /* Nothing has ended the latest reading yet. */
    bool is_lost;  /* A marker has ended it by the start of the range. */
    TimestampTz stamp;
    int64 place;
    Datum reading;
    struct period run;   /* It is stored once the next period does not extend it. */
    int64 step_count;    /* The steps of the thing so far. */
    TimestampTz step_at; /* The next one. */
};

/* ---- Values ---- */

/* Replace a kept value that is passed by reference. Either may be 0. */
static void keep(const struct periods *periods, Datum *kept, Datum value, int size)
{
    MemoryContext outer = MemoryContextSwitchTo(periods->memory);

    if (*kept != 0)
        pfree(DatumGetPointer(*kept));
    *kept = value != 0 ? datumCopy(value, false, size) : 0;
    MemoryContextSwitchTo(outer);
}

static void keep_reading(const struct periods *periods, Datum *kept, Datum reading)
{
    if (periods->is_by_value)
        *kept = reading;
    else
        keep(periods, kept, reading, periods->type_size);
}

static bool is_same_text(Datum a, Datum b)
{
    return a == 0 || b == 0 ? a == b : datum_image_eq(a, b, false, -1);
}

static bool is_same_reading(const struct periods *periods, Datum a, Datum b)
{
    if (periods->type == FLOAT8OID)
        return float8_eq(DatumGetFloat8(a), DatumGetFloat8(b));
    return datum_image_eq(a, b, periods->is_by_value, periods->type_size);
}

/* Set the number and the text of a reading. */
static void convert(Oid type, Datum reading, Datum *values, bool *nulls)
{
    const char *state = NULL;

    if (type == FLOAT8OID) {
        values[OUT_VALUE] = reading;
        state = float8out_internal(DatumGetFloat8(reading));
    } else if (type == INT8OID) {
        values[OUT_VALUE] = Float8GetDatum((double)DatumGetInt64(reading));
        state = DatumGetCString(DirectFunctionCall1(int8out, reading));
    } else if (type == NUMERICOID) {
        values[OUT_VALUE] = DirectFunctionCall1(numeric_float8, reading);
        state = DatumGetCString(DirectFunctionCall1(numeric_out, reading));
    } else if (type == BOOLOID) {
        values[OUT_VALUE] = Float8GetDatum(DatumGetBool(reading));
        state = DatumGetBool(reading) ? "true" : "false";
    }
    nulls[OUT_VALUE] = state == NULL;
    values[OUT_STATE] = state != NULL ? CStringGetTextDatum(state) : reading;
}

/* ---- Tags ---- */

static void push_text(JsonbParseState **state, JsonbIteratorToken token, Datum datum)
{
    char *string = TextDatumGetCString(datum);
    JsonbValue value = {.type = jbvString, .val.string = {(int)strlen(string), string}};

    (void)pushJsonbValue(state, token, &value);
}

static Jsonb *shown_tags(const struct periods *periods, const Datum *tags)
{
    JsonbParseState *state = NULL;

    (void)pushJsonbValue(&state, WJB_BEGIN_OBJECT, NULL);
    for (int i = 0; i < periods->shown; i++) {
        if (tags[i] == 0)
            continue;
        push_text(&state, WJB_KEY, periods->tag_names[i]);
        push_text(&state, WJB_VALUE, tags[i]);
    }
    return JsonbValueToJsonb(pushJsonbValue(&state, WJB_END_OBJECT, NULL));
}

static char *describe(const struct periods *periods, const Datum *tags)
{
    return JsonbToCString(NULL, &shown_tags(periods, tags)->root, 0);
}

/* The number of leading tags that a row shares with the latest reading. */
static int count_same_tags(const struct periods *periods, const Datum *tags)
{
    int count = 0;

    while (count < periods->tag_count && is_same_text(periods->series[count], tags[count]))
        count++;
    return count;
}

static _Noreturn void fail_series(const struct periods *periods, const Datum *tags)
{
    List *names = NIL;

    for (int i = 0; i < periods->shown; i++) {
        if (!is_same_text(periods->series[i], tags[i]))
            names = lappend(names, TextDatumGetCString(periods->tag_names[i]));
    }
    ereport(ERROR, errcode(ERRCODE_CARDINALITY_VIOLATION),
            errmsg("millrace.held cannot tell whether the series %s and %s are one thing or two",
                   describe(periods, periods->series), describe(periods, tags)),
            errhint("Add each of the tags {%s} to \"per\" if its values exist side by side, as "
                    "devices or phases do, or to \"across\" if one replaces another, as firmware "
                    "versions do.",
                    strings_join(names, ",")));
}

static _Noreturn void fail_tie(const struct periods *periods)
{
    ereport(
        ERROR, errcode(ERRCODE_CARDINALITY_VIOLATION),
        errmsg("millrace.held found two values for %s at %s", describe(periods, periods->series),
               timestamptz_to_str(periods->stamp)),
        errhint("A tag whose values exist side by side belongs in \"per\", not in \"across\"."));
}

/* ---- Results ---- */

static void store_period(const struct periods *periods, struct period period)
{
    double seconds = TIMESTAMP_IS_NOEND(period.ended)
                         ? get_float8_infinity()
                         : (double)((uint64)period.ended - (uint64)period.began) / USECS_PER_SEC;
    Datum values[OUT_COUNT] = {periods->tags, TimestampTzGetDatum(period.began),
                               TimestampTzGetDatum(period.ended), Float8GetDatum(seconds)};
    bool nulls[OUT_COUNT] = {0};

    convert(periods->type, period.reading, values, nulls);
    tuplestore_putvalues(periods->result->setResult, periods->result->setDesc, values, nulls);
}

static void store_run(const struct periods *periods)
{
    if (periods->run.began < periods->run.ended)
        store_period(periods, periods->run);
}

/* Each step is counted from the start of the range. Adding to the previous one would shift all
 * later steps after a day that lacks their hour, or a month that lacks their day. */
static void advance_step(struct periods *periods)
{
    Datum span = DirectFunctionCall2(interval_mul, periods->step,
                                     Float8GetDatum((double)++periods->step_count));
    TimestampTz next = DatumGetTimestampTz(
        DirectFunctionCall2(timestamptz_pl_interval, TimestampTzGetDatum(periods->since), span));

    pfree(DatumGetPointer(span));
    periods->step_at = next;
}

/* Store the steps before `end`, with a reading or, if that is NULL, with nulls. */
static void store_steps(struct periods *periods, TimestampTz end, const Datum *reading)
{
    Datum values[OUT_COUNT] = {periods->tags};
    bool nulls[OUT_COUNT] = {false, false, true, true, reading == NULL, reading == NULL};

    if (reading != NULL && periods->step_at < end)
        convert(periods->type, *reading, values, nulls);
    while (periods->step_at < end) {
        TimestampTz stored = periods->step_at;

        values[OUT_BEGAN] = TimestampTzGetDatum(stored);
        tuplestore_putvalues(periods->result->setResult, periods->result->setDesc, values, nulls);
        /* A zone can skip a whole day, whose step is then that of the next. */
        while (periods->step_at <= stored) {
            CHECK_FOR_INTERRUPTS();
            advance_step(periods);
        }
    }
}

static void add_period(struct periods *periods, struct period period)
{
    struct period *run = &periods->run;

    if (periods->step != 0) {
        store_steps(periods, period.began, NULL);
        store_steps(periods, period.ended, &period.reading);
    } else if (!periods->merges) {
        store_period(periods, period);
    } else if (run->began < run->ended && run->ended == period.began &&
               is_same_reading(periods, run->reading, period.reading)) {
        run->ended = period.ended;
    } else {
        store_run(periods);
        run->began = period.began;
        run->ended = period.ended;
        keep_reading(periods, &run->reading, period.reading);
    }
}

/* ---- Rows ---- */

/* The period of the latest reading if it ends at a time. It may be empty or negative. */
static struct period period_until(const struct periods *periods, TimestampTz time)
{
    struct period period = {Max(periods->stamp, periods->since), Min(time, periods->until),
                            periods->reading};

    if (periods->max_age != 0) {
        TimestampTz too_old = DatumGetTimestampTz(DirectFunctionCall2(
            timestamptz_pl_interval, TimestampTzGetDatum(periods->stamp), periods->max_age));

        period.ended = Min(period.ended, too_old);
    }
    return period;
}

static void end_reading(struct periods *periods, TimestampTz time)
{
    struct period period;

    if (!periods->is_open)
        return;
    periods->is_open = false;
    period = period_until(periods, time);
    if (period.began < period.ended)
        add_period(periods, period);
}

/* Before the reading at `time`, store the empty period that periods.h describes. */
static void store_lost_reading(struct periods *periods, TimestampTz time)
{
    struct period period;

    if (!periods->is_lost || periods->merges || periods->step != 0)
        return;
    period = period_until(periods, time);
    if (period.began < period.ended)
        store_period(periods, (struct period){period.began, period.began, period.reading});
}

static void end_thing(struct periods *periods)
{
    end_reading(periods, periods->until);
    periods->is_lost = false;
    store_run(periods);
    if (periods->step != 0 && periods->tags != 0)
        store_steps(periods, periods->until, NULL);
    periods->run.began = periods->run.ended;
    periods->step_count = 0;
    periods->step_at = periods->since;
}

static void take_row(struct periods *periods, const Datum *row, bool is_marker)
{
    const Datum *tags = row + ROW_TAGS;
    int same = periods->tags != 0 ? count_same_tags(periods, tags) : -1;

    if (is_marker) {
        if (same == periods->tag_count && periods->is_open) {
            periods->is_lost = DatumGetTimestampTz(row[ROW_STAMP]) <= periods->since;
            end_reading(periods, DatumGetTimestampTz(row[ROW_STAMP]));
        }
        return;
    }
    if (same < periods->identifying) {
        end_thing(periods);
        keep(periods, &periods->tags, JsonbPGetDatum(shown_tags(periods, tags)), -1);
    } else if (same < periods->shown) {
        fail_series(periods, tags);
    } else if (periods->refuses_ties && DatumGetInt64(row[ROW_PLACE]) == periods->place &&
               !is_same_reading(periods, periods->reading, row[ROW_READING])) {
        fail_tie(periods);
    }
    store_lost_reading(periods, DatumGetTimestampTz(row[ROW_STAMP]));
    end_reading(periods, DatumGetTimestampTz(row[ROW_STAMP]));
    for (int i = Max(same, 0); i < periods->tag_count; i++)
        keep(periods, &periods->series[i], tags[i], -1);
    periods->is_open = true;
    periods->is_lost = false;
    periods->stamp = DatumGetTimestampTz(row[ROW_STAMP]);
    periods->place = DatumGetInt64(row[ROW_PLACE]);
    keep_reading(periods, &periods->reading, row[ROW_READING]);
}

/* Any role can call this function, with any cursor. */
static Oid check_columns(const struct periods *periods, TupleDesc columns)
{
    Oid type = columns->natts == ROW_TAGS + periods->tag_count
                   ? TupleDescAttr(columns, ROW_READING)->atttypid
                   : InvalidOid;
    bool fits = (type == FLOAT8OID || type == INT8OID || type == NUMERICOID || type == BOOLOID ||
                 type == TEXTOID) &&
                TupleDescAttr(columns, ROW_STAMP)->atttypid == TIMESTAMPTZOID &&
                TupleDescAttr(columns, ROW_PLACE)->atttypid == INT8OID;

    for (int i = ROW_TAGS; i < columns->natts; i++)
        fits = fits && TupleDescAttr(columns, i)->atttypid == TEXTOID;
    if (!fits || (periods->type != InvalidOid && type != periods->type))
        ereport(ERROR, errcode(ERRCODE_DATATYPE_MISMATCH),
                errmsg("the cursor does not have the columns of readings"));
    return type;
}

static void take_batch(struct periods *periods, const SPITupleTable *batch)
{
    int count = batch->tupdesc->natts;
    Datum *row = palloc((size_t)count * sizeof *row);
    bool *nulls = palloc((size_t)count * sizeof *nulls);

    periods->type = check_columns(periods, batch->tupdesc);
    get_typlenbyval(periods->type, &periods->type_size, &periods->is_by_value);
    for (uint64 i = 0; i < batch->numvals; i++) {
        heap_deform_tuple(batch->vals[i], batch->tupdesc, row, nulls); /* A null becomes 0. */
        if (nulls[ROW_PLACE])
            row[ROW_PLACE] = Int64GetDatum(0);
        if (!nulls[ROW_STAMP])
            take_row(periods, row, nulls[ROW_READING]);
    }
}

static void take_cursor(struct periods *periods, const char *name)
{
    MemoryContext memory =
        AllocSetContextCreate(CurrentMemoryContext, "Millrace batch", ALLOCSET_DEFAULT_SIZES);
    Portal cursor = SPI_cursor_find(name);
    uint64 count = BATCH_ROWS;

    if (cursor == NULL)
        ereport(ERROR, errcode(ERRCODE_UNDEFINED_CURSOR),
                errmsg("cursor \"%s\" does not exist", name));
    if (SPI_connect() != SPI_OK_CONNECT)
        elog(ERROR, "SPI_connect failed");
    while (count == BATCH_ROWS) {
        SPITupleTable *batch;
        MemoryContext outer;

        SPI_cursor_fetch(cursor, true, BATCH_ROWS);
        batch = SPI_tuptable;
        if (batch == NULL)
            break;
        count = batch->numvals;
        outer = MemoryContextSwitchTo(memory);
        take_batch(periods, batch);
        MemoryContextSwitchTo(outer);
        MemoryContextReset(memory);
        SPI_freetuptable(batch);
    }
    (void)SPI_finish();
    MemoryContextDelete(memory);
}

/* ---- The function ---- */

static void check_step(const struct periods *periods)
{
    const Interval *step = DatumGetIntervalP(periods->step);

    if (step->month < 0 || step->day < 0 || step->time < 0 ||
        (step->month == 0 && step->day == 0 && step->time == 0))
        ereport(ERROR, errcode(ERRCODE_INVALID_PARAMETER_VALUE),
                errmsg("the step of millrace.held_steps must be positive"));
    if (TIMESTAMP_NOT_FINITE(periods->since) || TIMESTAMP_NOT_FINITE(periods->until))
        ereport(ERROR, errcode(ERRCODE_INVALID_PARAMETER_VALUE),
                errmsg("the range of millrace.held_steps must be finite"));
}

static struct periods read_arguments(FunctionCallInfo fcinfo)
{
    struct periods periods;

    for (int i = 0; i < ARGUMENT_MAX_AGE; i++) {
        if (PG_ARGISNULL(i))
            ereport(ERROR, errcode(ERRCODE_NULL_VALUE_NOT_ALLOWED),
                    errmsg("argument %d of millrace._periods is null", i + 1));
    }
    periods = (struct periods){
        .result = (ReturnSetInfo *)fcinfo->resultinfo,
        .since = PG_GETARG_TIMESTAMPTZ(ARGUMENT_SINCE),
        .until = PG_GETARG_TIMESTAMPTZ(ARGUMENT_UNTIL),
        .refuses_ties = PG_GETARG_BOOL(ARGUMENT_REFUSES_TIES),
        .merges = PG_GETARG_BOOL(ARGUMENT_MERGES),
        .max_age = PG_ARGISNULL(ARGUMENT_MAX_AGE) ? 0 : PG_GETARG_DATUM(ARGUMENT_MAX_AGE),
        .step = PG_ARGISNULL(ARGUMENT_STEP) ? 0 : PG_GETARG_DATUM(ARGUMENT_STEP),
        .memory = CurrentMemoryContext,
    };
    deconstruct_array(PG_GETARG_ARRAYTYPE_P(ARGUMENT_TAG_NAMES), TEXTOID, -1, false, TYPALIGN_INT,
                      &periods.tag_names, NULL, &periods.tag_count);
    periods.shown = Min(PG_GETARG_INT32(ARGUMENT_SHOWN), periods.tag_count);
    periods.identifying = Max(PG_GETARG_INT32(ARGUMENT_IDENTIFYING), 0);
    periods.series = palloc0((size_t)periods.tag_count * sizeof *periods.series);
    periods.step_at = periods.since;
    if (periods.step != 0)
        check_step(&periods);
    return periods;
}

Datum periods_list(FunctionCallInfo fcinfo)
{
    struct periods periods = read_arguments(fcinfo);

    InitMaterializedSRF(fcinfo, 0);
    take_cursor(&periods, text_to_cstring(PG_GETARG_TEXT_PP(ARGUMENT_READINGS)));
    /* A thing that the caller has named has its steps even without a reading. */
    if (periods.tags == 0 && !PG_ARGISNULL(ARGUMENT_LONE_THING))
        periods.tags = PG_GETARG_DATUM(ARGUMENT_LONE_THING);
    end_thing(&periods);
    return 0;
}
