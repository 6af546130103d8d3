#include "client/gateway/opcua/opcua_history.h"

#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* It covers a clock that is not corrected, and samples that reach the server late. */
#define OVERLAP_NS (10 * NS_PER_S)
/* The server's clock may differ this much from the site's without being corrected. */
#define SKEW_NS (5 * NS_PER_S)
/* A period begins this much before a sample that it must include. Servers round its limits. */
#define ROUNDING UA_DATETIME_MSEC

#define USE_STANDBY "run a second gateway with standby: true"
#define TOO_SHORT   "the server's history of it does not reach back that far"
#define KEEP_MORE   "keep more history on the server, or " USE_STANDBY

enum { PAGE_SAMPLES = 1000, PAGES_MAX = 100000, ATTEMPTS_MAX = 3, PROBES_MAX = 32 };

static void clear_reading(struct opcua_reading *reading)
{
    UA_ByteString_clear(&reading->continuation);
    *reading = (struct opcua_reading){0};
}

void opcua_history_fini(struct opcua_history *history)
{
    clear_reading(&history->reading);
    *history = (struct opcua_history){0};
}

void opcua_history_restart(struct opcua_history *history, int64_t since_ns, bool is_total)
{
    int64_t earlier_ns = history->since_ns;

    is_total = history->is_total || (is_total && since_ns != 0);
    opcua_history_fini(history);
    history->since_ns =
        earlier_ns != 0 && since_ns != 0 ? min_i64(earlier_ns, since_ns) : earlier_ns + since_ns;
    history->is_total = is_total;
}

/* Even a planned restart does not excuse a gap in which a value has changed. So that is reported,
 * although a constant variable may have counted the gap already. */
static void count_loss(struct opcua_history *history, struct opcua_series *series, bool is_missed,
                       const char *path, const char *cause, const char *remedy)
{
    if (is_missed ? history->is_missed : history->is_counted)
        return;
    opcua_series_lose(series, history->since_ns, path, cause, remedy);
    series->lost -= history->is_counted; /* It is the same gap, with a better cause. */
    series->counters[OPCUA_GAPS] += !history->is_counted;
    series->unfilled += !history->is_counted;
    series->missed += is_missed;
    history->is_counted = true;
    history->is_missed = is_missed;
}

/* A gap within one sampling interval leaves out no sample. */
static bool may_have_changed(const struct opcua_history *history,
                             const struct opcua_variable *variable)
{
    return variable->state == OPCUA_MONITORED && variable->has_sample && !variable->is_unchanged &&
           history->began_ns - history->since_ns > variable->sampling_ms * NS_PER_MS;
}

static void count_gap(struct opcua_history *history, struct opcua_series *series,
                      const struct opcua_variable *variable, const char *cause, const char *remedy)
{
    count_loss(history, series, may_have_changed(history, variable),
               opcua_series_path(series, variable), cause, remedy);
}

/* ---- Pages --------------------------------------------------------------------------------- */

/* The timestamp by which a history is ordered. */
static UA_DateTime position_of(const UA_DataValue *sample)
{
    return sample->sourceTimestamp != 0 ? sample->sourceTimestamp : sample->serverTimestamp;
}

/* The time of a sample by its variable's clock, or 0. */
static int64_t time_of(const struct opcua_session *session, const struct opcua_variable *variable,
                       const UA_DataValue *sample)
{
    return opcua_clock_to_site(&session->clock,
                               variable->last.clock == OPCUA_TIME_SOURCE ? position_of(sample)
                                                                         : sample->serverTimestamp,
                               opcua_session_now_ns(session));
}

/* The position in a variable's history of a time of the site. */
static UA_DateTime position_at(const struct opcua_session *session,
                               const struct opcua_variable *variable, int64_t time_ns)
{
    const struct opcua_stamps *last = &variable->last;
    bool has_two_clocks =
        last->clock != OPCUA_TIME_SOURCE && last->source != 0 && last->server != 0;

    return opcua_clock_to_server(&session->clock, time_ns) +
           (has_two_clocks ? last->source - last->server : 0);
}

/* Request a page, or release `point` if `details` requests no samples. `ret_page` is borrowed from
 * the response, which the caller clears in any case. */
