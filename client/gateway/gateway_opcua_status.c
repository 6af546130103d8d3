#include "client/gateway/gateway_opcua_status.h"

#include <limits.h>
#include <math.h>
#include <unistd.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

#define TABLE "opcua_servers"
/* No server's clock is further off, and more would overflow. */
#define OFFSET_MAX_S (INT64_C(10000) * 366 * 86400)

enum { TIMEOUT_MS = 2000, RECALL_TIMEOUT_MS = 5000 };

static void add_text(struct line *row, const char *name, const char *text)
{
    row->fields[row->field_count++] = (struct line_field){
        .name = slice_from_text(name), .type = FIELD_STRING, .text = slice_from_text(text)};
}

static void add_count(struct line *row, const char *name, uint64_t count)
{
    row->fields[row->field_count++] =
        (struct line_field){.name = slice_from_text(name), .type = FIELD_INT, .bits = count};
}

void gateway_opcua_status_write(struct gateway_feed *feed,
                                const struct gateway_opcua_status *status, int64_t now_ns)
{
    const struct opcua_server *server = status->server;
    struct line row = {.table = slice_from_text(TABLE),
                       .tags = {{slice_from_text("server"), slice_from_text(server->name)}},
                       .tag_count = 1,
                       .has_time = true,
                       .time_ns = now_ns};
    char machine[HOST_NAME_MAX + 1] = "";

    (void)gethostname(machine, sizeof machine - 1);
    add_text(&row, "state", status->state);
    add_text(&row, "error", status->error);
    add_text(&row, "machine", machine);
    add_text(&row, "url", server->url);
    add_count(&row, "variables", status->variables);
    add_count(&row, "refused", status->refused);
    add_count(&row, "samples", status->counters[OPCUA_SAMPLES]);
    add_count(&row, "left_out", status->counters[OPCUA_LEFT_OUT]);
    add_count(&row, "overflows", status->counters[OPCUA_OVERFLOWS]);
    add_count(&row, "gaps", status->counters[OPCUA_GAPS]);
    add_count(&row, "queue", status->queue_size);
    add_count(&row, "clock_offset", (uint64_t)status->offset_s);
    if (status->collected_ns != 0)
        add_count(&row, "collected", (uint64_t)status->collected_ns);
    if (status->has_read) {
        add_count(&row, "stopped", status->pause == GATEWAY_OPCUA_RESTART ? (uint64_t)now_ns : 0);
        add_count(&row, "off", status->pause == GATEWAY_OPCUA_OUTAGE ? (uint64_t)now_ns : 0);
    }
    if (gateway_writer_put(feed, &row, GATEWAY_ROW_STATUS) != ERR_OK)
        log_every(10000, LOG_ERROR, "server=%s dropped a status row: %s", server->name,
                  err_detail());
}

/* Query the rows of one server. `ret_result` is NULL if there are none. */
static enum err query_rows(const struct local_site *site, const struct opcua_server *server,
                           struct millrace_query query, struct millrace_result **ret_result)
{
    struct millrace_options options = {.database = server->database, .timeout_ms = TIMEOUT_MS};
    struct millrace_condition where = {.tag = "server", .value = server->name};
    struct millrace *client = NULL;
    struct err_note outcome;
    enum err err = local_site_open(site, &options, &client);

    *ret_result = NULL;
    query.where = &where;
    query.where_count = 1;
    if (err == ERR_OK)
        err = (enum err)millrace_query(client, &query, ret_result);
    err_save(&outcome, err == ERR_NOT_FOUND ? ERR_OK : err);
    (void)millrace_close(client);
    return err_restore(&outcome);
}

