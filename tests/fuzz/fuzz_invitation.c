/*
 * The record of an invitation, its token, and the frames INVITE and JOIN. The first byte chooses
 * the decoder. Whatever one accepts can be encoded and decoded again.
 */
#include "client/common/formats/base64.h"
#include "client/common/protocol/join_wire.h"
#include "storage/base/check.h"
#include "storage/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define ROUND_TRIP(type, get, put)                          \
    do {                                                    \
        static type value;                                  \
                                                            \
        if (get(input, &value) == ERR_OK) {                 \
            put(&value, &out);                              \
            CHECK(get(bytes_text(&out), &value) == ERR_OK); \
        }                                                   \
    } while (0)

/* A fuzzer rarely finds a checksum, so this wraps its input as the body of a token. */
static struct slice wrap(struct slice body, struct bytes *text)
{
    struct bytes whole = {0};

    bytes_put_u16(&whole, (uint16_t)(body.size + 6));
    bytes_put(&whole, body.data, body.size);
    bytes_put_u32(&whole, crc32c(0, body.data, body.size));
    bytes_put_text(text, "mrj_");
    base64_encode(bytes_text(&whole), text);
    for (uint8_t *c = text->data; c < text->data + text->size; c++)
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c == '=' ? ' ' : *c;
    bytes_fini(&whole);
    return bytes_text(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes out = {0}, text = {0};
    struct slice input;

    if (size == 0)
        return 0;
    input = (struct slice){(const char *)data + 1, size - 1};
    if (data[0] == 3)
        input = wrap(input, &text);
    if (data[0] == 0)
        ROUND_TRIP(struct invitation, invitation_get, invitation_put);
    else if (data[0] == 1)
        ROUND_TRIP(struct invitation_request, invitation_get_request, invitation_put_request);
    else if (data[0] <= 3)
        ROUND_TRIP(struct invitation_token, invitation_token_parse, invitation_token_format);
    else if (data[0] == 4)
        ROUND_TRIP(struct join_request, join_wire_get_request, join_wire_put_request);
    else
        ROUND_TRIP(struct join_response, join_wire_get_response, join_wire_put_response);
    bytes_fini(&out);
    bytes_fini(&text);
    return 0;
}
