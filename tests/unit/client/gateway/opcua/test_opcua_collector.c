/* The collector runs against a fake of opcua_session.h. Its server has a folder of variables v0, v1
 * and so on, which all have the number of the message as their value. */
#include "client/gateway/opcua/opcua_collector.h"

#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

#define NEW(count, name) UA_Array_new(count, OPCUA_TYPE(name))
#define START_S          INT64_C(1800000000)

enum { VARIABLES = 5, PAGE = 2, FIRST_ID = 1000, TICKS_MAX = 64 };

static struct {
    uint32_t first_id, subscriptions, items_max, operations_max, unknown_id;
    uint32_t item_counts[8], next[8], handles[8][VARIABLES], created, deleted;
    uint32_t tick, turn, acked, lose; /* It loses the next `lose` messages on the way. */
    uint32_t first_name;              /* The number in the name of the first variable. */
    uint32_t last_change;             /* The tick after which the values stay, or 0. */
    uint32_t untold;                  /* A Read returns this value of v0 instead, or 0. */
    UA_StatusCode untold_status;      /* Likewise its status. */
    UA_StatusCode status;             /* That of each published sample. */
    enum err read_error;              /* The outcome of each Read of values. */
    const UA_DataType *type;          /* That of v0, which then has two members, or NULL. */
    bool keeps_messages, has_history, has_restarted, is_enabled;
    uint32_t length;          /* v0 is an array of up to three elements, unless this is 0. */
    const char *members[2];   /* The names of the two members. */
    uint32_t oldest, newest;  /* The history has only the ticks between these, unless they are 0. */
    bool omits_continuations; /* Its pages of history have two ticks, and no continuation point. */
    uint32_t too_large;       /* The link fails whenever this message is republished. */
    uint32_t samples_max;     /* The limit for a message. */
    uint32_t queue_size;      /* It grants this size, unless it is 0. */
    uint32_t sampling_ms;     /* The interval that it grants. */
    uint32_t backlog;         /* The next message has this many ticks of each variable, or 1. */
    UA_StatusCode v0_status;  /* It replaces `status` for v0, unless it is 0. */
    int64_t skew_s;           /* The error of the source timestamps. */
    bool hides_arrival;       /* Its history has no server timestamps. */
    uint32_t failure;         /* The tick that is Bad in its history, or 0. */
} plc;
static struct opcua_server server;
static struct opcua_collector *collector;
static uint32_t stored[TICKS_MAX]; /* The rows of each value. */
static uint32_t on_slots;          /* The rows at a multiple of 10 s. */
static uint32_t moved;             /* The rows that are not at a full second. */
static uint32_t markers;           /* The rows without a value. */

static int64_t now_ns(void *ctx)
{
    (void)ctx;
    return (START_S + plc.tick) * NS_PER_S;
}

static void put(void *ctx, const struct line *row, bool may_be_old)
{
    (void)ctx;
    (void)may_be_old;
    on_slots += row->time_ns % (10 * NS_PER_S) == 0;
    moved += row->time_ns % NS_PER_S != 0;
    if (isnan(float_from_bits(row->fields[0].bits)))
        markers++;
    else
        stored[(int)float_from_bits(row->fields[0].bits)]++;
}

/* ---- The server ---------------------------------------------------------------------------- */

static void set_value(UA_DataValue *data, uint32_t tick)
{
    cr_assert_eq(UA_Variant_setScalarCopy(&data->value, &tick, OPCUA_TYPE(UINT32)), 0);
    data->sourceTimestamp = UA_DateTime_fromUnixTime(START_S + tick + plc.skew_s);
    data->serverTimestamp = plc.skew_s != 0 ? UA_DateTime_fromUnixTime(START_S + tick) : 0;
}

/* The second page and the later ones continue from the number in `point`. */
static void list(UA_BrowseResult *result, const UA_ByteString *point)
{
    uint32_t from = point != NULL ? point->data[0] : 0;

    result->referencesSize = from + PAGE < VARIABLES ? PAGE : VARIABLES - from;
    result->references = NEW(result->referencesSize, REFERENCEDESCRIPTION);
    for (uint32_t i = 0; i < result->referencesSize; i++) {
        result->references[i].nodeId.nodeId = UA_NODEID_NUMERIC(1, plc.first_id + from + i);
        result->references[i].nodeClass = UA_NODECLASS_VARIABLE;
        result->references[i].browseName.name =
            UA_String_fromChars((char[]){'v', (char)('0' + plc.first_name + from + i), '\0'});
    }
    if (from + PAGE < VARIABLES)
        result->continuationPoint = UA_String_fromChars((char[]){(char)(from + PAGE), '\0'});
}

static void list_members(UA_BrowseResult *result)
{
    list(result, NULL);
    UA_ByteString_clear(&result->continuationPoint);
    for (size_t i = 0; i < result->referencesSize; i++) {
        result->references[i].nodeId.nodeId.identifier.numeric += VARIABLES;
        UA_String_clear(&result->references[i].browseName.name);
        result->references[i].browseName.name = UA_String_fromChars(plc.members[i]);
    }
}

