#include "node/rollups/compute/influxql_centers.h"

#include <stdio.h>

#include "client/common/protocol/explain.h"
#include "client/common/protocol/frame.h"
#include "node/rollups/compute/influxql_remedy.h"
#include "storage/text/quote.h"

/* A row of EXPLAIN. */
struct influxql_center {
    struct influxql_center *next; /* Owned. */
    char name[MARK_NAME_MAX + 1], into[NAME_SIZE_MAX + 1], tag[REGISTRY_TAG_MAX + 1];
    const char *keeps;
    int64_t cutoff_ns, guarded_ns;
    char command[]; /* Empty if the center keeps nothing, or if there can be no command. */
};

static const struct job_database *examined_policy(const struct influxql_centers *centers)
{
    return &centers->findings->with->site->databases[centers->policy];
}

static bool names_policy(const struct influxql_centers *centers)
{
    const struct influxql_job *with = centers->findings->with;
    const struct influxql_source *source = with->statement->clauses.sources;
    const struct job_database *policy = examined_policy(centers);
    struct slice database = slice_from_text(with->statement->database);

    if (with->statement->kind == INFLUXQL_DROP_DATABASE)
        return influxql_site_holds(with->site, database, policy);
    if (with->statement->kind == INFLUXQL_DROP_POLICY)
        return policy ==
               influxql_site_named(with->site, database, slice_from_text(with->statement->name));
    while (source != NULL && source->next != NULL && !influxql_remedy_covers(with, source, policy))
        source = source->next;
    return influxql_remedy_covers(with, source, policy);
}

/* ---- One uplink ---------------------------------------------------------------------------- */

/* `advice` follows the sentence if there is no command, and is otherwise empty. */
static void tell_what_is_kept(const struct influxql_centers *centers,
                              const struct influxql_remedy *remedy, const char *advice)
{
    const struct influxql_reader *uplink = &centers->unread->readers[centers->reader];
    struct influxql_finding finding = {INFLUXQL_LEAVES_ALL, MARK_UPLINK, uplink->name,
                                       remedy->policy->info.name.data, 0};
    struct quote name = quote(slice_from_text(uplink->name));
    struct quote to = quote(slice_from_text(influxql_findings_target(uplink)));
    const char *joint = advice[0] != '\0' ? "; " : "";

    if (!uplink->is_reached) {
        influxql_findings_add(
            centers->findings, &finding,
            "uplink \"%s\" %s, so the center keeps all of these rows%s%s", name.text,
            centers->from != NULL ? "ignores deletes" : "does not forward a drop", joint, advice);
    } else if (remedy->where.from_ns >= remedy->where.to_ns) {
        finding.effect = INFLUXQL_CHANGES;
        influxql_findings_add(centers->findings, &finding,
                              "uplink \"%s\" forwards this delete to %s; the center keeps only "
                              "rows that this site lacks or has with other values",
                              name.text, to.text);
    } else {
        finding.effect = INFLUXQL_LEAVES_OLDER;
        influxql_findings_add(centers->findings, &finding,
                              "uplink \"%s\" forwards this delete to %s, but the center keeps any "
                              "rows before %s that this site no longer has%s%s",
                              name.text, to.text, quote_time(remedy->where.to_ns).text, joint,
                              advice);
    }
}

/* A warning has a limit, and a command that was cut would delete too much. */
static void warn_of_command(const struct influxql_centers *centers, struct slice command)
{
    const struct influxql_reader *uplink = &centers->unread->readers[centers->reader];
    struct influxql_finding finding = {
        uplink->is_reached ? INFLUXQL_LEAVES_OLDER : INFLUXQL_LEAVES_ALL, MARK_UPLINK, uplink->name,
        examined_policy(centers)->info.name.data, 0};
    struct quote name = quote(slice_from_text(uplink->name));

    if (sizeof EXPLAIN_REMEDY + strlen(name.text) + command.size <= ERR_DETAIL_MAX)
        influxql_findings_add(centers->findings, &finding, EXPLAIN_REMEDY, name.text,
                              (int)command.size, command.data);
    else
        influxql_findings_add(centers->findings, &finding,
                              "the command for the center of uplink \"%s\" is too long for a "
                              "warning: %s",
                              name.text,
                              centers->from != NULL
                                  ? "EXPLAIN of this statement prints it, even now"
                                  : "delete its rows there, with the site's tag as a condition");
}

