#include "client/gateway/opcua/opcua_publish.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* The server's clock may differ this much from the site's without being corrected. */
#define SKEW_NS (5 * NS_PER_S)
/* Messages that were shrunk double again after this long. */
#define RECOVERY_NS (10 * NS_PER_S)

enum {
    STRUCTURE_CHANGED = 0x8000, /* A bit of a status code. */
    INTERVAL_MS = 500,
    LIFETIME_MS = 2 * OPCUA_SESSION_TIMEOUT_S * 1000,
    SILENCE_MS = 3000, /* It is added to the interval of keep-alive messages. */
    MESSAGE_SAMPLES_MAX = 2000,
    REPUBLISH_MAX = 256, /* No server keeps more messages. */
    ATTEMPTS_MAX = 3,    /* A request that fails this often, while the link works, is to blame. */
    SHRINK_STEP = 3,
    SHRINKS_MAX = 11, /* They leave one sample in a message. */
};

/* ---- Subscriptions ------------------------------------------------------------------------- */

static uint32_t samples_max(const struct opcua_publish *publish)
{
    return max_u32(1, opcua_session_fit(MESSAGE_SAMPLES_MAX, publish->series->size_max) >>
                          publish->shrinks);
}

enum err opcua_publish_subscribe(struct opcua_publish *publish)
{
    struct opcua_session *session = publish->series->session;
    UA_CreateSubscriptionRequest request = {.requestedPublishingInterval = INTERVAL_MS,
                                            .requestedLifetimeCount = LIFETIME_MS / INTERVAL_MS,
                                            .requestedMaxKeepAliveCount = 1,
                                            .maxNotificationsPerPublish = samples_max(publish),
                                            .publishingEnabled = publish->is_enabled};
    UA_CreateSubscriptionResponse response;
    int64_t now_ns = opcua_session_now_ns(session);
    double keep_alive_ms;
    enum err err;

    if (publish->count == OPCUA_SUBSCRIPTIONS_MAX) {
        session->status = UA_STATUSCODE_BADTOOMANYSUBSCRIPTIONS;
        return err_set(ERR_INVALID, "the server needs too many subscriptions");
    }
    err = OPCUA_CALL(session, CREATESUBSCRIPTION, &request, &response);
    if (err != ERR_OK)
        return err;
    keep_alive_ms = response.revisedPublishingInterval * response.revisedMaxKeepAliveCount;
    if (!(keep_alive_ms >= 0 && keep_alive_ms < (double)LIFETIME_MS))
        keep_alive_ms = LIFETIME_MS;
    publish->silence_ms = max_u32(publish->silence_ms, SILENCE_MS + (uint32_t)keep_alive_ms);
    publish->subscriptions[publish->count++] =
        (struct opcua_subscription){.id = response.subscriptionId,
                                    .next = 1,
                                    .samples_max = request.maxNotificationsPerPublish,
                                    .heard_ns = now_ns,
                                    .through_ns = now_ns};
    UA_CreateSubscriptionResponse_clear(&response);
    return ERR_OK;
}

static void begin_backlog(struct opcua_publish *publish, struct opcua_subscription *subscription)
{
    struct opcua_series *series = publish->series;

    for (uint32_t i = 0; i < series->variable_count && subscription->resumed_ns == 0; i++) {
        if (&publish->subscriptions[series->variables[i].subscription] == subscription)
            series->variables[i].backlog = 0;
    }
    subscription->resumed_ns = opcua_session_now_ns(series->session);
}

enum err opcua_publish_enable(struct opcua_publish *publish, bool is_enabled, int64_t collected_ns)
{
    struct opcua_session *session = publish->series->session;
    int64_t since_ns = collected_ns != 0 ? collected_ns : opcua_session_now_ns(session);

    for (uint32_t i = 0; i < publish->count; i++) {
        struct opcua_subscription *subscription = &publish->subscriptions[i];
        UA_SetPublishingModeRequest request = {.publishingEnabled = is_enabled,
                                               .subscriptionIds = &subscription->id,
                                               .subscriptionIdsSize = 1};
        UA_SetPublishingModeResponse response;
        enum err err = OPCUA_CALL(session, SETPUBLISHINGMODE, &request, &response);

        if (err == ERR_OK && (response.resultsSize != 1 || UA_StatusCode_isBad(*response.results)))
            err = err_set(ERR_NOT_FOUND, "the server has ended a subscription");
        UA_SetPublishingModeResponse_clear(&response);
        if (err != ERR_OK)
            return err;
        subscription->through_ns = since_ns;
        begin_backlog(publish, subscription);
        subscription->known_ns = is_enabled && collected_ns != 0 ? collected_ns - SKEW_NS : 0;
    }
    publish->is_enabled = is_enabled;
    if (publish->count > 0 && publish->queue_size == 1)
        opcua_publish_note_gap(publish, NULL, since_ns);
    if (publish->count > 0)
        publish->enabled_ns = since_ns;
    return ERR_OK;
}

