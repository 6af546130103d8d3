#include "node/site/audit/audit_logins.h"

#include <stdlib.h>

#include "client/common/net/refusal.h"
#include "node/site/audit/audit.h"
#include "node/site/audit/audit_tally.h"
#include "node/site/audit/audit_writer.h"
#include "storage/base/audit_key.h"
#include "storage/base/clk.h"
#include "storage/block/block_builder.h"

#define MINUTE_NS (60 * (int64_t)NS_PER_S)

enum {
    SPACING_MS = 1000,
    STOP_PAUSE_MS_MAX = 400, /* The writer's pause after three failures in a row. */
};

struct audit_logins {
    struct part part;
    struct audit_writer writer;
    int64_t minute_ns;   /* When the minute of the tally began. */
    uint64_t number;     /* That of its first row, for audit_writer_stamp(). */
    uint32_t rows_taken; /* How many of its rows have been in `unstored`. */
    uint64_t taken_ms;
    /* A copy of the tally, until it is stored. */
    struct audit_refusals unstored;
    int64_t unstored_ns;
    uint64_t unstored_number;
};

/* Only the port for MQTT can change while the node runs. */
static void count_handshake(const void *ctx, const struct conn *conn, uint16_t port)
{
    const struct options *options = ctx;

    audit_tally_refuse(conn, port == options->listen.native_port  ? "native"
                             : port == options->listen.http_port  ? "http"
                             : port == options->listen.admin_port ? "admin"
                             : port == options->listen.peer_port  ? "peer"
                                                                  : "mqtt");
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum err fill(struct audit_writer *writer, struct block_builder *builder, uint32_t series)
{
    const struct audit_logins *logins = CONTAINER_OF(writer, struct audit_logins, writer);
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < logins->unstored.count && err == ERR_OK; i++) {
        const struct audit_refusal *row = &logins->unstored.rows[i];

        err = block_builder_row(
            builder, series,
            audit_writer_stamp(writer, logins->unstored_ns, logins->unstored_number + i));
        if (err == ERR_OK)
            err = audit_entry_add_origin(&row->origin, builder);
        if (err == ERR_OK)
            err =
                block_builder_value(builder, "refused", strlen("refused"), FIELD_INT, row->refused);
    }
    return err;
}

/* If the size limit has evicted rows of a later time, the clock is behind. Rows that are too old
 * then move to the first time that the shard accepts. */
static void done(struct audit_writer *writer)
{
    struct audit_logins *logins = CONTAINER_OF(writer, struct audit_logins, writer);

    if (writer->failure.code == ERR_OK)
        logins->unstored.count = 0;
    else if (writer->failure.code == ERR_TOO_OLD)
        logins->unstored_ns = writer->cutoff_ns;
}

/* Copy the counts if they are due, and begin a new minute if theirs is over. */
static void take_counts(struct audit_logins *logins, uint64_t now_ms, bool is_last)
{
    int64_t now_ns = audit_writer_now_ns(&logins->writer), minute_ns = now_ns - now_ns % MINUTE_NS;
    struct audit_refusals *counted = audit_tally_lock();
    bool is_over;

    if (logins->rows_taken == 0)
        logins->minute_ns = minute_ns;
    is_over = counted->count > 0 && (is_last || minute_ns != logins->minute_ns);
    if (is_over ||
        (counted->count > logins->rows_taken && now_ms >= logins->taken_ms + SPACING_MS)) {
        logins->unstored = *counted;
        logins->unstored_ns = logins->minute_ns;
        logins->unstored_number = logins->number;
        logins->rows_taken = counted->count;
        logins->taken_ms = now_ms;
    }
    if (is_over) {
        logins->number += counted->count;
        logins->rows_taken = counted->count = 0;
    }
    audit_tally_unlock();
}

static void write_counts(struct audit_logins *logins, uint64_t now_ms, bool is_last)
{
    if (logins->unstored.count == 0)
        take_counts(logins, now_ms, is_last);
    if (logins->unstored.count > 0)
        audit_writer_send(&logins->writer, now_ms);
}

/* ---- Life cycle ---------------------------------------------------------------------------- */

static void tick(struct part *part, uint64_t now_ms)
{
    struct audit_logins *logins = CONTAINER_OF(part, struct audit_logins, part);
    bool is_on = audit_is_on(logins->writer.worker);

    audit_tally_enable(is_on);
    if (is_on)
        write_counts(logins, now_ms, logins->writer.worker->phase != WORKER_RUNNING);
}

static void drain(struct part *part)
{
    write_counts(CONTAINER_OF(part, struct audit_logins, part), worker_now_ms(), true);
}

/* When the node stops, an earlier copy may be in flight, and the shard's leader may change. So it
 * waits for the last counts, unless their writes keep failing. */
static bool has_writes(struct part *part)
{
    const struct audit_logins *logins = CONTAINER_OF(part, struct audit_logins, part);
    bool has_counts = audit_tally_lock()->count > 0;

    audit_tally_unlock();
    return (has_counts || logins->unstored.count > 0) && audit_is_on(logins->writer.worker) &&
           logins->writer.pause_ms <= STOP_PAUSE_MS_MAX;
}

static void free_logins(struct part *part)
{
    refusal_watch(NULL, NULL);
    free(CONTAINER_OF(part, struct audit_logins, part));
}

enum err audit_logins_open(struct worker *worker)
{
    static const struct part_ops ops = {
        .tick = tick, .drain = drain, .has_writes = has_writes, .free = free_logins};
    struct audit_logins *logins;

    if (worker->number != 0)
        return ERR_OK;
    logins = calloc(1, sizeof *logins);
    if (logins == NULL)
        return err_set(ERR_NO_MEMORY, "the counts of refused logins");
    logins->writer = (struct audit_writer){.worker = worker,
                                           .database = AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS,
                                           .table = AUDIT_KEY_LOGINS,
                                           .fill = fill,
                                           .done = done};
    audit_tally_enable(audit_is_on(worker));
    refusal_watch(count_handshake, &worker->node->options);
    part_add(&worker->parts, &logins->part, &ops);
    return ERR_OK;
}
