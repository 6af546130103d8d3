#include "client/common/protocol/site_change.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/check.h"

void site_change_put(const struct site_change *change, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)change->verb);
    bytes_put_u32(out, change->flags);
    switch (change->verb) {
    case SITE_ADD:
        bytes_put_u64(out, change->node.id);
        bytes_put_string(out, change->node.host, strlen(change->node.host));
        bytes_put_u16(out, change->node.native_port);
        bytes_put_u16(out, change->node.http_port);
        bytes_put_u16(out, change->node.peer_port);
        bytes_put_string(out, change->node.zone, strlen(change->node.zone));
        break;
    case SITE_REMOVE:
        CHECK(change->id_count <= SITE_NODES_MAX);
        bytes_put_u8(out, (uint8_t)change->id_count);
        for (uint32_t i = 0; i < change->id_count; i++)
            bytes_put_u64(out, change->ids[i]);
        break;
    case SITE_SET:
        bytes_put_u32(out, change->settings.replicas);
        bytes_put_u8(out, change->settings.balance);
        bytes_put_u64(out, change->settings.dead_after_ms);
        bytes_put_u64(out, change->settings.move_rate);
        break;
    }
}

enum err site_change_get(const void *bytes, size_t size, struct site_change *ret_change)
{
    struct reader reader = reader_on(bytes, size);
    struct site_change change = {.verb = (enum site_verb)reader_u8(&reader)};

    change.flags = reader_u32(&reader);
    switch (change.verb) {
    case SITE_ADD:
        change.node.id = reader_u64(&reader);
        site_map_get_text(&reader, change.node.host, sizeof change.node.host);
        change.node.native_port = reader_u16(&reader);
        change.node.http_port = reader_u16(&reader);
        change.node.peer_port = reader_u16(&reader);
        site_map_get_text(&reader, change.node.zone, sizeof change.node.zone);
        break;
    case SITE_REMOVE:
        change.id_count = reader_u8(&reader);
        reader.bad |= change.id_count == 0 || change.id_count > SITE_NODES_MAX;
        for (uint32_t i = 0; i < change.id_count && !reader.bad; i++)
            change.ids[i] = reader_u64(&reader);
        break;
    case SITE_SET:
        change.settings.replicas = reader_u32(&reader);
        change.settings.balance = reader_u8(&reader) != 0;
        change.settings.dead_after_ms = reader_u64(&reader);
        change.settings.move_rate = reader_u64(&reader);
        break;
    default:
        reader.bad = true;
    }
    if (!reader_done(&reader) || change.flags > SITE_ALL_FLAGS)
        return err_set(ERR_INVALID, "malformed CHANGE request of %zu bytes", size);
    *ret_change = change;
    return ERR_OK;
}

void site_change_put_outcome(const struct site_outcome *outcome, struct bytes *out)
{
    bytes_put_u8(out, outcome->changed);
    bytes_put_u64(out, outcome->version);
    bytes_put_string(out, outcome->warning, strlen(outcome->warning));
    bytes_put_u64(out, outcome->move_bytes);
    bytes_put_u32(out, outcome->move_count);
    for (uint32_t i = 0; i < site_change_listed(outcome); i++) {
        bytes_put_u32(out, outcome->moves[i].shard);
        bytes_put_u64(out, outcome->moves[i].from);
        bytes_put_u64(out, outcome->moves[i].to);
        bytes_put_u64(out, outcome->moves[i].bytes);
    }
}

enum err site_change_get_outcome(const void *bytes, size_t size, struct site_outcome *ret_outcome)
{
    struct reader reader = reader_on(bytes, size);

    ret_outcome->changed = reader_u8(&reader) != 0;
    ret_outcome->version = reader_u64(&reader);
    site_map_get_text(&reader, ret_outcome->warning, sizeof ret_outcome->warning);
    ret_outcome->move_bytes = reader_u64(&reader);
    ret_outcome->move_count = reader_u32(&reader);
    for (uint32_t i = 0; i < site_change_listed(ret_outcome); i++) {
        ret_outcome->moves[i].shard = reader_u32(&reader);
        ret_outcome->moves[i].from = reader_u64(&reader);
        ret_outcome->moves[i].to = reader_u64(&reader);
        ret_outcome->moves[i].bytes = reader_u64(&reader);
    }
    return reader_done(&reader)
               ? ERR_OK
               : err_set(ERR_INVALID, "malformed CHANGE_OK response of %zu bytes", size);
}

static uint32_t shards_on_fullest(uint32_t nodes, uint32_t shards, uint32_t replicas)
{
    return (shards * replicas + nodes - 1) / nodes;
}

bool site_change_adds_no_capacity(uint32_t nodes, uint32_t shards, uint32_t replicas,
                                  char ret_warning[static SITE_WARNING_MAX])
{
    uint32_t fullest, next = nodes;
    char growth[64] = "";

    /* Up to the replication factor, nodes are added for their copies. */
    if (nodes <= replicas || shards == 0 || replicas == 0)
        return false;
    fullest = shards_on_fullest(nodes, shards, replicas);
    if (fullest < shards_on_fullest(nodes - 1, shards, replicas))
        return false;
    while (next <= SITE_NODES_MAX && shards_on_fullest(next, shards, replicas) == fullest)
        next++;
    if (next <= SITE_NODES_MAX)
        (void)snprintf(growth, sizeof growth, "grow to %" PRIu32 " nodes, ", next);
    (void)snprintf(ret_warning, SITE_WARNING_MAX,
                   "%" PRIu32 " nodes would store no more than %" PRIu32
                   ", because the fullest keeps %" PRIu32 " of the %" PRIu32
                   " shards; for more space, %suse larger disks, or get more shards "
                   "with millrace restore --split",
                   nodes, nodes - 1, fullest, shards, growth);
    return true;
}