static void keep_for_explain(struct influxql_centers *centers, const struct influxql_remedy *remedy,
                             struct slice command)
{
    const struct influxql_reader *uplink = &centers->unread->readers[centers->reader];
    const struct uplink_destination *to = remedy->destination;
    struct influxql_center *row = job_memory_take(&remedy->with->env->memory, 1,
                                                  sizeof *row + command.size + 1, "the command");

    if (row == NULL) {
        influxql_centers_fail(centers);
        return;
    }
    memcpy(row->name, uplink->name, sizeof row->name);
    memcpy(row->into, to->into.data, to->into.size);
    memcpy(row->tag, to->tag.data, to->tag.size);
    memcpy(row->command, command.data, command.size);
    row->keeps = !uplink->is_reached                           ? "all"
                 : remedy->where.from_ns < remedy->where.to_ns ? "older"
                                                               : "none";
    row->cutoff_ns = centers->unread->cutoff_ns;
    row->guarded_ns = to->guarded_ns;
    *(centers->last != NULL ? &centers->last->next : &centers->first) = row;
    centers->last = row;
}

/* `to` is NULL if the destination is not known. */
static void report_uplink(struct influxql_centers *centers, const struct uplink_destination *to)
{
    const struct influxql_reader *uplink = &centers->unread->readers[centers->reader];
    struct influxql_remedy remedy = {centers->findings->with,
                                     examined_policy(centers),
                                     centers->from,
                                     {.from_ns = INT64_MIN, .to_ns = INT64_MAX},
                                     to};
    int64_t held_ns = centers->unread->cutoff_ns;
    struct bytes command = {0};
    struct err_note why;
    bool has_command;

    if (centers->where != NULL)
        remedy.where = *centers->where;
    if (to != NULL && to->guarded_ns > held_ns)
        held_ns = to->guarded_ns;
    if (uplink->is_reached && held_ns < remedy.where.to_ns)
        remedy.where.to_ns = held_ns;
    err_save(&why, to != NULL
                       ? influxql_remedy_put(&remedy, &command)
                       : err_set(ERR_NOT_FOUND, "repeat the delete there, with the site's tag as a "
                                                "condition"));
    has_command = why.code == ERR_OK && remedy.where.from_ns < remedy.where.to_ns;
    if (why.code != ERR_END)
        tell_what_is_kept(centers, &remedy, why.code != ERR_OK ? why.detail : "");
    if (to != NULL && why.code == ERR_OK && remedy.with->statement->explains)
        keep_for_explain(centers, &remedy,
                         has_command ? bytes_text(&command) : slice_from_text(""));
    else if (has_command)
        warn_of_command(centers, bytes_text(&command));
    bytes_fini(&command);
}

static enum job_next request_destination(struct influxql_centers *centers)
{
    char name[REGISTRY_NAME_MAX + 1];
    struct registry_request request = {.op = REGISTRY_GET,
                                       .database = examined_policy(centers)->info.name};

    (void)snprintf(name, sizeof name, "%.200s" UPLINK_DESTINATION_SUFFIX,
                   centers->unread->readers[centers->reader].name);
    request.name = slice_from_text(name);
    bytes_clear(&centers->message);
    registry_wire_put_request(&request, &centers->message);
    centers->findings->with->env->command =
        (struct job_command){.frame = FRAME_REGISTRY,
                             .message = bytes_slice(&centers->message),
                             .database = request.database};
    centers->state = CENTERS_READING;
    return JOB_COMMAND;
}

