#include "client/common/protocol/site_map.h"

#include <inttypes.h>
#include <string.h>

#include "storage/base/check.h"

enum { IS_ARBITER = 1, IS_DEAD = 2, IS_LEAVING = 4, ALL_FLAGS = 7 };

enum { DEAD_AFTER_MS_MIN = 5000, MOVE_RATE_MIN = 64 * 1024 };

struct site_sets site_map_sets(const struct site_map *map)
{
    struct site_sets sets = {0};

    for (uint32_t at = 0; at < map->node_count; at++) {
        sets.all |= site_bit(at);
        sets.arbiters |= map->nodes[at].arbiter ? site_bit(at) : 0;
        sets.dead |= map->nodes[at].dead ? site_bit(at) : 0;
        sets.leaving |= map->nodes[at].leaving ? site_bit(at) : 0;
    }
    return sets;
}

const struct site_node *site_map_node(const struct site_map *map, uint64_t id)
{
    for (uint32_t at = 0; at < map->node_count; at++)
        if (map->nodes[at].id == id)
            return &map->nodes[at];
    return NULL;
}

uint32_t site_map_bit(const struct site_map *map, uint64_t id)
{
    const struct site_node *node = site_map_node(map, id);

    return node == NULL ? 0 : site_bit((uint32_t)(node - map->nodes));
}

bool site_map_is_retired(const struct site_map *map, uint64_t id)
{
    for (uint32_t i = 0; i < map->retired_count; i++)
        if (map->retired[i] == id)
            return true;
    return false;
}

uint32_t site_map_holders(const struct site_map *map, uint32_t group)
{
    return group == 0 ? site_map_sets(map).all : map->groups[group].target;
}

bool site_map_group_is_settled(const struct site_map *map, uint32_t group)
{
    const struct site_group *of = &map->groups[group];

    return of->voters == of->target && (of->voters | of->learners) == site_map_holders(map, group);
}

/* ---- Keys ---------------------------------------------------------------------------------- */

bool site_map_node_has_key(const struct site_node *node)
{
    return memcmp(node->key, (uint8_t[SITE_NODE_KEY_SIZE]){0}, sizeof node->key) != 0;
}

bool site_map_has_keys(const struct site_map *map)
{
    for (uint32_t at = 0; at < map->node_count; at++)
        if (site_map_node_has_key(&map->nodes[at]))
            return true;
    return false;
}

/* A match of the prefix only ever refuses a key, so it need not resist collisions. */
static uint64_t prefix_of(const uint8_t key[SITE_NODE_KEY_SIZE])
{
    struct reader reader = reader_on(key, SITE_NODE_KEY_SIZE);

    return reader_u64(&reader);
}

bool site_map_had_key(const struct site_map *map, const uint8_t key[SITE_NODE_KEY_SIZE])
{
    for (uint32_t i = 0; i < map->former_key_count; i++)
        if (map->former_keys[i] == prefix_of(key))
            return true;
    return false;
}

static void remember(uint64_t list[SITE_RETIRED_MAX], uint32_t *count, uint64_t value)
{
    if (*count == SITE_RETIRED_MAX)
        memmove(list, list + 1, --*count * sizeof *list);
    list[(*count)++] = value;
}

void site_map_drop_key(struct site_map *map, uint32_t at)
{
    struct site_node *node = &map->nodes[at];

    if (site_map_node_has_key(node))
        remember(map->former_keys, &map->former_key_count, prefix_of(node->key));
    memset(node->key, 0, sizeof node->key);
}

/* ---- Retiring ------------------------------------------------------------------------------ */

static uint32_t renumber(uint32_t set, uint32_t gone)
{
    uint32_t below = site_bit(gone) - 1;

    return (set & below) | (set >> 1 & ~below);
}

void site_map_retire(struct site_map *map, uint32_t at)
{
    uint32_t arbiters = renumber(site_map_sets(map).arbiters, at);

    CHECK(at < map->node_count);
    remember(map->retired, &map->retired_count, map->nodes[at].id);
    site_map_drop_key(map, at);
    map->node_count--;
    memmove(&map->nodes[at], &map->nodes[at + 1], (map->node_count - at) * sizeof *map->nodes);
    for (uint32_t g = 0; g < map->group_count; g++) {
        struct site_group *group = &map->groups[g];

        group->target = renumber(group->target, at);
        group->voters = renumber(group->voters, at);
        group->learners = renumber(group->learners, at);
        CHECK((group->target & ~arbiters) != 0);
        if (group->leader == at)
            group->leader = (uint8_t)__builtin_ctz(group->target & ~arbiters);
        else if (group->leader > at)
            group->leader--;
    }
}

