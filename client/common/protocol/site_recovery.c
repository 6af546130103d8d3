#include "client/common/protocol/site_recovery.h"

#include <inttypes.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/types.h"

enum { META = 0, SURVEY_FORMAT = 1, SURVEY_ROW_SIZE = 19 };

uint64_t site_recovery_keeper(const struct site_recovery *command, uint32_t group)
{
    uint32_t voters = command->map.groups[group].voters;

    return command->groups[group].anew && voters != 0 ? command->map.nodes[__builtin_ctz(voters)].id
                                                      : 0;
}

uint64_t site_recovery_restorer(const struct site_map *map, uint32_t group)
{
    const struct site_group *of = &map->groups[group];

    /* A group whose voters were all retired while it moved has the index of its last report. */
    return map->version != 0 && of->voters == 0 && of->index == 0 ? map->nodes[of->leader].id : 0;
}

/* ---- Awaited nodes ------------------------------------------------------------------------- */

uint32_t site_recovery_awaited(const struct site_map *map)
{
    uint32_t set = 0;

    for (uint32_t at = 0; at < map->node_count && map->version != 0; at++)
        set |= site_recovery_awaits(&map->nodes[at]) ? site_bit(at) : 0;
    return set;
}

bool site_recovery_awaits_group(const struct site_map *map, uint32_t group)
{
    uint32_t voters = map->groups[group].voters;

    return map->version != 0 && site_count(voters) == 1 &&
           site_recovery_awaits(&map->nodes[__builtin_ctz(voters)]);
}

uint32_t site_recovery_first_awaited(const struct site_map *map)
{
    if (site_recovery_awaited(map) == 0)
        return 0;
    for (uint32_t g = META + 1; g < map->group_count; g++) {
        if (site_recovery_awaits_group(map, g))
            return g;
    }
    return 0;
}

static uint64_t digest_with(uint64_t digest, uint64_t word)
{
    const uint64_t words[] = {digest, word};

    return key_hash(words, sizeof words);
}

static uint64_t digest_of_backups(const struct site_recovery *command)
{
    uint64_t digest = 0;

    for (uint32_t g = 0; g < command->map.group_count; g++) {
        struct site_log_end end = command->groups[g].end;

        if (end.index == 0)
            return 0;
        digest = digest_with(digest_with(digest, end.term), end.index);
    }
    return digest | 1;
}

struct site_recovery_share site_recovery_share_of(const struct site_recovery *command,
                                                  uint64_t cluster, uint64_t node)
{
    const struct site_map *map = &command->map;
    uint64_t digest = digest_with(digest_with(cluster, map->site), map->version);

    for (uint32_t at = 0; at < map->node_count; at++)
        digest = digest_with(digest, map->nodes[at].id << 1 | map->nodes[at].arbiter);
    for (uint32_t g = 0; g < map->group_count; g++)
        digest = digest_with(digest, site_recovery_keeper(command, g));
    return (struct site_recovery_share){node, digest, digest_of_backups(command),
                                        command->groups[META].end};
}

/* ---- Edits --------------------------------------------------------------------------------- */

void site_recovery_init(struct site_recovery *command, const struct site_map *map)
{
    memset(command, 0, sizeof *command);
    command->map = *map;
    /* The next multiple of the step that is at least half a step ahead, so that the lost nodes
     * cannot have counted up to it. */
    command->map.version =
        ((map->version + SITE_RECOVERY_STEP / 2) / SITE_RECOVERY_STEP + 1) * SITE_RECOVERY_STEP;
}

/* The configuration's index is reset to 0, so that any leader's report replaces it, and no replica
 * concludes that it was removed. */
static void begin_anew(struct site_recovery *command, uint32_t group, uint32_t voters)
{
    struct site_group *of = &command->map.groups[group];

    command->groups[group].anew = true;
    of->voters = voters;
    of->learners = 0;
    of->index = 0;
}

static void set_target(struct site_group *group, uint32_t target, uint32_t leader)
{
    group->target = target;
    group->leader = (uint8_t)leader;
}

void site_recovery_keep(struct site_recovery *command, uint32_t group, uint64_t keeper)
{
    uint32_t bit = site_map_bit(&command->map, keeper);

    CHECK(bit != 0);
    begin_anew(command, group, bit);
}

void site_recovery_found(const struct site_map *map, const uint64_t *ids, uint32_t count,
                         uint64_t arbiter, struct site_recovery *ret_command)
{
    struct site_map *next = &ret_command->map;
    uint32_t data[SITE_NODES_MAX], data_count = 0;

    CHECK(count >= 1);
    CHECK(count <= SITE_NODES_MAX);
    site_recovery_init(ret_command, map);
    ret_command->restored = true;
    for (uint32_t at = 0; at < next->node_count; at++)
        site_map_drop_key(next, at);
    next->retired_count = 0;
    next->node_count = count;
    for (uint32_t at = 0; at < count; at++) {
        const struct site_node *old = site_map_node(map, ids[at]);

        next->nodes[at] = (struct site_node){.id = ids[at], .arbiter = ids[at] == arbiter};
        if (old != NULL)
            memcpy(next->nodes[at].zone, old->zone, sizeof old->zone);
        if (ids[at] != arbiter)
            data[data_count++] = at;
    }
    CHECK(data_count >= 1);
    for (uint32_t g = 0; g < next->group_count; g++) {
        uint32_t at = data[g == META ? 0 : (g - 1) % data_count];

        begin_anew(ret_command, g, site_bit(at));
        set_target(&next->groups[g], site_bit(at), at);
    }
}

