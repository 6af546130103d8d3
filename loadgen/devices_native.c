/*
 * Devices that send rows as messages of the native protocol (client/common/protocol/message.h).
 * During a rolling upgrade, only some nodes take binary rows, so each connection chooses its frames
 * by the level that its node reports.
 */
#include "client/common/protocol/binary_rows.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/message.h"
#include "loadgen/devices.h"
#include "storage/base/clk.h"
#include "storage/base/crc32c.h"

static size_t begin_frame(struct bytes *out)
{
    size_t at = out->size;

    (void)bytes_add(out, sizeof(struct frame_header));
    return at;
}

static void end_frame(struct bytes *out, size_t at, uint16_t type, uint64_t number)
{
    struct frame_header header = {.type = type, .request = number};

    if (out->failed)
        return;
    frame_seal(&header, out->data + at + sizeof header, out->size - at - sizeof header);
    memcpy(out->data + at, &header, sizeof header);
}

static enum err send_request(struct devices *devices, struct device *device, uint16_t type)
{
    static const char agent[] = "millrace-loadgen " MILLRACE_VERSION_TEXT LEVEL_SAID;
    const char *token = devices_token(devices, device), *database = devices->run->plan.database;
    struct message_hello hello = {
        .version = PROTOCOL_VERSION, .role = ROLE_CLIENT, .agent = {agent, sizeof agent - 1}};
    struct message_use use = {{database, (uint32_t)strlen(database)}, {"ns", 2}};

    if (type == FRAME_AUTH && token == NULL)
        type = FRAME_USE;
    bytes_clear(&devices->out);
    (void)begin_frame(&devices->out);
    if (type == FRAME_HELLO)
        message_put_hello(&hello, &devices->out);
    else if (type == FRAME_AUTH)
        bytes_put(&devices->out, token, strlen(token));
    else
        message_put_use(&use, &devices->out);
    end_frame(&devices->out, 0, type, HANDSHAKE_NUMBER);
    return channel_send(&device->channel, &devices->out);
}

static enum err begin_handshake(struct devices *devices, struct device *device)
{
    return send_request(devices, device, FRAME_HELLO);
}

/* Append a ROW frame for each row. The checksums come last, because a processor stalls when it
 * loads bytes that it has just stored in smaller pieces. */
static void put_text(struct devices *devices, uint64_t number)
{
    enum { SUMMED_AT = offsetof(struct frame_header, size) };
    const struct workload_batch *batch = devices->batch;
    struct scribe *scribe = &devices->scribe;
    struct frame_header header = {.magic = FRAME_MAGIC, .type = FRAME_ROW};
    uint32_t count = batch->count;
    char *frames[WORKLOAD_BATCH_MAX + 1];

    frames[0] = (char *)bytes_add(&devices->out, count * (sizeof header + scribe->row_size_max));
    if (frames[0] == NULL)
        return;
    for (uint32_t i = 0; i < count; i++) {
        char *line = frames[i] + sizeof header;

        frames[i + 1] =
            scribe_put_values(scribe, batch, i, scribe_put_series(scribe, batch->series[i], line));
        header.size = (uint32_t)(frames[i + 1] - line);
        header.request = number + i;
        memcpy(frames[i], &header, sizeof header);
    }
    for (uint32_t i = 0; i < count; i++) {
        uint32_t crc =
            crc32c(0, frames[i] + SUMMED_AT, (size_t)(frames[i + 1] - frames[i]) - SUMMED_AT);

        memcpy(frames[i] + offsetof(struct frame_header, crc), &crc, sizeof crc);
    }
    devices->out.size = (size_t)(frames[count] - (char *)devices->out.data);
}

static void put_binary_header(struct devices *devices)
{
    const struct scribe *scribe = &devices->scribe;
    struct binary_field fields[BINARY_ROWS_FIELDS_MAX];

    static_assert((int)WORKLOAD_BATCH_MAX <= (int)BINARY_ROWS_MAX, "a batch fits in one frame");
    for (uint32_t f = 0; f < scribe->field_count; f++)
        fields[f] = (struct binary_field){scribe_field_name(scribe, f),
                                          scribe->is_integer ? FIELD_INT : FIELD_FLOAT};
    binary_rows_put_header(&devices->out, devices->batch->count,
                           (struct slice){scribe->before.text, scribe->before.size}, fields,
                           scribe->field_count);
}

/* Append one ROWS frame. */
static void put_binary(struct devices *devices, uint64_t number)
{
    const struct workload_batch *batch = devices->batch;
    struct scribe *scribe = &devices->scribe;
    uint32_t count = batch->count, field_count = scribe->field_count;
    size_t start = begin_frame(&devices->out);
    const int16_t *value = batch->values;
    bool is_integer = scribe->is_integer;
    char copy[SCRIBE_SERIES_MAX];
    int64_t previous_ns = 0;
    uint8_t *at;

    put_binary_header(devices);
    at = bytes_add(&devices->out,
                   count * (BINARY_ROW_EXTRA_MAX + sizeof copy + field_count * sizeof(uint64_t)));
    if (at == NULL)
        return;
    for (uint32_t i = 0; i < count; i++) {
        char *suffix = (char *)at + 1;
        size_t size = (size_t)(scribe_put_series_rest(scribe, batch->series[i], suffix) - suffix);

        /* The size of a short suffix takes one byte, so that suffix is in its place already. */
        if (size < 0x80)
            at = binary_rows_put_around(at, size, batch->times_ns[i], previous_ns);
        else
            at = binary_rows_put_row(at, (struct slice){memcpy(copy, suffix, size), size},
                                     batch->times_ns[i], previous_ns);
        previous_ns = batch->times_ns[i];
        for (uint32_t f = 0; f < field_count; f++, value++)
            at = binary_rows_put_value(at, is_integer ? (uint64_t)*value
                                                      : float_to_bits(*value / 100.0));
    }
    devices->out.size = (size_t)(at - devices->out.data);
    end_frame(&devices->out, start, FRAME_ROWS, number);
}

