#include "client/gateway/opcua/opcua_items.h"

#include <math.h>
#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

/* A working item has reported a change after this long, and two of its sampling intervals. */
#define LATE_NS (10 * NS_PER_S)
/* A variable that was too large is tried again after a pause that doubles each time, since that may
 * cost a connection. */
#define OVERSIZE_NS_MIN (60 * NS_PER_S)
#define OVERSIZE_NS_MAX (3600 * NS_PER_S)

enum { QUEUE_MIN = 10, QUEUE_MAX = 1000, SAMPLING_MAX_MS = 86400000 };

/* Variables that are monitored or read by one request. */
struct batch {
    struct opcua_variable *variables[OPCUA_BATCH_MAX];
    size_t count;
    uint64_t size; /* Their values take about this many bytes. */
};

/* Returns false if the variable has to wait for the next request. */
static bool add_to_batch(struct batch *batch, const struct opcua_session *session,
                         struct opcua_variable *variable)
{
    uint64_t size = batch->size + variable->size + OPCUA_SAMPLE_OVERHEAD;

    if (batch->count == session->batch || (batch->count > 0 && size > OPCUA_MESSAGE_MAX / 2))
        return false;
    batch->variables[batch->count++] = variable;
    batch->size = size;
    return true;
}

static void refuse(struct opcua_variable *variable, UA_StatusCode status)
{
    variable->state = OPCUA_REFUSED;
    variable->problem = UA_StatusCode_name(status);
}

static void refuse_as_too_large(struct opcua_variable *variable)
{
    variable->state = OPCUA_REFUSED;
    variable->problem = OPCUA_TOO_LARGE;
}

/* ---- A new tree ---------------------------------------------------------------------------- */

/* The server may have deleted the item with its node, so a refusal is no error. */
static enum err retire(struct opcua_publish *publish, struct opcua_variable *variable)
{
    struct opcua_subscription *subscription = &publish->subscriptions[variable->subscription];
    UA_DeleteMonitoredItemsRequest request = {.subscriptionId = subscription->id,
                                              .monitoredItemIds = &variable->item,
                                              .monitoredItemIdsSize = 1};
    UA_DeleteMonitoredItemsResponse response = {0};
    enum err err = ERR_OK;

    if (variable->state == OPCUA_MONITORED) {
        err = OPCUA_CALL(publish->series->session, DELETEMONITOREDITEMS, &request, &response);
        subscription->item_count--;
    }
    UA_DeleteMonitoredItemsResponse_clear(&response);
    opcua_series_retire(publish->series, variable);
    return err == ERR_INVALID ? ERR_OK : err;
}

static enum err adopt_node(struct opcua_publish *publish, struct opcua_node *node)
{
    struct opcua_variable *variable =
        opcua_series_variable(publish->series, slice_from_text(node->path));
    enum err err;

    if (variable == NULL || variable->is_listed) {
        node->problem = variable == NULL ? OPCUA_SERIES_FULL : "another variable has the same path";
        return ERR_OK;
    }
    variable->is_listed = true;
    if (variable->state == OPCUA_MONITORED && !variable->has_vanished &&
        UA_NodeId_equal(&variable->id, &node->id))
        return ERR_OK;
    err = retire(publish, variable);
    UA_NodeId_clear(&variable->id);
    variable->id = node->id;
    node->id = UA_NODEID_NULL;
    variable->members = node->members;
    variable->elements = node->elements;
    variable->state = OPCUA_PENDING;
    variable->has_vanished = false;
    if (variable->oversize_ns != 0) /* opcua_items_retry() decides when it is tried. */
        refuse_as_too_large(variable);
    return err;
}

enum err opcua_items_adopt(struct opcua_publish *publish, struct opcua_tree *tree)
{
    struct opcua_series *series = publish->series;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < series->variable_count; i++)
        series->variables[i].is_listed = false;
    for (uint32_t i = 0; i < tree->count && err == ERR_OK; i++) {
        if (tree->nodes[i].is_selected)
            err = adopt_node(publish, &tree->nodes[i]);
    }
    for (uint32_t i = 0; i < series->variable_count && err == ERR_OK; i++) {
        struct opcua_variable *variable = &series->variables[i];

        if (variable->is_listed)
            continue;
        /* Not every server reports that it has deleted a node. */
        if (variable->state == OPCUA_MONITORED && !variable->has_vanished)
            (void)opcua_series_put(series, variable,
                                   &(UA_DataValue){.status = UA_STATUSCODE_BADNODEIDUNKNOWN}, 0, 0);
        err = retire(publish, variable);
    }
    return err;
}

