#include "tests/support/query_rig.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/line_protocol.h"
#include "client/common/meta/rollup_list.h"
#include "client/common/protocol/frame.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/registry.h"
#include "node/query/executor/metric_index.h"
#include "storage/aggregate/aggregate.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/block/block_builder.h"
#include "storage/block/keyed_rows.h"
#include "storage/block/removal.h"
#include "storage/query/marker.h"
#include "storage/scan/scan.h"
#include "storage/scan/scan_changes.h"
#include "storage/scan/scan_databases.h"
#include "storage/scan/scan_labels.h"
#include "storage/scan/scan_range.h"
#include "storage/scan/scan_row_set.h"
#include "storage/scan/scan_slice.h"
#include "storage/scan/scan_summary.h"
#include "storage/store_keyed.h"
#include "storage/store_marks.h"
#include "storage/store_removal.h"
#include "storage/store_sweep.h"
#include "tests/support/admit.h"
#include "tests/support/scan_rows.h"
#include "tests/support/store_rig.h"

enum { SHARDS_MAX = 16, DATABASES_MAX = 16, MEMORY_BYTES = 64 << 20, SWEEP_STEP_NS = 1000000 };

struct query_rig {
    uint32_t shard_count;
    struct store_rig shards[SHARDS_MAX];
    struct schema_map map;
    struct bytes rollups;
    struct registry registry;
    bool records_no_removals;
    struct bytes *place; /* Borrowed, or NULL. */
    bool deletes_locally;
    int64_t now_ns; /* The time of the job that began last. */
};

/* What a running job saw at its last JOB_LOOKUP, and the response to its last JOB_COMMAND. */
struct view {
    struct bytes rollups, response;
    struct job_schema schema;
    struct job_database databases[DATABASES_MAX];
    struct table_list *tables;
};

static const struct scan_limits limits = {
    .memory_bytes = MEMORY_BYTES, .result_bytes = MEMORY_BYTES, .page_bytes = MEMORY_BYTES / 4};

static void must(enum err err)
{
    if (err != ERR_OK) {
        (void)fprintf(stderr, "query_rig: %s: %s\n", err_name(err), err_detail());
        abort();
    }
}

struct query_rig *query_rig_new(uint32_t shards)
{
    struct query_rig *rig = calloc(1, sizeof *rig);

    CHECK(rig != NULL && shards <= SHARDS_MAX);
    rig->shard_count = shards;
    for (uint32_t i = 0; i < shards; i++) {
        store_rig_init(&rig->shards[i]);
        rig->shards[i].options.shard = i;
        must(store_rig_open(&rig->shards[i]));
    }
    return rig;
}

void query_rig_free(struct query_rig *rig)
{
    for (uint32_t i = 0; i < rig->shard_count; i++)
        store_rig_fini(&rig->shards[i]);
    bytes_fini(&rig->rollups);
    registry_fini(&rig->registry);
    schema_map_fini(&rig->map);
    free(rig);
}

struct store_rig *query_rig_shard(struct query_rig *rig, uint32_t shard)
{
    CHECK(shard < rig->shard_count);
    return &rig->shards[shard];
}

void query_rig_stop_at_place(struct query_rig *rig, struct bytes *place)
{
    rig->place = place;
}

void query_rig_without(const char *rule)
{
    char spec[FAULT_NAME_MAX + sizeof ":broken:1"] = "";

    if (rule != NULL)
        (void)snprintf(spec, sizeof spec, "%s:broken:1", rule);
    must(fault_arm(spec));
}

void query_rig_record_no_removals(struct query_rig *rig)
{
    rig->records_no_removals = true;
}

void query_rig_delete_locally(struct query_rig *rig, bool is_local)
{
    rig->deletes_locally = is_local;
}

/* ---- Writes -------------------------------------------------------------------------------- */

