/*
 * Fuzzes the gateway's configuration and its polls. The input is a configuration, a NUL, and the
 * responses of the devices. Each device is polled. Its requests must stay within the limits of the
 * protocol, and its rows must be valid. The configuration is also read as a stored uplink, and
 * the whole input as saved files.
 */
#include "client/common/formats/line_write.h"
#include "client/common/uplink/uplink_document.h"
#include "client/gateway/gateway_config.h"
#include "client/gateway/gateway_files.h"
#include "client/gateway/gateway_poll.h"
#include "storage/base/check.h"

enum { DEVICES_MAX = 4, POLLS = 6 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum gateway_outcome respond(void *ctx, uint8_t unit, const struct gateway_request *request,
                                    uint16_t *words)
{
    static const enum gateway_outcome faults[] = {GATEWAY_EXCEPTION, GATEWAY_ERROR,
                                                  GATEWAY_UNREACHABLE, GATEWAY_TIMEOUT};
    bool bits = gateway_field_area_has_bits(request->area);
    uint8_t mood = reader_u8(ctx);

    (void)unit;
    CHECK(request->count >= 1 && request->count <= (bits ? GATEWAY_BITS_MAX : GATEWAY_WORDS_MAX));
    CHECK(request->address + request->count <= UINT16_MAX + 1);
    if (mood >= 0xc0)
        return mood >= 0xfc ? faults[mood - 0xfc] : GATEWAY_REFUSED;
    for (int i = 0; i < request->count; i++)
        words[i] = bits ? reader_u8(ctx) & 1 : reader_u16(ctx);
    return GATEWAY_OK;
}

static void check_row(const struct line *row)
{
    struct bytes out = {0};

    CHECK(line_write_head(row->table, row->tags, row->tag_count, &out));
    for (const struct line_field *field = row->fields; field < row->fields + row->field_count;
         field++) {
        CHECK(line_write_field(false, field->name, field->type, field->bits, field->text, &out));
        CHECK(field->type != FIELD_STRING || encoding_valid(field->text) == field->text.size);
    }
    bytes_fini(&out);
}

static void poll_device(const struct gateway_device *device, struct reader *responses)
{
    static struct line row;
    struct gateway_poll poll;

    CHECK(gateway_poll_init(&poll, device) == ERR_OK);
    for (int i = 0; i < POLLS; i++) {
        enum gateway_outcome outcome = gateway_poll_run(&poll, respond, responses, &row);

        CHECK(outcome == GATEWAY_OK || outcome == GATEWAY_REFUSED || row.field_count == 0);
        CHECK(outcome != GATEWAY_EXCEPTION);
        CHECK(row.field_count <= device->profile->field_count);
        CHECK(poll.request_count <= device->profile->field_count);
        check_row(&row);
    }
    gateway_poll_fini(&poll);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice text = {size > 0 ? (const char *)data : "", 0};
    struct gateway_config config;
    struct reader responses;

    log_line_set_level(LOG_ERROR);
    if (gateway_files_check((struct slice){text.data, size}) == ERR_OK)
        CHECK(size > 3); /* A version, and a file with a path. */
    text.size = strnlen(text.data, size);
    if (uplink_document_check(UPLINK_DOCUMENT_PREFIX "fuzz", text) == ERR_OK)
        return 0;
    if (gateway_config_parse(&config, "fuzz", text) != ERR_OK)
        return 0;
    responses = reader_on(text.data + text.size, size - text.size);
    for (uint32_t i = 0; i < config.buses.count && i < DEVICES_MAX; i++) {
        for (uint32_t j = 0; j < config.buses.all[i].device_count && j < DEVICES_MAX; j++)
            poll_device(&config.buses.all[i].devices[j], &responses);
    }
    gateway_config_fini(&config);
    return 0;
}
