#include "client/common/protocol/ca_wire.h"

#include <string.h>

#include "client/common/protocol/frame.h"

static void get_pin(struct reader *reader, uint8_t ret_pin[CA_PIN_SIZE])
{
    const uint8_t *pin = reader_take(reader, CA_PIN_SIZE);

    if (pin != NULL)
        memcpy(ret_pin, pin, CA_PIN_SIZE);
}

void ca_wire_put_request(const struct ca_request *request, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)request->op);
    if (request->op == CA_ROTATE)
        bytes_put(out, request->pin, CA_PIN_SIZE);
    if (request->op == CA_REVOKE)
        bytes_put_u64(out, request->node);
}

enum err ca_wire_get_request(struct slice bytes, struct ca_request *ret_request)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    uint8_t op = reader_u8(&reader);
    struct ca_request request = {.op = (enum ca_op)op};

    if (op == CA_ROTATE)
        get_pin(&reader, request.pin);
    if (op == CA_REVOKE)
        request.node = reader_u64(&reader);
    if (op < CA_SHOW || op > CA_SHOW_BROWSER || !reader_done(&reader))
        return err_set(ERR_INVALID, "malformed request about the site's CA");
    *ret_request = request;
    return ERR_OK;
}

void ca_wire_put_response(const struct ca_response *response, struct bytes *out)
{
    bytes_put(out, response->pin, CA_PIN_SIZE);
    bytes_put_u8(out, response->cross_count);
    bytes_put_u8(out, response->is_exposed);
    bytes_put_slice(out, response->pem);
    for (enum ca_list list = 0; list < CA_LISTS; list++)
        bytes_put_slice(out, response->lists[list]);
}

enum err ca_wire_get_response(struct slice bytes, struct ca_response *ret_response)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct ca_response response = {0};

    get_pin(&reader, response.pin);
    response.cross_count = reader_u8(&reader);
    response.is_exposed = reader_bool(&reader);
    response.pem = reader_slice(&reader, FRAME_PAYLOAD_MAX);
    for (enum ca_list list = 0; list < CA_LISTS; list++)
        response.lists[list] = reader_slice(&reader, FRAME_PAYLOAD_MAX);
    if (!reader_done(&reader))
        return err_set(ERR_INVALID, "malformed response about the site's CA");
    *ret_response = response;
    return ERR_OK;
}