/* Each variable lists all variables again, so the graph has cycles. */
static void browse(const UA_BrowseRequest *request, UA_BrowseResponse *response)
{
    response->results = NEW(response->resultsSize = request->nodesToBrowseSize, BROWSERESULT);
    for (size_t i = 0; i < response->resultsSize; i++) {
        if (plc.type != NULL && request->nodesToBrowse[i].nodeId.identifier.numeric == plc.first_id)
            list_members(&response->results[i]);
        else if (i < 2)
            list(&response->results[i], NULL);
        else
            response->results[i].statusCode = UA_STATUSCODE_BADNOCONTINUATIONPOINTS;
    }
}

static UA_StatusCode monitor(const UA_CreateMonitoredItemsRequest *request,
                             UA_CreateMonitoredItemsResponse *response)
{
    uint32_t *count = &plc.item_counts[request->subscriptionId];

    if (request->itemsToCreateSize > plc.operations_max)
        return UA_STATUSCODE_BADTOOMANYOPERATIONS;
    response->resultsSize = request->itemsToCreateSize;
    response->results = NEW(response->resultsSize, MONITOREDITEMCREATERESULT);
    for (size_t i = 0; i < response->resultsSize; i++) {
        const UA_MonitoredItemCreateRequest *item = &request->itemsToCreate[i];

        response->results[i].revisedSamplingInterval = plc.sampling_ms;
        response->results[i].revisedQueueSize =
            plc.queue_size != 0 ? plc.queue_size : item->requestedParameters.queueSize;
        if (item->itemToMonitor.nodeId.identifier.numeric == plc.unknown_id) {
            response->results[i].statusCode = UA_STATUSCODE_BADNODEIDUNKNOWN;
        } else if (*count == plc.items_max) {
            response->results[i].statusCode = UA_STATUSCODE_BADTOOMANYMONITOREDITEMS;
        } else {
            plc.handles[request->subscriptionId][(*count)++] =
                item->requestedParameters.clientHandle;
            plc.created++;
        }
    }
    return UA_STATUSCODE_GOOD;
}

static void fill(UA_NotificationMessage *message, uint32_t id, uint32_t number, uint32_t tick)
{
    UA_DataChangeNotification *data = UA_DataChangeNotification_new();
    uint32_t items = plc.item_counts[id], ticks = max_u32(1, plc.backlog);

    data->monitoredItems =
        NEW(data->monitoredItemsSize = (size_t)items * ticks, MONITOREDITEMNOTIFICATION);
    for (uint32_t i = 0; i < data->monitoredItemsSize; i++) {
        UA_MonitoredItemNotification *sample = &data->monitoredItems[i];

        sample->clientHandle = plc.handles[id][i % items];
        set_value(&sample->value, tick + 1 - ticks + i / items);
        sample->value.status =
            sample->clientHandle == 0 && plc.v0_status != 0 ? plc.v0_status : plc.status;
    }
    plc.backlog = 0;
    message->sequenceNumber = number;
    message->notificationData = NEW(message->notificationDataSize = 1, EXTENSIONOBJECT);
    UA_ExtensionObject_setValue(message->notificationData, data,
                                OPCUA_TYPE(DATACHANGENOTIFICATION));
}

static UA_StatusCode publish(const UA_PublishRequest *request, UA_PublishResponse *response)
{
    uint32_t id = response->subscriptionId = plc.turn++ % plc.subscriptions;

    plc.acked += (uint32_t)request->subscriptionAcknowledgementsSize;
    plc.tick += id == 0;
    response->notificationMessage.sequenceNumber = plc.next[id] + 1;
    if (!plc.is_enabled || (plc.last_change != 0 && plc.tick > plc.last_change))
        return UA_STATUSCODE_GOOD;
    fill(&response->notificationMessage, id, ++plc.next[id], plc.tick);
    if (plc.lose == 0)
        return UA_STATUSCODE_GOOD;
    plc.lose--;
    return UA_STATUSCODE_BADTIMEOUT;
}

static int64_t tick_at(UA_DateTime time)
{
    return floor_divide(time - UA_DateTime_fromUnixTime(START_S + plc.skew_s), UA_DATETIME_SEC);
}

/* It returns fewer ticks than it should. */
static void read_history(const UA_HistoryReadRequest *request, UA_HistoryReadResponse *response)
{
    const UA_ReadRawModifiedDetails *details = request->historyReadDetails.content.decoded.data;
    const UA_ByteString *point = &request->nodesToRead->continuationPoint;
    int64_t oldest = max_u32(plc.oldest, 1), newest = plc.newest != 0 ? plc.newest : plc.tick;
    int64_t tick =
        point->length > 0 ? point->data[0] : max_i64(oldest, tick_at(details->startTime - 1) + 1);
    int64_t count = min_i64(1 + plc.omits_continuations, newest + 1 - tick);
    UA_HistoryData *data = UA_HistoryData_new();

    if (details->endTime < details->startTime) {
        tick = min_i64(tick_at(details->startTime), newest);
        count = tick >= oldest;
    }
    data->dataValues = NEW(data->dataValuesSize = (size_t)max_i64(count, 0), DATAVALUE);
    for (int64_t i = 0; i < count; i++) {
        set_value(&data->dataValues[i], (uint32_t)(tick + i));
        if (tick + i == plc.failure)
            data->dataValues[i].status = UA_STATUSCODE_BADSENSORFAILURE;
        if (plc.hides_arrival)
            data->dataValues[i].serverTimestamp = 0;
    }
    response->results = NEW(response->resultsSize = 1, HISTORYREADRESULT);
    UA_ExtensionObject_setValue(&response->results->historyData, data, OPCUA_TYPE(HISTORYDATA));
    if (count > 0 && tick < newest && !plc.omits_continuations)
        response->results->continuationPoint =
            UA_String_fromChars((char[]){(char)(tick + 1), '\0'});
}

