#include "client/gateway/opcua/opcua_history.h"

#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* It covers a clock that is not corrected, and samples that reach the server late. */
#define OVERLAP_NS (10 * NS_PER_S)

enum { PAGE_SAMPLES = 1000, PAGES_MAX = 100000, ATTEMPTS_MAX = 3 };

void opcua_history_fini(struct opcua_history *history)
{
    UA_ByteString_clear(&history->continuation);
    *history = (struct opcua_history){0};
}

void opcua_history_restart(struct opcua_history *history, int64_t since_ns)
{
    int64_t earlier_ns = history->since_ns;

    opcua_history_fini(history);
    history->since_ns =
        earlier_ns != 0 && since_ns != 0 ? min_i64(earlier_ns, since_ns) : earlier_ns + since_ns;
}

static void count_gap(struct opcua_history *history, struct opcua_series *series, const char *path,
                      const char *cause, const char *remedy)
{
    if (history->is_counted)
        return;
    history->is_counted = true;
    series->counters[OPCUA_GAPS]++;
    opcua_series_lose(series, history->since_ns, path, cause, remedy);
}

static enum err take_page(struct opcua_series *series, struct opcua_variable *variable,
                          const UA_HistoryReadResult *result)
{
    const UA_ExtensionObject *object = &result->historyData;
    const UA_HistoryData *page = object->content.decoded.data;
    enum err err = ERR_OK;

    if (UA_StatusCode_isBad(result->statusCode) && result->statusCode != UA_STATUSCODE_BADNODATA)
        return err_set(ERR_INVALID, "its history cannot be read (%s)",
                       UA_StatusCode_name(result->statusCode));
    if (object->encoding < UA_EXTENSIONOBJECT_DECODED ||
        object->content.decoded.type != OPCUA_TYPE(HISTORYDATA))
        return ERR_OK;
    for (size_t i = 0; i < page->dataValuesSize && err == ERR_OK; i++) {
        err = opcua_types_learn_value(&series->types, series->session, &page->dataValues[i].value);
        if (err == ERR_OK)
            opcua_series_put_past(series, variable, &page->dataValues[i]);
    }
    return err;
}

static enum err read_page(struct opcua_history *history, struct opcua_series *series,
                          struct opcua_variable *variable)
{
    UA_ReadRawModifiedDetails details = {
        .startTime = history->from, .endTime = history->until, .numValuesPerNode = PAGE_SAMPLES};
    UA_HistoryReadValueId node = {.nodeId = variable->id,
                                  .continuationPoint = history->continuation};
    UA_HistoryReadRequest request = {.timestampsToReturn = UA_TIMESTAMPSTORETURN_SOURCE,
                                     .nodesToRead = &node,
                                     .nodesToReadSize = 1};
    UA_HistoryReadResponse response;
    enum err err;

    UA_ExtensionObject_setValueNoDelete(&request.historyReadDetails, &details,
                                        OPCUA_TYPE(READRAWMODIFIEDDETAILS));
    err = OPCUA_CALL(series->session, HISTORYREAD, &request, &response);
    UA_ByteString_clear(&history->continuation);
    if (err == ERR_OK && (response.resultsSize != 1 || ++history->pages > PAGES_MAX))
        err = err_set(ERR_INVALID, "its history is malformed, or does not end");
    if (err == ERR_OK)
        err = take_page(series, variable, response.results);
    if (err == ERR_OK) {
        history->continuation = response.results->continuationPoint;
        response.results->continuationPoint = UA_BYTESTRING_NULL;
    }
    UA_HistoryReadResponse_clear(&response);
    return err;
}

static void begin(struct opcua_history *history, struct opcua_series *series)
{
    const struct opcua_session *session = series->session;
    int64_t now_ns = opcua_session_now_ns(session),
            oldest_ns = now_ns - session->server->history_ns;

    if (history->since_ns < oldest_ns)
        count_gap(history, series, "all variables", "the gap is longer than the setting history",
                  "raise that to fill such gaps");
    if (session->server->history_ns == 0)
        history->at = series->variable_count;
    history->from =
        opcua_clock_to_server(&session->clock, max_i64(history->since_ns - OVERLAP_NS, oldest_ns));
    history->until = opcua_clock_to_server(&session->clock, now_ns + OVERLAP_NS);
}

enum err opcua_history_step(struct opcua_history *history, struct opcua_series *series)
{
    struct opcua_variable *variable;
    enum err err = ERR_OK;

    if (history->since_ns != 0 && history->until == 0)
        begin(history, series);
    if (history->since_ns == 0 || history->at == series->variable_count) {
        opcua_history_fini(history);
        return ERR_END;
    }
    variable = &series->variables[history->at];
    if (variable->state == OPCUA_MONITORED)
        err = variable->has_history ? read_page(history, series, variable)
                                    : err_set(ERR_INVALID, "the server keeps no history of it");
    /* A history that is too slow to read would otherwise hold up the live samples forever. */
    if (err != ERR_OK && err != ERR_INVALID && ++history->failures < ATTEMPTS_MAX)
        return err;
    if (err != ERR_OK)
        count_gap(history, series, opcua_series_path(series, variable), err_detail(),
                  "to avoid gaps, enable history on the server, or run a second gateway with "
                  "standby: true");
    if (history->continuation.length == 0) {
        history->at++;
        history->pages = history->failures = 0;
    }
    return err == ERR_INVALID ? ERR_OK : err;
}
