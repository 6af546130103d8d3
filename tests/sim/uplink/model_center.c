#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/integers.h"
#include "tests/sim/uplink/model.h"

enum { PAGES_IN_FLIGHT = 6 };

static struct model_gateway *gateway_of(struct target *target)
{
    return (struct model_gateway *)target;
}

/* ---- The link ------------------------------------------------------------------------------ */

static void remove_packet(uint32_t at, bool applied)
{
    struct model_packet *packet = &model.packets[at];

    for (struct model_gateway *g = model.gateways; g < model.gateways + MODEL_GATEWAYS; g++) {
        if (applied || g->epoch != packet->epoch)
            continue;
        g->broken = true;
        g->lost_page = packet->page < g->lost_page ? packet->page : g->lost_page;
    }
    bytes_fini(&packet->removal);
    memmove(packet, packet + 1, (--model.packet_count - at) * sizeof *packet);
}

static void delete_row(uint32_t series, uint32_t second)
{
    uint32_t *value = &model.center.at[series][second];

    if (*value != 0 && !model.may_delete[*value])
        model.finding = "the center lost a row that no forwarded delete had removed";
    *value = 0;
}

static uint32_t find_series(struct slice key)
{
    char buffer[64];
    uint32_t series = 0;

    while (!slice_equal(model_site_key(series, buffer), key))
        CHECK(++series < MODEL_SERIES);
    return series;
}

/* Compare and delete as store_forwarded.c does. Returns how many rows are kept. */
static uint64_t remove_spans(struct removal removal, uint32_t shard)
{
    uint64_t *index = &model.receipts.index[shard][removal.shard], kept = 0;
    int64_t *time_ns = &model.receipts.time_ns[shard][removal.shard];
    bool checks = (removal.flags & REMOVAL_CHECK) != 0,
         is_blind = !checks && FAULT("rule.delete_once");
    bool applies = !checks && (removal.tombstone.index > *index || removal.time_ns > *time_ns);
    struct removal_series series;
    struct removal_span span;

    while (removal_next_series(&removal.series, &series)) {
        uint32_t id = find_series(series.key);

        while (id % model.center_shards == shard && removal_next_span(&series, &span)) {
            uint32_t second = (uint32_t)(span.first_ns / NS_PER_S),
                     value = model.center.at[id][second];

            if (is_blind || (applies && span.digest == removal_hash(span.first_ns, value)))
                delete_row(id, second);
            else
                kept += value != 0;
        }
    }
    if (applies) {
        *index = removal.tombstone.index;
        *time_ns = removal.time_ns;
    }
    return kept;
}

static void apply(const struct model_packet *packet)
{
    struct removal removal;
    uint64_t kept;

    if (packet->value != 0) {
        model.center.at[packet->series][packet->second] = packet->value;
        return;
    }
    CHECK(removal_get((struct slice){(const char *)packet->removal.data, packet->removal.size},
                      &removal) == ERR_OK);
    kept = remove_spans(removal, packet->shard);
    for (uint32_t i = 0; i < MODEL_GATEWAYS; i++)
        model.gateways[i].kept += model.gateways[i].epoch == packet->epoch ? kept : 0;
    for (uint32_t series = packet->shard; packet->is_condition && series < MODEL_SERIES;
         series += model.center_shards) {
        for (uint32_t second = 0; second < MODEL_SECONDS; second++) {
            if (model.center.at[series][second] &&
                model_site_matches(&removal.tombstone, series, second))
                delete_row(series, second);
        }
    }
}

/* The packets of one claim reach each shard in order. Nothing else is ordered. */
static void deliver_like(uint32_t like)
{
    const struct model_packet *packet = model.packets;
    bool admitted;

    while (packet->epoch != model.packets[like].epoch || packet->shard != model.packets[like].shard)
        packet++;
    admitted = model.without_fence || packet->epoch >= model.fences[packet->shard];
    if (admitted)
        apply(packet);
    remove_packet((uint32_t)(packet - model.packets), admitted);
}

void model_center_deliver(void)
{
    if (model.packet_count > 0)
        deliver_like(model_below(model.packet_count));
}

void model_center_cut(uint64_t epoch)
{
    uint32_t kept = model_below(model.packet_count + 1);

    for (uint32_t i = model.packet_count; i > kept; i--) {
        if (model.packets[i - 1].epoch == epoch)
            remove_packet(i - 1, false);
    }
    for (struct model_gateway *g = model.gateways; g < model.gateways + MODEL_GATEWAYS; g++)
        g->broken |= g->epoch == epoch;
}

void model_center_drop_all(void)
{
    while (model.packet_count > 0)
        remove_packet(model.packet_count - 1, false);
    for (uint32_t i = 0; i < MODEL_GATEWAYS; i++)
        model.gateways[i].broken = true;
}

static struct model_packet *add_packet(struct model_gateway *gateway, uint32_t shard)
{
    struct model_packet *packet = &model.packets[model.packet_count++];

    CHECK(model.packet_count <= MODEL_PACKETS_MAX);
    *packet = (struct model_packet){
        .epoch = gateway->epoch, .page = gateway->target.state.written, .shard = shard};
    return packet;
}

/* Find the first packet of a claim. Returns model.packet_count if there is none. */
static uint32_t first_packet(const struct model_gateway *gateway)
{
    uint32_t at = 0;

    while (at < model.packet_count && model.packets[at].epoch != gateway->epoch)
        at++;
    return at;
}