static UA_StatusCode serve(const UA_DataType *type, const void *request, void *response)
{
    if (type == OPCUA_TYPE(PUBLISHREQUEST))
        return publish(request, response);
    if (type == OPCUA_TYPE(CREATEMONITOREDITEMSREQUEST))
        return monitor(request, response);
    if (type == OPCUA_TYPE(BROWSEREQUEST)) {
        browse(request, response);
    } else if (type == OPCUA_TYPE(BROWSENEXTREQUEST)) {
        UA_BrowseNextResponse *next = response;

        next->results = NEW(next->resultsSize = 1, BROWSERESULT);
        list(next->results, ((const UA_BrowseNextRequest *)request)->continuationPoints);
    } else if (type == OPCUA_TYPE(CREATESUBSCRIPTIONREQUEST)) {
        plc.is_enabled = ((const UA_CreateSubscriptionRequest *)request)->publishingEnabled;
        ((UA_CreateSubscriptionResponse *)response)->subscriptionId = plc.subscriptions++;
        plc.samples_max =
            ((const UA_CreateSubscriptionRequest *)request)->maxNotificationsPerPublish;
    } else if (type == OPCUA_TYPE(MODIFYSUBSCRIPTIONREQUEST)) {
        plc.samples_max =
            ((const UA_ModifySubscriptionRequest *)request)->maxNotificationsPerPublish;
    } else if (type == OPCUA_TYPE(SETPUBLISHINGMODEREQUEST)) {
        UA_SetPublishingModeResponse *set = response;

        plc.is_enabled = ((const UA_SetPublishingModeRequest *)request)->publishingEnabled;
        set->results = NEW(set->resultsSize = 1, STATUSCODE);
    } else if (type == OPCUA_TYPE(REPUBLISHREQUEST)) {
        uint32_t number = ((const UA_RepublishRequest *)request)->retransmitSequenceNumber;

        if (number == plc.too_large)
            return UA_STATUSCODE_BADTIMEOUT;
        if (!plc.keeps_messages)
            return UA_STATUSCODE_BADMESSAGENOTAVAILABLE;
        fill(&((UA_RepublishResponse *)response)->notificationMessage, 0, number, number);
    } else if (type == OPCUA_TYPE(HISTORYREADREQUEST)) {
        read_history(request, response);
    } else {
        cr_assert_eq(type, OPCUA_TYPE(DELETEMONITOREDITEMSREQUEST), "%s", type->typeName);
        plc.item_counts[0]--;
        plc.deleted++;
    }
    return UA_STATUSCODE_GOOD;
}

/* ---- The fake session ---------------------------------------------------------------------- */

enum err opcua_session_connect(struct opcua_session *session)
{
    session->is_connected = true;
    session->batch = OPCUA_BATCH_MAX;
    return ERR_OK;
}

void opcua_session_close(struct opcua_session *session)
{
    session->is_connected = plc.has_restarted = false;
    plc.subscriptions = plc.turn = plc.item_counts[0] = plc.next[0] = 0;
}

enum err opcua_session_call(struct opcua_session *session, void *request,
                            const UA_DataType *request_type, void *ret_response,
                            const UA_DataType *response_type)
{
    UA_init(ret_response, response_type);
    if (plc.has_restarted)
        return err_set(ERR_NOT_FOUND, "restarted");
    session->status = serve(request_type, request, ret_response);
    if (session->status == UA_STATUSCODE_GOOD)
        return ERR_OK;
    UA_clear(ret_response, response_type);
    return err_set(session->status == UA_STATUSCODE_BADTIMEOUT ? ERR_UNAVAILABLE : ERR_INVALID,
                   "no");
}

bool opcua_session_shrink(struct opcua_session *session, size_t count)
{
    if (session->status != UA_STATUSCODE_BADTOOMANYOPERATIONS)
        return false;
    session->batch = (uint32_t)count / 2;
    return true;
}

