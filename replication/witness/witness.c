#include "replication/witness/witness.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/base/thread.h"

enum voice { UNHEARD, SPEAKS, EARLIER_RELEASE };

struct peer {
    enum voice voice;
    uint64_t heard_ms;
    struct testimony said; /* Its last one, if it SPEAKS. */
};

struct witness {
    struct witness_options options; /* With ascending servers: a node's place is its index there. */
    uint32_t self;
    _Atomic uint32_t trusted; /* A bit for each place. Written under the lock, after `shape`. */
    _Atomic uint64_t shape;

    pthread_mutex_t file_lock; /* Held while the file is written; taken before `lock`. */
    uint64_t saved_shape, saved_serial, saved_ms;

    pthread_mutex_t lock; /* Guards what follows. */
    pthread_cond_t wake;  /* `woken` was set. */
    bool woken;
    struct testimony own;
    struct peer peers[TESTIMONY_SERVERS_MAX];
    bool lives; /* The life of this start is on the disk. */
    uint64_t begin_ms, now_ms, ticked_serial;
};

static bool on(const struct witness *witness, enum witness_rule rule)
{
    return (witness->options.rules_off & rule) == 0;
}

/* options.count: it is not of the site. */
static uint32_t place_of(const struct witness *witness, uint64_t server)
{
    uint32_t at = 0;

    while (at < witness->options.count && witness->options.servers[at] != server)
        at++;
    return at;
}

static bool is_of_site(const struct witness *witness, const struct testimony *testimony)
{
    return testimony->count == witness->options.count &&
           memcmp(testimony->servers, witness->options.servers,
                  testimony->count * sizeof testimony->servers[0]) == 0;
}

static void wake(struct witness *witness)
{
    witness->woken = true;
    (void)pthread_cond_signal(&witness->wake);
}

static void reshape(struct witness *witness)
{
    witness->own.serial++;
    atomic_fetch_add(&witness->shape, 1);
    wake(witness);
}

/* ---- The rules. Under the lock --------------------------------------------------------------- */

static bool is_sound(const struct testimony *testimony)
{
    return testimony->old_by == 0 && testimony->plan == TESTIMONY_NO_PLAN;
}

static bool same_era(const struct witness *witness, const struct testimony *a,
                     const struct testimony *b)
{
    return !on(witness, WITNESS_RULE_ERA) ||
           (a->era.number == b->era.number && a->era.id == b->era.id);
}

static bool agree(const struct witness *witness, const struct testimony *a,
                  const struct testimony *b)
{
    for (uint32_t i = 0; i < a->count && on(witness, WITNESS_RULE_FORK); i++) {
        if (lineage_compare(&a->lineages[i], &b->lineages[i]) == LINEAGE_FORKED)
            return false;
    }
    return same_era(witness, a, b);
}

static bool is_believed(const struct witness *witness, const struct peer *peer)
{
    return peer->voice == SPEAKS && is_sound(&witness->own) && is_sound(&peer->said) &&
           agree(witness, &witness->own, &peer->said);
}

static bool is_trusted(const struct witness *witness, uint32_t at)
{
    const struct peer *peer = &witness->peers[at];

    if (!witness->own.sure || !is_sound(&witness->own))
        return false;
    if (peer->voice == EARLIER_RELEASE)
        return witness->own.era.number == 0;
    return at == witness->self || (is_believed(witness, peer) && peer->said.sure);
}

static bool is_there(const struct witness *witness, const struct peer *peer)
{
    return peer->voice == SPEAKS && witness->now_ms - peer->heard_ms < WITNESS_AWAY_MS;
}

static void learn(struct witness *witness, uint32_t at, const struct lineage *heard)
{
    struct lineage *known = &witness->own.lineages[at];

    if (at == witness->self || witness->peers[at].voice == EARLIER_RELEASE ||
        lineage_compare(heard, known) != LINEAGE_NEWER)
        return;
    if (heard->birth != known->birth || heard->length != known->length)
        reshape(witness);
    *known = *heard;
    witness->own.serial++;
}

static void make_plan(struct witness *witness, enum testimony_plan plan, struct testimony_era era)
{
    witness->own.plan = plan;
    witness->own.next_era = era;
    reshape(witness);
}

