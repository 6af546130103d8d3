#include "replication/raft/group.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replication/raft/configuration.h"
#include "replication/raft/group_internal.h"
#include "replication/raft/guards.h"
#include "replication/raft/outbox.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"

/* The free space that the core asks for. We always report the most, since we refuse writes
 * ourselves. */
enum { CAPACITY = 0xffff };
/* Limit for the bytes of entries on their way to a follower. The core counts entries, not bytes:
 * see fit_window(). */
enum { WINDOW_BYTES = 8 * 1024 * 1024, WINDOW_MIN = 16, WINDOW_FIT_EVERY = 64 };
enum { BARRIER_SIZE = 8 };
/* Entries applied in one turn. Heartbeats of other groups wait meanwhile. */
enum { APPLY_MAX = 256 };

#define FLAG_TERM    (RAFT_UPDATE_CURRENT_TERM | RAFT_UPDATE_VOTED_FOR)
#define FLAG_ENTRIES (RAFT_UPDATE_ENTRIES)
#define FLAG_MESSAGE (RAFT_UPDATE_MESSAGES)

/* ---- Life ---------------------------------------------------------------------------------- */

static enum err check_options(const struct group_options *options)
{
    if (options->server == 0 || options->election_ms == 0 || options->heartbeat_ms == 0)
        return err_set(ERR_INVALID, "group %u: server, election and heartbeat must not be 0",
                       options->number);
    if (options->voter_count > GROUP_SERVERS_MAX)
        return err_set(ERR_INVALID, "group %u: %u voters, at most %d allowed", options->number,
                       options->voter_count, GROUP_SERVERS_MAX);
    return ERR_OK;
}

bool group_init_core(struct group *group)
{
    char address[CONFIGURATION_ADDRESS_MAX];
    const struct group_options *options = &group->options;
    struct raft *raft = &group->raft;
    uint64_t seed = (options->seed ^ options->seed >> 32) * UINT64_C(0x9e3779b97f4a7c15);

    memset(raft, 0, sizeof *raft); /* raft_init() leaves some fields as they are. */
    configuration_address(options->server, address);
    if (raft_init(raft, NULL, NULL, options->server, address) != 0)
        return false;
    raft->tracer = NULL; /* The default tracer would format every message into static memory. */
    raft_seed(raft, (unsigned)(seed >> 32));
    raft_set_election_timeout(raft, options->election_ms);
    raft_set_heartbeat_timeout(raft, options->heartbeat_ms);
    raft_set_pre_vote(raft, true);
    raft_set_install_snapshot_timeout(raft, 10 * options->election_ms);
    raft_set_max_inflight_entries(raft, WINDOW_MIN);
    return true;
}

enum err group_new(const struct group_options *options, const struct group_io *io,
                   struct group **ret_group)
{
    struct group *group;
    enum err err = check_options(options);

    if (err != ERR_OK)
        return err;
    group = calloc(1, sizeof *group);
    if (group == NULL)
        goto no_memory;
    group->options = *options;
    if (group->options.lag_max == 0)
        group->options.lag_max = GROUP_LAG_MAX_DEFAULT;
    group->io = *io;
    group->outbox_tail = &group->outbox;
    mirror_init(&group->mirror, 1);
    group->barrier = buf_new(BARRIER_SIZE);
    if (group->barrier == NULL)
        goto free_group;
    memset(group->barrier->bytes, 0, BARRIER_SIZE);
    group->barrier->size = BARRIER_SIZE;
    if (!group_init_core(group))
        goto free_barrier;
    *ret_group = group;
    return ERR_OK;

free_barrier:
    buf_unref(group->barrier);
free_group:
    free(group);
no_memory:
    return err_set(ERR_NO_MEMORY, "group %u", options->number);
}