static void put(struct devices *devices, const struct device *device, uint64_t number,
                bool is_resent)
{
    struct result_messages *counts = &devices->writer->messages;

    (void)is_resent;
    if (device->sends_binary) {
        put_binary(devices, number);
        counts->binary += devices->batch->count;
    } else {
        put_text(devices, number);
        counts->text += devices->batch->count;
    }
}

/* Another server (--target) need not report a level, and then gets text. */
static void take_hello_ok(struct devices *devices, struct device *device, const uint8_t *payload,
                          size_t size)
{
    const struct plan *plan = &devices->run->plan;
    struct message_hello_ok hello;
    uint64_t leader;

    device->sends_binary = false;
    if (message_get_hello_ok(payload, size, &hello) != ERR_OK)
        return;
    device->sends_binary = !plan->text_rows && plan->fields <= BINARY_ROWS_FIELDS_MAX &&
                           level_of(hello.agent) >= LEVEL_OLDEST;
    leader = level_leader_of(hello.agent);
    if (plan->follows_leader && leader != 0)
        atomic_store_explicit(&devices->writer->run->roster.leader, leader, memory_order_relaxed);
}

static enum err take_error(struct devices *devices, struct device *device, uint64_t number,
                           const struct message_error *error)
{
    enum err err =
        error->code > ERR_END && error->code <= ERR_DENIED ? (enum err)error->code : ERR_IO;
    bool lasting = run_is_lasting((enum millrace_code)err);
    struct flight_message message;
    char text[RUN_TEXT_MAX];

    (void)snprintf(text, sizeof text, "%s%.*s",
                   device->state == HANDSHAKE ? "messages were rejected: " : "",
                   (int)error->text.size, error->text.data);
    if (number <= HANDSHAKE_NUMBER) {
        if (lasting && !devices->writer->begun) {
            devices->refused = true;
            run_error(devices->writer, (enum millrace_code)err, text);
        }
        return err_set(err, "%s", text);
    }
    if (flight_take(&device->flight, number, 1, &message) == 0)
        return devices_misnumbered(devices, number);
    run_error(devices->writer, (enum millrace_code)err, text);
    if (error->retry_ms == 0) {
        run_fail(devices->writer, message.since_ns);
        devices->open--;
        devices->refused |= lasting;
        return ERR_OK;
    }
    devices->again[devices->again_count++] = message;
    device->state = PAUSED;
    device->leaving |= err == ERR_UNAVAILABLE;
    device->until_ns =
        device->leaving ? 0 : devices->now_ns + error->retry_ms * (uint64_t)NS_PER_MS;
    return ERR_OK;
}

static enum err take_frame(struct devices *devices, struct device *device,
                           const struct frame_header *header, const uint8_t *payload)
{
    struct reader reader = reader_on(payload, header->size);
    enum err err = frame_check_payload(header, payload);
    struct message_error error;

    if (err != ERR_OK)
        return err;
    if (header->type == FRAME_ROW_OK && header->size == sizeof(uint32_t))
        return devices_stored(devices, device, header->request, reader_u32(&reader));
    if (header->type == FRAME_ERROR) {
        err = message_get_error(payload, header->size, &error);
        return err == ERR_OK ? take_error(devices, device, header->request, &error) : err;
    }
    if (device->state == HANDSHAKE && header->type == FRAME_HELLO_OK) {
        take_hello_ok(devices, device, payload, header->size);
        return send_request(devices, device, FRAME_AUTH);
    }
    if (device->state == HANDSHAKE && header->type == FRAME_AUTH_OK)
        return send_request(devices, device, FRAME_USE);
    if (device->state != HANDSHAKE || header->type != FRAME_USE_OK)
        return err_set(ERR_INVALID, "unexpected response of type %u", header->type);
    devices_ready(devices, device);
    return ERR_OK;
}

static enum err take(struct devices *devices, struct device *device, struct slice bytes,
                     size_t *ret_size)
{
    const uint8_t *data = (const uint8_t *)bytes.data;
    struct frame_header header;
    enum err err = bytes.size < sizeof header ? ERR_END : frame_check_header(data, &header);

    if (err != ERR_OK)
        return err;
    if (header.size > RESPONSE_MAX)
        return err_set(ERR_TOO_LARGE, "unexpected response of %u bytes", header.size);
    if (bytes.size - sizeof header < header.size)
        return ERR_END;
    *ret_size = sizeof header + header.size;
    return take_frame(devices, device, &header, data + sizeof header);
}

const struct devices_protocol devices_native = {
    .begin_handshake = begin_handshake, .put = put, .take = take};