/* ---- Attributes ---------------------------------------------------------------------------- */

/* Whether a field of a structure is collected as a variable, or is not wanted. */
static bool has_member(const struct opcua_series *series, const struct opcua_variable *variable,
                       struct slice name)
{
    struct opcua_path path;

    opcua_path_set(&path, slice_from_text(opcua_series_path(series, variable)));
    return opcua_path_add(&path, name) &&
           (opcua_series_is_listed(series, opcua_path_slice(&path)) ||
            opcua_path_match(&series->session->server->exclude, opcua_path_slice(&path)) != NULL);
}

/* Whether the type is a structure, and the variables below this one have all of its fields. */
static bool has_all_fields(const struct opcua_series *series, const struct opcua_variable *variable,
                           struct opcua_type type)
{
    const UA_DataType *own = type.built_in;
    bool has_all =
        own != NULL ? own->typeKind == UA_DATATYPEKIND_STRUCTURE : type.structure != NULL;

    for (size_t i = 0; has_all && own != NULL && i < own->membersSize; i++)
        has_all = has_member(series, variable, slice_from_text(own->members[i].memberName));
    for (size_t i = 0; has_all && own == NULL && i < type.structure->fieldsSize; i++)
        has_all = has_member(series, variable, opcua_session_slice(type.structure->fields[i].name));
    return has_all;
}

/* Without a definition, a structure can only be read through the members that are listed. Some
 * servers offer a long array only through its elements. */
static bool is_covered(const struct opcua_variable *variable, const UA_DataValue *read)
{
    const UA_Variant *value = &read->value;

    if (UA_StatusCode_isBad(read->status))
        return variable->is_array && variable->elements > 0;
    if (UA_Variant_isScalar(value))
        return value->type == OPCUA_TYPE(EXTENSIONOBJECT);
    return variable->elements > 0 &&
           (variable->elements >= value->arrayLength ||
            (value->arrayDimensionsSize > 1 && variable->elements == value->arrayDimensions[0]));
}

/* Only its value tells how long an array is, and whether an unknown type is a structure. */
static enum err skip_if_covered(struct opcua_series *series, struct opcua_variable *variable)
{
    UA_ReadResponse response;
    UA_DataValue refusal = {.status = UA_STATUSCODE_BAD};
    enum err err =
        opcua_session_read(series->session, &variable->id, 1, UA_ATTRIBUTEID_VALUE, &response);

    if (err == ERR_UNAVAILABLE)
        opcua_series_suspect(series, variable);
    else if (is_covered(variable, err == ERR_OK ? response.results : &refusal))
        variable->state = OPCUA_ABSENT;
    UA_ReadResponse_clear(&response);
    return err == ERR_INVALID ? ERR_OK : err;
}

static enum err take_type(struct opcua_series *series, struct opcua_variable *variable,
                          const UA_NodeId *id)
{
    enum err err = opcua_types_learn(&series->types, series->session, id);
    struct opcua_type type = opcua_types_find(&series->types, id);
    bool has_fixed_size = type.built_in != NULL && type.built_in->pointerFree;

    if (err == ERR_OK && variable->members > 0) {
        if (variable->is_array || (type.built_in == NULL && type.structure == NULL))
            err = skip_if_covered(series, variable);
        else if (has_all_fields(series, variable, type))
            variable->state = OPCUA_ABSENT;
    }
    variable->may_be_large = variable->may_be_array || !has_fixed_size;
    if (variable->state == OPCUA_PENDING && (variable->is_array || !has_fixed_size))
        series->size_max = max_u32(series->size_max, OPCUA_TEXT_MAX);
    return err;
}