static enum err request_page(struct opcua_session *session, const struct opcua_variable *variable,
                             UA_ReadRawModifiedDetails details, UA_ByteString point, bool has_both,
                             UA_HistoryReadResponse *response, UA_HistoryData *ret_page)
{
    UA_HistoryReadValueId node = {.nodeId = variable->id, .continuationPoint = point};
    UA_HistoryReadRequest request = {.timestampsToReturn = has_both ? UA_TIMESTAMPSTORETURN_BOTH
                                                                    : UA_TIMESTAMPSTORETURN_SOURCE,
                                     .releaseContinuationPoints = details.numValuesPerNode == 0,
                                     .nodesToRead = &node,
                                     .nodesToReadSize = 1};
    const UA_HistoryReadResult *result;
    enum err err;

    UA_ExtensionObject_setValueNoDelete(&request.historyReadDetails, &details,
                                        OPCUA_TYPE(READRAWMODIFIEDDETAILS));
    err = OPCUA_CALL(session, HISTORYREAD, &request, response);
    if (err != ERR_OK)
        return err;
    if (response->resultsSize != 1)
        return err_set(ERR_INVALID, "its history is malformed");
    result = response->results;
    if (UA_StatusCode_isBad(result->statusCode) && result->statusCode != UA_STATUSCODE_BADNODATA)
        return err_set(ERR_INVALID, "its history cannot be read (%s)",
                       UA_StatusCode_name(result->statusCode));
    *ret_page = result->historyData.encoding >= UA_EXTENSIONOBJECT_DECODED &&
                        result->historyData.content.decoded.type == OPCUA_TYPE(HISTORYDATA)
                    ? *(const UA_HistoryData *)result->historyData.content.decoded.data
                    : (UA_HistoryData){0};
    return ERR_OK;
}

/* These are statements about the history, and not samples. */
static bool is_placeholder(const UA_DataValue *sample)
{
    return sample->status >> 16 == UA_STATUSCODE_BADBOUNDNOTFOUND >> 16 ||
           sample->status >> 16 == UA_STATUSCODE_BADNODATA >> 16;
}

/* Whether a repeat may have this time. The gap has none before the live value. */
static bool may_be_repeat(const struct opcua_series *series, const struct opcua_variable *variable,
                          int64_t time_ns)
{
    int64_t repeat_ns = series->session->server->repeat_ns;

    return repeat_ns > 0 && time_ns % repeat_ns == 0 &&
           time_ns <= max_i64(variable->last.repeated_ns, variable->last.taken_ns) &&
           (time_ns <= variable->settled_ns || time_ns > variable->live_ns);
}

static enum err take_sample(struct opcua_history *history, struct opcua_series *series,
                            struct opcua_variable *variable, const UA_DataValue *sample)
{
    struct opcua_reading *reading = &history->reading;
    int64_t time_ns = time_of(series->session, variable, sample);
    enum err err = opcua_types_learn_value(&series->types, series->session, &sample->value);

    if (err != ERR_OK || is_placeholder(sample))
        return err;
    if (time_ns == 0 || sample->status >> 16 == UA_STATUSCODE_BADDATALOST >> 16) {
        count_gap(history, series, variable,
                  time_ns == 0 ? "its history lacks the timestamps that its live samples use"
                               : "the server reports that its history has lost samples",
                  "to avoid gaps, " USE_STANDBY);
    }
    reading->newest = max_i64(reading->newest, position_of(sample));
    if (time_ns == 0)
        return ERR_OK;
    reading->digest = opcua_series_digest(series, variable, sample);
    /* The row on a slot may be a repeat or this very sample, which a move would store twice. So a
     * value keeps its time. A marker must move, since it would not end the text of a repeat in the
     * same row, and a second marker adds no reading. */
    if (time_ns == reading->newest_ns)
        reading->ties++;
    else
        reading->ties = reading->digest == 0 && may_be_repeat(series, variable, time_ns);
    reading->newest_ns = time_ns;
    reading->has_start |= time_ns <= reading->start_ns && !reading->is_cut;
    /* If the source's clock stands still, any period has its whole history. */
    if (time_ns >= reading->start_ns - OVERLAP_NS)
        opcua_series_put_past(series, variable, sample, time_ns + reading->ties);
    return ERR_OK;
}

/* A page without a continuation point `rejoins`: it has the newest sample of the last one again. */
static enum err take_page(struct opcua_history *history, struct opcua_series *series,
                          struct opcua_variable *variable, const UA_HistoryData *page, bool rejoins)
{
    struct opcua_reading *reading = &history->reading;
    UA_DateTime known = reading->newest;
    enum err err = ERR_OK;