enum err opcua_publish_transfer(struct opcua_publish *publish)
{
    uint32_t ids[OPCUA_SUBSCRIPTIONS_MAX];
    UA_TransferSubscriptionsRequest request = {.subscriptionIds = ids,
                                               .subscriptionIdsSize = publish->count};
    UA_TransferSubscriptionsResponse response;
    enum err err;

    for (uint32_t i = 0; i < publish->count; i++)
        ids[i] = publish->subscriptions[i].id;
    err = OPCUA_CALL(publish->series->session, TRANSFERSUBSCRIPTIONS, &request, &response);
    if (err == ERR_OK && response.resultsSize != publish->count)
        err = ERR_INVALID;
    /* There is nothing to do if the response to an earlier attempt was lost. */
    for (size_t i = 0; i < response.resultsSize && err == ERR_OK; i++) {
        if (UA_StatusCode_isBad(response.results[i].statusCode) &&
            response.results[i].statusCode != UA_STATUSCODE_BADNOTHINGTODO)
            err = ERR_INVALID;
    }
    UA_TransferSubscriptionsResponse_clear(&response);
    return err == ERR_INVALID
               ? err_set(ERR_NOT_FOUND, "the server cannot move subscriptions to a new session")
               : err;
}

static void shrink(struct opcua_publish *publish)
{
    publish->shrinks = min_u32(publish->shrinks + SHRINK_STEP, SHRINKS_MAX);
    publish->shrunk_ns = opcua_session_now_ns(publish->series->session);
}

/* A server that refuses a new limit gets no other request until the limit changes. */
static enum err resize(struct opcua_publish *publish)
{
    struct opcua_session *session = publish->series->session;
    int64_t now_ns = opcua_session_now_ns(session);

    if (publish->shrinks > 0 && llabs(now_ns - publish->shrunk_ns) > RECOVERY_NS) {
        publish->shrinks--;
        publish->shrunk_ns = now_ns;
    }
    for (uint32_t i = 0; i < publish->count; i++) {
        struct opcua_subscription *subscription = &publish->subscriptions[i];
        UA_ModifySubscriptionRequest request = {.subscriptionId = subscription->id,
                                                .requestedPublishingInterval = INTERVAL_MS,
                                                .requestedLifetimeCount = LIFETIME_MS / INTERVAL_MS,
                                                .requestedMaxKeepAliveCount = 1,
                                                .maxNotificationsPerPublish = samples_max(publish)};
        UA_ModifySubscriptionResponse response;
        enum err err;

        if (subscription->samples_max == request.maxNotificationsPerPublish)
            continue;
        err = OPCUA_CALL(session, MODIFYSUBSCRIPTION, &request, &response);
        UA_ModifySubscriptionResponse_clear(&response);
        if (err != ERR_OK && err != ERR_INVALID)
            return err;
        subscription->samples_max = request.maxNotificationsPerPublish;
    }
    return ERR_OK;
}

int64_t opcua_publish_through(const struct opcua_publish *publish)
{
    int64_t through_ns = publish->count > 0 ? INT64_MAX : 0;

    for (uint32_t i = 0; i < publish->count; i++)
        through_ns = min_i64(through_ns, publish->subscriptions[i].through_ns);
    return through_ns;
}

/* ---- One message --------------------------------------------------------------------------- */

void opcua_publish_note_gap(struct opcua_publish *publish, struct opcua_variable *variable,
                            int64_t since_ns)
{
    if (!publish->is_enabled)
        return;
    if (publish->gap_ns == 0 || since_ns < publish->gap_ns)
        publish->gap_ns = since_ns;
    *(variable != NULL ? &variable->has_gap : &publish->is_gap_total) = true;
}

/* The server does not report a change again, so any current value may be out of date. */
static void note_loss(struct opcua_publish *publish, const struct opcua_subscription *subscription)
{
    opcua_publish_note_gap(publish, NULL, subscription->through_ns);
    publish->has_doubts = true;
    for (uint32_t i = 0; i < publish->series->variable_count; i++)
        publish->series->variables[i].is_in_doubt = true;
}

/* Whether the server has had to queue samples for longer than in normal operation. */
static bool was_interrupted(const struct opcua_publish *publish, int64_t since_ns, int64_t now_ns)
{
    return now_ns - since_ns > publish->silence_ms * NS_PER_MS;
}