static void take_destination(struct influxql_centers *centers)
{
    const struct job_command *command = &centers->findings->with->env->command;
    struct uplink_destination to;
    struct registry_view view;
    bool is_known = command->outcome.code == ERR_OK &&
                    registry_wire_get_view(command->response, &view) == ERR_OK &&
                    uplink_destination_get(view.state, &to) == ERR_OK;

    report_uplink(centers, is_known ? &to : NULL);
}

/* ---- Steps --------------------------------------------------------------------------------- */

static void begin_listing(struct influxql_centers *centers)
{
    const struct influxql_job *with = centers->findings->with;

    influxql_unread_fini(centers->unread, with->env);
    centers->unread->scope =
        (struct influxql_unread_scope){.with = with,
                                       .policy = examined_policy(centers)->info.name.data,
                                       .kind = MARK_UPLINK,
                                       .is_delete = centers->from != NULL,
                                       .only_lists = true};
    centers->reader = 0;
    centers->state = CENTERS_LISTING;
}

enum job_next influxql_centers_step(struct influxql_centers *centers)
{
    const struct influxql_site *site = centers->findings->with->site;
    enum job_next next = JOB_DONE;

    while (centers->state == CENTERS_IDLE && centers->policy < site->count) {
        if (names_policy(centers))
            begin_listing(centers);
        else
            centers->policy++;
    }
    if (centers->policy >= site->count)
        return JOB_DONE;
    if (centers->state == CENTERS_READING) {
        take_destination(centers);
        centers->reader++;
    } else if (influxql_unread_step(centers->unread, &next) != ERR_OK) {
        influxql_centers_fail(centers);
    }
    if (centers->policy >= site->count)
        return JOB_DONE;
    if (next != JOB_DONE)
        return next;
    if (centers->reader < centers->unread->count)
        return request_destination(centers);
    centers->state = CENTERS_IDLE;
    centers->policy++;
    return JOB_MORE;
}

void influxql_centers_fail(struct influxql_centers *centers)
{
    struct influxql_finding finding = {INFLUXQL_UNKNOWN, MARK_UPLINK, "", "", 0};

    influxql_findings_add(centers->findings, &finding,
                          "failed to check which rows the centers of uplinks keep: %s",
                          err_detail());
    centers->policy = UINT32_MAX;
}

/* ---- EXPLAIN ------------------------------------------------------------------------------- */

static struct influxql_cell bound_cell(int64_t time_ns)
{
    return (struct influxql_cell){.type = time_ns != INT64_MIN ? INFLUXQL_CELL_TIME
                                                               : INFLUXQL_CELL_NULL,
                                  .bits = (uint64_t)time_ns};
}

static void drop_first(struct influxql_centers *centers, struct job_env *env)
{
    struct influxql_center *row = centers->first;

    centers->first = row->next;
    job_memory_free(&env->memory, row);
}

enum job_next influxql_centers_show(struct influxql_centers *centers)
{
    static const char *const columns[] = {"into",    "tag",     "keeps", "cutoff",
                                          "guarded", "command", NULL};
    const struct influxql_center *row = centers->first;
    const struct influxql_job *with;

    if (row == NULL)
        return JOB_DONE;
    with = centers->findings->with;
    influxql_response_series(
        with->response, &(struct influxql_series){.name = slice_from_text(EXPLAIN_CENTERS),
                                                  .tags = &(struct tag){slice_from_text("uplink"),
                                                                        slice_from_text(row->name)},
                                                  .tag_count = 1,
                                                  .columns = columns});
    influxql_response_row(
        with->response,
        (struct influxql_cell[]){influxql_response_text(slice_from_text(row->into)),
                                 influxql_response_text(slice_from_text(row->tag)),
                                 influxql_response_text(slice_from_text(row->keeps)),
                                 bound_cell(row->cutoff_ns), bound_cell(row->guarded_ns),
                                 influxql_response_text(slice_from_text(row->command))});
    drop_first(centers, with->env);
    return JOB_MORE;
}

void influxql_centers_fini(struct influxql_centers *centers, struct job_env *env)
{
    while (centers->first != NULL)
        drop_first(centers, env);
    bytes_fini(&centers->message);
}