    if (rejoins && (page->dataValuesSize == 0 || position_of(page->dataValues) > known))
        count_gap(history, series, variable,
                  "the server discarded a part of its history while that was being read",
                  "keep more history on the server, or " USE_STANDBY);
    /* Samples with one time are numbered from the first again, so they replace themselves. */
    if (rejoins && page->dataValuesSize > 0)
        reading->newest_ns = 0;
    for (size_t i = 0; i < page->dataValuesSize && err == ERR_OK; i++) {
        if (!rejoins || position_of(&page->dataValues[i]) >= known)
            err = take_sample(history, series, variable, &page->dataValues[i]);
    }
    return err;
}

static enum err read_page(struct opcua_history *history, struct opcua_series *series,
                          struct opcua_variable *variable)
{
    struct opcua_reading *reading = &history->reading;
    UA_DateTime known = reading->newest;
    bool rejoins = known != 0 && reading->continuation.length == 0, is_full;
    /* A page that got no response may have been too large. */
    uint32_t count = opcua_session_fit(PAGE_SAMPLES >> (3 * reading->failures), variable->size);
    UA_ReadRawModifiedDetails details = {.endTime = reading->until,
                                         .numValuesPerNode = max_u32(count, 2)};
    UA_HistoryReadResponse response;
    UA_HistoryData page = {0};
    enum err err;

    details.startTime = reading->from = rejoins ? known - ROUNDING : reading->from;
    err = request_page(series->session, variable, details, reading->continuation,
                       variable->last.clock != OPCUA_TIME_SOURCE, &response, &page);
    UA_ByteString_clear(&reading->continuation);
    if (err == ERR_OK && ++reading->pages > PAGES_MAX)
        err = err_set(ERR_INVALID, "its history does not end");
    if (err == ERR_OK)
        err = take_page(history, series, variable, &page, rejoins);
    if (err == ERR_OK) {
        reading->continuation = response.results->continuationPoint;
        response.results->continuationPoint = UA_BYTESTRING_NULL;
    }
    UA_HistoryReadResponse_clear(&response);
    if (err != ERR_OK || reading->continuation.length > 0)
        return err;
    is_full = page.dataValuesSize >= details.numValuesPerNode;
    if (is_full && rejoins && reading->newest == known)
        return err_set(ERR_INVALID, "its history has more than a page with one timestamp");
    /* A server may have a smaller limit of its own, so a short page is not the end either. */
    reading->is_complete = (rejoins && reading->newest == known) || reading->newest == 0 ||
                           (!is_full && reading->newest_ns >= history->began_ns);
    return ERR_OK;
}

/* ---- Proof --------------------------------------------------------------------------------- */

/* What a history says of one sample. Zeroed, there is none. */
struct probe {
    int64_t time_ns;
    int64_t seen_ns; /* When the server got it, or 0 if that is unknown. */
    uint64_t digest;
};

/* Read the last sample until `start_ns`. Unlike bounding values, every server with a history
 * supports reading backward. */
static enum err read_back(const struct opcua_history *history, struct opcua_series *series,
                          const struct opcua_variable *variable, bool has_both,
                          struct probe *ret_probe)
{
    struct opcua_session *session = series->session;
    UA_ReadRawModifiedDetails details = {
        .startTime = position_at(session, variable, history->reading.start_ns),
        .endTime = UA_DATETIME_UNIX_EPOCH + UA_DATETIME_SEC,
        .numValuesPerNode = 1};
    UA_HistoryReadResponse response, released = {0};
    UA_HistoryData page = {0};
    enum err err =
        request_page(session, variable, details, UA_BYTESTRING_NULL, has_both, &response, &page);

    *ret_probe = (struct probe){0};
    if (err == ERR_OK && page.dataValuesSize > 0 && !is_placeholder(page.dataValues)) {
        int64_t time_ns = time_of(session, variable, page.dataValues);
        int64_t seen_ns = opcua_clock_to_site(&session->clock, page.dataValues->serverTimestamp,
                                              opcua_session_now_ns(session));

        /* Some servers copy the source's timestamp, and some give the time of the request. */
        if (seen_ns == time_ns || (seen_ns >= history->began_ns - SKEW_NS &&
                                   page.dataValues->serverTimestamp > variable->last.server))
            seen_ns = 0;
        if (time_ns != 0 && time_ns <= history->reading.start_ns)
            *ret_probe = (struct probe){time_ns, seen_ns,
                                        opcua_series_digest(series, variable, page.dataValues)};
    }
    details.numValuesPerNode = 0;
    if (err == ERR_OK && response.results->continuationPoint.length > 0) {
        err = request_page(session, variable, details, response.results->continuationPoint,
                           has_both, &released, &page);
        err = err == ERR_INVALID ? ERR_OK : err;
    }
    UA_HistoryReadResponse_clear(&released);
    UA_HistoryReadResponse_clear(&response);
    return err;
}