void group_free(struct group *group)
{
    if (group == NULL)
        return;
    raft_close(&group->raft, NULL);
    outbox_fini(group);
    mirror_fini(&group->mirror);
    buf_unref(group->snapshot.configuration);
    buf_unref(group->sealing.configuration);
    buf_unref(group->barrier);
    free(group->entries);
    free(group);
}

void group_fail(struct group *group, const char *what)
{
    if (group->dead)
        return;
    group->dead = true;
    group->io.fatal(group->io.ctx, group, what);
}

/* Check what must hold whenever no event is being handled. Cheap enough for each event. */
static void check_invariants(const struct group *group)
{
    const struct mirror *mirror = &group->mirror;

    CHECK(!group->stepping);
    CHECK(mirror->first <= group->snapshot.index + 1); /* Otherwise entries are missing. */
    CHECK(group->snapshot.index <= group->applied);
    CHECK(group->applied <= mirror->last);
    CHECK(group->commit <= mirror->last);
    CHECK(group->raft.last_stored <= mirror->last);
    CHECK(group->load_count <= GROUP_LOADS_MAX);
    CHECK(group->outbox_count <= GROUP_OUTBOX_MAX);
}

void group_change_thread(struct group *group)
{
    thread_hand_over(&group->owner);
}

/* ---- Small helpers ------------------------------------------------------------------------- */

uint64_t group_clock(struct group *group)
{
    uint64_t now_ms = group->io.now_ms(group->io.ctx) + group->ahead_ms;

    if (now_ms > group->clock_ms)
        group->clock_ms = now_ms;
    return group->clock_ms;
}

uint64_t group_since_ms(const struct group *group, uint64_t ms)
{
    uint64_t now_ms = group->io.now_ms(group->io.ctx) + group->ahead_ms;

    return now_ms > ms ? now_ms - ms : 0;
}

struct raft_entry *group_entries(struct group *group, uint32_t count)
{
    if (!ARRAY_RESERVE(group->entries, group->entries_capacity, count))
        return NULL;
    return group->entries;
}

uint64_t group_term_at(const struct group *group, uint64_t index)
{
    const struct mirror_slot *slot = mirror_at(&group->mirror, index);

    if (slot != NULL)
        return slot->term;
    return index != 0 && index == group->snapshot.index ? group->snapshot.term : 0;
}

bool group_log_is_as_new(const struct group *group, const struct group_vote *vote)
{
    uint64_t last = group->mirror.last;
    uint64_t last_term = group_term_at(group, last);

    return vote->last_term > last_term ||
           (vote->last_term == last_term && vote->last_index >= last);
}

uint64_t group_append(struct group *group, const struct log_record *record)
{
    group->appended = group->io.append(group->io.ctx, group, record);
    return group->appended;
}

void group_write_term(struct group *group, uint64_t term, uint64_t vote)
{
    struct log_record record = {
        .group = group->options.number, .kind = LOG_TERM, .term = term, .aux = vote};

    group->gate = group_append(group, &record);
}

/* ---- The update of one step ---------------------------------------------------------------- */

/* Fit the core's window, counted in entries, to their size. */
static void fit_window(struct group *group)
{
    const struct mirror *mirror = &group->mirror;
    uint64_t bytes = 1, count = 0, window;

    for (uint64_t index = mirror->last; index >= mirror->first && count < WINDOW_FIT_EVERY;
         index--, count++)
        bytes += mirror_at(mirror, index)->size;
    window = WINDOW_BYTES * count / bytes;
    if (window < WINDOW_MIN)
        window = WINDOW_MIN;
    if (window > GROUP_ENTRIES_MAX)
        window = GROUP_ENTRIES_MAX;
    raft_set_max_inflight_entries(&group->raft, (unsigned)window);
    group->pushed = 0;
}

static void write_entry(struct group *group, uint64_t index, uint64_t term, uint8_t type,
                        struct buf *payload)
{
    struct log_record record = {
        .group = group->options.number,
        .kind = LOG_ENTRY,
        .type = type,
        .index = index,
        .term = term,
        .payload = buf_ref(payload),
    };
    struct mirror_slot slot = {
        .term = term, .type = type, .size = payload->size, .payload = buf_ref(payload)};

