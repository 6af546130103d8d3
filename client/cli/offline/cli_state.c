#include "client/cli/offline/cli_state.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "client/cli/offline/cli_fsck.h"
#include "client/cli/offline/cli_part.h"
#include "client/common/protocol/level.h"
#include "replication/log/log.h"
#include "replication/log/log_format.h"
#include "storage/base/clk.h"
#include "storage/disk/dry_disk.h"

void cli_state_fini(struct cli_state *state)
{
    access_fini(&state->access);
    documents_fini(&state->documents);
    *state = (struct cli_state){0};
}

bool cli_state_is_later(const struct cli_state *a, const struct cli_state *b)
{
    return a->saved > b->end.index ||
           (b->saved <= a->end.index && site_recovery_is_ahead(a->end, b->end));
}

/* ---- The saved state ------------------------------------------------------------------------- */

static enum err load_saved(const struct disk *disk, const char *dir, struct cli_state *state)
{
    struct meta_state saved;
    enum err err = cli_part_load_meta(disk, dir, &saved);

    if (err != ERR_OK)
        return err;
    *state = (struct cli_state){.level = saved.level,
                                .has_databases = saved.map.database_count > 0,
                                .access = saved.access,
                                .documents = saved.documents,
                                .saved = saved.applied};
    saved.access = (struct access){0};
    saved.documents = (struct documents){0};
    meta_state_fini(&saved);
    return ERR_OK;
}

/* ---- Entries --------------------------------------------------------------------------------- */

static enum err apply_order(struct access *access, struct slice bytes, bool *ret_is_possible)
{
    struct access_order order;
    enum err err = access_get_order(bytes.data, bytes.size, &order);

    if (err != ERR_OK)
        return err;
    err = access_apply(access, &order);
    *ret_is_possible = err == ERR_OK;
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

/* A leader proposes one change of the map at a time, so the map is taken to be possible. */
static enum err apply_documents(struct cli_state *state, struct slice body)
{
    struct reader reader = reader_on(body.data, body.size);
    struct documents_change change;
    struct document_edit *edits;
    struct access access;
    bool is_possible;
    enum err err = documents_get_change(&reader, &change, &edits);

    if (err != ERR_OK)
        return err;
    (void)reader_slice(&reader, SITE_MAP_SIZE_MAX);
    access = access_share(&state->access);
    is_possible = documents_check(&state->documents, &change) == ERR_OK;
    while (err == ERR_OK && is_possible && !reader_done(&reader))
        err = apply_order(&access, reader_slice(&reader, body.size), &is_possible);
    if (err == ERR_OK && is_possible) {
        access_fini(&state->access);
        state->access = access_share(&access);
        err = documents_apply(&state->documents, &change);
    }
    access_fini(&access);
    free(edits);
    return err;
}

enum err cli_state_apply(struct cli_state *state, enum entry_kind kind, struct slice body)
{
    struct reader reader = reader_on(body.data, body.size);
    uint32_t level = kind == ENTRY_LEVEL ? reader_u32(&reader) : 0;

    state->has_databases |= kind == ENTRY_SCHEMA || kind == ENTRY_DATABASE;
    if (state->has_databases && state->level < LEVEL_FORGETTING && level >= LEVEL_FORGETTING &&
        meta_add_old_ids(&state->documents) == ERR_NO_MEMORY)
        return ERR_NO_MEMORY;
    state->level = level > state->level ? level : state->level;
    state->access.keeps_revoked = state->level >= LEVEL_REVOKED;
    if (kind == ENTRY_ACCESS)
        return apply_order(&state->access, body, &(bool){false});
    return kind == ENTRY_DOCUMENTS ? apply_documents(state, body) : ERR_OK;
}

/* ---- The log --------------------------------------------------------------------------------- */

/* A later record can replace an entry, so none is applied before the log has ended. */
struct tail {
    struct cli_state *state;
    struct pending {
        uint64_t index;
        enum entry_kind kind;
        struct buf *payload; /* Owned. */
    } * entries;
    uint32_t count, capacity;
};

static void cut_tail(struct tail *tail, uint64_t first)
{
    while (tail->count > 0 && tail->entries[tail->count - 1].index >= first)
        buf_unref(tail->entries[--tail->count].payload);
}

static enum err take_entry(struct tail *tail, const struct log_record *record)
{
    struct entry_header header;

