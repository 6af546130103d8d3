/*
 * An OPC UA server that behaves like a small PLC, built on open62541's server.
 * tests/harness/opcua.py describes its arguments, its variables and its output.
 */
#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include <open62541/plugin/accesscontrol_default.h>
#include <open62541/plugin/log_stdout.h>
#include <open62541/server.h>
#include <open62541/server_config_default.h>

#define COUNT(array)   (sizeof(array) / sizeof *(array))
#define TYPE(name)     (&UA_TYPES[UA_TYPES_##name])
#define STANDARD(name) UA_NODEID_NUMERIC(0, UA_NS0ID_##name)
#define SCALAR(folder, name, type, ...) \
    add_scalar(folder, name, TYPE(type), __VA_ARGS__, UA_STATUSCODE_GOOD)

enum {
    TICKS_MAX = 100000,
    SENSORS_MAX = 100000,
    HISTORY_PAGE = 10,
    TEXTS_MAX = 100,
    TEXT_SIZE = 12000
};

static char **arguments;
static long clock_offset_s;
static UA_Server *server;
static UA_UInt16 plant_namespace;
static UA_UInt32 last_id;
static UA_ByteString trusted;
static UA_NodeId tick_node, spare_node, setpoint_node, image_node, sensors[SENSORS_MAX],
    texts[TEXTS_MAX];
static size_t sensor_count, text_count, tick_count;
static UA_DateTime tick_times[TICKS_MAX];
static bool is_stopping, is_unplugged, is_image_large;

/* The library reads the wall clock through this function alone. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    struct timespec real;

    (void)zone;
    (void)clock_gettime(CLOCK_REALTIME, &real);
    *now = (struct timeval){real.tv_sec + clock_offset_s, real.tv_nsec / 1000};
    return 0;
}

static void must(UA_StatusCode status, const char *what)
{
    if (status == UA_STATUSCODE_GOOD)
        return;
    (void)fprintf(stderr, "%s: %s\n", what, UA_StatusCode_name(status));
    exit(1);
}

static long option(const char *name)
{
    size_t length = strlen(name);

    for (char **word = arguments; *word != NULL; word++)
        if (strncmp(*word, name, length) == 0 && (*word)[length] == '=')
            return strtol(*word + length + 1, NULL, 10);
    return 0;
}

static UA_String text(const char *string)
{
    return (UA_String){strlen(string), (UA_Byte *)string};
}

/* The result is empty if the file does not exist. */
static UA_ByteString read_file(const char *name)
{
    UA_ByteString bytes = {0};
    FILE *file = fopen(name, "rb");

    if (file == NULL)
        return bytes;
    must(UA_ByteString_allocBuffer(&bytes, 8192), name);
    bytes.length = fread(bytes.data, 1, bytes.length, file);
    (void)fclose(file);
    return bytes;
}

/* ---- Nodes ----------------------------------------------------------------------------------- */

static UA_NodeId new_id(void)
{
    return UA_NODEID_NUMERIC(plant_namespace, ++last_id);
}

static UA_QualifiedName browse_name(const char *name)
{
    return (UA_QualifiedName){plant_namespace, text(name)};
}

static UA_NodeId add_folder(UA_NodeId parent, const char *name)
{
    UA_NodeId id = new_id();

    must(UA_Server_addObjectNode(server, id, parent, STANDARD(ORGANIZES), browse_name(name),
                                 STANDARD(FOLDERTYPE), UA_ObjectAttributes_default, NULL, NULL),
         name);
    return id;
}

static void set(UA_NodeId id, UA_Variant variant, UA_StatusCode status, UA_DateTime time)
{
    UA_DataValue value = {.value = variant, .status = status, .sourceTimestamp = time};

    value.hasValue = value.hasStatus = value.hasSourceTimestamp = true;
    must(UA_Server_writeDataValue(server, id, value), "writing a value");
}

static void set_number(UA_NodeId id, double number, UA_DateTime time)
{
    set(id, (UA_Variant){.type = TYPE(DOUBLE), .data = &number}, UA_STATUSCODE_GOOD, time);
}

