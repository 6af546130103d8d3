#include "node/cluster/membership/leader_health.h"

#include "node/cluster/membership/placement.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    META = 0,
    SLOW_PART = 10, /* The fixed saving, as a part of the election timeout. */
    LED_LATELY_MS = 5000,
    EXCUSED_TRIP_MS_MAX = 1000,
    LARGE_SITE = 5, /* From so many members on, a quorum needs two peers. */
    AVERAGE_TICKS = 16,
    UNWELL_STRIKES = 25,
    STRIKES_MAX = 30,
    /* A load that moves to a new leader has made it unwell within this time. */
    AT_ONCE_MS = 3 * UNWELL_STRIKES * LEADER_HEALTH_TICK_MS,
    /* The ticks of two nodes drift, so one tick can pass without a report from a healthy peer. */
    ON_TIME_TICKS = 2,
    FLAG_UNWELL = 1,
    FLAG_INVITES = 2,
};

static struct leader_peer *peer_at(struct leader_health *health, uint32_t slot, uint64_t id)
{
    CHECK(slot < MEMBERS_MAX);
    if (health->peers[slot].id != id)
        health->peers[slot] = (struct leader_peer){.id = id};
    return &health->peers[slot];
}

void leader_health_receive(struct leader_health *health, const struct members *members,
                           uint64_t from, const struct leader_report *report, uint64_t now_ms)
{
    int slot = members_slot(members, from);
    struct leader_peer *peer;

    if (slot < 0 || (uint32_t)slot == members->self)
        return;
    peer = peer_at(health, (uint32_t)slot, from);
    if (report->echo != 0 && report->echo != peer->report.echo) {
        uint32_t age_ms = (uint32_t)now_ms - report->echo;

        peer->round_trip_ms = age_ms > report->held_ms ? age_ms - report->held_ms : 0;
        peer->missed = 0;
    }
    peer->report = *report;
    peer->received_ms = now_ms;
    peer->silent = 0;
}

/* ---- This node ----------------------------------------------------------------------------- */

/* Silence is counted in this node's own ticks, so that its stalls are not blamed on a peer. */
static bool is_recent(uint32_t ticks, const struct leader_facts *facts)
{
    return ticks <= ON_TIME_TICKS + facts->election_ms / LEADER_HEALTH_TICK_MS;
}

/* A full link delivers echoes late and in bursts, but it is not cut. */
static bool is_reached(const struct leader_peer *peer, const struct leader_facts *facts)
{
    uint32_t excused =
        2 * min_u32(peer->round_trip_ms, EXCUSED_TRIP_MS_MAX) / LEADER_HEALTH_TICK_MS;

    return peer->received_ms != 0 &&
           is_recent(peer->missed - min_u32(excused, peer->missed), facts);
}

/* Behind a full link, this node still gets reports while its own wait in the queue. */
static bool has_report(const struct leader_peer *peer, const struct leader_facts *facts)
{
    return peer->report.echo != 0 && is_recent(peer->silent, facts);
}

static uint32_t delay_ms(const struct leader_peer *peer)
{
    uint32_t overdue = peer->missed > ON_TIME_TICKS ? peer->missed - ON_TIME_TICKS : 0;

    return max_u32(peer->round_trip_ms, overdue * LEADER_HEALTH_TICK_MS);
}

/* The limit keeps one long delay from counting as much as many shorter ones. It is high enough to
 * exceed twice the cost of the best peer, however far away that is. */
static void add_sample(struct leader_health *health, uint64_t sample_ms, uint32_t limit_ms)
{
    uint64_t sample_us = 1000 * min_u64(sample_ms, min_u32(limit_ms, UINT16_MAX));

    health->cost_us =
        (uint32_t)(((uint64_t)health->cost_us * (AVERAGE_TICKS - 1) + sample_us) / AVERAGE_TICKS);
}

static bool is_slower(const struct leader_report *one, const struct leader_report *other,
                      const struct leader_facts *facts)
{
    return one->cost_ms >= 2 * (uint32_t)other->cost_ms + facts->election_ms / SLOW_PART;
}

/* Returns whether some peer has responded on time. */
static bool measure(struct leader_health *health, const struct members *members,
                    const struct leader_facts *facts)
{
    uint64_t ticks = (facts->now_ms - health->assessed_ms) / LEADER_HEALTH_TICK_MS;
    uint32_t fastest_ms = UINT32_MAX, second_ms = UINT32_MAX, best_cost_ms = UINT16_MAX, count = 0;
    bool hears = false;

    health->own.unreached = 0;
    MEMBERS_EACH (slot, id, members) {
        struct leader_peer *peer = peer_at(health, slot, id);

        count++;
        if (slot == members->self)
            continue;
        peer->silent += peer->silent < UINT16_MAX;
        peer->missed += peer->missed < UINT16_MAX;
        if (!is_reached(peer, facts))
            health->own.unreached++;
        hears |= peer->received_ms != 0 && peer->missed <= ON_TIME_TICKS;
        if (!has_report(peer, facts))
            continue;
        second_ms = min_u32(second_ms, max_u32(fastest_ms, delay_ms(peer)));
        fastest_ms = min_u32(fastest_ms, delay_ms(peer));
        best_cost_ms = min_u32(best_cost_ms, peer->report.cost_ms);
    }
    if (fastest_ms == UINT32_MAX) /* Without any peer, nothing shows whose fault the silence is. */
        fastest_ms = best_cost_ms = 0;
    for (uint64_t i = 1; health->assessed_ms != 0 && i < min_u64(ticks, STRIKES_MAX); i++)
        add_sample(health, i * LEADER_HEALTH_TICK_MS, facts->election_ms + 2 * best_cost_ms);
    health->assessed_ms = facts->now_ms;
    add_sample(health, count >= LARGE_SITE && second_ms != UINT32_MAX ? second_ms : fastest_ms,
               facts->election_ms + 2 * best_cost_ms);
    health->own.cost_ms = (uint16_t)(health->cost_us / 1000);
    return hears;
}

