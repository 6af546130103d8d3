#include "client/call.h"
#include "client/client.h"

static enum err on_confirmed(void *ctx, uint16_t type, const uint8_t *payload, size_t size)
{
    (void)ctx;
    (void)payload;
    if (type != FRAME_CONFIRM_OK)
        return err_set(ERR_INVALID, "CONFIRM was answered with a frame of type %u and %zu bytes",
                       (unsigned)type, size);
    return ERR_END;
}

enum millrace_code millrace_confirm_clock(struct millrace *m)
{
    struct call call = {
        .type = FRAME_CONFIRM, .timeout_ns = m->timeout_ns, .on_answer = on_confirmed};
    enum err err = io_call(m->io, &call, 1);

    return err == ERR_OK ? MILLRACE_OK : client_fail(m, err);
}