static UA_NodeId add_variable(UA_NodeId folder, const char *name, UA_Variant variant,
                              UA_StatusCode status)
{
    UA_VariableAttributes attributes = UA_VariableAttributes_default;
    UA_NodeId id = new_id();

    attributes.dataType = variant.type->typeId;
    attributes.value = variant;
    must(UA_Server_addVariableNode(server, id, folder, STANDARD(HASCOMPONENT), browse_name(name),
                                   STANDARD(BASEDATAVARIABLETYPE), attributes, NULL, NULL),
         name);
    set(id, variant, status, UA_DateTime_now());
    return id;
}

static UA_NodeId add_scalar(UA_NodeId folder, const char *name, const UA_DataType *type, void *data,
                            UA_StatusCode status)
{
    return add_variable(folder, name, (UA_Variant){.type = type, .data = data}, status);
}

static void add_array(UA_NodeId folder, const char *name, const UA_DataType *type, void *data,
                      size_t count)
{
    UA_Variant variant = {.type = type, .data = data, .arrayLength = count};

    (void)add_variable(folder, name, variant, UA_STATUSCODE_GOOD);
}

static void add_types(UA_NodeId folder)
{
    UA_String recipe = text("rye \"dark\", 2 kg"), bytes = text("\x01\xfe"), xml = text("<a/>");

    SCALAR(folder, "Boolean", BOOLEAN, &(UA_Boolean){true});
    SCALAR(folder, "SByte", SBYTE, &(UA_SByte){INT8_MIN});
    SCALAR(folder, "Byte", BYTE, &(UA_Byte){UINT8_MAX});
    SCALAR(folder, "Int16", INT16, &(UA_Int16){INT16_MIN});
    SCALAR(folder, "UInt16", UINT16, &(UA_UInt16){UINT16_MAX});
    SCALAR(folder, "Int32", INT32, &(UA_Int32){INT32_MIN});
    SCALAR(folder, "UInt32", UINT32, &(UA_UInt32){UINT32_MAX});
    SCALAR(folder, "Int64", INT64, &(UA_Int64){INT64_MIN + 1});
    SCALAR(folder, "UInt64", UINT64, &(UA_UInt64){UINT64_MAX - 1});
    SCALAR(folder, "Float", FLOAT, &(UA_Float){21.3F});
    SCALAR(folder, "Double", DOUBLE, &(UA_Double){-1234.56789e-30});
    SCALAR(folder, "String", STRING, &recipe);
    SCALAR(folder, "Empty", STRING, &(UA_String){0});
    SCALAR(folder, "DateTime", DATETIME, &(UA_DateTime){UA_DateTime_fromUnixTime(1551398400)});
    SCALAR(folder, "Guid", GUID, &(UA_Guid){0x01020304, 0x0506, 0x0708, {9, 16, 17, 18, 19, 20}});
    SCALAR(folder, "ByteString", BYTESTRING, &bytes);
    SCALAR(folder, "XmlElement", XMLELEMENT, &xml);
    SCALAR(folder, "NodeId", NODEID, &(UA_NodeId){.namespaceIndex = 1, .identifier.numeric = 85});
    SCALAR(folder, "ExpandedNodeId", EXPANDEDNODEID,
           &(UA_ExpandedNodeId){.nodeId = UA_NODEID_NUMERIC(1, 86)});
    SCALAR(folder, "StatusCode", STATUSCODE, &(UA_StatusCode){UA_STATUSCODE_BADTIMEOUT});
    SCALAR(folder, "QualifiedName", QUALIFIEDNAME, &(UA_QualifiedName){0, text("Oven")});
    SCALAR(folder, "LocalizedText", LOCALIZEDTEXT, &(UA_LocalizedText){text("de"), text("Tür")});
    SCALAR(folder, "Enumeration", SERVERSTATE, &(UA_ServerState){UA_SERVERSTATE_SUSPENDED});
}

/* ---- Structures ------------------------------------------------------------------------------ */

struct motor {
    UA_Int32 rpm;
    size_t amps_count;
    UA_Float *amps;
};

struct drive {
    UA_Boolean on;
    UA_String name;
    struct motor motor;
};

enum { MOTOR, DRIVE, STRUCTURES };
static UA_DataType structures[STRUCTURES];

#define GAP(type, before, member) \
    (offsetof(type, member) - offsetof(type, before) - sizeof(((type *)NULL)->before))