static void take_sample(struct opcua_publish *publish, struct opcua_subscription *subscription,
                        const UA_MonitoredItemNotification *sample)
{
    const UA_StatusCode overflow =
        UA_STATUSCODE_INFOTYPE_DATAVALUE | UA_STATUSCODE_INFOBITS_OVERFLOW;
    struct opcua_series *series = publish->series;
    struct opcua_variable *variable;
    UA_StatusCode status = sample->value.status;
    /* A standby's queues have samples from long before it took over. */
    int64_t after_ns =
        subscription->through_ns > publish->enabled_ns ? subscription->through_ns : 0;
    int64_t time_ns;
    bool is_first;

    if (sample->clientHandle >= series->variable_count ||
        series->variables[sample->clientHandle].state != OPCUA_MONITORED)
        return;
    variable = &series->variables[sample->clientHandle];
    is_first = !variable->has_sample;
    time_ns = opcua_series_put(series, variable, &sample->value, subscription->known_ns, after_ns);
    variable->is_in_doubt = false;
    if (opcua_session_is_too_large(status) ||
        (variable->size > OPCUA_VALUE_LARGE && variable->problem != NULL))
        opcua_series_suspect(series, variable);
    variable->has_vanished =
        status == UA_STATUSCODE_BADNODEIDUNKNOWN || status == UA_STATUSCODE_BADNODEIDINVALID;
    publish->has_vanished |= variable->has_vanished && !is_first;
    /* The queue has it since the server got it, however late that was. */
    time_ns =
        max_i64(time_ns, opcua_clock_to_site(&series->session->clock, sample->value.serverTimestamp,
                                             opcua_session_now_ns(series->session)));
    if (time_ns <= publish->enabled_ns)
        return;
    if (subscription->resumed_ns != 0 && time_ns <= subscription->resumed_ns + SKEW_NS &&
        ++variable->backlog == variable->queue_size && !(is_first && variable->backlog == 1))
        opcua_publish_note_gap(publish, variable, subscription->through_ns);
    if ((status & overflow) != overflow)
        return;
    series->counters[OPCUA_OVERFLOWS]++;
    if (was_interrupted(publish, subscription->through_ns, opcua_session_now_ns(series->session)))
        opcua_publish_note_gap(publish, variable, subscription->through_ns);
    else
        opcua_series_lose(series, subscription->through_ns, opcua_series_path(series, variable),
                          "its queue on the server overflowed",
                          "raise every, set a deadband, or allow longer queues on the server");
}

/* The body of a notification, if it has this type. */
static const void *body_of(const UA_ExtensionObject *object, const UA_DataType *type)
{
    return object->encoding >= UA_EXTENSIONOBJECT_DECODED && object->content.decoded.type == type
               ? object->content.decoded.data
               : NULL;
}

/* Make all requests that a message needs, so that it is then taken wholly or not at all. */
static enum err prepare(struct opcua_series *series, const UA_NotificationMessage *message)
{
    bool is_fresh = false;
    enum err err = ERR_OK;

    for (size_t i = 0; i < message->notificationDataSize && err == ERR_OK; i++) {
        const UA_ExtensionObject *object = &message->notificationData[i];
        const UA_DataChangeNotification *data = body_of(object, OPCUA_TYPE(DATACHANGENOTIFICATION));

        if (body_of(object, OPCUA_TYPE(STATUSCHANGENOTIFICATION)) != NULL)
            err = err_set(ERR_NOT_FOUND, "the server has ended a subscription");
        for (size_t k = 0; data != NULL && k < data->monitoredItemsSize && err == ERR_OK; k++) {
            const UA_DataValue *sample = &data->monitoredItems[k].value;

            if ((sample->status & STRUCTURE_CHANGED) != 0 && !is_fresh) {
                err = opcua_types_refresh(&series->types, series->session);
                is_fresh = true;
            }
            if (err == ERR_OK)
                err = opcua_types_learn_value(&series->types, series->session, &sample->value);
        }
    }
    return err;
}

/* Sequence numbers skip 0 when they wrap around. */
static uint32_t successor(uint32_t number)
{
    return number == UINT32_MAX ? 1 : number + 1;
}

static enum err take_message(struct opcua_publish *publish, struct opcua_subscription *subscription,
                             const UA_NotificationMessage *message)
{
    enum err err = prepare(publish->series, message);

    if (err != ERR_OK || message->notificationDataSize == 0)
        return err;
    for (size_t i = 0; i < message->notificationDataSize; i++) {
        const UA_DataChangeNotification *data =
            body_of(&message->notificationData[i], OPCUA_TYPE(DATACHANGENOTIFICATION));

        for (size_t k = 0; data != NULL && k < data->monitoredItemsSize; k++)
            take_sample(publish, subscription, &data->monitoredItems[k]);
    }
    subscription->next = successor(message->sequenceNumber);
    /* A message that is never acknowledged only stays on the server until newer ones replace it. */
    if (publish->ack_count < OPCUA_ACKS_MAX)
        publish->acks[publish->ack_count++] =
            (UA_SubscriptionAcknowledgement){subscription->id, message->sequenceNumber};
    return ERR_OK;
}