/* Many servers leave the rank at Any, even for an array. */
static void take_rank(struct opcua_variable *variable, const UA_Variant *value)
{
    int32_t rank = UA_Variant_hasScalarType(value, OPCUA_TYPE(INT32))
                       ? *(const int32_t *)value->data
                       : UA_VALUERANK_ANY;

    variable->is_array = rank >= UA_VALUERANK_ONE_OR_MORE_DIMENSIONS;
    variable->may_be_array = rank != UA_VALUERANK_SCALAR;
    variable->may_be_large = true; /* That holds unless its type can be read. */
}

static enum err take_attribute(struct opcua_series *series, struct opcua_variable *variable,
                               UA_AttributeId attribute, const UA_Variant *value)
{
    if (attribute == UA_ATTRIBUTEID_ACCESSLEVEL)
        variable->has_history = UA_Variant_hasScalarType(value, OPCUA_TYPE(BYTE)) &&
                                (*(const UA_Byte *)value->data & UA_ACCESSLEVELMASK_HISTORYREAD);
    else if (attribute == UA_ATTRIBUTEID_VALUERANK)
        take_rank(variable, value);
    else if (UA_Variant_hasScalarType(value, OPCUA_TYPE(NODEID)))
        return take_type(series, variable, value->data);
    return ERR_OK;
}

/* The subscription may have delivered this sample already, or may be about to. */
static enum err take_value(struct opcua_series *series, struct opcua_variable *variable,
                           const UA_DataValue *sample)
{
    enum err err = opcua_types_learn_value(&series->types, series->session, &sample->value);

    if (err != ERR_OK)
        return err;
    variable->has_sample = false;
    (void)opcua_series_put(series, variable, sample, 0, 0);
    variable->has_sample = variable->is_in_doubt = false;
    return ERR_OK;
}

static enum err read_batch(struct opcua_series *series, const struct batch *batch,
                           UA_AttributeId attribute, UA_ReadResponse *ret_response)
{
    UA_NodeId ids[OPCUA_BATCH_MAX];

    for (size_t i = 0; i < batch->count; i++)
        ids[i] = batch->variables[i]->id;
    return opcua_session_read(series->session, ids, batch->count, attribute, ret_response);
}

static enum err read_attribute(struct opcua_series *series, const struct batch *batch,
                               UA_AttributeId attribute)
{
    UA_ReadResponse response;
    enum err err = read_batch(series, batch, attribute, &response);

    for (size_t i = 0; i < batch->count && err == ERR_OK; i++)
        err = attribute == UA_ATTRIBUTEID_VALUE
                  ? take_value(series, batch->variables[i], &response.results[i])
                  : take_attribute(series, batch->variables[i], attribute,
                                   &response.results[i].value);
    UA_ReadResponse_clear(&response);
    return err;
}

/* ---- Items --------------------------------------------------------------------------------- */

static bool has_deadband(const struct opcua_server *server, const struct opcua_variable *variable)
{
    return server->deadband > 0 && !variable->refuses_deadband;
}

static void take_result(struct opcua_publish *publish, struct opcua_variable *variable,
                        const UA_MonitoredItemCreateResult *result)
{
    struct opcua_subscription *subscription = &publish->subscriptions[publish->count - 1];

    if (!UA_StatusCode_isBad(result->statusCode)) {
        variable->state = OPCUA_MONITORED;
        variable->subscription = publish->count - 1;
        variable->item = result->monitoredItemId;
        variable->sampling_ms =
            result->revisedSamplingInterval > 0
                ? (uint32_t)fmin(result->revisedSamplingInterval, SAMPLING_MAX_MS)
                : 0;
        variable->queue_size = max_u32(1, result->revisedQueueSize);
        variable->failed_ns = opcua_session_now_ns(publish->series->session);
        subscription->item_count++;
        if (publish->queue_size == 0 || variable->queue_size < publish->queue_size)
            publish->queue_size = variable->queue_size;
    } else if (result->statusCode == UA_STATUSCODE_BADTOOMANYMONITOREDITEMS) {
        /* If even an empty subscription has no space, the limit is that of the whole server. */
        subscription->is_full = subscription->item_count > 0;
        if (!subscription->is_full)
            refuse(variable, result->statusCode);
    } else if (has_deadband(publish->series->session->server, variable)) {
        variable->refuses_deadband = true; /* It is allowed only for numbers. */
    } else {
        refuse(variable, result->statusCode);
    }
}