/* The time by the source's clock until which the rows of a variable are known to be stored. */
static int64_t stored_until(const struct opcua_history *history, const struct opcua_series *series,
                            const struct opcua_variable *variable)
{
    const struct opcua_server *server = series->session->server;
    int64_t since_ns = history->since_ns, lag_ns = variable->last.lag_ns;
    /* An older row only means that the value was constant. */
    int64_t oldest_ns =
        since_ns - OPCUA_LATE_NS - (server->time == OPCUA_TIME_SOURCE ? server->history_ns : 0);

    if (since_ns <= series->unknown_ns)
        return oldest_ns;
    since_ns -= lag_ns > NS_PER_S ? lag_ns : 0;
    return variable->settled_ns != 0 ? min_i64(since_ns, max_i64(variable->settled_ns, oldest_ns))
                                     : since_ns;
}

static int64_t last_row_before(const struct opcua_history *history,
                               const struct opcua_variable *variable)
{
    return variable->settled_ns != 0 ? min_i64(history->since_ns, variable->settled_ns)
                                     : history->since_ns;
}

/* Whether the live value was stored before the gap. */
static bool is_constant(const struct opcua_history *history, const struct opcua_variable *variable)
{
    return variable->last.clock == OPCUA_TIME_SOURCE && variable->live_ns != 0 &&
           variable->live_ns <= last_row_before(history, variable);
}

/* Whether the live sample and one of the history are too late for a clock that is not proven. */
static bool is_too_late(const struct opcua_series *series, const struct opcua_variable *variable,
                        int64_t lag_ns)
{
    const struct opcua_stamps *last = &variable->last;
    int64_t slack_ns = OPCUA_LATE_NS + variable->sampling_ms * NS_PER_MS;

    return series->session->server->time == OPCUA_TIME_CHECKED && !last->is_proven &&
           lag_ns > slack_ns && last->source != 0 &&
           (last->server - last->source) / UA_DATETIME_MSEC > slack_ns / NS_PER_MS;
}

/* Make one request on the way back to a sample from before the gap. Returns ERR_END at the end of
 * that way, whether there is one or not. */
static enum err find_start(struct opcua_history *history, struct opcua_series *series,
                           struct opcua_variable *variable)
{
    struct opcua_reading *reading = &history->reading;
    bool may_lag = variable->last.clock == OPCUA_TIME_SOURCE;
    int64_t since_ns = history->since_ns;
    int64_t stored_ns = may_lag ? stored_until(history, series, variable) : since_ns;
    struct probe probe;
    enum err err = read_back(history, series, variable, true, &probe);

    if (err == ERR_INVALID && may_lag)
        err = read_back(history, series, variable, false, &probe);
    if (err != ERR_OK && err != ERR_INVALID)
        return err;
    if (probe.time_ns == 0) {
        reading->start_ns = min_i64(reading->start_ns, stored_ns);
        return ERR_END;
    }
    if (reading->probes++ == 0)
        reading->digest = probe.digest;
    if (probe.seen_ns > since_ns) {
        int64_t lag_ns = probe.seen_ns - probe.time_ns;

        /* By that clock, the samples of the gap would land among older rows. */
        if (is_too_late(series, variable, lag_ns)) {
            if (is_constant(history, variable))
                return ERR_END;
            variable->last.clock = OPCUA_TIME_SERVER;
            variable->last.error_s = -lag_ns / NS_PER_S;
            clear_reading(reading);
            return ERR_OK;
        }
        /* The steps double in case the lag was longer before. */
        reading->start_ns = min_i64(min_i64(probe.time_ns - NS_PER_MS, since_ns - lag_ns),
                                    since_ns - 2 * (since_ns - reading->start_ns) + lag_ns);
        reading->is_cut = reading->probes >= PROBES_MAX;
        return reading->is_cut ? ERR_END : ERR_OK;
    }
    if (probe.seen_ns == 0 && probe.time_ns > stored_ns) {
        reading->start_ns = stored_ns;
        return ERR_OK;
    }
    reading->has_start = true;
    return ERR_END;
}

static void prove(struct opcua_history *history, struct opcua_series *series,
                  struct opcua_variable *variable)
{
    const struct opcua_reading *reading = &history->reading;
    bool has_source_clock = variable->last.clock == OPCUA_TIME_SOURCE;
    bool is_short = !reading->has_start && !is_constant(history, variable);

