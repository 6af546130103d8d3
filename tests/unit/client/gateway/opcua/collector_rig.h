/*
 * collector_rig.h - a collector that runs against a fake of opcua_session.h.
 *
 * Its server has a folder of variables v0, v1 and so on, which all have the number of the message
 * as their value.
 */
#ifndef TESTS_UNIT_CLIENT_GATEWAY_OPCUA_COLLECTOR_RIG_H
#define TESTS_UNIT_CLIENT_GATEWAY_OPCUA_COLLECTOR_RIG_H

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
    bool hangs;                       /* No Publish gets a response. */
    bool has_image;                   /* No Read of the value of v0 gets one. */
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
        return plc.hangs ? UA_STATUSCODE_BADTIMEOUT : publish(request, response);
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
    if (attribute == UA_ATTRIBUTEID_VALUE && plc.has_image &&
        ids[0].identifier.numeric == plc.first_id)
        return err_set(ERR_UNAVAILABLE, "no");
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

/* ---- The rig ------------------------------------------------------------------------------- */

static inline void start(void)
{
    plc.first_id = FIRST_ID;
    plc.members[0] = "Low";
    plc.members[1] = "High";
    plc.items_max = plc.operations_max = VARIABLES;
    server = opcua_config_default("plc");
    collector = opcua_collector_new(&server, (struct opcua_host){.now_ns = now_ns, .put = put});
    collector->is_active = true;
}

static inline void finish(void)
{
    opcua_collector_free(collector);
}

static inline void run_until(uint32_t tick)
{
    for (int i = 0; i < 1000 && plc.tick < tick; i++) {
        enum err err = opcua_collector_step(collector);

        if (err == ERR_END && !collector->is_active)
            continue;
        cr_assert(err == ERR_OK || err == ERR_UNAVAILABLE || err == ERR_NOT_FOUND, "%d", err);
    }
    cr_assert_eq(plc.tick, tick);
}

static inline void note_problem(void *ctx, const char *path, const char *reason)
{
    (void)snprintf(ctx, ERR_DETAIL_MAX, "%s: %s", path, reason);
}

static inline void expect_survey(uint32_t variables, const char *expected)
{
    char problem[ERR_DETAIL_MAX] = "";

    cr_assert_eq(opcua_collector_survey(collector, note_problem, problem), variables, "tick %u: %s",
                 plc.tick, problem);
    cr_assert_str_eq(problem, expected);
}

#endif