/* A queue holds the samples of the time for which a session outlives its connection. */
static uint32_t queue_size(const struct opcua_server *server)
{
    int64_t size = OPCUA_SESSION_TIMEOUT_S * NS_PER_S / max_i64(server->every_ns, 1);

    return (uint32_t)max_i64(QUEUE_MIN, min_i64(size, QUEUE_MAX));
}

static enum err create_items(struct opcua_publish *publish, const struct batch *batch)
{
    const struct opcua_server *server = publish->series->session->server;
    UA_DataChangeFilter filter = {UA_DATACHANGETRIGGER_STATUSVALUE, UA_DEADBANDTYPE_ABSOLUTE,
                                  server->deadband};
    UA_MonitoredItemCreateRequest items[OPCUA_BATCH_MAX];
    UA_CreateMonitoredItemsRequest request = {.subscriptionId =
                                                  publish->subscriptions[publish->count - 1].id,
                                              .timestampsToReturn = UA_TIMESTAMPSTORETURN_BOTH,
                                              .itemsToCreate = items,
                                              .itemsToCreateSize = batch->count};
    UA_CreateMonitoredItemsResponse response;
    enum err err;

    for (size_t i = 0; i < batch->count; i++) {
        const struct opcua_variable *variable = batch->variables[i];

        items[i] = (UA_MonitoredItemCreateRequest){
            .itemToMonitor = {.nodeId = variable->id, .attributeId = UA_ATTRIBUTEID_VALUE},
            .monitoringMode = UA_MONITORINGMODE_REPORTING,
            .requestedParameters = {.clientHandle =
                                        (uint32_t)(variable - publish->series->variables),
                                    .samplingInterval = (double)server->every_ns / NS_PER_MS,
                                    .queueSize = queue_size(server),
                                    .discardOldest = true}};
        if (has_deadband(server, variable))
            UA_ExtensionObject_setValueNoDelete(&items[i].requestedParameters.filter, &filter,
                                                OPCUA_TYPE(DATACHANGEFILTER));
    }
    err = OPCUA_CALL(publish->series->session, CREATEMONITOREDITEMS, &request, &response);
    if (err == ERR_OK && response.resultsSize != batch->count)
        err = err_set(ERR_NOT_FOUND, "the server did not say which items it has created");
    for (size_t i = 0; i < batch->count && err == ERR_OK; i++)
        take_result(publish, batch->variables[i], &response.results[i]);
    UA_CreateMonitoredItemsResponse_clear(&response);
    return err;
}

static void keep_pending(struct batch *batch)
{
    size_t count = 0;

    for (size_t i = 0; i < batch->count; i++) {
        if (batch->variables[i]->state == OPCUA_PENDING)
            batch->variables[count++] = batch->variables[i];
    }
    batch->count = count;
}

enum err opcua_items_step(struct opcua_publish *publish)
{
    static const UA_AttributeId attributes[] = {UA_ATTRIBUTEID_ACCESSLEVEL,
                                                UA_ATTRIBUTEID_VALUERANK, UA_ATTRIBUTEID_DATATYPE};
    struct opcua_series *series = publish->series;
    struct opcua_session *session = series->session;
    struct batch batch = {.count = 0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < series->variable_count && batch.count < session->batch; i++) {
        if (series->variables[i].state == OPCUA_PENDING)
            batch.variables[batch.count++] = &series->variables[i];
    }
    if (batch.count == 0)
        return ERR_END;
    for (size_t i = 0; i < sizeof attributes / sizeof *attributes && err == ERR_OK; i++)
        err = read_attribute(series, &batch, attributes[i]);
    keep_pending(&batch);
    if (err == ERR_OK && batch.count > 0 &&
        (publish->count == 0 || publish->subscriptions[publish->count - 1].is_full))
        err = opcua_publish_subscribe(publish);
    if (err == ERR_OK && batch.count > 0)
        err = create_items(publish, &batch);
    if (err != ERR_INVALID)
        return err;
    if (!opcua_session_shrink(session, batch.count)) {
        for (size_t i = 0; i < batch.count; i++)
            refuse(batch.variables[i], session->status);
    }
    return ERR_OK;
}