/* Add a row to the block of its shard, and its fields to the schema. */
static void add_row(struct query_rig *rig, struct block_builder **builders, struct slice database,
                    const struct line *line)
{
    char key[KEY_SIZE_MAX], table[KEY_SIZE_MAX];
    size_t size = key_write(database, line->table, line->tags, line->tag_count, key, sizeof key);
    struct slice table_key = {table, key_write_table(database, line->table, table, sizeof table)};
    uint64_t hash = key_hash(key, size);
    struct block_builder *builder = builders[key_shard(hash, rig->shard_count)];
    uint32_t series;

    CHECK(size > 0 && line->has_time);
    must(block_builder_series(builder, key, size, table_key.size, hash, BLOCK_ID_NONE, &series));
    must(block_builder_row(builder, series, line->time_ns));
    for (uint32_t i = 0; i < line->field_count; i++) {
        const struct line_field *field = &line->fields[i];
        struct slice name = field->name;

        if (schema_map_find(&rig->map, table_key, name) == 0)
            must(schema_map_add(&rig->map, table_key, name, field->type));
        CHECK(schema_map_find(&rig->map, table_key, name) == field->type);
        must(field->type == FIELD_STRING
                 ? block_builder_string(builder, name.data, name.size, field->text.data,
                                        field->text.size)
                 : block_builder_value(builder, name.data, name.size, field->type, field->bits));
    }
}

static void apply_block(struct query_rig *rig, uint32_t shard, struct block_builder *builder)
{
    struct entry_header header = {.kind = ENTRY_BLOCK, .shard = shard};
    enum store_outcome outcome;
    struct buf *entry;
    bool duplicate;

    must(block_builder_finish(builder, sizeof header, &entry, NULL));
    header.size = entry->size;
    entry_stamp(&header);
    memcpy(entry->bytes, &header, sizeof header);
    must(store_admit(rig->shards[shard].store, entry, rig->shard_count, &duplicate));
    must(store_rig_apply(&rig->shards[shard], entry, &outcome));
    CHECK(outcome == STORE_APPLIED);
}

static struct line row; /* Too large for the stack of a sanitized build. */

static void begin_blocks(const struct query_rig *rig, struct block_builder **builders)
{
    for (uint32_t i = 0; i < rig->shard_count; i++)
        must(block_builder_new(&builders[i]));
}

static void end_blocks(struct query_rig *rig, struct block_builder **builders)
{
    for (uint32_t i = 0; i < rig->shard_count; i++) {
        if (block_builder_rows(builders[i]) > 0)
            apply_block(rig, i, builders[i]);
        block_builder_free(builders[i]);
    }
}

enum { FEW_FIELDS = 16 };

static void serve_write(struct query_rig *rig, struct job_env *env)
{
    struct job_write *write = &env->write;
    struct reader rows = reader_on(write->rows.bytes.data, write->rows.bytes.size);
    struct block_builder *builders[SHARDS_MAX] = {0};
    struct slice head = {0};
    uint32_t values = 0;
    enum err err;

    begin_blocks(rig, builders);
    write->stored = write->rejected = 0;
    while ((err = job_rows_next(&rows, &head, &row)) != ERR_END) {
        /* A block limits the fields of a table, which only rows of many fields can exceed. */
        values += err == ERR_OK && row.field_count > FEW_FIELDS ? row.field_count : 0;
        if (values > FIELD_COUNT_MAX / 2) {
            end_blocks(rig, builders);
            begin_blocks(rig, builders);
            values = row.field_count;
        }
        if (err == ERR_OK)
            add_row(rig, builders, slice_from_text(write->database), &row);
        else
            err_save(&write->rejection, err);
        *(err == ERR_OK ? &write->stored : &write->rejected) += 1;
    }
    end_blocks(rig, builders);
    env->taken += write->rows.bytes.size;
    job_rows_clear(&write->rows);
}

void query_rig_write(struct query_rig *rig, const char *database, struct slice lines)
{
    struct slice name = {database, strlen(database)};
    struct block_builder *builders[SHARDS_MAX] = {0};
    struct line_parser parser;
    enum err err;

    must(schema_map_add_database(&rig->map, name));
    begin_blocks(rig, builders);
    line_parser_init(&parser, 1);
    line_parser_feed(&parser, lines.data, lines.size, 0);
    while ((err = line_parser_next(&parser, &row)) != ERR_END) {
        must(err);
        for (uint32_t i = 0; i < row.field_count; i++) {
            if (row.fields[i].type == FIELD_FLOAT && row.fields[i].bits == float_to_bits(-999.25))
                row.fields[i].bits = MARKER_BITS;
            if (row.fields[i].type == FIELD_FLOAT && row.fields[i].bits == float_to_bits(-999.5))
                row.fields[i].bits = UINT64_C(0x7ff8000000000000);
        }
        add_row(rig, builders, name, &row);
    }
    line_parser_fini(&parser);
    end_blocks(rig, builders);
}