/* The last integer of a field, or else `missing`. `result` may be NULL. */
static int64_t field_of(const struct millrace_result *result, const char *name, int64_t missing)
{
    for (size_t row = 0; result != NULL && row < millrace_result_rows(result); row++) {
        for (size_t column = 0; column < millrace_result_columns(result); column++) {
            struct millrace_value value;

            if (millrace_result_get(result, row, column, &value) &&
                value.type == MILLRACE_INT_TYPE && strcmp(value.name, name) == 0)
                return value.as.i;
        }
    }
    return missing;
}

/* A release before 0.13.0 does not record that it stops. If it has just collected, it is being
 * upgraded. */
static enum gateway_opcua_pause pause_of(const struct millrace_result *result, int64_t collected_ns,
                                         int64_t now_ns)
{
    int64_t recent_ns = now_ns - GATEWAY_OPCUA_RESTART_MAX_S * NS_PER_S;
    bool is_older = field_of(result, "stopped", -1) < 0;

    if (field_of(result, "off", 0) > recent_ns)
        return GATEWAY_OPCUA_OUTAGE;
    if (field_of(result, "stopped", collected_ns) > recent_ns)
        return GATEWAY_OPCUA_RESTART;
    return is_older || collected_ns == 0 || collected_ns > recent_ns ? GATEWAY_OPCUA_UNEXPLAINED
                                                                     : GATEWAY_OPCUA_FAULT;
}

enum err gateway_opcua_status_read(const struct local_site *site, int64_t now_ns,
                                   struct gateway_opcua_status *status)
{
    static const char *const fields[] = {"collected", "clock_offset", "stopped", "off"};
    struct millrace_query query = {.table = TABLE,
                                   .fields = fields,
                                   .field_count = sizeof fields / sizeof *fields,
                                   .agg = "last",
                                   .timeout_ms = TIMEOUT_MS};
    struct millrace_result *result;
    enum err err = query_rows(site, status->server, query, &result);
    int64_t offset_s = field_of(result, "clock_offset", 0);

    status->collected_ns = max_i64(field_of(result, "collected", 0), 0);
    status->offset_s = offset_s > -OFFSET_MAX_S && offset_s < OFFSET_MAX_S ? offset_s : 0;
    status->pause = pause_of(result, status->collected_ns, now_ns);
    millrace_result_free(result);
    return err;
}

static void take_column(struct opcua_stored_row *row, enum millrace_kind kind,
                        const struct millrace_value *value)
{
    if (kind == MILLRACE_TIME) {
        row->time_ns = value->as.i;
    } else if (kind == MILLRACE_TAG) {
        if (strcmp(value->name, "path") == 0)
            row->path = key_hash(value->as.s.data, value->as.s.size);
    } else if (value->type == MILLRACE_STRING_TYPE) {
        if (strcmp(value->name, "value_string") == 0)
            row->text = key_hash(value->as.s.data, value->as.s.size);
    } else if (strcmp(value->name, "quality") == 0) {
        row->quality = (uint32_t)value->as.u;
    } else if (strcmp(value->name, "value") == 0) {
        row->number = value->as.f;
    } else if (strcmp(value->name, "value_integer") == 0 ||
               strcmp(value->name, "value_unsigned") == 0) {
        row->exact = value->as.u;
    }
}

enum err gateway_opcua_status_recall(const struct local_site *site,
                                     const struct opcua_server *server, struct opcua_stored *stored)
{
    struct millrace_query query = {
        .table = server->table, .last = 1, .timeout_ms = RECALL_TIMEOUT_MS};
    struct millrace_result *result;
    enum err err = query_rows(site, server, query, &result);

    for (size_t at = 0; err == ERR_OK && result != NULL && at < millrace_result_rows(result);
         at++) {
        struct opcua_stored_row row = {.number = NAN};
        struct millrace_value value;

        for (size_t column = 0; column < millrace_result_columns(result); column++) {
            if (millrace_result_get(result, at, column, &value))
                take_column(&row, millrace_result_kind(result, column), &value);
        }
        if (row.time_ns > 0)
            err = opcua_stored_add(stored, row);
    }
    millrace_result_free(result);
    return err;
}
