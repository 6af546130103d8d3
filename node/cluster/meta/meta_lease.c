/*
 * Leases (client/common/protocol/lease_table.h). The leader keeps them in memory, and logs and
 * saves nothing.
 */
#include "client/common/protocol/restore_record.h"
#include "node/cluster/meta/meta_internal.h"
#include "storage/base/metric.h"

static void publish(struct meta *meta)
{
    uint32_t count = meta->grants_leases ? meta->leases.count : 0;

    if (count > meta->leases_published)
        metric_add(METRIC_LEASES, count - meta->leases_published);
    else
        metric_sub(METRIC_LEASES, meta->leases_published - count);
    meta->leases_published = count;
}

/* The time is read here, because `led_since_ms` is the start of a turn, which may precede the
 * deciding vote. */
static void start(struct meta *meta)
{
    if (!meta->grants_leases)
        lease_table_start(&meta->leases, clk_now_ns());
    meta->grants_leases = true;
}

static void confirmed_cb(void *meta, void *request, bool confirmed)
{
    meta_order_end(
        meta, request,
        confirmed ? ERR_OK
                  : err_set(ERR_UNAVAILABLE, "no quorum confirmed the meta group's leader; retry"));
}

static void decide(struct meta *meta, const struct lease_request *message, struct bytes *out)
{
    int64_t time_ns = site_time_now(&meta->replica->worker->node->time);
    struct lease_response response = {.time_ns = time_ns > 0 ? time_ns : 0};

    start(meta);
    metric_add(METRIC_LEASE_ACQUIRED,
               lease_table_decide(&meta->leases, message, clk_now_ns(), &response));
    for (uint32_t i = 0; i < response.count; i++)
        if (response.verdicts[i] == LEASE_TABLE_FULL)
            metric_add(METRIC_LEASE_REJECTED, 1);
    publish(meta);
    lease_wire_put_response(&response, out);
}

/* An uplink would displace the original site at its center, and many devices serve only one client.
 * A scrape disturbs nobody. An error, unlike a verdict, looks like an outage, so a gateway that has
 * polled for the original site keeps its leases (lease_holder.h), and loses no samples. */
static enum err check_confirmed(const struct meta *meta, const struct lease_request *message)
{
    if (!restore_record_is_unconfirmed(&meta->state.documents))
        return ERR_OK;
    for (uint32_t i = 0; i < message->count; i++) {
        if (!slice_starts_with(message->items[i].name, LEASE_SCRAPE_PREFIX))
            return err_set(ERR_UNAVAILABLE, RESTORE_RECORD_REFUSAL);
    }
    return ERR_OK;
}

void meta_lease(struct meta *meta, struct order_request *request)
{
    struct lease_request message;
    enum err err = lease_wire_get_request(request->message.data, request->message.size, &message);

    if (err == ERR_OK && !replica_can_propose(meta->replica, &request->route.answer)) {
        router_answer(meta->replica->worker, &request->route);
        return;
    }
    if (err == ERR_OK)
        err = check_confirmed(meta, &message);
    if (err == ERR_OK) {
        /* Decide first, and confirm leadership afterward. By the time of the confirmation, another
         * leader may be renewing leases that appear expired here. */
        decide(meta, &message, &request->answer);
        err = replica_read(meta->replica, confirmed_cb, request);
    }
    if (err != ERR_OK)
        meta_order_end(meta, request, err);
}

void meta_lease_tick(struct meta *meta)
{
    if (meta->replica->led_since_ms == 0)
        return;
    start(meta);
    lease_table_expire(&meta->leases, clk_now_ns());
    publish(meta);
}

void meta_lose_leases(struct meta *meta)
{
    meta->grants_leases = false;
    publish(meta);
}