/* ---- Values that are too large ------------------------------------------------------------- */

void opcua_items_suspect(struct opcua_series *series)
{
    for (uint32_t i = 0; i < series->variable_count; i++) {
        struct opcua_variable *variable = &series->variables[i];

        if (variable->state == OPCUA_MONITORED && variable->may_be_large)
            opcua_series_suspect(series, variable);
    }
}

static void ignore_leaf(void *ctx, const struct line_field *leaf)
{
    (void)ctx;
    (void)leaf;
}

static bool is_too_large(const struct opcua_series *series, const struct opcua_variable *variable,
                         const UA_DataValue *read)
{
    return opcua_session_is_too_large(read->status) ||
           (UA_calcSizeBinary(&read->value, OPCUA_TYPE(VARIANT)) > OPCUA_VALUE_LARGE &&
            opcua_value_flatten(&series->types,
                                slice_from_text(opcua_series_path(series, variable)), &read->value,
                                ignore_leaf, NULL) != NULL);
}

static void acquit(struct opcua_variable *variable)
{
    variable->is_suspect = variable->has_broken_read = false;
    variable->oversize_ns = variable->oversize_pause_ns = 0;
}

/* End the variable's series, and let the messages of the others grow again. */
static enum err leave_out(struct opcua_publish *publish, struct opcua_variable *variable)
{
    struct opcua_series *series = publish->series;
    enum err err;

    if (variable->state == OPCUA_MONITORED)
        (void)opcua_series_put(series, variable,
                               &(UA_DataValue){.status = UA_STATUSCODE_BADRESPONSETOOLARGE}, 0, 0);
    err = retire(publish, variable);
    refuse_as_too_large(variable);
    variable->is_suspect = variable->has_broken_read = variable->is_oversize = false;
    variable->oversize_ns = opcua_session_now_ns(series->session);
    variable->oversize_pause_ns =
        min_i64(max_i64(2 * variable->oversize_pause_ns, OVERSIZE_NS_MIN), OVERSIZE_NS_MAX);
    variable->size = series->probe_max = publish->shrinks = 0;
    series->size_max = OPCUA_TEXT_MAX;
    for (uint32_t i = 0; i < series->variable_count; i++)
        series->size_max = max_u32(series->size_max, series->variables[i].size);
    log_line_write(LOG_WARN, "server=%s leaves out %s: %s", series->session->server->name,
                   opcua_series_path(series, variable), OPCUA_TOO_LARGE);
    /* It is unknown whether the item still exists, so the session has to end. */
    return err == ERR_UNAVAILABLE ? err_wrap(ERR_NOT_FOUND, "cannot delete an item") : err;
}

bool opcua_items_retry(struct opcua_series *series)
{
    int64_t now_ns = opcua_session_now_ns(series->session);
    bool has_pending = false;

    for (uint32_t i = 0; i < series->variable_count; i++) {
        struct opcua_variable *variable = &series->variables[i];

        if (variable->state != OPCUA_REFUSED || variable->oversize_ns == 0 ||
            llabs(now_ns - variable->oversize_ns) < variable->oversize_pause_ns)
            continue;
        variable->state = OPCUA_PENDING;
        variable->problem = NULL;
        opcua_series_suspect(series, variable);
        has_pending = true;
    }
    return has_pending;
}

static void blame(struct opcua_series *series, const struct batch *batch, bool is_certain)
{
    struct opcua_variable *variable = batch->variables[0];

    series->probe_max = max_u32(1, (uint32_t)batch->count / 2);
    if (batch->count == 1 && is_certain)
        variable->is_oversize = true;
    else if (batch->count == 1)
        series->unread = (uint32_t)(variable - series->variables) + 1;
}

static bool is_wanted(const struct opcua_variable *variable)
{
    return variable->state == OPCUA_MONITORED || variable->state == OPCUA_PENDING;
}