static UA_DataTypeMember motor_members[] = {
    {.memberName = "Rpm", .memberType = TYPE(INT32)},
    {.memberName = "Amps",
     .memberType = TYPE(FLOAT),
     .padding = GAP(struct motor, rpm, amps_count),
     .isArray = true},
};

static UA_DataTypeMember drive_members[] = {
    {.memberName = "On", .memberType = TYPE(BOOLEAN)},
    {.memberName = "Name", .memberType = TYPE(STRING), .padding = GAP(struct drive, on, name)},
    {.memberName = "Motor", .memberType = &structures[MOTOR]},
};

static void add_structure(UA_DataType *type)
{
    UA_QualifiedName encoding = {0, text("Default Binary")};
    UA_ExpandedNodeId target = {.nodeId = new_id()};

    type->typeKind = UA_DATATYPEKIND_STRUCTURE;
    type->typeId = new_id();
    type->binaryEncodingId = target.nodeId;
    must(UA_Server_addDataTypeNode(server, type->typeId, STANDARD(STRUCTURE), STANDARD(HASSUBTYPE),
                                   browse_name(type->typeName), UA_DataTypeAttributes_default, NULL,
                                   NULL),
         type->typeName);
    must(UA_Server_addObjectNode(server, target.nodeId, UA_NODEID_NULL, UA_NODEID_NULL, encoding,
                                 STANDARD(DATATYPEENCODINGTYPE), UA_ObjectAttributes_default, NULL,
                                 NULL),
         "adding an encoding");
    must(UA_Server_addReference(server, type->typeId, STANDARD(HASENCODING), target, true),
         "linking an encoding");
}

static void add_shapes(UA_NodeId folder)
{
    static const UA_DataTypeArray types = {.typesSize = STRUCTURES, .types = structures};
    struct motor motors[] = {{1450, 2, (UA_Float[]){3.5F, 3.25F}}, {-7, 1, (UA_Float[]){0.1F}}};
    UA_Variant matrix = {.type = TYPE(INT16),
                         .data = (UA_Int16[]){1, 2, 3, 4, 5, 6},
                         .arrayLength = 6,
                         .arrayDimensions = (UA_UInt32[]){2, 3},
                         .arrayDimensionsSize = 2};

    structures[MOTOR] = (UA_DataType){.typeName = "Motor",
                                      .memSize = sizeof(struct motor),
                                      .members = motor_members,
                                      .membersSize = COUNT(motor_members)};
    structures[DRIVE] = (UA_DataType){.typeName = "Drive",
                                      .memSize = sizeof(struct drive),
                                      .members = drive_members,
                                      .membersSize = COUNT(drive_members)};
    add_structure(&structures[MOTOR]);
    add_structure(&structures[DRIVE]);
    UA_Server_getConfig(server)->customDataTypes = &types;

    add_array(folder, "Zones", TYPE(DOUBLE), (UA_Double[]){180.5, 181.5, 179}, 3);
    add_array(folder, "Names", TYPE(STRING), (UA_String[]){text("left"), text("right")}, 2);
    add_variable(folder, "Matrix", matrix, UA_STATUSCODE_GOOD);
    add_scalar(folder, "Drive", &structures[DRIVE], &(struct drive){true, text("main"), motors[0]},
               UA_STATUSCODE_GOOD);
    add_array(folder, "Motors", &structures[MOTOR], motors, COUNT(motors));
    SCALAR(folder, "km/h, 100%", DOUBLE, &(UA_Double){88});
}

/* ---- What changes ---------------------------------------------------------------------------- */

static UA_DateTime now_in_whole_ms(void)
{
    return UA_DateTime_now() / UA_DATETIME_MSEC * UA_DATETIME_MSEC;
}

static void report(const char *what, size_t number, UA_DateTime time)
{
    printf("%s %zu %lld\n", what, number,
           (long long)((time - UA_DATETIME_UNIX_EPOCH) / UA_DATETIME_MSEC));
}