/* What another node's testimony means for this one. */
static void judge_self(struct witness *witness, uint64_t from, const struct testimony *said)
{
    struct testimony *own = &witness->own;
    struct lineage *mine = &own->lineages[witness->self];
    const struct lineage *heard = &said->lineages[witness->self];
    enum lineage_order order = lineage_compare(heard, mine);

    if (own->plan != TESTIMONY_NO_PLAN)
        return;
    if (!same_era(witness, own, said)) {
        /* A node without data may be all that is left of its era. */
        if (said->era.number > own->era.number && !said->blank)
            make_plan(witness, TESTIMONY_SET_ASIDE, said->era);
    } else if (own->blank) {
        if (heard->birth > mine->birth) {
            mine->birth = heard->birth;
            reshape(witness);
        }
    } else if (own->old_by == 0 && (order == LINEAGE_NEWER || order == LINEAGE_FORKED) &&
               on(witness, WITNESS_RULE_OLD)) {
        own->old_by = from;
        reshape(witness);
    }
}

static bool grace_is_over(const struct witness *witness)
{
    uint32_t heard = 1;

    for (uint32_t i = 0; i < witness->own.count; i++)
        heard += witness->peers[i].voice != UNHEARD;
    return heard == witness->own.count || !on(witness, WITNESS_RULE_GRACE) ||
           witness->now_ms - witness->begin_ms >= WITNESS_GRACE_MS;
}

/* Whether the others carry the site, and none of them has gone on with this copy. */
static bool others_have_all(const struct witness *witness)
{
    const struct testimony *first = NULL;

    for (uint32_t i = 0; i < witness->own.count && on(witness, WITNESS_RULE_LAST); i++) {
        const struct testimony *said = &witness->peers[i].said;

        if (i == witness->self || witness->peers[i].voice == EARLIER_RELEASE)
            continue;
        if (first == NULL)
            first = said;
        if (!is_there(witness, &witness->peers[i]) || !is_sound(said) || said->blank ||
            !said->led || !same_era(witness, &witness->own, said) || !agree(witness, first, said) ||
            lineage_compare(&first->lineages[witness->self], &said->lineages[witness->self]) !=
                LINEAGE_SAME)
            return false;
    }
    return true;
}

/* Draw the conclusions from all that was said, and let go of the lock. What a node says of itself
 * counts only once it is trusted, so that what others say of it comes first. */
static void conclude(struct witness *witness)
{
    struct testimony *own = &witness->own;
    uint32_t trusted = 0;

    if (!own->sure && grace_is_over(witness)) {
        own->sure = true;
        reshape(witness);
    }
    /* A founder's copy may have been the only voter, and have acknowledged rows by itself. */
    if (own->old_by != 0 && own->plan == TESTIMONY_NO_PLAN && others_have_all(witness))
        make_plan(witness,
                  own->era.founder == witness->options.server ? TESTIMONY_SET_ASIDE
                                                              : TESTIMONY_REJOIN,
                  own->era);
    for (uint32_t i = 0; i < own->count; i++) {
        if (is_trusted(witness, i))
            learn(witness, i, &witness->peers[i].said.lineages[i]);
    }
    for (uint32_t i = 0; i < own->count; i++)
        trusted |= (uint32_t)is_trusted(witness, i) << i;
    atomic_store(&witness->trusted, trusted);
    (void)pthread_mutex_unlock(&witness->lock);
}

/* ---- A start ------------------------------------------------------------------------------- */

static void forget_others(struct witness *witness)
{
    for (uint32_t i = 0; i < witness->own.count; i++) {
        if (i != witness->self)
            witness->own.lineages[i] = (struct lineage){0};
    }
}

static enum err load(struct witness *witness)
{
    const struct witness_options *options = &witness->options;
    struct testimony *own = &witness->own;
    enum err err = testimony_load(options->disk, options->dir, own);