void query_rig_seal(struct query_rig *rig)
{
    for (uint32_t i = 0; i < rig->shard_count; i++)
        must(store_rig_seal(&rig->shards[i]));
}

void query_rig_retain(struct query_rig *rig, const char *database, uint64_t retention_ns,
                      uint64_t retention_bytes)
{
    must(schema_map_set_database(&rig->map, slice_from_text(database),
                                 &(struct schema_database){.retention_ns = retention_ns,
                                                           .retention_bytes = retention_bytes}));
}

void query_rig_cut(struct query_rig *rig, uint32_t shard, const char *database, int64_t cutoff_ns,
                   bool reopens)
{
    struct seal_database command = {slice_from_text(database), SEAL_WINDOW_MIN_NS, cutoff_ns, 0,
                                    reopens ? SEAL_REOPENS : 0};
    struct bytes losses = {0};
    enum store_outcome outcome;
    struct buf *entry;

    store_marks_list_losses(rig->shards[shard].store, &command, !reopens, &losses);
    entry = seal_order_entry(shard, rig->shards[shard].log_count,
                             &(struct seal_content){.databases = &command,
                                                    .database_count = 1,
                                                    .losses = bytes_slice(&losses)});
    bytes_fini(&losses);
    CHECK(entry != NULL);
    must(store_rig_apply(&rig->shards[shard], entry, &outcome));
}

void query_rig_mark(struct query_rig *rig, const struct mark *mark)
{
    struct mark_request request = {.op = MARK_SET, .mark = *mark};
    enum store_outcome outcome;

    for (; request.shard < rig->shard_count; request.shard++)
        must(store_rig_apply(&rig->shards[request.shard], mark_request_entry(&request, 1),
                             &outcome));
}

uint64_t query_rig_entries(const struct query_rig *rig)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < rig->shard_count; i++)
        count += rig->shards[i].log_count;
    return count;
}

uint32_t query_rig_marks(const struct query_rig *rig)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < rig->shard_count; i++) {
        const struct marks *marks = store_marks(rig->shards[i].store);

        for (uint32_t at = 0; at < marks->count; at++)
            count += marks->items[at].mark.key.kind != MARK_HORIZON;
    }
    return count;
}

/* ---- JOB_REQUEST ----------------------------------------------------------------------------- */

static enum err take_batch(void *into, const struct columns *batch)
{
    struct columns decoded = {0};
    struct bytes sent = {0};
    enum err err;

    columns_encode(batch, &sent);
    must(columns_decode(sent.data, sent.size, &decoded));
    err = columns_append(into, &decoded);
    columns_fini(&decoded);
    bytes_fini(&sent);
    return err;
}

static enum err merge_aggregate(const struct snapshot *shard, const struct query *query,
                                struct aggregate *total)
{
    struct aggregate *part;
    struct bytes sent = {0};
    enum err err;

    must(aggregate_new(query, limits.memory_bytes, &part));
    err = scan_aggregate(shard, query, &limits, part);
    if (err == ERR_OK) {
        aggregate_encode(part, &sent);
        err = aggregate_merge(total, sent.data, sent.size);
    }
    aggregate_free(part);
    bytes_fini(&sent);
    return err;
}

static enum err scan_shard(const struct snapshot *shard, const struct query *query,
                           struct job_request *request)
{
    if (query->about == QUERY_DATABASES)
        return scan_databases(shard, &limits, NULL, false, take_batch, &request->columns);
    if (query->about == QUERY_TABLES && query->changes.on)
        return scan_changes_tables(shard, query, &limits, take_batch, &request->columns);
    if (query->about != QUERY_ROWS)
        return scan_labels(shard, query, &limits, take_batch, &request->columns);
    if (query->range.on)
        return scan_range(shard, query, &limits, take_batch, &request->columns);
    if (query->functions.size > 0)
        return scan_summary(shard, query, &limits, take_batch, &request->columns);
    if (query->row_set)
        return scan_row_set(shard, query, &limits, take_batch, &request->columns, &request->next);
    if (query->slice.on)
        return scan_slice(shard, query, &limits, &request->columns, &request->next);
    return scan_page(shard, query, &limits, take_batch, &request->columns, &request->next);
}