    /* A history that begins within the gap has probably discarded samples of it. */
    if (is_short && reading->newest != 0)
        count_loss(history, series, true, opcua_series_path(series, variable), TOO_SHORT,
                   KEEP_MORE);
    else if (is_short)
        count_gap(history, series, variable, TOO_SHORT, KEEP_MORE);
    else if (variable->live_ns >
                 max_i64(last_row_before(history, variable), reading->newest_ns + OVERLAP_NS) &&
             variable->live_digest != reading->digest)
        count_gap(history, series, variable,
                  "the server's history of it ends before its last change",
                  "check that the server records each change, or " USE_STANDBY);
    if (has_source_clock && !variable->last.is_proven && !history->is_counted)
        variable->unverified_ns = history->since_ns;
}

/* ---- Steps --------------------------------------------------------------------------------- */

/* Returns ERR_END when the variable is done, and ERR_INVALID if it cannot be. */
static enum err fill(struct opcua_history *history, struct opcua_series *series,
                     struct opcua_variable *variable)
{
    const struct opcua_session *session = series->session;
    struct opcua_reading *reading = &history->reading;

    if (variable->state != OPCUA_MONITORED || !(history->is_total || variable->has_gap))
        return ERR_END;
    if (!variable->has_history)
        return err_set(ERR_INVALID, "the server keeps no history of it");
    if (variable->last.clock == OPCUA_TIME_ARRIVAL)
        return err_set(ERR_INVALID, "its history has no times of arrival");
    if (variable->last.clock == OPCUA_TIME_SOURCE && session->server->time == OPCUA_TIME_SOURCE &&
        variable->last.error_s != 0)
        return err_set(ERR_INVALID, "its source timestamps stand still or go back");
    if (reading->start_ns == 0)
        reading->start_ns = history->since_ns;
    if (reading->until == 0) {
        enum err err = find_start(history, series, variable);

        if (err != ERR_END)
            return err;
        /* The setting limits the gap, which a source that lags has earlier in its history. */
        reading->from = position_at(session, variable,
                                    reading->start_ns +
                                        max_i64(-OVERLAP_NS, history->began_ns - history->since_ns -
                                                                 session->server->history_ns));
        reading->until = position_at(session, variable, history->began_ns + OVERLAP_NS);
    }
    if (!reading->is_complete)
        return read_page(history, series, variable);
    prove(history, series, variable);
    return ERR_END;
}

static void begin(struct opcua_history *history, struct opcua_series *series)
{
    const struct opcua_session *session = series->session;
    bool has_changes = false;

    history->began_ns = opcua_session_now_ns(session);
    for (uint32_t i = 0; i < series->variable_count; i++) {
        struct opcua_variable *variable = &series->variables[i];

        variable->live_ns = variable->failed_ns == 0 ? variable->changed_ns : 0;
        variable->live_digest = variable->digest;
        has_changes |= may_have_changed(history, variable);
    }
    if (history->since_ns < history->began_ns - session->server->history_ns)
        count_loss(history, series, has_changes, "all variables",
                   "the gap is longer than the setting history", "raise that to fill such gaps");
    if (session->server->history_ns == 0)
        history->at = series->variable_count;
}

enum err opcua_history_step(struct opcua_history *history, struct opcua_series *series)
{
    struct opcua_variable *variable;
    enum err err;

    if (history->since_ns == 0)
        return ERR_END;
    if (history->began_ns == 0)
        begin(history, series);
    if (history->at == series->variable_count) {
        for (uint32_t i = 0; i < series->variable_count; i++)
            series->variables[i].has_gap = series->variables[i].is_unchanged = false;
        opcua_history_fini(history);
        return ERR_END;
    }
    variable = &series->variables[history->at];
    err = fill(history, series, variable);
    /* A history that is too slow to read would otherwise hold up the live samples forever. */
    if (err == ERR_OK ||
        (err != ERR_END && err != ERR_INVALID && ++history->reading.failures < ATTEMPTS_MAX))
        return err;
    if (err != ERR_END)
        count_gap(history, series, variable, err_detail(),
                  variable->has_history
                      ? "to avoid gaps, " USE_STANDBY
                      : "to avoid gaps, enable history on the server, or " USE_STANDBY);
    history->at++;
    clear_reading(&history->reading);
    return err == ERR_END || err == ERR_INVALID ? ERR_OK : err;
}