    if (err == ERR_OK && !is_of_site(witness, own))
        return err_set(ERR_INVALID,
                       "%s/" TESTIMONY_FILE
                       " belongs to a site with different nodes: check cluster.nodes",
                       options->dir);
    if (err == ERR_CORRUPT)
        log_warn("the restart history is corrupt, so the other nodes will treat this data "
                 "directory as stale: %s",
                 err_detail());
    else if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err;
    own->count = options->count;
    memcpy(own->servers, options->servers, sizeof own->servers);
    /* An earlier release has run here meanwhile. It may have seen others get new disks. */
    if (options->epoch > own->epoch + 1 || !on(witness, WITNESS_RULE_REMEMBER))
        forget_others(witness);
    own->epoch = options->epoch;
    own->start = options->start;
    own->serial = 0;
    own->sure = own->led = false;
    reshape(witness);
    /* So that a start which fails is not taken for one of an earlier release. */
    if (err == ERR_OK && testimony_save(own, options->disk, options->dir, false) != ERR_OK)
        log_warn("failed to record this start in the restart history: %s", err_detail());
    return ERR_OK;
}

enum err witness_open(const struct witness_options *options, struct witness **ret)
{
    struct witness *witness = calloc(1, sizeof *witness);
    enum err err;

    CHECK(options->count <= TESTIMONY_SERVERS_MAX);
    if (witness == NULL)
        return err_set(ERR_NO_MEMORY, "what is known of other nodes");
    witness->options = *options;
    qsort(witness->options.servers, options->count, sizeof options->servers[0], array_compare_u64);
    witness->self = place_of(witness, options->server);
    CHECK(witness->self < options->count);
    (void)pthread_mutex_init(&witness->lock, NULL);
    (void)pthread_mutex_init(&witness->file_lock, NULL);
    thread_cond_init(&witness->wake);
    err = load(witness);
    if (err == ERR_OK)
        *ret = witness;
    else
        witness_free(witness);
    return err;
}

void witness_free(struct witness *witness)
{
    if (witness == NULL)
        return;
    (void)pthread_mutex_destroy(&witness->lock);
    (void)pthread_mutex_destroy(&witness->file_lock);
    (void)pthread_cond_destroy(&witness->wake);
    free(witness);
}

enum testimony_plan witness_plan(struct witness *witness)
{
    enum testimony_plan plan;

    (void)pthread_mutex_lock(&witness->lock);
    plan = witness->own.plan;
    (void)pthread_mutex_unlock(&witness->lock);
    return plan;
}

enum err witness_plan_done(struct witness *witness)
{
    (void)pthread_mutex_lock(&witness->lock);
    forget_others(witness);
    witness->own.era = witness->own.next_era;
    witness->own.old_by = 0;
    make_plan(witness, TESTIMONY_NO_PLAN, (struct testimony_era){0});
    (void)pthread_mutex_unlock(&witness->lock);
    return witness_save(witness, true);
}

void witness_blank(struct witness *witness)
{
    struct testimony *own = &witness->own;

    (void)pthread_mutex_lock(&witness->lock);
    own->lineages[witness->self].length = 0;
    own->blank = true;
    own->plan = TESTIMONY_NO_PLAN;
    own->old_by = own->entries = own->whole_s = 0;
    reshape(witness);
    (void)pthread_mutex_unlock(&witness->lock);
}

/* Nobody hears of a life before both pages have it. Otherwise a crash would look like a copy. */
enum err witness_live(struct witness *witness, uint64_t position)
{
    struct testimony next;
    struct lineage *lineage = &next.lineages[witness->self];
    enum err err;

    if (!on(witness, WITNESS_RULE_POSITION))
        position = 0;
    (void)pthread_mutex_lock(&witness->file_lock);
    (void)pthread_mutex_lock(&witness->lock);
    witness->own.lineages[witness->self].lives[0].position = position;
    next = witness->own;
    (void)pthread_mutex_unlock(&witness->lock);
    lineage->birth += lineage->length == 0;
    lineage_add(lineage, witness->options.start, position);
    next.blank = false;
    err = testimony_save(&next, witness->options.disk, witness->options.dir, true);
    if (err == ERR_OK) {
        (void)pthread_mutex_lock(&witness->lock);
        witness->own.lineages[witness->self] = *lineage;
        witness->own.blank = false;
        witness->lives = true;
        reshape(witness);
        (void)pthread_mutex_unlock(&witness->lock);
    }
    (void)pthread_mutex_unlock(&witness->file_lock);
    return err;
}

/* ---- While the node runs ------------------------------------------------------------------- */