/* Any variable may hang or be large too, so they take turns. Returns NULL if there is no other. */
static struct opcua_variable *choose_control(struct opcua_series *series,
                                             const struct opcua_variable *unread)
{
    struct opcua_variable *control = NULL;

    for (uint32_t i = 1; i <= series->variable_count; i++) {
        struct opcua_variable *each =
            &series->variables[(series->control + i) % series->variable_count];

        if (each != unread && is_wanted(each) &&
            (control == NULL || (control->may_be_large && !each->may_be_large)))
            control = each;
    }
    if (control != NULL)
        series->control = (uint32_t)(control - series->variables);
    return control;
}

/* A server whose driver hangs fails the Read of any value. So a failure counts against a variable
 * only if another one can be read. One that was left out before needs no second failure. */
static enum err read_control(struct opcua_series *series)
{
    struct opcua_variable *unread = &series->variables[series->unread - 1];
    struct batch batch = {.variables = {choose_control(series, unread)}, .count = 1};
    UA_ReadResponse response = {0};
    enum err err = batch.variables[0] != NULL
                       ? read_batch(series, &batch, UA_ATTRIBUTEID_VALUE, &response)
                       : err_set(ERR_UNAVAILABLE, "the value of %s cannot be read",
                                 opcua_series_path(series, unread));

    UA_ReadResponse_clear(&response);
    series->unread = 0;
    if (err == ERR_OK) {
        unread->is_oversize = unread->has_broken_read || unread->oversize_ns != 0;
        unread->has_broken_read = true;
        return ERR_OK;
    }
    for (uint32_t i = 0; i < series->variable_count; i++)
        series->variables[i].is_suspect = series->variables[i].has_broken_read = false;
    return err;
}

static enum err read_suspects(struct opcua_series *series, const struct batch *batch,
                              bool blames_timeouts)
{
    UA_ReadResponse response;
    enum err err = read_batch(series, batch, UA_ATTRIBUTEID_VALUE, &response);
    UA_StatusCode status = series->session->status;
    bool is_refused = err != ERR_OK && opcua_session_is_too_large(status);

    if (is_refused ||
        (err == ERR_UNAVAILABLE && (blames_timeouts || status != UA_STATUSCODE_BADTIMEOUT))) {
        blame(series, batch, is_refused);
        return ERR_OK;
    }
    if (err == ERR_NOT_FOUND)
        return err;
    for (size_t i = 0; i < batch->count; i++) {
        /* A server may also refuse the values that follow a large one. */
        if (err == ERR_OK && is_too_large(series, batch->variables[i], &response.results[i]))
            blame(series, batch, true);
        else
            acquit(batch->variables[i]);
    }
    UA_ReadResponse_clear(&response);
    return ERR_OK;
}

enum err opcua_items_probe(struct opcua_publish *publish, bool blames_timeouts, uint32_t *left_out)
{
    struct opcua_series *series = publish->series;
    struct batch batch = {.count = 0};

    if (series->unread != 0)
        return read_control(series);
    for (uint32_t i = 0; i < series->variable_count; i++) {
        struct opcua_variable *variable = &series->variables[i];

        if (!variable->is_suspect || !is_wanted(variable))
            continue;
        if (variable->is_oversize) {
            ++*left_out;
            return leave_out(publish, variable);
        }
        if (!add_to_batch(&batch, series->session, variable) || batch.count == series->probe_max)
            break;
    }
    if (batch.count == 0) {
        series->has_suspects = false;
        series->probe_max = 0;
        return ERR_END;
    }
    return read_suspects(series, &batch, blames_timeouts);
}

/* ---- After a lost message ------------------------------------------------------------------ */

enum err opcua_items_verify(struct opcua_publish *publish)
{
    struct opcua_series *series = publish->series;
    struct batch batch = {.count = 0};
    enum err err;

    for (uint32_t i = 0; i < series->variable_count; i++) {
        struct opcua_variable *variable = &series->variables[i];

        if (variable->state == OPCUA_MONITORED && variable->is_in_doubt &&
            !add_to_batch(&batch, series->session, variable))
            break;
    }
    publish->has_doubts = batch.count > 0;
    err = batch.count > 0 ? read_attribute(series, &batch, UA_ATTRIBUTEID_VALUE) : ERR_OK;
    return err == ERR_INVALID && opcua_session_shrink(series->session, batch.count) ? ERR_OK : err;
}