static enum err scan_shards(struct query_rig *rig, const struct query *query,
                            struct job_request *request)
{
    struct aggregate *total = NULL;
    enum err err = ERR_OK;

    if (query->agg != QUERY_RAW)
        err = aggregate_new(query, limits.memory_bytes, &total);
    for (uint32_t i = 0; i < rig->shard_count && err == ERR_OK; i++) {
        struct snapshot *shard;

        if (query->page.on && query->page.shard != i)
            continue;
        shard = store_snapshot(rig->shards[i].store, query);
        CHECK(shard != NULL);
        err = scan_load(shard, query, &limits);
        if (err == ERR_OK)
            err = total != NULL ? merge_aggregate(shard, query, total)
                                : scan_shard(shard, query, request);
        snapshot_free(shard);
    }
    if (err == ERR_OK && total != NULL)
        err = aggregate_finish(total, &request->columns);
    else if (query->limit > 0 && !query->slice.on && request->columns.rows > query->limit)
        request->columns.rows =
            (uint32_t)query->limit; /* Each shard has applied it to its own rows. */
    aggregate_free(total);
    return err;
}

static enum err serve_request(struct query_rig *rig, struct job_env *env,
                              struct job_request *request)
{
    struct message_query received;
    struct bytes sent = {0};
    enum err err;

    job_request_clear(env, request);
    request->query.consistency = QUERY_LINEARIZABLE;
    message_put_query(&request->query, 0, 0, &sent);
    must(message_get_query(sent.data, sent.size, &received));
    /* A node would refuse these. */
    CHECK(received.query.from_ns < received.query.to_ns);
    must(query_check_tail(&received.query));
    err = scan_shards(rig, &received.query, request);
    if (received.query.changes.on)
        request->state.applied_index =
            store_applied_index(rig->shards[received.query.page.shard].store);
    message_query_fini(&received);
    bytes_fini(&sent);
    if (err == ERR_OK)
        err = job_memory_charge(&env->memory, columns_bytes(&request->columns), "the result");
    if (err == ERR_OK)
        request->charged = columns_bytes(&request->columns);
    else
        job_request_clear(env, request);
    err_save(&request->outcome, err);
    return err == ERR_LIMIT ? ERR_OK : err; /* The job may retry with a smaller request. */
}

/* ---- JOB_LOOKUP and JOB_COMMAND -------------------------------------------------------------- */

static void serve_look(struct query_rig *rig, struct view *view, const struct job_lookup *look)
{
    CHECK(rig->map.database_count <= DATABASES_MAX);
    for (uint32_t i = 0; i < rig->map.database_count; i++) {
        const char *name = rig->map.databases[i].name;
        uint64_t retention_ns = rig->map.databases[i].retention_ns;

        view->databases[i].info = (struct message_database_info){
            .name = slice_from_text(name),
            .retention_ns = retention_ns,
            .retention_bytes = rig->map.databases[i].retention_bytes,
            .window_ns = (uint64_t)schema_map_window_ns(retention_ns)};
    }
    view->schema = (struct job_schema){.databases = view->databases,
                                       .database_count = rig->map.database_count};
    bytes_clear(&view->rollups);
    if (look->rollups)
        bytes_put(&view->rollups, rig->rollups.data, rig->rollups.size);
    view->schema.rollups = bytes_slice(&view->rollups);
    table_list_unref(view->tables);
    view->tables = NULL;
    if (look->database != NULL) {
        struct metric_index index = {0};

        must(look->metrics.size > 0 ? metric_index_list(&index, &rig->map, look, &view->tables)
                                    : table_list_new(&rig->map, look, &view->tables));
        metric_index_fini(&index);
        table_list_show(view->tables, &view->schema);
    }
}

/* As a leader does before it acknowledges a delete: retire the series that have no rows left. */
static void retire_empty_series(struct store_rig *shard)
{
    while (store_sweep_index(shard->store) < shard->log_count) {
        enum store_outcome outcome;
        struct sweep_job *job;
        struct buf *entry;
        enum err err;

        must(store_sweep_begin(shard->store, &job));
        if (job != NULL) {
            while ((err = store_sweep_run(job, SWEEP_STEP_NS)) == ERR_TIMEOUT)
                continue;
            must(err);
            store_sweep_done(shard->store, job, false);
        }
        must(store_sweep_command(shard->store, &entry));
        if (entry != NULL)
            must(store_rig_apply(shard, entry, &outcome));
        CHECK(job != NULL || entry != NULL);
    }
}