static uint32_t parent_of(uint32_t group, uint32_t factor)
{
    return (group - 1) / factor + 1;
}

void site_recovery_split_map(struct site_map *map, uint32_t factor)
{
    CHECK(factor >= 1);
    CHECK((uint64_t)(map->group_count - 1) * factor < SITE_GROUPS_MAX);
    map->group_count = (map->group_count - 1) * factor + 1;
    for (uint32_t g = map->group_count - 1; g > META; g--)
        map->groups[g] = map->groups[parent_of(g, factor)];
}

void site_recovery_split(struct site_recovery *command, uint32_t factor)
{
    site_recovery_split_map(&command->map, factor);
    for (uint32_t g = command->map.group_count - 1; g > META; g--)
        command->groups[g] = command->groups[parent_of(g, factor)];
}

/* ---- Choosing ------------------------------------------------------------------------------ */

void site_recovery_begin_survey(struct bytes *survey)
{
    bytes_put_u8(survey, SURVEY_FORMAT);
}

void site_recovery_put_replica(uint32_t group, bool leads, struct site_log_end end,
                               struct bytes *survey)
{
    bytes_put_u16(survey, (uint16_t)group);
    bytes_put_u8(survey, leads);
    bytes_put_u64(survey, end.term);
    bytes_put_u64(survey, end.index);
}

/* The surviving replicas of one group. */
struct census {
    uint32_t sound; /* The nodes that have one, and are not stale. */
    uint32_t best;  /* A set of at most one node. */
    struct site_log_end end;
    bool led;
};

/* Keep the most up-to-date replica. One on a stale node counts only while there is no other. */
static void count_replica(struct census *census, uint32_t bit, bool stale, bool leads,
                          struct site_log_end end)
{
    bool first_sound = !stale && census->sound == 0;

    if (stale && census->sound != 0)
        return;
    if (census->best == 0 || first_sound || site_recovery_is_ahead(end, census->end)) {
        census->best = bit;
        census->end = end;
    }
    census->sound |= stale ? 0 : bit;
    census->led |= leads && !stale;
}

static enum err take_census(const struct site_map *map, const struct site_survivors *survivors,
                            struct census census[SITE_GROUPS_MAX])
{
    SITE_EACH (at, site_map_sets(map).all & ~survivors->lost & ~survivors->empty) {
        struct reader reader = reader_on(survivors->surveys[at].data, survivors->surveys[at].size);

        if (reader_u8(&reader) != SURVEY_FORMAT)
            return err_set(ERR_UNAVAILABLE,
                           "node %" PRIu64 " has not listed its replicas yet; retry",
                           map->nodes[at].id);
        while (reader_left(&reader) >= SURVEY_ROW_SIZE) {
            uint32_t group = reader_u16(&reader);
            bool leads = reader_u8(&reader) != 0;
            struct site_log_end end = {.term = reader_u64(&reader)};

            end.index = reader_u64(&reader);
            reader.bad |= group >= map->group_count;
            if (!reader.bad && (group == META || !map->nodes[at].arbiter))
                count_replica(&census[group], site_bit(at), (survivors->stale & site_bit(at)) != 0,
                              leads, end);
        }
        if (!reader_done(&reader))
            return err_set(ERR_CORRUPT, "node %" PRIu64 " sent a malformed list of its replicas",
                           map->nodes[at].id);
    }
    return ERR_OK;
}

/* An arbiter votes without a replica, but a quorum needs a data node. */
static bool has_quorum(const struct site_map *map, const struct site_survivors *survivors,
                       uint32_t group, const struct census *census)
{
    uint32_t voters = map->groups[group].voters;
    uint32_t arbiters = site_map_sets(map).arbiters & ~survivors->lost & ~survivors->stale;

    return (voters & census->sound) != 0 &&
           site_count(voters & (census->sound | arbiters)) > site_count(voters) / 2;
}

/* The node that has the orphans already, or else the one with the fewest replicas. */
static uint32_t choose_restorer(const struct site_map *map, uint32_t candidates)
{
    uint32_t counts[SITE_NODES_MAX] = {0}, best = (uint32_t)__builtin_ctz(candidates);

    for (uint32_t g = META + 1; g < map->group_count; g++) {
        if ((site_map_bit(map, site_recovery_restorer(map, g)) & candidates) != 0)
            return map->groups[g].leader;
        SITE_EACH (at, map->groups[g].target)
            counts[at]++;
    }
    SITE_EACH (at, candidates)
        best = counts[at] < counts[best] ? at : best;
    return best;
}