    cut_tail(tail, record->index);
    if (record->index <= tail->state->saved || record->payload == NULL ||
        entry_check(record->payload->bytes, record->payload->size, &header) != ERR_OK ||
        (header.kind != ENTRY_ACCESS && header.kind != ENTRY_DOCUMENTS &&
         header.kind != ENTRY_LEVEL && header.kind != ENTRY_SCHEMA &&
         header.kind != ENTRY_DATABASE))
        return ERR_OK;
    if (!ARRAY_GROW(tail->entries, tail->capacity, tail->count, 64))
        return err_set(ERR_NO_MEMORY, "the entries of the meta group");
    tail->entries[tail->count++] =
        (struct pending){record->index, (enum entry_kind)header.kind, buf_ref(record->payload)};
    return ERR_OK;
}

static enum err take_record(void *arg, const struct log_record *record)
{
    struct tail *tail = arg;
    struct site_log_end *end = &tail->state->end;

    if (record->group != 0 || record->kind == LOG_TERM)
        return ERR_OK;
    if (record->kind == LOG_INSTALL || record->kind == LOG_DROP)
        cut_tail(tail, 0);
    if (record->kind != LOG_SNAPSHOT || record->index > end->index)
        *end = (struct site_log_end){record->term, record->index};
    return record->kind == LOG_ENTRY ? take_entry(tail, record) : ERR_OK;
}

static enum err replay(const struct disk *disk, const char *dir, bool may_be_cut,
                       struct cli_state *state)
{
    struct log_options log = {
        .disk = disk, .dir = dir, .groups = SITE_GROUPS_MAX, .file_bytes = LOG_FILE_BYTES_MIN};
    struct tail tail = {.state = state};
    uint64_t end;
    enum err err = cli_fsck_log_owner(disk, dir, &log.node, &log.cluster);

    if (err == ERR_OK)
        err = log_check(&log, take_record, &tail, &end);
    if (err == ERR_CORRUPT && may_be_cut)
        err = ERR_OK;
    for (uint32_t i = 0; i < tail.count && err == ERR_OK; i++) {
        const struct buf *payload = tail.entries[i].payload;

        err = cli_state_apply(
            state, tail.entries[i].kind,
            (struct slice){(const char *)payload->bytes + sizeof(struct entry_header),
                           payload->size - sizeof(struct entry_header)});
    }
    cut_tail(&tail, 0);
    free(tail.entries);
    return err;
}

int64_t cli_state_written_s(const char *data_dir)
{
    char log[PATH_MAX];
    struct stat status;
    int64_t last_s = 0;
    DIR *dir;

    (void)snprintf(log, sizeof log, "%s/log", data_dir);
    dir = opendir(log);
    if (dir == NULL)
        return 0;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (fstatat(dirfd(dir), entry->d_name, &status, 0) == 0 && S_ISREG(status.st_mode) &&
            status.st_mtime > last_s)
            last_s = status.st_mtime;
    (void)closedir(dir);
    return last_s < INT64_MAX / NS_PER_S ? last_s : 0;
}

enum err cli_state_load(const char *dir, bool may_be_cut, struct cli_state *ret_state)
{
    struct cli_state state = {0};
    struct dry_disk dry;
    const struct disk *disk = dry_disk_init(&dry, disk_system());
    char log[PATH_MAX];
    enum err err = load_saved(disk, dir, &state);

    if (err != ERR_OK)
        return err;
    (void)snprintf(log, sizeof log, "%s/log", dir);
    err = replay(disk, log, may_be_cut, &state);
    if (err != ERR_OK) {
        cli_state_fini(&state);
        return err_wrap(err, "%s", dir);
    }
    *ret_state = state;
    return ERR_OK;
}