enum err opcua_session_read(struct opcua_session *session, const UA_NodeId *ids, size_t count,
                            UA_AttributeId attribute, UA_ReadResponse *ret_response)
{
    UA_Byte access = UA_ACCESSLEVELMASK_HISTORYREAD;

    (void)session;
    UA_ReadResponse_init(ret_response);
    if (attribute == UA_ATTRIBUTEID_VALUE && plc.read_error != ERR_OK)
        return err_set(plc.read_error, "no");
    *ret_response = (UA_ReadResponse){.results = NEW(count, DATAVALUE), .resultsSize = count};
    for (size_t i = 0; i < count && attribute == UA_ATTRIBUTEID_ACCESSLEVEL && plc.has_history; i++)
        (void)UA_Variant_setScalarCopy(&ret_response->results[i].value, &access, OPCUA_TYPE(BYTE));
    for (size_t i = 0; i < count && attribute == UA_ATTRIBUTEID_DATATYPE; i++) {
        if (plc.type != NULL && ids[i].identifier.numeric == plc.first_id)
            (void)UA_Variant_setScalarCopy(&ret_response->results[i].value, &plc.type->typeId,
                                           OPCUA_TYPE(NODEID));
    }
    if (plc.length != 0 && ids[0].identifier.numeric == plc.first_id &&
        attribute == UA_ATTRIBUTEID_VALUERANK)
        (void)UA_Variant_setScalarCopy(&ret_response->results->value, &(int32_t){1},
                                       OPCUA_TYPE(INT32));
    if (plc.length != 0 && attribute == UA_ATTRIBUTEID_VALUE) {
        (void)UA_Variant_setArrayCopy(&ret_response->results->value, (uint32_t[3]){0}, plc.length,
                                      OPCUA_TYPE(UINT32));
        return ERR_OK;
    }
    for (size_t i = 0; i < count && attribute == UA_ATTRIBUTEID_VALUE; i++) {
        bool is_v0 = ids[i].identifier.numeric == plc.first_id;

        set_value(&ret_response->results[i],
                  is_v0 && plc.untold != 0 ? plc.untold : plc.last_change);
        ret_response->results[i].status = is_v0 ? plc.untold_status : 0;
    }
    return ERR_OK;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void start(void)
{
    plc.first_id = FIRST_ID;
    plc.members[0] = "Low";
    plc.members[1] = "High";
    plc.items_max = plc.operations_max = VARIABLES;
    server = opcua_config_default("plc");
    collector = opcua_collector_new(&server, (struct opcua_host){.now_ns = now_ns, .put = put});
    collector->is_active = true;
}

static void finish(void)
{
    opcua_collector_free(collector);
}

TestSuite(opcua_collector, .init = start, .fini = finish);

static void run_until(uint32_t tick)
{
    for (int i = 0; i < 1000 && plc.tick < tick; i++) {
        enum err err = opcua_collector_step(collector);

        if (err == ERR_END && !collector->is_active)
            continue;
        cr_assert(err == ERR_OK || err == ERR_UNAVAILABLE || err == ERR_NOT_FOUND, "%d", err);
    }
    cr_assert_eq(plc.tick, tick);
}

static void note_problem(void *ctx, const char *path, const char *reason)
{
    (void)snprintf(ctx, ERR_DETAIL_MAX, "%s: %s", path, reason);
}

static void expect_survey(uint32_t variables, const char *expected)
{
    char problem[ERR_DETAIL_MAX] = "";

    cr_assert_eq(opcua_collector_survey(collector, note_problem, problem), variables);
    cr_assert_str_eq(problem, expected);
}

Test(opcua_collector, lost_messages_are_republished_and_taken_once)
{
    plc.keeps_messages = true;
    run_until(2);
    plc.lose = 3;
    run_until(8);
    for (int tick = 1; tick <= 8; tick++)
        cr_assert_eq(stored[tick], VARIABLES, "tick %d", tick);
    cr_assert_eq(collector->series.counters[OPCUA_REPUBLISHED], 3);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 0);
    cr_assert_geq(plc.acked, 7);
}

Test(opcua_collector, a_message_that_is_gone_is_counted)
{
    run_until(2);
    plc.lose = 1;
    run_until(8);
    cr_assert_eq(stored[3], 0);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
    cr_assert_not_null(strstr(collector->series.loss, "standby: true"));
}

Test(opcua_collector, an_overflow_is_a_loss_with_a_remedy)
{
    run_until(2);
    cr_assert_str_empty(collector->series.loss);
    plc.status = UA_STATUSCODE_INFOTYPE_DATAVALUE | UA_STATUSCODE_INFOBITS_OVERFLOW;
    run_until(3);
    cr_assert_eq(collector->series.counters[OPCUA_OVERFLOWS], VARIABLES);
    cr_assert_eq(collector->series.lost, VARIABLES);
    cr_assert_not_null(
        strstr(collector->series.loss, "v4: its queue on the server overflowed; raise every"));
}

Test(opcua_collector, a_value_whose_change_was_lost_is_not_repeated)
{
    server.repeat_ns = NS_PER_S;
    plc.last_change = 3;
    run_until(2);
    plc.lose = 1;
    run_until(12);
    cr_assert_eq(stored[2], VARIABLES);
    cr_assert_gt(stored[3], 5 * VARIABLES);
}

/* All variables stay at 3. Returns the rows that they have after the repeats until `tick`. */
static uint32_t repeat_until(uint32_t tick)
{
    server.repeat_ns = NS_PER_S;
    plc.last_change = 3;
    run_until(tick);
    return stored[3];
}