/* Leave each target a data node, and let one of them be its preferred leader. */
static void repair_targets(struct site_recovery *command, uint32_t lost, uint32_t data,
                           uint32_t restorer)
{
    for (uint32_t g = 0; g < command->map.group_count; g++) {
        struct site_group *group = &command->map.groups[g];
        uint32_t target = group->target & ~lost, voters = group->voters & data;

        if (command->groups[g].anew && group->voters == 0)
            target = site_bit(restorer);
        else if ((target & data) == 0)
            target |= site_bit(voters != 0 ? (uint32_t)__builtin_ctz(voters) : restorer);
        set_target(group, target,
                   (target & data & site_bit(group->leader)) != 0
                       ? group->leader
                       : (uint32_t)__builtin_ctz(target & data));
    }
}

static void retire(struct site_recovery *command, const struct site_map *before,
                   const struct site_survivors *survivors)
{
    for (uint32_t at = before->node_count; at-- > 0;) {
        if ((survivors->lost & site_bit(at)) != 0)
            site_map_retire(&command->map, at);
    }
    SITE_EACH (at, survivors->stale | survivors->empty)
        command->stale |= site_map_bit(&command->map, before->nodes[at].id);
}

enum err site_recovery_choose(const struct site_map *map, const struct site_survivors *survivors,
                              bool force, struct site_recovery *ret_command)
{
    struct census census[SITE_GROUPS_MAX] = {0};
    struct site_sets sets = site_map_sets(map);
    uint32_t data = sets.all & ~sets.arbiters & ~survivors->lost, staying = data & ~sets.leaving;
    enum err err = take_census(map, survivors, census);

    if (err != ERR_OK)
        return err;
    if (data == 0 || census[META].best == 0)
        return err_set(ERR_INVALID, "no node with %s is left; restore the site from a backup",
                       data == 0 ? "shards" : "the site's metadata");
    site_recovery_init(ret_command, map);
    for (uint32_t g = 0; g < map->group_count; g++) {
        bool quorum = has_quorum(map, survivors, g, &census[g]);

        /* The leader has not noticed the loss yet, or the map has missed a move. */
        if (census[g].led && !quorum && !force)
            return err_set(ERR_UNAVAILABLE,
                           "group %" PRIu32 " still has a leader; retry, or use --force to leave "
                           "that group as it is",
                           g);
        if (census[g].led || (quorum && !force))
            continue;
        begin_anew(ret_command, g, census[g].best);
        ret_command->groups[g].end = census[g].end;
    }
    SITE_EACH (at, staying == 0 ? data : 0)
        ret_command->map.nodes[at].leaving = false; /* Its replicas have nowhere to go. */
    repair_targets(ret_command, survivors->lost, data,
                   choose_restorer(map, staying != 0 ? staying : data));
    retire(ret_command, map, survivors);
    return ERR_OK;
}

/* ---- The bytes ----------------------------------------------------------------------------- */

void site_recovery_encode(const struct site_recovery *command, struct bytes *out)
{
    struct bytes map = {0};

    site_map_encode(&command->map, &map);
    out->failed |= map.failed;
    bytes_put_u16(out, (uint16_t)map.size);
    bytes_put(out, map.data, map.size);
    bytes_fini(&map);
    bytes_put_u8(out, command->restored);
    bytes_put_u32(out, command->stale);
    for (uint32_t g = 0; g < command->map.group_count; g++) {
        bytes_put_u8(out, command->groups[g].anew);
        if (command->groups[g].anew) {
            bytes_put_u64(out, command->groups[g].end.term);
            bytes_put_u64(out, command->groups[g].end.index);
        }
    }
}

enum err site_recovery_decode(const void *bytes, size_t size, struct site_recovery *ret_command)
{
    struct reader reader = reader_on(bytes, size);
    size_t map_size = reader_u16(&reader);
    const uint8_t *map = reader_take(&reader, map_size);
    enum err err;

    memset(ret_command, 0, sizeof *ret_command);
    err = site_map_decode(map, reader.bad ? 0 : map_size, &ret_command->map);
    if (err != ERR_OK)
        return err;
    ret_command->restored = reader_bool(&reader);
    ret_command->stale = reader_u32(&reader);
    for (uint32_t g = 0; g < ret_command->map.group_count; g++) {
        struct site_recovery_group *group = &ret_command->groups[g];

        group->anew = reader_bool(&reader);
        if (group->anew) {
            group->end.term = reader_u64(&reader);
            group->end.index = reader_u64(&reader);
            reader.bad |= site_count(ret_command->map.groups[g].voters) > 1;
        }
    }
    if (!reader_done(&reader) || ret_command->map.version % SITE_RECOVERY_STEP != 0 ||
        (ret_command->stale & ~site_map_sets(&ret_command->map).all) != 0)
        return err_set(ERR_CORRUPT, "the recovery order of %zu bytes is malformed", size);
    return ERR_OK;
}