/* ---- The loop ------------------------------------------------------------------------------ */

/* Take the messages before `number`. A keep-alive message has the number of the next message with
 * samples, so it reveals a loss too. */
static enum err catch_up(struct opcua_publish *publish, struct opcua_subscription *subscription,
                         uint32_t number)
{
    enum err err = ERR_OK;

    if (number == 0 || (int32_t)(number - subscription->next) < 0)
        return ERR_OK;
    if (number - subscription->next > REPUBLISH_MAX) {
        note_loss(publish, subscription);
        subscription->next = number;
    }
    while (err == ERR_OK && subscription->next != number) {
        UA_RepublishRequest request = {.subscriptionId = subscription->id,
                                       .retransmitSequenceNumber = subscription->next};
        UA_RepublishResponse response;

        err = OPCUA_CALL(publish->series->session, REPUBLISH, &request, &response);
        /* asyncua responds with an empty message if it no longer has the one that is requested. */
        if (err == ERR_OK && response.notificationMessage.notificationDataSize == 0)
            err = ERR_INVALID;
        if (err == ERR_OK)
            err = take_message(publish, subscription, &response.notificationMessage);
        UA_RepublishResponse_clear(&response);
        publish->series->counters[OPCUA_REPUBLISHED] += err == ERR_OK;
        if (err == ERR_UNAVAILABLE && ++subscription->failures < ATTEMPTS_MAX)
            return err;
        if (err == ERR_UNAVAILABLE)
            shrink(publish);
        if (err == ERR_INVALID || err == ERR_UNAVAILABLE)
            note_loss(publish, subscription);
        else if (err != ERR_OK)
            return err;
        /* After one message that is too large, the next is given only one attempt. */
        if (err != ERR_UNAVAILABLE) {
            subscription->failures = 0;
            err = ERR_OK;
        }
        subscription->next = successor(request.retransmitSequenceNumber);
    }
    return err;
}

static enum err take_response(struct opcua_publish *publish, const UA_PublishResponse *response,
                              int64_t sent_ns)
{
    struct opcua_subscription *subscription = NULL;
    enum err err;

    for (uint32_t i = 0; i < publish->count; i++) {
        if (publish->subscriptions[i].id == response->subscriptionId)
            subscription = &publish->subscriptions[i];
        else if (sent_ns - publish->subscriptions[i].heard_ns > LIFETIME_MS * NS_PER_MS)
            return err_set(ERR_NOT_FOUND, "a subscription has fallen silent");
    }
    if (subscription == NULL)
        return err_set(ERR_NOT_FOUND, "the server has published an unknown subscription");
    if (was_interrupted(publish, subscription->heard_ns,
                        opcua_session_now_ns(publish->series->session)))
        begin_backlog(publish, subscription);
    subscription->heard_ns = sent_ns;
    err = catch_up(publish, subscription, response->notificationMessage.sequenceNumber);
    if (err == ERR_OK)
        err = take_message(publish, subscription, &response->notificationMessage);
    if (err == ERR_OK && !response->moreNotifications) {
        subscription->through_ns = sent_ns;
        subscription->known_ns = subscription->resumed_ns = 0;
        subscription->failures = 0;
    }
    return err;
}

enum err opcua_publish_step(struct opcua_publish *publish)
{
    struct opcua_session *session = publish->series->session;
    uint32_t timeout_ms = (uint32_t)(session->server->timeout_ns / NS_PER_MS);
    UA_PublishRequest request = {.requestHeader.timeoutHint = publish->silence_ms,
                                 .subscriptionAcknowledgements = publish->acks,
                                 .subscriptionAcknowledgementsSize = publish->ack_count};
    UA_PublishResponse response;
    int64_t sent_ns = opcua_session_now_ns(session);
    enum err err;

    CHECK(publish->count > 0);
    err = resize(publish);
    if (err != ERR_OK)
        return err;
    /* A slow link must get its message through in the end. */
    if (publish->has_timed_out)
        request.requestHeader.timeoutHint = max_u32(publish->silence_ms, timeout_ms);
    err = OPCUA_CALL(session, PUBLISH, &request, &response);
    publish->has_timed_out = session->status == UA_STATUSCODE_BADTIMEOUT ||
                             opcua_session_now_ns(session) - sent_ns > SILENCE_MS * NS_PER_MS;
    publish->failures = err == ERR_OK ? 0 : publish->failures + 1;
    if (publish->failures > 1)
        shrink(publish);
    if (err != ERR_UNAVAILABLE)
        publish->ack_count = 0;
    if (err == ERR_OK)
        err = take_response(publish, &response, sent_ns);
    UA_PublishResponse_clear(&response);
    return err;
}