    slot.stream = group_append(group, &record);
    if (mirror_push(&group->mirror, &slot) != ERR_OK) {
        group_fail(group, err_detail());
        return;
    }
    group->uncommitted_bytes += slot.size;
    if (++group->pushed >= WINDOW_FIT_EVERY)
        fit_window(group);
}

/* The core does not report that it truncates the log. It just persists entries at indexes that we
 * already have. */
static void cut(struct group *group, uint64_t from)
{
    for (uint64_t index = from; index <= group->mirror.last; index++) {
        uint32_t size = mirror_at(&group->mirror, index)->size;

        if (index <= group->commit)
            continue;
        CHECK(group->uncommitted_bytes >= size);
        group->uncommitted_bytes -= size;
    }
    mirror_cut(&group->mirror, from);
}

static void take_entries(struct group *group, const struct raft_update *update, bool submitted)
{
    const struct raft_entry *batch = update->entries.batch;
    bool barrier = batch == &group->raft.barrier;
    uint64_t index = update->entries.index;

    if (index < group->mirror.first || index > group->mirror.last + 1) {
        group_fail(group, "libraft's entries would leave a gap in the log");
        return;
    }
    if (index <= group->applied) {
        group_fail(group, "libraft truncated entries that were already applied");
        return;
    }
    cut(group, index);
    for (unsigned i = 0; i < update->entries.n && !group->dead; i++) {
        struct buf *payload = group->barrier;

        if (!barrier)
            payload = CONTAINER_OF(batch[i].buf.base, struct buf, bytes);
        write_entry(group, index + i, batch[i].term, (uint8_t)batch[i].type, payload);
    }
    CHECK(group->dead || group->mirror.last == index + update->entries.n - 1);
    if (barrier || !submitted)
        raft_free(batch[0].batch); /* The barrier's bytes, or the token of a received batch. */
}

static void take_update(struct group *group, const struct raft_event *event,
                        const struct raft_update *update)
{
    if (update->flags & FLAG_TERM)
        group_write_term(group, group->raft.current_term, group->raft.voted_for);
    if (update->flags & (FLAG_ENTRIES))
        take_entries(group, update, event->type == RAFT_SUBMIT);
    if (update->flags & (FLAG_MESSAGE)) {
        for (unsigned i = 0; i < update->messages.n && !group->dead; i++)
            outbox_add_raft(group, &update->messages.batch[i]);
    }
}

static void note_commit(struct group *group)
{
    if (group->raft.commit_index < group->commit) {
        group_fail(group, "the commit index decreased");
        return;
    }
    while (group->commit < group->raft.commit_index) {
        const struct mirror_slot *slot = mirror_at(&group->mirror, ++group->commit);

        if (slot == NULL)
            continue;
        CHECK(group->uncommitted_bytes >= slot->size);
        group->uncommitted_bytes -= slot->size;
        if (group->commit > group->applied)
            group->backlog_bytes += slot->size;
    }
}

int group_step(struct group *group, struct raft_event *event)
{
    struct raft_update update = {0};
    int rv;

    if (group->dead)
        return RAFT_SHUTDOWN;
    CHECK(!group->stepping);
    group->stepping = true;
    event->time = group_clock(group);
    event->capacity = CAPACITY;
    rv = raft_step(&group->raft, event, &update);
    if (rv == 0) {
        take_update(group, event, &update);
        note_commit(group);
        if (event->type == RAFT_TIMEOUT)
            group->ticked_ms = event->time;
        group->timeout_ms = guard_deadline(group, raft_timeout(&group->raft));
    } else if (event->type != RAFT_SUBMIT && event->type != RAFT_TRANSFER) {
        group_fail(group, raft_strerror(rv));
    }
    group->stepping = false;
    return rv;
}

/* ---- After the steps ----------------------------------------------------------------------- */