/* ---- The bytes ----------------------------------------------------------------------------- */

enum err site_map_check_settings(const struct site_settings *settings)
{
    if (settings->replicas % 2 == 0 || settings->replicas > SITE_REPLICAS_MAX)
        return err_set(ERR_INVALID, "the replication factor must be 1, 3, 5, 7 or 9, not %" PRIu32,
                       settings->replicas);
    if (settings->dead_after_ms != 0 && settings->dead_after_ms < DEAD_AFTER_MS_MIN)
        return err_set(ERR_INVALID, "dead-after must be at least 5s, or 0 for never");
    if (settings->move_rate != 0 && settings->move_rate < MOVE_RATE_MIN)
        return err_set(ERR_INVALID, "move-rate must be at least 64KiB, or 0 for no limit");
    return ERR_OK;
}

static void put_node(const struct site_node *node, struct bytes *out)
{
    bytes_put_u64(out, node->id);
    bytes_put_string(out, node->host, strlen(node->host));
    bytes_put_u16(out, node->native_port);
    bytes_put_u16(out, node->http_port);
    bytes_put_u16(out, node->peer_port);
    bytes_put_string(out, node->zone, strlen(node->zone));
    bytes_put_u8(out, (uint8_t)((node->arbiter ? IS_ARBITER : 0) | (node->dead ? IS_DEAD : 0) |
                                (node->leaving ? IS_LEAVING : 0)));
}

static void put_keys(const struct site_map *map, struct bytes *out)
{
    for (uint32_t at = 0; at < map->node_count; at++)
        bytes_put(out, map->nodes[at].key, SITE_NODE_KEY_SIZE);
    bytes_put_u16(out, (uint16_t)map->former_key_count);
    for (uint32_t i = 0; i < map->former_key_count; i++)
        bytes_put_u64(out, map->former_keys[i]);
}

static bool needs_keys_format(const struct site_map *map)
{
    return map->former_key_count > 0 || site_map_has_keys(map);
}

void site_map_encode(const struct site_map *map, struct bytes *out)
{
    bytes_put_u8(out, needs_keys_format(map) ? SITE_MAP_FORMAT_KEYS : SITE_MAP_FORMAT);
    bytes_put_u64(out, map->site);
    bytes_put_u64(out, map->version);
    bytes_put_u8(out, (uint8_t)map->settings.replicas);
    bytes_put_u8(out, map->settings.balance);
    bytes_put_u64(out, map->settings.dead_after_ms);
    bytes_put_u64(out, map->settings.move_rate);
    bytes_put_u8(out, (uint8_t)map->node_count);
    for (uint32_t at = 0; at < map->node_count; at++)
        put_node(&map->nodes[at], out);
    bytes_put_u16(out, (uint16_t)map->retired_count);
    for (uint32_t i = 0; i < map->retired_count; i++)
        bytes_put_u64(out, map->retired[i]);
    bytes_put_u16(out, (uint16_t)map->group_count);
    for (uint32_t g = 0; g < map->group_count; g++) {
        bytes_put_u32(out, map->groups[g].target);
        bytes_put_u32(out, map->groups[g].voters);
        bytes_put_u32(out, map->groups[g].learners);
        bytes_put_u8(out, map->groups[g].leader);
        bytes_put_u64(out, map->groups[g].index);
    }
    if (needs_keys_format(map))
        put_keys(map, out);
}

void site_map_get_text(struct reader *reader, char *ret_text, size_t size)
{
    size_t length;
    const char *text = reader_string(reader, size - 1, &length);

    ret_text[0] = '\0';
    if (reader->bad || length == 0)
        return;
    reader->bad = memchr(text, '\0', length) != NULL;
    memcpy(ret_text, text, length);
    ret_text[length] = '\0';
}