/* ---- The target ---------------------------------------------------------------------------- */

static enum err check_link(struct model_gateway *gateway)
{
    model_disturb();
    return gateway->broken ? err_set(ERR_UNAVAILABLE, "the link is down") : ERR_OK;
}

static enum err claim(struct target *target)
{
    struct model_gateway *gateway = gateway_of(target);

    gateway->epoch = ++model.epochs;
    gateway->broken = false;
    gateway->lost_page = UINT64_MAX;
    target->state.generation = model.generation;
    for (uint32_t i = 0; i < model.center_shards; i++) {
        gateway->broken |= !model.without_fence && model.fences[i] > gateway->epoch;
        if (!gateway->broken)
            model.fences[i] = gateway->epoch;
        if (check_link(gateway) != ERR_OK)
            return ERR_UNAVAILABLE;
    }
    return ERR_OK;
}

static void release(struct target *target)
{
    model_center_cut(gateway_of(target)->epoch);
}

static uint64_t capacity(struct target *target)
{
    return target->state.written - target->state.settled < PAGES_IN_FLIGHT ? 100 : 0;
}

static enum err write_page(struct target *target, const struct target_page *page)
{
    struct model_gateway *gateway = gateway_of(target);
    const struct column *columns = page->columns->columns;

    for (uint32_t row = 0; row < page->count && !gateway->broken; row++) {
        uint32_t series = (uint32_t)columns[1].values[row];
        struct model_packet *packet = add_packet(gateway, series % model.center_shards);

        packet->series = series;
        packet->second = (uint32_t)(columns[0].values[row] / NS_PER_S);
        packet->value = (uint32_t)columns[2].values[row];
        model.rows_sent++;
        if (packet->value > model.highest_sent)
            model.highest_sent = packet->value;
    }
    return check_link(gateway);
}

/* Acknowledgments arrive only here, so a sender may receive one long after it was fenced. */
static enum err wait_for(struct target *target, uint64_t page, uint64_t until_ns)
{
    struct model_gateway *gateway = gateway_of(target);
    enum err err;

    do {
        uint64_t settled = target->state.written;
        uint32_t first = first_packet(gateway);

        if (first < model.packet_count && !model_chance(3))
            deliver_like(first);
        err = check_link(gateway);
        first = first_packet(gateway);
        if (first < model.packet_count)
            settled = model.packets[first].page - 1;
        if (gateway->lost_page <= settled)
            settled = gateway->lost_page - 1;
        if (settled > target->state.settled)
            target->state.settled = settled;
    } while (err == ERR_OK && until_ns == UINT64_MAX && target->state.settled < page);
    return err;
}

static enum err send_removal(struct model_gateway *gateway, const struct removal *removal,
                             bool is_condition)
{
    enum err err = check_link(gateway);

    if (model.refuses_deletes)
        return err_set(ERR_TOO_LARGE, "the delete is too large");
    gateway->kept = 0;
    for (uint32_t i = 0; i < model.center_shards && err == ERR_OK; i++) {
        struct model_packet *packet = add_packet(gateway, i);

        packet->is_condition = is_condition;
        removal_put(removal, &packet->removal);
    }
    while (err == ERR_OK && first_packet(gateway) < model.packet_count) {
        deliver_like(first_packet(gateway));
        err = check_link(gateway);
    }
    model.deletes_done += err == ERR_OK;
    return err;
}

static enum err erase(struct target *target, const struct tombstone *tombstone)
{
    return send_removal(gateway_of(target),
                        &(struct removal){.flags = REMOVAL_CHECK, .tombstone = *tombstone}, true);
}

static enum err remove_rows(struct target *target, const struct removal *removal,
                            uint64_t *ret_kept)
{
    enum err err = send_removal(gateway_of(target), removal, false);

    *ret_kept = gateway_of(target)->kept;
    return err;
}

static enum err exchange_receipts(struct target *target, uint64_t key,
                                  const struct target_receipt *receipt,
                                  struct target_receipts *ret_found)
{
    struct model_gateway *gateway = gateway_of(target);
    struct target_receipts found = {.oldest = {UINT64_MAX, INT64_MAX}};

    (void)key;
    for (uint32_t i = 0; i < model.center_shards && model.keeps_receipts; i++) {
        struct target_receipt *stored = &model.receipts.of_rows[i];

        if (check_link(gateway) != ERR_OK || model.fences[i] != gateway->epoch)
            return err_set(ERR_UNAVAILABLE, "the claim has ended");
        found.oldest.stamp = min_u64(found.oldest.stamp, stored->stamp);
        found.oldest.edge_ns = min_i64(found.oldest.edge_ns, stored->edge_ns);
        found.newest.stamp = max_u64(found.newest.stamp, stored->stamp);
        found.newest.edge_ns = max_i64(found.newest.edge_ns, stored->edge_ns);
        *ret_found = found;
        if (receipt != NULL && !model_chance(10)) /* The shard responds before it has logged it. */
            *stored = *receipt;
    }
    return ERR_OK;
}

const struct target_ops model_center_ops = {
    .claim = claim,
    .release = release,
    .capacity = capacity,
    .write = write_page,
    .wait = wait_for,
    .erase = erase,
    .remove = remove_rows,
    .receipt = exchange_receipts,
};