Test(opcua_collector, a_node_that_is_deleted_in_silence_does_not_repeat)
{
    uint32_t before = repeat_until(10);

    plc.untold_status = UA_STATUSCODE_BADNODEIDUNKNOWN;
    cr_assert_eq(repeat_until(30) - before, 20 * (VARIABLES - 1));
    cr_assert_eq(markers, 1);
    cr_assert_eq(plc.deleted, 0);
}

Test(opcua_collector, a_value_that_turns_bad_in_silence_does_not_repeat)
{
    uint32_t before = repeat_until(10);

    plc.untold_status = UA_STATUSCODE_BADSENSORFAILURE;
    cr_assert_eq(repeat_until(15) - before, 5 * (VARIABLES - 1));
    before = stored[3];
    plc.untold_status = UA_STATUSCODE_GOOD;
    cr_assert_eq(repeat_until(30) - before, 15 * VARIABLES);
    cr_assert_eq(plc.deleted, 0);
}

Test(opcua_collector, an_item_that_misses_a_change_is_replaced)
{
    uint32_t before = repeat_until(10);

    plc.untold = 9;
    cr_assert_eq(repeat_until(20) - before, 10 * (VARIABLES - 1));
    cr_assert_eq(plc.deleted, 0);
    run_until(30);
    cr_assert_eq(plc.deleted, 1);
    cr_assert_eq(plc.created, VARIABLES + 1);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
}

Test(opcua_collector, a_slowly_sampled_change_keeps_its_time_and_ends_the_old_repeats)
{
    uint32_t before;

    plc.sampling_ms = 60000;
    before = repeat_until(10);
    plc.untold = 9;
    cr_assert_eq(repeat_until(20) - before, 10 * (VARIABLES - 1));
    cr_assert_eq(collector->series.variables[0].last.time_ns, (START_S + 9) * NS_PER_S);
    cr_assert_gt(stored[9], 5);
}

Test(opcua_collector, a_change_within_the_deadband_still_repeats)
{
    uint32_t before;

    server.deadband = 1;
    before = repeat_until(10);
    plc.untold = 4;
    cr_assert_eq(repeat_until(30) - before, 20 * VARIABLES);
}

Test(opcua_collector, values_that_cannot_be_read_are_named_and_do_not_repeat)
{
    uint32_t before = repeat_until(10);

    plc.read_error = ERR_UNAVAILABLE;
    cr_assert_eq(repeat_until(15), before);
    expect_survey(VARIABLES, "v4: " OPCUA_UNREADABLE);
    plc.read_error = ERR_INVALID;
    cr_assert_eq(repeat_until(20), before);
    plc.read_error = ERR_OK;
    cr_assert_gt(repeat_until(25), before);
    expect_survey(VARIABLES, "");
}

Test(opcua_collector, a_sample_that_is_sent_again_keeps_its_time_but_a_change_does_not)
{
    struct opcua_series *series = &collector->series;
    UA_DataValue sample = {0};

    run_until(3);
    set_value(&sample, 3);
    plc.tick = 5;
    cr_assert_eq(opcua_series_put(series, series->variables, &sample, 0, 0),
                 (START_S + 3) * NS_PER_S);
    *(uint32_t *)sample.value.data = 4;
    cr_assert_eq(opcua_series_put(series, series->variables, &sample, 0, 0),
                 (START_S + 5) * NS_PER_S);
    UA_DataValue_clear(&sample);
}

Test(opcua_collector, history_fills_what_a_message_or_a_restart_lost)
{
    plc.has_history = true;
    run_until(2);
    plc.lose = 1;
    run_until(8);
    cr_assert_eq(stored[3], VARIABLES);
    plc.has_restarted = true;
    plc.first_id += 7;
    plc.tick = 40;
    run_until(41);
    cr_assert_leq(opcua_collector_collected(collector), (START_S + 8) * NS_PER_S);
    run_until(44);
    cr_assert_eq(stored[20], VARIABLES);
    cr_assert_gt(opcua_collector_collected(collector), (START_S + 40) * NS_PER_S);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 0);
    cr_assert_eq(collector->series.count, VARIABLES);
}

/* The gateway is away from tick 5 to tick 40. Returns the ticks that it misses. */
static uint32_t miss_and_refill(void)
{
    uint32_t missing = 0;

    plc.has_history = true;
    run_until(5);
    opcua_collector_close(collector);
    plc.tick = 40;
    run_until(45);
    for (int tick = 1; tick <= 45; tick++)
        missing += stored[tick] < VARIABLES;
    return missing;
}

static void expect_loss(const char *cause)
{
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
    cr_assert_eq(collector->series.lost, 1);
    cr_assert_not_null(strstr(collector->series.loss, cause), "%s", collector->series.loss);
}

Test(opcua_collector, history_continues_without_a_continuation_point)
{
    plc.omits_continuations = true;
    cr_assert_eq(miss_and_refill(), 0);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
}

Test(opcua_collector, a_history_that_begins_in_the_gap_is_stored_and_is_a_loss)
{
    plc.oldest = 30;
    cr_assert_eq(miss_and_refill(), 24);
    expect_loss("does not reach back");
    cr_assert_eq(collector->series.overruns, 1);
}

