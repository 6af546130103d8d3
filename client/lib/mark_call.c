#include "client/lib/mark_call.h"

#include "client/lib/call.h"
#include "client/lib/client.h"

void mark_call_fini(struct mark_reply *reply)
{
    bytes_fini(&reply->bytes);
    *reply = (struct mark_reply){0};
}

/* Decode the response. The key is copied after it, because the request's own key may borrow from
 * the previous reply, which is about to be freed. */
static enum err read_reply(struct mark_key key, struct mark_reply *reply)
{
    size_t size = reply->bytes.size;
    struct mark_response rest;
    struct mark_item item;
    enum err err;

    bytes_put(&reply->bytes, key.database.data, key.database.size);
    bytes_put(&reply->bytes, key.name.data, key.name.size);
    if (reply->bytes.failed)
        return err_set(ERR_NO_MEMORY, "a mark");
    err = mark_request_get_response(reply->bytes.data, size, &reply->response);
    if (err != ERR_OK)
        return err;
    key.database.data = (const char *)reply->bytes.data + size;
    key.name.data = key.database.data + key.database.size;
    rest = reply->response;
    reply->mark = mark_request_next(&rest, &item) ? item.mark : mark_initial(key);
    return ERR_OK;
}

enum err mark_call_within(struct millrace *m, struct continuity *continuity,
                          const struct mark_request *request, struct mark_reply *reply)
{
    struct mark_reply fresh = {0};
    struct call call = {.type = FRAME_MARK,
                        .prefers_leader = true,
                        .shard = request->shard,
                        .timeout_ns = m->timeout_ns,
                        .continuity = continuity,
                        .response = &fresh.bytes};
    struct bytes payload = {0};
    enum err err;

    mark_request_put(request, &payload);
    err = io_call_with(m->io, &call, &payload, "a mark");
    if (err == ERR_OK)
        err = read_reply(request->mark.key, &fresh);
    if (err == ERR_OK && fresh.response.conflict)
        err = err_set(ERR_SEQUENCE, "shard %u: another client has changed the position \"%.*s\"",
                      request->shard, (int)fresh.mark.key.name.size, fresh.mark.key.name.data);
    if (reply != NULL && (err == ERR_OK || fresh.response.conflict)) {
        mark_call_fini(reply);
        *reply = fresh;
    } else {
        mark_call_fini(&fresh);
    }
    return err;
}

enum err mark_call(struct millrace *m, const struct mark_request *request, struct mark_reply *reply)
{
    return mark_call_within(m, NULL, request, reply);
}

enum err mark_call_get(struct millrace *m, uint32_t shard, struct mark_key key,
                       struct mark_reply *reply)
{
    return mark_call(m, &(struct mark_request){.shard = shard, .op = MARK_GET, .mark.key = key},
                     reply);
}

enum err mark_call_set(struct millrace *m, uint32_t shard, const struct mark *mark,
                       struct mark_reply *reply)
{
    return mark_call(m, &(struct mark_request){.shard = shard, .op = MARK_SET, .mark = *mark},
                     reply);
}

enum err mark_call_remove(struct millrace *m, struct mark_key key)
{
    struct mark_request request = {.op = MARK_REMOVE,
                                   .mark = {.key = key, .version = MARK_VERSION_ANY}};
    enum err err = ERR_OK;

    for (; request.shard < io_shards(m->io) && err == ERR_OK; request.shard++)
        err = mark_call(m, &request, NULL);
    return err;
}

enum err mark_call_report(struct millrace *m, struct mark_key key, const struct mark_report *report)
{
    struct mark_request request = {
        .shard = MARK_REPORT_SHARD, .op = MARK_REPORT, .mark.key = key, .report = *report};

    return mark_call(m, &request, NULL);
}