static void obey(void)
{
    char command = 0;

    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, 0) != 1)
        return;
    is_stopping = read(STDIN_FILENO, &command, 1) != 1;
    if (command == 'r')
        must(UA_Server_deleteNode(server, spare_node, true), "removing Spare");
    is_image_large ^= command == 'i';
    if (command == 'u') {
        const UA_NodeId line[] = {tick_node, spare_node, setpoint_node};

        is_unplugged = true;
        for (size_t i = 0; i < COUNT(line); i++)
            set(line[i], (UA_Variant){.type = TYPE(DOUBLE), .data = &(double){0}},
                UA_STATUSCODE_BADNOCOMMUNICATION, UA_DateTime_now());
    }
}

static void change_texts(UA_DateTime now)
{
    static UA_Byte letters[TEXT_SIZE];
    UA_String note = {sizeof letters, letters};

    memset(letters, 'a' + (int)(tick_count % 26), sizeof letters);
    for (size_t i = 0; i < text_count; i++)
        set(texts[i], (UA_Variant){.type = TYPE(STRING), .data = &note}, UA_STATUSCODE_GOOD, now);
}

static void change_image(UA_DateTime now)
{
    UA_ByteString image;

    must(UA_ByteString_allocBuffer(&image, is_image_large ? (size_t)option("image") << 10 : 4),
         "Image");
    memset(image.data, (int)(tick_count % 256), image.length);
    set(image_node, (UA_Variant){.type = TYPE(BYTESTRING), .data = &image}, UA_STATUSCODE_GOOD,
        now);
    UA_ByteString_clear(&image);
}

static void tick(UA_Server *unused, void *context)
{
    UA_DateTime now = now_in_whole_ms();

    (void)unused;
    (void)context;
    obey();
    /* A late timer fires again at once, and two samples at one time would be one row. */
    if (is_unplugged || tick_count == TICKS_MAX ||
        (tick_count > 0 && now <= tick_times[tick_count - 1]))
        return;
    report("tick", tick_count, now);
    tick_times[tick_count] = now;
    set_number(tick_node, (double)tick_count++, now);
    change_texts(now);
    if (option("image") && tick_count % 4 == 0)
        change_image(now);
}

static void change_sensors(UA_Server *unused, void *context)
{
    static size_t round;
    static UA_DateTime previous;
    UA_DateTime now = now_in_whole_ms();

    (void)unused;
    (void)context;
    if (now <= previous) /* As in tick(). */
        return;
    previous = now;
    report("round", ++round, now);
    for (size_t i = 0; i < sensor_count; i++)
        set_number(sensors[i], (double)(round + i), now);
}

/* A continuation point holds the number of the next tick. */
static void read_ticks(const UA_ReadRawModifiedDetails *details, const UA_ByteString *point,
                       UA_HistoryReadResult *result, UA_HistoryData *history)
{
    UA_DateTime end = details->endTime;
    size_t ring = (size_t)option("ring");
    size_t oldest = ring != 0 && ring < tick_count ? tick_count - ring : 0, at = oldest;

    if (point->length == sizeof at)
        memcpy(&at, point->data, sizeof at);
    while (at < tick_count && tick_times[at] < details->startTime)
        at++;
    /* Backward, it returns only the first value. */
    if (end < details->startTime && at > oldest)
        end = tick_times[--at] + 1;
    history->dataValues = UA_Array_new(HISTORY_PAGE, TYPE(DATAVALUE));
    for (; at < tick_count && tick_times[at] < end; at++) {
        if (history->dataValuesSize == HISTORY_PAGE) {
            must(UA_ByteString_copy(&(UA_ByteString){sizeof at, (UA_Byte *)&at},
                                    &result->continuationPoint),
                 "a continuation point");
            return;
        }
        UA_DataValue *value = &history->dataValues[history->dataValuesSize++];

        must(UA_Variant_setScalarCopy(&value->value, &(double){(double)at}, TYPE(DOUBLE)),
             "a tick");
        value->sourceTimestamp = tick_times[at];
        value->hasValue = value->hasSourceTimestamp = true;
    }
}

static void read_history(UA_Server *unused, void *context, const UA_NodeId *session,
                         void *session_context, const UA_RequestHeader *header,
                         const UA_ReadRawModifiedDetails *details, UA_TimestampsToReturn timestamps,
                         UA_Boolean is_release, size_t count, const UA_HistoryReadValueId *nodes,
                         UA_HistoryReadResponse *response, UA_HistoryData *const *const histories)
{
    (void)unused, (void)context, (void)session, (void)session_context;
    (void)header, (void)timestamps;
    for (size_t i = 0; i < count && !is_release; i++) {
        if (UA_NodeId_equal(&nodes[i].nodeId, &tick_node))
            read_ticks(details, &nodes[i].continuationPoint, &response->results[i], histories[i]);
        else
            response->results[i].statusCode = UA_STATUSCODE_BADHISTORYOPERATIONUNSUPPORTED;
    }
}