static bool get_nodes(struct reader *reader, struct site_map *map)
{
    uint32_t count = reader_u8(reader);

    if (count == 0 || count > SITE_NODES_MAX)
        return false;
    while (map->node_count < count) {
        struct site_node node = {.id = reader_u64(reader)};
        uint8_t flags;

        site_map_get_text(reader, node.host, sizeof node.host);
        node.native_port = reader_u16(reader);
        node.http_port = reader_u16(reader);
        node.peer_port = reader_u16(reader);
        site_map_get_text(reader, node.zone, sizeof node.zone);
        flags = reader_u8(reader);
        if (node.id == 0 || site_map_node(map, node.id) != NULL || flags > ALL_FLAGS)
            return false;
        node.arbiter = (flags & IS_ARBITER) != 0;
        node.dead = (flags & IS_DEAD) != 0;
        node.leaving = (flags & IS_LEAVING) != 0;
        map->nodes[map->node_count++] = node;
    }
    return true;
}

static bool get_retired(struct reader *reader, struct site_map *map)
{
    map->retired_count = reader_u16(reader);
    if (map->retired_count > SITE_RETIRED_MAX)
        return false;
    for (uint32_t i = 0; i < map->retired_count; i++) {
        map->retired[i] = reader_u64(reader);
        if (site_map_node(map, map->retired[i]) != NULL)
            return false;
    }
    return true;
}

static bool get_groups(struct reader *reader, struct site_map *map)
{
    struct site_sets sets = site_map_sets(map);

    map->group_count = reader_u16(reader);
    if (map->group_count < 2 || map->group_count > SITE_GROUPS_MAX ||
        (sets.all & ~sets.arbiters & ~sets.leaving) == 0)
        return false;
    for (uint32_t g = 0; g < map->group_count; g++) {
        struct site_group *group = &map->groups[g];

        group->target = reader_u32(reader);
        group->voters = reader_u32(reader);
        group->learners = reader_u32(reader);
        group->leader = reader_u8(reader);
        group->index = reader_u64(reader);
        if (((group->target | group->voters | group->learners) & ~sets.all) != 0 ||
            (group->voters & group->learners) != 0 || group->leader >= map->node_count ||
            (group->target & ~sets.arbiters & site_bit(group->leader)) == 0)
            return false;
    }
    return true;
}

static bool get_keys(struct reader *reader, struct site_map *map)
{
    for (uint32_t at = 0; at < map->node_count; at++) {
        const uint8_t *key = reader_take(reader, SITE_NODE_KEY_SIZE);

        if (key == NULL)
            return false;
        memcpy(map->nodes[at].key, key, SITE_NODE_KEY_SIZE);
    }
    map->former_key_count = reader_u16(reader);
    if (map->former_key_count > SITE_RETIRED_MAX)
        return false;
    for (uint32_t i = 0; i < map->former_key_count; i++)
        map->former_keys[i] = reader_u64(reader);
    return needs_keys_format(map);
}

enum err site_map_decode(const void *bytes, size_t size, struct site_map *ret_map)
{
    struct reader reader = reader_on(bytes, size);
    uint8_t format = reader_u8(&reader), balance;

    if (!reader.bad && format != SITE_MAP_FORMAT && format != SITE_MAP_FORMAT_KEYS)
        return err_set(ERR_VERSION, "unsupported site map format %u; this release reads format %d",
                       format, (int)SITE_MAP_FORMAT_KEYS);
    memset(ret_map, 0, sizeof *ret_map);
    ret_map->site = reader_u64(&reader);
    ret_map->version = reader_u64(&reader);
    ret_map->settings.replicas = reader_u8(&reader);
    balance = reader_u8(&reader);
    ret_map->settings.balance = balance == 1;
    ret_map->settings.dead_after_ms = reader_u64(&reader);
    ret_map->settings.move_rate = reader_u64(&reader);
    if (ret_map->site == 0 || ret_map->version == 0 || balance > 1 ||
        site_map_check_settings(&ret_map->settings) != ERR_OK || !get_nodes(&reader, ret_map) ||
        !get_retired(&reader, ret_map) || !get_groups(&reader, ret_map) ||
        (format == SITE_MAP_FORMAT_KEYS && !get_keys(&reader, ret_map)) || !reader_done(&reader))
        return err_set(ERR_CORRUPT, "the site map of %zu bytes is malformed", size);
    return ERR_OK;
}