static int submit(struct group *group, struct buf *const *payloads, uint32_t count, uint8_t type)
{
    struct raft_event event = {.type = RAFT_SUBMIT};
    struct raft_entry *entries = group_entries(group, count);

    if (entries == NULL)
        return RAFT_NOMEM;
    for (uint32_t i = 0; i < count; i++)
        entries[i] = (struct raft_entry){
            .term = group->raft.current_term,
            .type = (enum raft_entry_type)type,
            .buf = {payloads[i]->bytes, payloads[i]->size},
            .batch = payloads[i]->bytes,
        };
    event.submit.entries = entries;
    event.submit.n = count;
    return group_step(group, &event);
}

static void lead(struct group *group)
{
    CHECK(!group->non_voting);
    CHECK(group->transfer_to == 0);
    CHECK(group->read_count == 0);
    group->led_term = group->raft.current_term;
    group->leading = true;
    group->lost_at_ms = 0;
    outbox_reset(group);
    fit_window(group);
    group->own_first = group->mirror.last;
    if (guard_needs_barrier(group)) {
        if (submit(group, &group->barrier, 1, GROUP_BARRIER) != 0) {
            group_fail(group, "libraft rejected the new leader's barrier");
            return;
        }
        group->own_first = group->mirror.last;
    }
    group->io.leader(group->io.ctx, group, true);
}

void group_follow(struct group *group)
{
    group->leading = false;
    group_end_transfer(group);
    outbox_reset(group);
    group_read_fail(group);
    group->io.leader(group->io.ctx, group, false);
}

/* Leadership may be lost and gained again between two calls. The application is told of both. */
static void note_leadership(struct group *group)
{
    bool leading = group_is_leader(group);

    if (group->leading && (!leading || group->led_term != group->raft.current_term))
        group_follow(group);
    if (leading && !group->leading && !group->dead)
        lead(group);
}

void group_report_configuration(struct group *group, uint64_t index)
{
    const struct mirror_slot *slot = mirror_at(&group->mirror, index);
    struct raft_event event = {.type = RAFT_CONFIGURATION};

    if (slot == NULL || slot->type != GROUP_CHANGE) {
        group_fail(group, "libraft's uncommitted configuration is not in the log");
        return;
    }
    event.configuration.index = index;
    if (configuration_decode(slot->payload, &event.configuration.conf) != ERR_OK) {
        group_fail(group, err_detail());
        return;
    }
    (void)group_step(group, &event);
}

/* The core has to be told of each configuration that is committed, also after a restart. */
static void report_configurations(struct group *group)
{
    const struct raft *raft = &group->raft;

    while (!group->dead && raft->configuration_uncommitted_index != 0 &&
           raft->configuration_uncommitted_index <= raft->commit_index) {
        uint64_t index = raft->configuration_uncommitted_index;

        group_report_configuration(group, index);
        if (raft->configuration_uncommitted_index == index)
            return;
    }
}

/* Apply the entries that are committed, and durable on this server. */
static void apply_committed(struct group *group)
{
    uint64_t turn_end = group->applied + APPLY_MAX;

    if (group->applying)
        return;
    group->applying = true;
    group->apply_more = false;
    while (!group->dead && group->applied < group->raft.commit_index &&
           group->applied < group->raft.last_stored) {
        if (group->applied == turn_end) {
            group->apply_more = true;
            break;
        }
        uint64_t index = group->applied + 1;
        const struct mirror_slot *slot = mirror_at(&group->mirror, index);
        struct buf *payload;
        uint32_t size;
        enum err err;

        if (slot == NULL || slot->payload == NULL) {
            group_fail(group, "an entry to be applied is not in memory");
            break;
        }
        payload = slot->type == GROUP_COMMAND ? slot->payload : NULL;
        size = slot->size; /* A proposal from inside of the call may move the slot. */
        err = group->io.apply(group->io.ctx, group, index, slot->term, payload);
        group->apply_more = err == ERR_TIMEOUT;
        if (err == ERR_BUSY || err == ERR_TIMEOUT)
            break;
        if (err != ERR_OK) {
            group_fail(group, err_detail());
            break;
        }
        CHECK(group->applied == index - 1);
        CHECK(group->backlog_bytes >= size);
        group->backlog_bytes -= size;
        group->applied = index;
    }
    group->applying = false;
}