/* ---- Before a repeat ----------------------------------------------------------------------- */

/* The item has missed a change, and so perhaps all since the last pass that agreed. */
static enum err replace_item(struct opcua_publish *publish, struct opcua_variable *variable,
                             int64_t since_ns)
{
    enum err err = retire(publish, variable);

    log_every(10000, LOG_WARN, "server=%s did not report a change of %s, so it is monitored anew",
              publish->series->session->server->name, opcua_series_path(publish->series, variable));
    variable->state = OPCUA_PENDING;
    publish->has_pending = true;
    opcua_publish_note_gap(publish, variable, since_ns);
    /* It is unknown whether the item still exists, so the session has to end. */
    return err == ERR_UNAVAILABLE ? err_wrap(ERR_NOT_FOUND, "cannot replace an item") : err;
}

/* A value that differs has usually just changed, and its sample is on the way. */
static enum err confirm_value(struct opcua_publish *publish, const struct opcua_confirmation *pass,
                              struct opcua_variable *variable, const UA_DataValue *read)
{
    struct opcua_series *series = publish->series;
    int64_t sampling_ns = variable->sampling_ms * NS_PER_MS;

    variable->is_withheld = variable->is_unreadable = false;
    if (opcua_series_agrees(series, variable, read)) {
        variable->differs_ns = 0;
        return ERR_OK;
    }
    if (read->status == UA_STATUSCODE_BADNODEIDUNKNOWN ||
        read->status == UA_STATUSCODE_BADNODEIDINVALID) {
        (void)opcua_series_put(series, variable, &(UA_DataValue){.status = read->status}, 0, 0);
        publish->has_vanished = variable->has_vanished = true;
        return ERR_OK;
    }
    /* With slow sampling, repeats bridge the time until the next sample. Those of the old value
     * would come after that sample's timestamp, so the new one is taken now. */
    if (opcua_series_is_measured(read->status) && sampling_ns >= pass->period_ns &&
        series->session->server->repeat_ns > 0) {
        enum err err = opcua_types_learn_value(&series->types, series->session, &read->value);

        if (err == ERR_OK)
            (void)opcua_series_put(series, variable, read, 0, 0);
        variable->is_withheld = err != ERR_OK;
        return err;
    }
    variable->is_withheld = true;
    if (variable->differs_ns == 0)
        variable->differs_ns = opcua_session_now_ns(series->session);
    if (pass->through_ns - variable->differs_ns <= LATE_NS + 2 * sampling_ns)
        return ERR_OK;
    return replace_item(publish, variable, variable->differs_ns - pass->period_ns);
}

enum err opcua_items_confirm(struct opcua_publish *publish, struct opcua_confirmation *pass)
{
    struct opcua_series *series = publish->series;
    struct batch batch = {.count = 0};
    UA_ReadResponse response;
    uint32_t at = pass->at;
    enum err err;

    for (; at < series->variable_count; at++) {
        struct opcua_variable *variable = &series->variables[at];

        if (variable->state == OPCUA_MONITORED && variable->last.time_ns < pass->slot_ns &&
            !add_to_batch(&batch, series->session, variable))
            break;
    }
    if (batch.count == 0)
        return ERR_END;
    err = read_batch(series, &batch, UA_ATTRIBUTEID_VALUE, &response);
    if (err == ERR_INVALID && opcua_session_shrink(series->session, batch.count))
        return ERR_OK;
    /* The link may have failed, but a Read that always times out must not stop the pass. */
    pass->is_retrying = err == ERR_UNAVAILABLE && !pass->is_retrying;
    if (pass->is_retrying)
        return err;
    pass->at = at;
    for (size_t i = 0; i < batch.count && err != ERR_OK; i++)
        batch.variables[i]->is_withheld = batch.variables[i]->is_unreadable = true;
    for (size_t i = 0; i < batch.count && err == ERR_OK; i++)
        err = confirm_value(publish, pass, batch.variables[i], &response.results[i]);
    UA_ReadResponse_clear(&response);
    return err == ERR_INVALID ? ERR_OK : err;
}
