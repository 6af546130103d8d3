#include "storage/base/check.h"
#include "storage/block/row_set.h"
#include "storage/codec/column_string.h"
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
    bytes_fini(&packet->tombstone);
    memmove(packet, packet + 1, (--model.packet_count - at) * sizeof *packet);
}

static void apply(const struct model_packet *packet)
{
    struct tombstone tombstone;

    if (packet->value != 0) {
        model.center.at[packet->series][packet->second] = packet->value;
        return;
    }
    CHECK(tombstone_get(packet->tombstone.data, packet->tombstone.size, &tombstone) == ERR_OK);
    for (uint32_t series = packet->shard; series < MODEL_SERIES; series += model.center_shards) {
        for (uint32_t second = 0; second < MODEL_SECONDS; second++) {
            if (model.center.at[series][second] && model_site_matches(&tombstone, series, second))
                model.center.at[series][second] = 0;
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

/* The first packet of a claim; model.packet_count: there is none. */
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
    target->state.era = model.era;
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

static uint64_t room(struct target *target)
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
        packet->second = (uint32_t)columns[0].values[row];
        packet->value = (uint32_t)columns[2].values[row];
        model.rows_sent++;
        if (packet->value > model.highest_sent)
            model.highest_sent = packet->value;
    }
    return check_link(gateway);
}

/* Acknowledgments arrive only here, so a sender may learn of one long after it was fenced. */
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

/* The center has only the tags, and finds its own ids by them. */
static struct slice find_rows(struct slice set, const struct target_page *series, struct bytes *out)
{
    const struct column *hosts = series->columns->columns;
    uint32_t ids[MODEL_HOSTS];

    CHECK(series->count == row_set_series_count(set) && series->count <= MODEL_HOSTS);
    for (uint32_t i = 0; i < series->count; i++)
        ids[i] = (uint32_t)(series->table.data[0] - 'a') * MODEL_HOSTS +
                 (uint32_t)(hosts->text.data[column_string_offset(hosts->values[i]) + 1] - '0');
    row_set_renumber(set, ids, out);
    return (struct slice){(const char *)out->data, out->size};
}

static enum err erase(struct target *target, const struct tombstone *tombstone,
                      const struct target_page *series)
{
    struct tombstone own = *tombstone;
    struct bytes rows = {0};
    struct model_gateway *gateway = gateway_of(target);
    enum err err = check_link(gateway);

    CHECK((tombstone->rows.size > 0) == (series != NULL));
    if (model.refuses_deletes)
        return err_set(ERR_TOO_LARGE, "the delete is too large");
    if (series != NULL)
        own.rows = find_rows(tombstone->rows, series, &rows);
    for (uint32_t i = 0; i < model.center_shards && err == ERR_OK; i++)
        tombstone_put(&own, &add_packet(gateway, i)->tombstone);
    bytes_fini(&rows);
    while (err == ERR_OK && first_packet(gateway) < model.packet_count) {
        deliver_like(first_packet(gateway));
        err = check_link(gateway);
    }
    model.deletes_done += err == ERR_OK;
    return err;
}

const struct target_ops model_center_ops = {
    .claim = claim,
    .release = release,
    .room = room,
    .write = write_page,
    .wait = wait_for,
    .erase = erase,
};