Test(opcua_collector, a_history_that_ends_in_the_gap_is_a_loss)
{
    plc.newest = 20;
    cr_assert_eq(miss_and_refill(), 20);
    expect_loss("ends before its last change");
}

Test(opcua_collector, history_is_placed_by_the_clock_of_its_variable)
{
    plc.skew_s = -3600;
    cr_assert_eq(miss_and_refill(), 0);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
    cr_assert_eq(opcua_collector_health(collector).mistimed.count, VARIABLES);
}

Test(opcua_collector, a_gap_that_was_filled_by_a_wrong_clock_becomes_a_loss)
{
    plc.skew_s = -3600;
    plc.has_history = true;
    plc.tick = 40;
    opcua_collector_succeed(collector, (START_S + 5) * NS_PER_S, 0);
    run_until(45);
    cr_assert_gt(collector->series.lost, 0);
    cr_assert_not_null(strstr(collector->series.loss, "has proven wrong"), "%s",
                       collector->series.loss);
}

/* Replace the gateway by one that knows where the first has stopped, and its last rows. */
static void restart_gateway(uint32_t tick)
{
    int64_t collected_ns = opcua_collector_collected(collector);
    struct opcua_stored rows = {0};

    for (uint32_t i = 0; i < VARIABLES; i++) {
        const struct opcua_variable *variable = &collector->series.variables[i];
        const char *path = opcua_series_path(&collector->series, variable);
        struct opcua_stored_row row = {.path = key_hash(path, strlen(path)),
                                       .time_ns = variable->last.time_ns,
                                       .number = plc.tick};

        cr_assert_eq(opcua_stored_add(&rows, row), ERR_OK);
    }
    opcua_collector_free(collector);
    collector = opcua_collector_new(&server, (struct opcua_host){.now_ns = now_ns, .put = put});
    collector->is_active = true;
    plc.tick = tick;
    opcua_collector_succeed(collector, collected_ns, 0);
    opcua_series_recall(&collector->series, &rows, false);
}

/* The source lags, and the gateway is away from tick 5 to tick 40. Returns the missing ticks. */
static uint32_t lag_and_refill(int64_t lag_s, bool restarts, bool hides_arrival, uint32_t oldest)
{
    uint32_t missing = 0;

    finish();
    memset(&plc, 0, sizeof plc);
    memset(stored, 0, sizeof stored);
    start();
    server.time = lag_s > 60 ? OPCUA_TIME_SOURCE : OPCUA_TIME_CHECKED;
    plc.skew_s = -lag_s;
    plc.has_history = true;
    plc.hides_arrival = hides_arrival;
    plc.oldest = oldest;
    run_until(5);
    if (restarts)
        restart_gateway(40);
    opcua_collector_close(collector);
    plc.tick = 40;
    run_until(45);
    for (int tick = 1; tick <= 45; tick++)
        missing += stored[tick] < VARIABLES;
    cr_assert_eq(collector->series.variables[0].last.clock, OPCUA_TIME_SOURCE);
    return missing;
}

Test(opcua_collector, the_gap_of_a_source_that_lags_is_filled_or_is_a_loss)
{
    const int64_t lags_s[] = {0, 5, 15, 45, 120, 7200};

    for (size_t i = 0; i < 4 * sizeof lags_s / sizeof *lags_s; i++) {
        cr_assert_eq(lag_and_refill(lags_s[i / 4], i & 1, i & 2, 1), 0, "case %zu", i);
        cr_assert_eq(collector->series.lost, 0, "case %zu: %s", i, collector->series.loss);
        cr_assert_eq(lag_and_refill(lags_s[i / 4], i & 1, i & 2, 8), 2, "case %zu", i);
        expect_loss("does not reach back");
    }
}

Test(opcua_collector, a_lag_is_found_in_the_history_if_no_row_tells_it)
{
    plc.skew_s = -45;
    plc.has_history = true;
    plc.tick = 40;
    opcua_collector_succeed(collector, (START_S + 5) * NS_PER_S, 0);
    run_until(45);
    for (int tick = 6; tick <= 45; tick++)
        cr_assert_geq(stored[tick], VARIABLES, "tick %d", tick);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
}

Test(opcua_collector, a_wrong_clock_is_not_used_for_the_history_after_a_restart)
{
    plc.skew_s = -3600;
    plc.has_history = true;
    run_until(5);
    restart_gateway(40);
    run_until(41);
    cr_assert_eq(collector->series.variables[0].last.time_ns, (START_S + 41) * NS_PER_S);
    run_until(45);
    cr_assert_eq(stored[20], VARIABLES);
    cr_assert_eq(collector->series.lost, 0, "%s", collector->series.loss);
}

Test(opcua_collector, samples_on_slots_are_stored_once_after_a_failover)
{
    server.repeat_ns = 2 * NS_PER_S;
    plc.has_history = true;
    run_until(13);
    restart_gateway(16);
    run_until(19);
    cr_assert_eq(stored[10], 2 * VARIABLES, "the history must overlap the live samples");
    cr_assert_eq(moved, 0);
}

