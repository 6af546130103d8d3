#include "client/call.h"
#include "client/client.h"
#include "storage/base/bytes.h"

static enum err on_ordered(void *ctx, uint16_t type, const uint8_t *payload, size_t size)
{
    (void)ctx;
    (void)payload;
    if (type != FRAME_RECOVER_OK)
        return err_set(ERR_INVALID, "RECOVER was answered with a frame of type %u and %zu bytes",
                       (unsigned)type, size);
    return ERR_END;
}

enum millrace_code millrace_recover(struct millrace *m, uint32_t era, int force)
{
    struct call call = {
        .type = FRAME_RECOVER, .timeout_ns = m->timeout_ns, .on_answer = on_ordered};
    struct bytes bytes = {0};
    enum err err;

    bytes_put_u32(&bytes, era);
    bytes_put_u8(&bytes, force != 0);
    call.payload = buf_from(&bytes);
    bytes_fini(&bytes);
    err = call.payload == NULL ? err_set(ERR_NO_MEMORY, "a request") : io_call(m->io, &call, 1);
    buf_unref(call.payload);
    return err == ERR_OK ? MILLRACE_OK : client_fail(m, err);
}