/* ---- The server ------------------------------------------------------------------------------ */

static void add_plant(void)
{
    UA_NodeId plant = add_folder(STANDARD(OBJECTSFOLDER), "Plant");
    UA_NodeId folder = add_folder(plant, "Quality");
    char name[32];

    add_scalar(folder, "Broken", TYPE(DOUBLE), &(double){0}, UA_STATUSCODE_BADSENSORFAILURE);
    add_scalar(folder, "Doubtful", TYPE(DOUBLE), &(double){4.5},
               UA_STATUSCODE_UNCERTAINLASTUSABLEVALUE);
    add_scalar(folder, "Overridden", TYPE(DOUBLE), &(double){7}, UA_STATUSCODE_GOODLOCALOVERRIDE);
    add_types(add_folder(plant, "Types"));
    add_shapes(add_folder(plant, "Shapes"));

    folder = add_folder(plant, "Line");
    tick_node = SCALAR(folder, "Tick", DOUBLE, &(double){0});
    spare_node = SCALAR(folder, "Spare", DOUBLE, &(double){1});
    setpoint_node = SCALAR(folder, "Setpoint", DOUBLE, &(double){0});
    set_number(setpoint_node, 250, UA_DateTime_now() - 3600 * UA_DATETIME_SEC);
    if (option("image"))
        image_node = SCALAR(folder, "Image", BYTESTRING, &(UA_ByteString){0});
    if (option("history")) {
        must(UA_Server_writeHistorizing(server, tick_node, true), "historizing");
        must(UA_Server_writeAccessLevel(server, tick_node,
                                        UA_ACCESSLEVELMASK_READ | UA_ACCESSLEVELMASK_HISTORYREAD),
             "offering history");
    }
    for (; text_count < (size_t)option("texts") && text_count < TEXTS_MAX; text_count++) {
        if (text_count == 0)
            folder = add_folder(plant, "Notes");
        (void)snprintf(name, sizeof name, "Text%zu", text_count);
        texts[text_count] = SCALAR(folder, name, STRING, &(UA_String){0});
    }
    for (; sensor_count < (size_t)option("sensors") && sensor_count < SENSORS_MAX; sensor_count++) {
        (void)snprintf(name, sizeof name, "Press%zu", sensor_count / 100);
        if (sensor_count % 100 == 0)
            folder = add_folder(plant, name);
        (void)snprintf(name, sizeof name, "Sensor%zu", sensor_count % 100);
        sensors[sensor_count] = SCALAR(folder, name, DOUBLE, &(double){0});
    }
}

static UA_StatusCode verify(const UA_CertificateVerification *unused, const UA_ByteString *client)
{
    (void)unused;
    if (trusted.length == 0 || UA_ByteString_equal(client, &trusted))
        return UA_STATUSCODE_GOOD;
    return UA_STATUSCODE_BADCERTIFICATEUNTRUSTED;
}

static UA_AccessControl default_access;

static UA_StatusCode activate_slowly(UA_Server *own, UA_AccessControl *access,
                                     const UA_EndpointDescription *endpoint,
                                     const UA_ByteString *certificate, const UA_NodeId *session,
                                     const UA_ExtensionObject *token, void **ret_context)
{
    (void)sleep((unsigned)option("login"));
    return default_access.activateSession(own, access, endpoint, certificate, session, token,
                                          ret_context);
}