Test(opcua_collector, a_sample_before_a_repeat_is_stored_once_after_a_reconnection)
{
    server.repeat_ns = 2 * NS_PER_S;
    plc.has_history = true;
    plc.last_change = plc.newest = 9;
    run_until(15);
    cr_assert_gt(stored[9], VARIABLES, "the last value must have repeated");
    opcua_collector_close(collector);
    plc.last_change = 0;
    run_until(19);
    cr_assert_eq(stored[8], 2 * VARIABLES, "the history must overlap the live samples");
    cr_assert_eq(moved, 0);
}

/* The value 3 repeats at tick 10. The history then turns out to have a sample at that time. */
static void contradict_a_repeat(void)
{
    server.repeat_ns = 10 * NS_PER_S;
    plc.has_history = true;
    plc.last_change = 3;
    run_until(15);
    cr_assert_eq(on_slots, VARIABLES);
    opcua_collector_close(collector);
    plc.last_change = 0;
    run_until(19);
}

Test(opcua_collector, a_value_of_the_history_replaces_the_repeat_at_its_time)
{
    contradict_a_repeat();
    cr_assert_eq(stored[10], VARIABLES);
    cr_assert_eq(on_slots, 2 * VARIABLES);
    cr_assert_eq(moved, 0);
}

Test(opcua_collector, a_failure_in_the_history_follows_the_repeat_at_its_time)
{
    plc.failure = 10;
    contradict_a_repeat();
    cr_assert_eq(markers, VARIABLES);
    cr_assert_eq(on_slots, VARIABLES);
    cr_assert_eq(moved, VARIABLES);
}

Test(opcua_collector, a_constant_needs_no_sample_in_the_history)
{
    struct opcua_series *series = &collector->series;
    struct opcua_history history = {0};

    plc.has_history = true;
    plc.oldest = 60;
    plc.skew_s = -15;
    (void)repeat_until(30);
    opcua_history_restart(&history, (START_S + 25) * NS_PER_S, true);
    while (opcua_history_step(&history, series) == ERR_OK)
        continue;
    cr_assert_eq(history.since_ns, 0);
    cr_assert_eq(series->lost, 0, "%s", series->loss);
}

static void interrupt(uint32_t backlog)
{
    plc.tick += 10;
    plc.backlog = backlog;
    run_until(plc.tick + 3);
}

Test(opcua_collector, a_queue_that_arrives_full_after_an_interruption_is_a_gap)
{
    plc.queue_size = 8;
    run_until(3);
    interrupt(7);
    cr_assert_eq(collector->series.lost, 0);
    interrupt(8);
    expect_loss("keeps no history");
}

Test(opcua_collector, a_message_that_breaks_the_link_is_skipped_and_the_next_are_smaller)
{
    plc.keeps_messages = true;
    run_until(2);
    cr_assert_eq(plc.samples_max, 2000);
    plc.lose = 1;
    plc.too_large = 3;
    run_until(10);
    for (int tick = 1; tick <= 10; tick++)
        cr_assert_eq(stored[tick] >= VARIABLES, tick != 3, "tick %d", tick);
    expect_loss("keeps no history");
    cr_assert_lt(plc.samples_max, 500);
    run_until(60);
    cr_assert_eq(plc.samples_max, 2000);
}

Test(opcua_collector, a_message_has_no_more_texts_than_fit)
{
    plc.type = OPCUA_TYPE(STRING);
    server.paths = (struct opcua_patterns){(const char *[]){"+"}, 1};
    run_until(2);
    cr_assert_lt(plc.samples_max * OPCUA_TEXT_MAX, OPCUA_MESSAGE_MAX);
}

static void expect_health(uint32_t tick, uint32_t stopped, uint32_t unused)
{
    run_until(tick);
    cr_assert_eq(opcua_collector_health(collector).stopped.count, stopped, "tick %d", tick);
    cr_assert_eq(opcua_collector_health(collector).unused.count, unused, "tick %d", tick);
}

Test(opcua_collector, a_variable_has_stopped_if_it_has_had_a_value)
{
    plc.v0_status = UA_STATUSCODE_BADSENSORFAILURE;
    expect_health(25, 0, 1);
    plc.v0_status = 0;
    expect_health(26, 0, 0);
    plc.v0_status = UA_STATUSCODE_UNCERTAINLASTUSABLEVALUE;
    expect_health(40, 0, 0);
    expect_health(50, 1, 0);
}

static struct opcua_tally removed_after_renaming(uint32_t first_name, uint32_t tick)
{
    plc.first_name = first_name;
    collector->browse_ms = 0;
    run_until(tick);
    return opcua_collector_health(collector).removed;
}

Test(opcua_collector, a_removed_variable_is_missed_until_it_returns)
{
    struct opcua_tally first, second;

    cr_assert_eq(removed_after_renaming(0, 2).count, 0);
    first = removed_after_renaming(1, 5);
    cr_assert_eq(first.count, 1);
    cr_assert_str_eq(opcua_series_path(&collector->series, first.first), "v0");
    second = removed_after_renaming(0, 8);
    cr_assert_eq(second.count, 1);
    cr_assert_str_eq(opcua_series_path(&collector->series, second.first), "v5");
    cr_assert_neq(first.digest, second.digest);
}