static void apply_delete(struct store_rig *shard, struct slice tombstone,
                         struct seal_delete deletion)
{
    struct buf *entry =
        seal_order_entry(shard->options.shard, shard->log_count,
                         &(struct seal_content){.tombstone = tombstone, .deletion = deletion});
    struct store_removal *removal;
    enum store_outcome outcome;
    uint64_t pending;

    CHECK(entry != NULL);
    removal = store_removal_prepare(shard->store, entry);
    must(store_rig_apply(shard, entry, &outcome));
    if (removal != NULL)
        must(store_removal_run(removal, &limits));
    pending = store_removal_pending(shard->store);
    if (pending != 0)
        must(store_rig_apply(shard, store_removal_entry(shard->store, pending, removal), &outcome));
    store_removal_free(removal);
    retire_empty_series(shard);
}

static void serve_delete(struct query_rig *rig, struct job_command *command)
{
    struct seal_delete deletion = {.on = !rig->records_no_removals};
    struct tombstone tombstone;

    CHECK(command->change == NULL);
    must(keyed_rows_get(command->tombstone, &tombstone, &(struct reader){0}));
    if (deletion.on) {
        deletion.flags = (tombstone_is_pruning(&tombstone) ? REMOVAL_PRUNING : 0) |
                         (rig->deletes_locally ? REMOVAL_LOCAL : 0);
        deletion.time_ns = rig->now_ns;
    }
    for (uint32_t i = 0; i < rig->shard_count; i++) {
        struct bytes resolved = {0};

        if (tombstone.rows.size > 0 && tombstone.shard != i)
            continue;
        if (!keyed_rows_is(command->tombstone))
            apply_delete(&rig->shards[i], command->tombstone, deletion);
        else if (store_keyed_resolve(rig->shards[i].store, command->tombstone, &resolved) == ERR_OK)
            apply_delete(&rig->shards[i], bytes_slice(&resolved), deletion);
        bytes_fini(&resolved);
    }
    if (tombstone_frees_types(&tombstone))
        schema_map_forget_deleted(&rig->map, &tombstone);
    command->outcome.code = ERR_OK;
}

static void serve_mark(struct query_rig *rig, struct slice message, struct bytes *out)
{
    struct mark_request request;
    const struct mark_key *wanted = &request.mark.key;
    struct store_rig *shard;
    const struct marks *marks;
    enum marks_verdict verdict = MARKS_SAME;
    enum store_outcome outcome;

    must(mark_request_get(message.data, message.size, &request));
    shard = &rig->shards[request.shard];
    marks = store_marks(shard->store);
    if (request.op != MARK_GET && request.op != MARK_LIST && request.op != MARK_REPORT)
        verdict = marks_check_request(marks, &request, store_applied_index(shard->store));
    CHECK(verdict != MARKS_FULL && verdict != MARKS_AHEAD);
    if (verdict == MARKS_CHANGE)
        must(store_rig_apply(shard, mark_request_entry(&request, 1), &outcome));
    mark_request_put_response(
        &(struct mark_response){
            .applied_index = store_applied_index(shard->store),
            .cutoff_ns = store_database_cutoff(shard->store, request.mark.key.database).before_ns,
            .conflict = verdict == MARKS_CONFLICT},
        out);
    for (uint32_t i = 0; i < marks->count; i++) {
        const struct mark *mark = &marks->items[i].mark;
        struct mark_item item = {.mark = *mark};
        bool live;

        item.backlog = store_marks_backlog(shard->store, mark, &live);
        item.backlog.expires_ms = MARK_NEVER;
        if (request.op == MARK_LIST ? mark->key.kind == wanted->kind &&
                                          (wanted->database.size == 0 ||
                                           slice_equal(mark->key.database, wanted->database))
                                    : mark_key_compare(&mark->key, wanted) == 0)
            mark_request_put_item(&item, out);
    }
}

void query_rig_register(struct query_rig *rig, const char *database, const char *name,
                        struct slice state)
{
    struct registry_request request = {.op = REGISTRY_SET,
                                       .database = slice_from_text(database),
                                       .name = slice_from_text(name),
                                       .state = state};
    const struct registry_uplink *old =
        registry_find_uplink(&rig->registry, request.database, request.name);