void witness_reach(struct witness *witness, uint64_t position)
{
    struct lineage_life *life = &witness->own.lineages[witness->self].lives[0];

    (void)pthread_mutex_lock(&witness->lock);
    if (witness->lives && position > life->position && on(witness, WITNESS_RULE_POSITION)) {
        life->position = position;
        witness->own.serial++;
    }
    (void)pthread_mutex_unlock(&witness->lock);
}

bool witness_tick(struct witness *witness, const struct witness_facts *facts, uint64_t now_ms)
{
    struct testimony *own = &witness->own;
    bool news;

    (void)pthread_mutex_lock(&witness->lock);
    if (witness->begin_ms == 0)
        witness->begin_ms = now_ms;
    witness->now_ms = now_ms;
    own->serial += own->led != facts->led || own->entries != facts->entries;
    own->led = facts->led;
    own->entries = facts->entries;
    if (facts->whole_s != 0 && own->sure && is_sound(own))
        own->whole_s = facts->whole_s; /* No news by itself: an idle node writes nothing. */
    news = own->serial != witness->ticked_serial;
    witness->ticked_serial = own->serial;
    if (news)
        wake(witness);
    conclude(witness);
    return news;
}

enum err witness_save(struct witness *witness, bool now)
{
    struct testimony copy;
    uint64_t shape, now_ms;
    enum err err = ERR_OK;

    (void)pthread_mutex_lock(&witness->file_lock);
    (void)pthread_mutex_lock(&witness->lock);
    copy = witness->own;
    shape = witness_shape(witness);
    now_ms = witness->now_ms;
    (void)pthread_mutex_unlock(&witness->lock);
    if (now || shape != witness->saved_shape ||
        (copy.serial != witness->saved_serial && now_ms - witness->saved_ms >= WITNESS_SAVE_MS &&
         now_ms - witness->saved_ms >= witness->options.save_ms)) {
        err = testimony_save(&copy, witness->options.disk, witness->options.dir,
                             shape != witness->saved_shape);
        witness->saved_ms = now_ms;
        witness->saved_shape = err == ERR_OK ? shape : 0;
        witness->saved_serial = err == ERR_OK ? copy.serial : 0;
    }
    (void)pthread_mutex_unlock(&witness->file_lock);
    return err;
}

void witness_wait(struct witness *witness)
{
    bool settled;

    (void)pthread_mutex_lock(&witness->file_lock);
    (void)pthread_mutex_lock(&witness->lock);
    settled = witness->own.serial == witness->saved_serial &&
              witness_shape(witness) == witness->saved_shape && is_sound(&witness->own);
    (void)pthread_mutex_unlock(&witness->file_lock);
    /* Any change wakes this thread, at the latest with the next witness_tick(). */
    if (!witness->woken && settled)
        (void)pthread_cond_wait(&witness->wake, &witness->lock);
    else if (!witness->woken)
        thread_wait(&witness->wake, &witness->lock, WITNESS_SAVE_MS / 4);
    witness->woken = false;
    (void)pthread_mutex_unlock(&witness->lock);
}

void witness_wake(struct witness *witness)
{
    (void)pthread_mutex_lock(&witness->lock);
    wake(witness);
    (void)pthread_mutex_unlock(&witness->lock);
}

void witness_say(struct witness *witness, struct bytes *out)
{
    struct lineage *mine = &witness->own.lineages[witness->self];
    uint32_t length;

    (void)pthread_mutex_lock(&witness->lock);
    length = mine->length;
    if (!witness->lives)
        mine->length = 0; /* It may have been read from a page whose sync failed. */
    testimony_encode(&witness->own, out);
    mine->length = length;
    (void)pthread_mutex_unlock(&witness->lock);
}

static void take(struct witness *witness, uint32_t at, const struct testimony *said)
{
    struct peer *peer = &witness->peers[at];

    if (peer->voice == SPEAKS && said->start == peer->said.start &&
        said->serial < peer->said.serial)
        return; /* One on another connection has overtaken it. */
    peer->voice = SPEAKS;
    peer->heard_ms = witness->now_ms;
    peer->said = *said;
    judge_self(witness, said->servers[at], said);
    if (!is_believed(witness, peer))
        return;
    for (uint32_t i = 0; i < said->count; i++) {
        if (i != at)
            learn(witness, i, &said->lineages[i]);
    }
}