static bool is_worse(const struct leader_report *one, const struct leader_report *other,
                     const struct leader_facts *facts)
{
    return is_slower(one, other, facts) ||
           (one->unreached > other->unreached && !is_slower(other, one, facts));
}

/* ---- Its peers ----------------------------------------------------------------------------- */

/* Trouble during a probation only starts it again. Trouble after its end is a relapse. */
static void put_on_probation(struct leader_peer *peer, bool unwell, bool planned, uint64_t now_ms)
{
    if (now_ms >= peer->well_ms) {
        if (now_ms >= peer->well_ms + LEADER_HEALTH_HOLD_MS_MAX)
            peer->hold_ms = 0;
        if (!planned)
            peer->hold_ms = min_u64(2 * peer->hold_ms, LEADER_HEALTH_HOLD_MS_MAX);
    }
    peer->hold_ms =
        max_u64(peer->hold_ms, unwell ? LEADER_HEALTH_UNWELL_HOLD_MS : LEADER_HEALTH_HOLD_MS);
    peer->well_ms = now_ms + peer->hold_ms;
}

/* If the load itself is too much for any leader's link, each new leader becomes unwell in turn, and
 * is fast again as a follower. So each such failure makes the others slower to hand over to it. */
static void note_failed_leader(struct leader_peer *peer, bool leads, bool unwell, uint64_t now_ms)
{
    if (leads)
        peer->led_ms = now_ms;
    if (peer->patience_ms != 0 && now_ms >= peer->failed_ms + LEADER_HEALTH_HOLD_MS_MAX)
        peer->patience_ms = 0;
    if (!unwell || peer->led_ms == 0 || now_ms >= peer->led_ms + LED_LATELY_MS)
        return;
    if (peer->patience_ms == 0)
        peer->patience_ms = LEADER_HEALTH_PATIENCE_MS;
    else if (now_ms >= peer->failed_ms + LED_LATELY_MS)
        peer->patience_ms = min_u64(2 * peer->patience_ms, LEADER_HEALTH_HOLD_MS_MAX);
    peer->failed_ms = now_ms;
}

/* This node has just become slow. Another move would only interrupt the writes once more if its
 * predecessor was slow under the same load. */
static void suspect_overload(struct leader_health *health, const struct members *members,
                             uint64_t now_ms)
{
    MEMBERS_EACH (slot, id, members) {
        const struct leader_peer *peer = peer_at(health, slot, id);

        if (peer->patience_ms != 0 && now_ms < min_u64(peer->led_ms, peer->failed_ms) + AT_ONCE_MS)
            health->stays_until_ms = now_ms + LEADER_HEALTH_OVERLOAD_MS;
    }
}

static bool is_leading(uint32_t slot, uint64_t id, const struct members *members,
                       const struct leader_facts *facts)
{
    return id == facts->meta_leader || id == facts->first_shard_leader ||
           (facts->leader_slots >> slot & 1) != 0 || !placement_has_one_leader(members);
}

static void watch_peer(struct leader_peer *peer, const struct members *members, uint32_t slot,
                       bool hears, const struct leader_facts *facts)
{
    bool unwell = has_report(peer, facts) && peer->report.unwell;
    bool planned = peer_health_seal_request(&members->list[slot].health, META, facts->now_ms) ==
                   PEER_HEALTH_DECLINES;

    if (unwell || (hears && peer->received_ms != 0 && !is_reached(peer, facts)))
        put_on_probation(peer, unwell, planned, facts->now_ms);
    note_failed_leader(peer, is_leading(slot, peer->id, members, facts), unwell, facts->now_ms);
}

static uint32_t rate_peer(const struct leader_health *health, const struct leader_peer *peer,
                          bool is_better, const struct leader_facts *facts)
{
    uint64_t unwell_for_ms = health->unwell_ms != 0 ? facts->now_ms - health->unwell_ms : 0;
    bool on_probation = facts->now_ms < peer->well_ms;
    uint32_t rating = 0;

    if (on_probation || (has_report(peer, facts) && is_worse(&peer->report, &health->own, facts)))
        rating |= PEER_ON_PROBATION;
    if (is_better && (!on_probation || unwell_for_ms >= peer->patience_ms))
        rating |= PEER_BETTER;
    return rating;
}