static void configure_security(UA_ServerConfig *config)
{
    UA_ByteString certificate = read_file("server.der"), key = read_file("server.key.der");
    UA_UsernamePasswordLogin login = {text("historian"), text("example")};
    UA_String policy = text("http://opcfoundation.org/UA/SecurityPolicy#Basic256Sha256");
    bool is_open = option("open") != 0;

    trusted = read_file("trusted.der");
    must((is_open ? UA_ServerConfig_setDefaultWithSecurityPolicies
                  : UA_ServerConfig_setDefaultWithSecureSecurityPolicies)(
             config, 0, &certificate, &key, NULL, 0, NULL, 0, NULL, 0),
         "loading the certificate");
    if (!is_open) /* Clients still request the endpoints without security. */
        must(UA_ServerConfig_addSecurityPolicyNone(config, &certificate), "allowing discovery");
    config->securityPolicyNoneDiscoveryOnly = !is_open;
    config->secureChannelPKI.verifyCertificate = config->sessionPKI.verifyCertificate = verify;
    must(UA_AccessControl_default(config, is_open, &policy, 1, &login), "adding the user");
    default_access = config->accessControl;
    config->accessControl.activateSession = activate_slowly;
}

static void demand_sha1_for_passwords(UA_ServerConfig *config)
{
    UA_ByteString certificate = read_file("server.der"), key = read_file("server.key.der");
    bool is_128 = option("sha1") == 128;
    /* The library expects the name of the policy at the end of the ID. */
    UA_UserTokenPolicy login = {.policyId = text(is_128 ? "open62541-username-policy#Basic128Rsa15"
                                                        : "open62541-username-policy#Basic256"),
                                .tokenType = UA_USERTOKENTYPE_USERNAME};

    must(is_128 ? UA_ServerConfig_addSecurityPolicyBasic128Rsa15(config, &certificate, &key)
                : UA_ServerConfig_addSecurityPolicyBasic256(config, &certificate, &key),
         "adding the policy of passwords");
    login.securityPolicyUri = config->securityPolicies[config->securityPoliciesSize - 1].policyUri;
    for (size_t i = 0; i < config->endpointsSize; i++) {
        UA_EndpointDescription *endpoint = &config->endpoints[i];

        must(UA_Array_appendCopy((void **)&endpoint->userIdentityTokens,
                                 &endpoint->userIdentityTokensSize, &login, TYPE(USERTOKENPOLICY)),
             "adding a login");
    }
    UA_ByteString_clear(&certificate);
    UA_ByteString_clear(&key);
}

static void configure(UA_ServerConfig *config, const char *place)
{
    static char address[64];
    static UA_String url;

    config->logging = UA_Log_Stdout_new(UA_LOGLEVEL_ERROR);
    configure_security(config);
    if (option("sha1"))
        demand_sha1_for_passwords(config);
    (void)snprintf(address, sizeof address, "opc.tcp://%s%s",
                   strchr(place, ':') == NULL ? "127.0.0.1:" : "", place);
    url = text(address);
    config->serverUrls = &url;
    config->serverUrlsSize = 1;
    config->tcpReuseAddr = true;
    config->applicationDescription.applicationUri = text("urn:example:plc");
    config->historyDatabase = (UA_HistoryDatabase){.context = tick_times, .readRaw = read_history};
    if (option("stock"))
        return;
    config->maxNodesPerBrowse = 50;
    config->maxNodesPerRead = 100;
    config->maxMonitoredItemsPerCall = 500;
    config->maxMonitoredItemsPerSubscription = 1000;
    config->maxReferencesPerNode = 64;
    config->queueSizeLimits.max = 1000;
}

int main(int count, char **words)
{
    UA_ServerConfig config = {0};
    char uri[64];

    if (count < 2)
        return 2;
    arguments = words;
    clock_offset_s = option("clock");
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    configure(&config, words[1]);
    server = UA_Server_newWithConfig(&config);
    for (long i = 0; i < option("shift"); i++) {
        (void)snprintf(uri, sizeof uri, "urn:example:other%ld", i);
        (void)UA_Server_addNamespace(server, uri);
    }
    plant_namespace = UA_Server_addNamespace(server, "urn:example:plant");
    last_id = 1000 + (UA_UInt32)option("shift");
    add_plant();
    tick(server, NULL);
    change_sensors(server, NULL);
    must(UA_Server_addRepeatedCallback(server, tick, NULL, 250, NULL), "a timer");
    must(UA_Server_addRepeatedCallback(server, change_sensors, NULL, 1000, NULL), "a timer");
    must(UA_Server_run_startup(server), "listening");
    puts("ready");
    while (!is_stopping)
        (void)UA_Server_run_iterate(server, true);
    return 0;
}