enum err witness_hear(struct witness *witness, uint64_t from, const void *bytes, size_t size)
{
    uint32_t at = place_of(witness, from);
    struct testimony said;
    enum err err = testimony_decode(bytes, size, &said);

    if (err != ERR_OK)
        return err;
    if (at == witness->options.count || at == witness->self || !is_of_site(witness, &said))
        return err_set(ERR_INVALID, "node %" PRIu64 " has different node IDs in cluster.nodes",
                       from);
    (void)pthread_mutex_lock(&witness->lock);
    take(witness, at, &said);
    conclude(witness);
    return ERR_OK;
}

void witness_hear_none(struct witness *witness, uint64_t from)
{
    uint32_t at = place_of(witness, from);

    CHECK(at < witness->options.count);
    (void)pthread_mutex_lock(&witness->lock);
    witness->peers[at] = (struct peer){.voice = EARLIER_RELEASE};
    /* In a later era it takes no part, so it can be given no other log. */
    if (witness->own.lineages[at].length != 0 && witness->own.era.number == 0) {
        witness->own.lineages[at] = (struct lineage){0};
        reshape(witness);
    }
    conclude(witness);
}

bool witness_trusts(const struct witness *witness, uint64_t server)
{
    return (atomic_load(&witness->trusted) >> place_of(witness, server) & 1) != 0;
}

uint64_t witness_shape(const struct witness *witness)
{
    return atomic_load(&witness->shape);
}

enum err witness_plan_alone(struct witness *witness)
{
    struct testimony_era era = {.founder = witness->options.server, .id = witness->options.start};
    enum err err = ERR_OK;

    (void)pthread_mutex_lock(&witness->lock);
    era.number = witness->own.era.number + 1;
    for (uint32_t i = 0; i < witness->own.count; i++) {
        if (witness->peers[i].said.era.number >= era.number)
            era.number = witness->peers[i].said.era.number + 1;
    }
    if (witness->own.blank)
        err = err_set(ERR_INVALID, "this node has no log: use a node that has one");
    else if (witness->own.plan != TESTIMONY_NO_PLAN)
        err = err_set(ERR_INVALID, "this node is about to restart");
    else
        make_plan(witness, TESTIMONY_GO_ALONE, era);
    conclude(witness);
    return err;
}

/* ---- Looking ------------------------------------------------------------------------------- */

static enum witness_standing standing_of(const struct witness *witness, uint32_t at,
                                         const struct testimony *said)
{
    if (witness->peers[at].voice == EARLIER_RELEASE)
        return witness->own.era.number == 0 ? WITNESS_GOOD : WITNESS_PARTED;
    if (at != witness->self && !is_there(witness, &witness->peers[at]))
        return WITNESS_AWAY;
    if (said->blank)
        return WITNESS_EMPTY;
    if (said->old_by != 0)
        return WITNESS_OLD_COPY;
    if (!said->sure || said->plan != TESTIMONY_NO_PLAN)
        return WITNESS_STARTS;
    if (witness->own.old_by == 0)
        return agree(witness, &witness->own, said) ? WITNESS_GOOD : WITNESS_PARTED;
    /* An old copy is no measure, so the others are compared with each other. */
    for (uint32_t i = 0; i < said->count; i++) {
        const struct peer *peer = &witness->peers[i];

        if (is_there(witness, peer) && is_sound(&peer->said) && !agree(witness, &peer->said, said))
            return WITNESS_PARTED;
    }
    return WITNESS_GOOD;
}

struct witness_view witness_view(struct witness *witness, uint64_t server)
{
    uint32_t at = place_of(witness, server);
    const struct testimony *said;
    struct witness_view view;

    CHECK(at < witness->options.count);
    (void)pthread_mutex_lock(&witness->lock);
    said = at == witness->self ? &witness->own : &witness->peers[at].said;
    view = (struct witness_view){.standing = standing_of(witness, at, said),
                                 .old_by = said->old_by,
                                 .entries = said->entries,
                                 .whole_s = said->whole_s,
                                 .led = said->led,
                                 .era = said->era};
    (void)pthread_mutex_unlock(&witness->lock);
    return view;
}