/* The slot in which the shards gather; -1: there is none. */
static int find_gatherer(const struct leader_health *health, const struct members *members,
                         const uint32_t ratings[MEMBERS_MAX], const struct leader_facts *facts)
{
    int slot = members_slot(members, facts->meta_leader);

    if (health->own.invites)
        return (int)members->self;
    if (slot >= 0 && has_report(&health->peers[slot], facts) &&
        health->peers[slot].report.invites && (ratings[slot] & PEER_ON_PROBATION) == 0)
        return slot;
    slot = members_slot(members, facts->first_shard_leader);
    if (slot >= 0 && (uint32_t)slot != members->self && !has_report(&health->peers[slot], facts))
        return -1; /* Nothing shows that it is well. */
    return slot;
}

void leader_health_assess(struct leader_health *health, struct members *members,
                          const struct leader_facts *facts)
{
    uint64_t self = members->list[members->self].id;
    uint32_t ratings[MEMBERS_MAX] = {0};
    bool hears = measure(health, members, facts), has_better = false, is_slow = false;
    int gatherer;

    MEMBERS_EACH (slot, id, members) {
        struct leader_peer *peer = peer_at(health, slot, id);
        bool is_better = has_report(peer, facts) && is_worse(&health->own, &peer->report, facts) &&
                         !members_is_arbiter(members, id);

        watch_peer(peer, members, slot, hears, facts);
        ratings[slot] = rate_peer(health, peer, is_better, facts);
        has_better |= is_better;
        is_slow |= is_better && is_slower(&health->own, &peer->report, facts);
    }
    if (has_better)
        health->strikes += health->strikes < STRIKES_MAX;
    else
        health->strikes -= health->strikes > 0;
    if (health->strikes == 0)
        health->stays_until_ms = 0;
    health->own.unwell = health->strikes >= UNWELL_STRIKES;
    if (health->own.unwell && health->unwell_ms == 0 && is_slow &&
        is_leading(members->self, self, members, facts))
        suspect_overload(health, members, facts->now_ms);
    if (facts->has_backlog)
        health->backlog_ms = facts->now_ms;
    if (facts->now_ms >= health->backlog_ms + LED_LATELY_MS)
        health->stays_until_ms = 0;
    if (!health->own.unwell || health->unwell_ms == 0)
        health->unwell_ms = health->own.unwell ? facts->now_ms : 0;
    health->own.invites = facts->meta_leader == self && !facts->lacks_broker &&
                          !health->own.unwell && !atomic_load(&members->arbiter);
    ratings[members->self] = health->own.unwell ? PEER_UNWELL | (is_slow ? PEER_SLOW : 0) : 0;
    gatherer = find_gatherer(health, members, ratings, facts);
    MEMBERS_EACH (slot, id, members) {
        if (facts->now_ms < health->stays_until_ms)
            ratings[slot] &= ~(uint32_t)(PEER_BETTER | PEER_SLOW);
        atomic_store(&members->list[slot].health.rating,
                     ratings[slot] | ((int)slot == gatherer ? PEER_GATHERS : 0));
    }
}

/* ---- Reports ------------------------------------------------------------------------------- */

struct leader_report leader_health_report(const struct leader_health *health, uint32_t slot)
{
    struct leader_report report = health->own;
    const struct leader_peer *peer;

    CHECK(slot < MEMBERS_MAX);
    peer = &health->peers[slot];
    report.stamp = (uint32_t)health->assessed_ms;
    report.echo = peer->report.stamp;
    if (health->assessed_ms > peer->received_ms)
        report.held_ms = (uint16_t)min_u64(health->assessed_ms - peer->received_ms, UINT16_MAX);
    return report;
}

void leader_health_put_report(const struct leader_report *report, struct bytes *out)
{
    bytes_put_u32(out, report->stamp);
    bytes_put_u32(out, report->echo);
    bytes_put_u16(out, report->held_ms);
    bytes_put_u16(out, report->cost_ms);
    bytes_put_u8(out, report->unreached);
    bytes_put_u8(
        out, (uint8_t)((report->unwell ? FLAG_UNWELL : 0) | (report->invites ? FLAG_INVITES : 0)));
}

enum err leader_health_get_report(struct reader reader, struct leader_report *ret_report)
{
    struct leader_report report = {0};
    uint8_t flags;

    report.stamp = reader_u32(&reader);
    report.echo = reader_u32(&reader);
    report.held_ms = reader_u16(&reader);
    report.cost_ms = reader_u16(&reader);
    report.unreached = reader_u8(&reader);
    flags = reader_u8(&reader);
    if (!reader_done(&reader) || flags > (FLAG_UNWELL | FLAG_INVITES) ||
        report.unreached >= MEMBERS_MAX)
        return err_set(ERR_INVALID, "invalid report of round trips");
    report.unwell = (flags & FLAG_UNWELL) != 0;
    report.invites = (flags & FLAG_INVITES) != 0;
    *ret_report = report;
    return ERR_OK;
}
