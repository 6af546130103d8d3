#include "node/shard/shard_applied.h"

#include "node/shard/meta.h"
#include "node/shard/shard_internal.h"

void shard_applied(struct shard *shard, struct order_request *request)
{
    if (shard->starts_later) {
        router_fail(shard->worker, &request->route,
                    err_set(ERR_UNAVAILABLE, "group %u has not started", shard->number), 0);
        return;
    }
    bytes_put_u64(&request->answer, shard->number == 0 ? meta_state(shard->meta)->applied
                                                       : store_applied_index(shard->store));
    bytes_put_u8(&request->answer, shard_seals_wait(shard));
    request->route.answer.code = ERR_OK;
    router_answer(shard->worker, &request->route);
}