void group_settle(struct group *group)
{
    group_regain_vote(group);
    note_leadership(group);
    if (group->arbiter) {
        group_push_transfer(group); /* It may have to step down if that has failed. */
        group_arbiter_settle(group);
        note_leadership(group);
    }
    report_configurations(group);
    apply_committed(group);
    if (group->dead)
        return;
    group_timeout_settle(group);
    group_push_transfer(group);
    outbox_flush(group);
    group_read_settle(group);
    group_idle_settle(group);
    if (!group->dead)
        check_invariants(group);
}

/* ---- Disk ---------------------------------------------------------------------------------- */

void group_written(struct group *group, uint64_t index, uint64_t stream, uint64_t position)
{
    struct mirror_slot *slot = mirror_at(&group->mirror, index);

    THREAD_OWNED(&group->owner);
    if (slot == NULL)
        return;
    group->written_index = index;
    /* Otherwise the entry was replaced, and the new one is not written yet. */
    if (slot->stream == stream)
        slot->position = position;
}

void group_durable(struct group *group, uint64_t stream)
{
    struct raft_event event = {.type = RAFT_PERSISTED_ENTRIES};
    uint64_t stored;

    THREAD_OWNED(&group->owner);
    if (stream > group->durable)
        group->durable = stream;
    if (group->dead || !group->started)
        return;
    outbox_flush(group);
    group_finish_seal(group);
    stored = guard_stored(group);
    if (stored > group->raft.last_stored) {
        event.persisted_entries.index = stored;
        (void)group_step(group, &event);
    }
    group_settle(group);
}

void group_poke(struct group *group)
{
    THREAD_OWNED(&group->owner);
    if (!group->dead && group->started)
        group_settle(group);
}

void group_loaded(struct group *group, uint64_t index, uint64_t term, struct buf *payload)
{
    THREAD_OWNED(&group->owner);
    if (!group->dead)
        outbox_loaded(group, index, term, payload);
}

/* ---- The leader ---------------------------------------------------------------------------- */

enum err group_propose(struct group *group, struct buf *const *payloads, uint32_t count,
                       uint64_t *ret_first_index)
{
    uint64_t first = group->mirror.last + 1;
    uint64_t bytes = 0;
    int rv;

    THREAD_OWNED(&group->owner);
    CHECK(count >= 1);
    if (group->dead || !group_is_leader(group))
        return err_set(ERR_NOT_LEADER, "group %u: this node is not the leader",
                       group->options.number);
    if (group->transfer_to != 0)
        return err_set(ERR_BUSY, "group %u: a leadership transfer is in progress",
                       group->options.number);
    for (uint32_t i = 0; i < count; i++)
        bytes += payloads[i]->size;
    if (group->uncommitted_bytes > 0 &&
        group->uncommitted_bytes + bytes > group->options.inflight_bytes_max)
        return err_set(ERR_BUSY, "group %u: %" PRIu64 " bytes proposed and not committed",
                       group->options.number, group->uncommitted_bytes);

    rv = submit(group, payloads, count, GROUP_COMMAND);
    if (rv != 0)
        return err_set(ERR_BUSY, "group %u: %s", group->options.number, raft_strerror(rv));
    *ret_first_index = first;
    group_settle(group);
    return ERR_OK;
}

bool group_is_ready(const struct group *group)
{
    THREAD_OWNED(&group->owner);
    return !group->dead && group_is_leader(group) && group->leading &&
           group->led_term == group->raft.current_term && group->applied >= group->own_first;
}