    request.version = old != NULL ? old->version : 0;
    must(registry_set_uplink(&rig->registry, &request, request.version + 1));
}

static void serve_registry(const struct query_rig *rig, struct slice message, struct bytes *out)
{
    struct registry_request request;
    const struct registry_uplink *uplink;

    must(registry_wire_get_request(message, &request));
    CHECK(request.op == REGISTRY_GET);
    uplink = registry_find_uplink(&rig->registry, request.database, request.name);
    registry_wire_put_view(
        &(struct registry_view){.version = uplink != NULL ? uplink->version : 0,
                                .state = uplink != NULL ? uplink->state : slice_from_text("")},
        out);
}

static void serve_command(struct query_rig *rig, struct view *view, struct job_command *command)
{
    struct rollup_change change;

    bytes_clear(&view->response);
    command->outcome.code = ERR_OK;
    if (command->frame == FRAME_MARK) {
        serve_mark(rig, command->message, &view->response);
    } else if (command->frame == FRAME_REGISTRY) {
        serve_registry(rig, command->message, &view->response);
    } else if (command->frame == FRAME_ROLLUP) {
        must(rollup_list_get_change(command->message, &change));
        err_save(&command->outcome,
                 rollup_list_apply(&rig->rollups,
                                   rollup_list_version(bytes_slice(&rig->rollups)) + 1, &change));
    } else {
        serve_delete(rig, command);
    }
    command->response = bytes_slice(&view->response);
}

static enum err serve(struct query_rig *rig, struct view *view, struct job_env *env,
                      enum job_next request)
{
    enum err err = ERR_OK;

    if (request == JOB_LOOKUP)
        serve_look(rig, view, &env->lookup);
    if (request == JOB_COMMAND)
        serve_command(rig, view, &env->command);
    if (request == JOB_WRITE)
        serve_write(rig, env);
    for (uint32_t i = 0; request == JOB_REQUEST && i < env->request_count && err == ERR_OK; i++)
        err = serve_request(rig, env, &env->requests[i]);
    return err;
}

enum err query_rig_run_with(struct query_rig *rig, struct job *job, int64_t now_ns,
                            query_rig_hook hook, void *ctx, struct bytes *out)
{
    struct view view = {0};
    struct job_env env = {.now_ns = now_ns,
                          .shards = rig->shard_count,
                          .level = LEVEL,
                          .replicas = 1,
                          .memory.limit = MEMORY_BYTES,
                          .schema = &view.schema};
    enum job_next next = JOB_MORE;
    enum err err = ERR_OK;

    rig->now_ns = now_ns;
    while (next != JOB_DONE && err == ERR_OK && (err = job->step(job, &env, &next)) == ERR_OK) {
        if (hook != NULL && next != JOB_MORE && next != JOB_DONE)
            err = hook(ctx, &env, next);
        if (err == ERR_OK)
            err = serve(rig, &view, &env, next);
        if (err != ERR_OK && job->fail != NULL)
            err = job->fail(job, &env, err);
        if (env.place_size > 0 && rig->place != NULL) {
            CHECK(next == JOB_MORE && job_is_full(&env));
            env.out.size -= env.place_size;
            bytes_clear(rig->place);
            bytes_put(rig->place, env.out.data + env.out.size, env.place_size);
            next = JOB_DONE;
        }
        if (next == JOB_DONE || job_is_full(&env)) {
            bytes_put(out, env.out.data, env.out.size);
            env.taken += env.out.size;
            bytes_clear(&env.out);
        }
    }
    job->free(job, &env);
    CHECK(env.memory.used == 0 && !env.out.failed && !out->failed);
    bytes_fini(&env.out);
    job_rows_fini(&env.write.rows);
    table_list_unref(view.tables);
    bytes_fini(&view.rollups);
    bytes_fini(&view.response);
    return err;
}

enum err query_rig_run(struct query_rig *rig, struct job *job, int64_t now_ns, struct bytes *out)
{
    return query_rig_run_with(rig, job, now_ns, NULL, NULL, out);
}

const char *query_rig_trim_floats(struct bytes *json)
{
    char *to = (char *)json->data;

    for (const char *from = to; (*to = *from) != '\0'; to++) {
        from++;
        if (from[0] == '.' && from[1] == '0' && from[2] != '\0' && strchr(",]\n", from[2]) != NULL)
            from += 2;
    }
    return (const char *)json->data;
}