Test(opcua_collector, a_variable_has_stopped_if_its_source_cannot_be_reached)
{
    plc.v0_status = UA_STATUSCODE_BADNOCOMMUNICATION;
    expect_health(25, 1, 0);
}

Test(opcua_collector, variables_have_stopped_if_none_has_a_value)
{
    plc.status = UA_STATUSCODE_BAD;
    expect_health(25, VARIABLES, 0);
    plc.status = UA_STATUSCODE_GOOD;
    plc.last_change = 26;
    expect_health(60, 0, 0);
}

Test(opcua_collector, a_successor_has_a_gap_unless_it_stood_by)
{
    collector->is_active = false;
    run_until(5);
    cr_assert_eq(collector->series.counters[OPCUA_SAMPLES], 0);
    opcua_collector_succeed(collector, (START_S + 3) * NS_PER_S, 0);
    collector->is_active = true;
    run_until(8);
    cr_assert_eq(stored[6], VARIABLES);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 0);
    opcua_collector_close(collector);
    plc.tick = 20;
    opcua_collector_succeed(collector, (START_S + 15) * NS_PER_S, 0);
    run_until(23);
    cr_assert_eq(collector->series.counters[OPCUA_GAPS], 1);
}

Test(opcua_collector, only_a_standby_pauses_after_a_message)
{
    collector->is_active = false;
    run_until(3);
    cr_assert_eq(opcua_collector_step(collector), ERR_END);
    cr_assert_eq(plc.tick, 4);
    collector->is_active = true;
    cr_assert_eq(opcua_collector_step(collector), ERR_OK);
    cr_assert_eq(plc.tick, 5);
}

Test(opcua_collector, unstated_limits_and_an_unknown_node_stop_nothing_else)
{
    plc.operations_max = 1;
    plc.items_max = 3;
    plc.unknown_id = FIRST_ID + 1;
    run_until(3);
    cr_assert_eq(plc.subscriptions, 2);
    cr_assert_eq(stored[2], VARIABLES - 1);
    expect_survey(VARIABLES - 1, "v1: BadNodeIdUnknown");
}

Test(opcua_collector, browsing_again_touches_only_what_has_changed)
{
    plc.unknown_id = FIRST_ID + 1;
    run_until(2);
    plc.unknown_id = 0;
    collector->browse_ms = 0;
    run_until(4);
    expect_survey(VARIABLES, "");
    cr_assert_eq(plc.created, VARIABLES);
    cr_assert_eq(plc.deleted, 0);
    plc.first_id += 100;
    collector->browse_ms = 0;
    run_until(6);
    cr_assert_eq(plc.deleted, VARIABLES);
    cr_assert_eq(stored[6], VARIABLES);
}

Test(opcua_collector, variables_beyond_the_limit_are_named)
{
    server.series_max = VARIABLES - 1;
    run_until(2);
    expect_survey(VARIABLES - 1, "v4: " OPCUA_SERIES_FULL);
}

Test(opcua_collector, a_pattern_that_matches_nothing_is_named)
{
    /* The last one is no problem, although an earlier one has its variable too. */
    const char *patterns[] = {"+", "w1/#", "v1"};

    server.paths = (struct opcua_patterns){patterns, 3};
    run_until(2);
    expect_survey(VARIABLES, "w1/#: " OPCUA_NO_MATCH);
}

static void expect_collected(const UA_DataType *type, uint32_t variables)
{
    static const char *patterns[] = {"v0", "v0/+"};

    plc.type = type;
    server.paths = (struct opcua_patterns){patterns, 2};
    run_until(3);
    cr_assert_eq(stored[2], variables);
}

Test(opcua_collector, a_structure_whose_fields_are_all_variables_is_not_collected_twice)
{
    expect_collected(OPCUA_TYPE(RANGE), 2);
}

Test(opcua_collector, a_structure_with_more_fields_than_variables_is_collected_too)
{
    expect_collected(OPCUA_TYPE(EUINFORMATION), 3);
}

Test(opcua_collector, a_number_with_variables_below_it_is_collected_too)
{
    expect_collected(OPCUA_TYPE(UINT32), 3);
}

Test(opcua_collector, a_structure_with_other_variables_below_it_is_collected_too)
{
    plc.members[1] = "Comment";
    expect_collected(OPCUA_TYPE(RANGE), 3);
}

static void expect_array(const char *second, uint32_t length, uint32_t variables)
{
    plc.members[0] = "[0]";
    plc.members[1] = second;
    plc.length = length;
    expect_collected(OPCUA_TYPE(UINT32), variables);
}

Test(opcua_collector, an_array_whose_elements_are_all_variables_is_not_collected_twice)
{
    expect_array("[1]", 2, 2);
}

Test(opcua_collector, an_array_with_more_elements_than_variables_is_collected_too)
{
    expect_array("[1]", 3, 3);
}

Test(opcua_collector, an_array_with_other_variables_below_it_is_collected_too)
{
    expect_array("Length", 2, 3);
}
