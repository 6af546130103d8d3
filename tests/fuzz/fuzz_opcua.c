/*
 * Fuzzes the section `opcua`, and the conversion of samples into rows. The input is a
 * configuration, a NUL, and items that each begin with a kind and a size. An item is the binary
 * encoding of a StructureDefinition, which becomes the type ns=1;i=KIND, or of a DataValue, or it
 * is the name of a variable. All rows must be valid, and within the limits.
 */
#include "client/common/formats/line_write.h"
#include "client/gateway/gateway_config.h"
#include "client/gateway/opcua/opcua_series.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

#define NOW_NS (INT64_C(1800000000) * NS_PER_S)

enum { KIND_NAME, KIND_SAMPLE, KIND_PAST, KIND_CLOCK, ITEMS_MAX = 32 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int64_t now_ns(void *ctx)
{
    (void)ctx;
    return NOW_NS;
}

static void check_row(void *ctx, const struct line *row, bool may_be_old)
{
    const struct line_field *value = &row->fields[0];
    struct bytes out = {0};

    (void)ctx;
    (void)may_be_old;
    CHECK(line_write_head(row->table, row->tags, row->tag_count, &out));
    CHECK(row->time_ns > 0 && row->time_ns <= NOW_NS + 3600 * NS_PER_S);
    CHECK(value->text.size <= OPCUA_TEXT_MAX);
    CHECK(value->type != FIELD_STRING || encoding_valid(value->text) == value->text.size);
    for (uint32_t i = 0; i < row->tag_count; i++)
        CHECK(row->tags[i].value.size > 0 && row->tags[i].value.size <= NAME_SIZE_MAX);
    /* A bad sample has no number. */
    CHECK(row->fields[row->field_count - 1].bits >> 31 == 0 || value->bits >> 52 == 0x7ff);
    bytes_fini(&out);
}

static void add_type(struct opcua_types *types, uint8_t number, const UA_ByteString *bytes)
{
    UA_StructureDefinition *definition = UA_StructureDefinition_new();

    CHECK(definition != NULL && ARRAY_GROW(types->all, types->capacity, types->count, 4));
    if (UA_decodeBinary(bytes, definition, OPCUA_TYPE(STRUCTUREDEFINITION), NULL) == 0)
        types->all[types->count++] = (struct opcua_types_entry){
            UA_NODEID_NUMERIC(1, number), {NULL, definition}, definition};
    else
        UA_StructureDefinition_delete(definition);
}

static void add_sample(struct opcua_series *series, struct slice path, uint8_t kind,
                       const UA_ByteString *bytes)
{
    struct opcua_variable *variable = NULL;
    UA_DataValue sample;

    if (path.size > 0 && opcua_path_match(&series->session->server->paths, path) != NULL)
        variable = opcua_series_variable(series, path);
    if (variable == NULL || UA_decodeBinary(bytes, &sample, OPCUA_TYPE(DATAVALUE), NULL) != 0)
        return;
    variable->state = OPCUA_MONITORED;
    if (kind == KIND_CLOCK)
        opcua_clock_observe(&series->session->clock, sample.serverTimestamp, NOW_NS, NOW_NS);
    if (kind == KIND_PAST)
        opcua_series_put_past(series, variable, &sample, NOW_NS - NS_PER_S);
    else
        (void)opcua_series_put(series, variable, &sample, 0, NOW_NS - NS_PER_S);
    UA_DataValue_clear(&sample);
}

static void convert(const struct opcua_server *server, struct reader *items)
{
    struct opcua_session session = {.server = server, .host = {.now_ns = now_ns, .put = check_row}};
    struct opcua_series series = {.session = &session};
    struct opcua_path path = {0};

    opcua_series_repeat(&series, NOW_NS);
    for (int i = 0; i < ITEMS_MAX && reader_left(items) > 0; i++) {
        uint8_t kind = reader_u8(items);
        struct slice item = reader_slice(items, reader_left(items));
        UA_ByteString bytes = {item.size, (UA_Byte *)(uintptr_t)item.data};

        if (items->bad || (kind == KIND_NAME && !opcua_path_add(&path, item)))
            break;
        if (kind > KIND_CLOCK)
            add_type(&series.types, kind, &bytes);
        else if (kind != KIND_NAME)
            add_sample(&series, opcua_path_slice(&path), kind, &bytes);
    }
    opcua_series_repeat(&series, NOW_NS + 4 * NS_PER_S);
    CHECK(series.count <= server->series_max);
    opcua_series_fini(&series);
    CHECK(series.text_bytes == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = {size > 0 ? (const char *)data : "", 0};
    struct gateway_config config;
    struct reader items;

    log_line_set_level(LOG_ERROR);
    text.size = strnlen(text.data, size);
    if (gateway_config_parse(&config, "fuzz", text) != ERR_OK)
        return 0;
    items = reader_on(text.data + text.size, size - text.size);
    (void)reader_u8(&items);
    if (config.opcua.count > 0) {
        CHECK(opcua_config_equal(config.opcua.servers, config.opcua.servers));
        convert(config.opcua.servers, &items);
    }
    gateway_config_fini(&config);
    return 0;
}
