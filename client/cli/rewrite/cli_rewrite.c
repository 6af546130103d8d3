#include "client/cli/rewrite/cli_rewrite.h"

#include <inttypes.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/data/cli_filter.h"
#include "client/cli/data/cli_typo.h"
#include "client/cli/output/cli_loss.h"
#include "client/cli/output/cli_print.h"
#include "client/cli/rewrite/rewrite_in_place.h"
#include "client/cli/rewrite/rewrite_move.h"
#include "client/cli/rewrite/rewrite_plan.h"
#include "client/lib/client.h"
#include "client/lib/client_policy.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/plural.h"
#include "storage/text/shell_word.h"

static const char rewrite_usage[] =
    "millrace rewrite --table NAME [options] change the tags, names or units of stored rows\n"
    "\n" CLI_CONNECT_HELP "  --table NAME            table to rewrite (required)\n"
    "  --where TAG=VALUE[,...] only series that match all conditions; TAG!=VALUE excludes a value\n"
    "  --if CONDITION          only rows whose field matches: v>1000, ok=false, state!='on'\n"
    "  --field NAME            only this field's values\n"
    "  --from TIME             start of the time range, inclusive (default: unbounded)\n"
    "  --to TIME               end of the time range, exclusive (default: unbounded)\n"
    "  --zone NAME             default time zone: Europe/Berlin, +01:00, local (default: UTC)\n"
    "\n"
    "  --set-tag TAG=VALUE     give the rows this tag (repeatable, as are the next three)\n"
    "  --drop-tag TAG          remove this tag\n"
    "  --rename-field OLD=NEW  move the values to another field\n"
    "  --scale FIELD=FACTOR[,OFFSET]    multiply the values by FACTOR, then add OFFSET\n"
    "  --rename-table NAME     move the rows to another table\n"
    "\n"
    "  --dry-run               check the rows and show what would change, but change nothing\n"
    "  --yes                   do not ask for confirmation; leave rows that are about to expire\n"
    "  --again                 run even if this rewrite was done before, or its copies exist\n"
    "  --replace               replace the values that the new series and fields have\n"
    "  --allow-duplicates      run even if an uplink would leave the old rows at its center\n"
    "  --abandon               alone: give up the site's unfinished rewrite, where it has stopped\n"
    "\n"
    "The command first checks all rows, and refuses if a value would replace another or would not\n"
    "fit its field. It reports the effects on other policies, rollups, alarms and uplinks, and\n"
    "asks for confirmation on a terminal. It then copies, compares, and deletes the old rows.\n"
    "If it is interrupted, repeat it, on any machine. No value is converted twice.\n"
    "\n"
    "TIME  now, -15m, 2026-01-31, 2026-01-31T12:00:00Z, 1700000000s, 1700000000000ms, ...\n"
    "\n"
    "Examples\n"
    "  millrace rewrite --table meter --where id=7 --from 2026-03-01 --set-tag id=9\n"
    "  millrace rewrite --table meter --scale energy=0.001 --rename-field energy=kwh\n"
    "  millrace rewrite --table oven --scale temp=1.8,32 --to 2026-03-08 --dry-run\n"
    "  millrace rewrite --table temperatur --rename-table temperature\n"
    "\n" CLI_EXIT_HELP;

struct rewrite_command {
    struct rewrite_request request;
    struct cli_filter filter;
    bool is_dry, yes, again, allows_duplicates, abandons;
    struct rewrite_job job;
    struct rewrite_readers readers;
    struct bytes text; /* For command_of(). */
};

struct rewrite_time {
    char text[CLI_PRINT_CELL_MAX];
};

static struct rewrite_time time_text(int64_t time_ns)
{
    struct rewrite_time time;

    cli_print_time(time_ns, time.text);
    return time;
}

/* The command line of a rewrite. It is valid until the next call. */
static const char *command_of(struct rewrite_command *command, const struct rewrite_entry *entry)
{
    const struct rewrite_job *job = &command->job;
    struct slice database = entry->storage;

    for (size_t i = 0; i < job->database_count; i++)
        if (slice_is(entry->storage, client_policy_storage(&job->databases[i])))
            database = slice_from_text(job->databases[i].name);
    bytes_clear(&command->text);
    bytes_put_text(&command->text, "millrace rewrite --db");
    shell_word_put(&command->text, database);
    bytes_put_text(&command->text, " --table");
    shell_word_put(&command->text, entry->table);
    bytes_put(&command->text, entry->options.data, entry->options.size);
    bytes_put_u8(&command->text, 0);
    return command->text.failed ? "millrace rewrite" : (const char *)command->text.data;
}

static int report_error(struct rewrite_command *command, enum err err, const char *advice)
{
    int code = cli_failed("rewrite", command->job.m, client_fail(command->job.m, err));

    return cli_error("rewrite", code, "%s", advice);
}

static int report_unchanged(struct rewrite_command *command, enum err err)
{
    return report_error(command, err, "nothing was changed");
}

/* ---- Running ------------------------------------------------------------------------------- */

/* Say what has arrived since the rewrite began, and is therefore as its device has written it. */
static enum err tell_unconverted(struct rewrite_job *job)
{
    struct changes_range range = rewrite_job_range(job, 0);
    int64_t after_ns = job->progress.newest_ns + (job->progress.newest_ns < INT64_MAX);
    uint64_t later = 0, within = job->late_values + job->unmoved;
    enum err err = rewrite_job_count(
        job, rewrite_job_count_query(job, max_i64(range.from_ns, after_ns), range.to_ns), &later);

    if (within > 0)
        cli_error("rewrite", 0,
                  "at least %s written among the converted ones since the rewrite began, before "
                  "%s, and stayed as written. If they have the old unit, have the device send "
                  "them again in the new one",
                  plural_either(within, "value was", "values were").text, time_text(after_ns).text);
    if (later > 0)
        cli_error("rewrite", 0,
                  "a device still writes these fields: %s arrived since the rewrite began, and "
                  "stayed as written. If it has the old unit, correct it, and then rewrite its "
                  "rows with --from %s",
                  plural(later, "later value").text, time_text(after_ns).text);
    return err;
}

static void tell_arrivals(struct rewrite_job *job)
{
    bool is_in_place = rewrite_request_is_in_place(job->request);

    if (is_in_place && tell_unconverted(job) != ERR_OK)
        cli_error("rewrite", 0, "cannot check whether a device still writes: %s", err_detail());
    if (!is_in_place && job->late_values + job->unmoved > 0)
        cli_error("rewrite", 0,
                  "a device still writes under the old name: %s arrived since the rewrite began, "
                  "of which %" PRIu64 " moved too. Correct the device, and then repeat the command "
                  "with --again",
                  plural(job->late_values + job->unmoved, "value").text, job->late_values);
}

/* A move that has left rows is forgotten, so that its repeat checks them again. */
static enum err end_rewrite(struct rewrite_job *job)
{
    struct rewrite_entry entry = job->progress.entry;
    bool is_in_place = rewrite_request_is_in_place(job->request);
    enum err err = rewrite_job_remove_marks(job);

    if (is_in_place && job->progress.newest_ns < entry.to_ns)
        entry.to_ns = job->progress.newest_ns + 1;
    if (err == ERR_OK)
        err = rewrite_record_end(job->m, &job->records, &entry, is_in_place || job->refused == 0,
                                 job->refused == 0 ? "finish" : "stop");
    return err;
}

static enum err change_rows(struct rewrite_job *job, const char *event)
{
    bool is_in_place = rewrite_request_is_in_place(job->request);
    enum err err = rewrite_job_save(job, event);

    cli_progress_start("rewrite", is_in_place ? "values converted" : "values moved", 0);
    if (err == ERR_OK)
        err = is_in_place ? rewrite_in_place(job) : rewrite_move(job);
    cli_progress_stop();
    return err == ERR_OK && !job->is_unsettled ? end_rewrite(job) : err;
}

static int report_lost_place(void)
{
    return cli_error("rewrite", CLI_FAILED,
                     "since this rewrite began, the site was restored or its database dropped, so "
                     "it is unknown which values are converted. Run millrace rewrite --abandon, "
                     "and restore the table from an earlier backup");
}

static int run_rewrite(struct rewrite_command *command, const char *event)
{
    struct rewrite_job *job = &command->job;
    enum err err = change_rows(job, event);

    if (err == ERR_NOT_FOUND && job->progress.stage == REWRITE_MARKED)
        return report_lost_place();
    if (err != ERR_OK)
        return report_error(command, err,
                            "the rewrite is unfinished: repeat the command to finish it");
    if (job->is_unsettled)
        return cli_error("rewrite", CLI_FAILED,
                         "some rows are overwritten faster than they can be moved, so they exist "
                         "under both names: stop their writer, and repeat the command");
    if (rewrite_request_is_in_place(job->request))
        printf("converted %s\n",
               plural(job->values - min_u64(job->values, job->refused + job->late_values), "value")
                   .text);
    else
        printf("moved %s%s\n", plural(job->values, "value").text,
               job->records.has_progress ? " since the interruption" : "");
    (void)fflush(stdout);
    tell_arrivals(job);
    rewrite_readers_tell_centers(&command->readers, job);
    if (job->refused > 0)
        return cli_error("rewrite", CLI_FAILED, "rows have changed meanwhile, so %s left%s%.*s",
                         plural_either(job->refused, "value was", "values were").text,
                         job->why.size > 0 ? ": " : " before the interruption", (int)job->why.size,
                         bytes_text(&job->why).data);
    return CLI_OK;
}

/* ---- A new rewrite ------------------------------------------------------------------------- */

static void tell_plan(const struct rewrite_job *job, const struct rewrite_plan *plan)
{
    cli_error("rewrite", 0, "table \"%s\" of \"%s\": %s will be %s, from %s to %s",
              job->request->rows.table, job->policy.text, plural(plan->values, "value").text,
              rewrite_request_is_in_place(job->request) ? "converted in place" : "moved",
              time_text(plan->oldest_ns).text, time_text(plan->newest_ns).text);
    if (plan->present > 0 && job->request->replaces)
        cli_error("rewrite", 0, "%s will be replaced", plural(plan->present, "other value").text);
    else if (plan->present > 0)
        cli_error("rewrite", 0, "%s stored under the new name already, with equal values",
                  plural_either(plan->present, "of them is", "of them are").text);
}

static int report_no_rows(struct rewrite_command *command, const struct rewrite_plan *plan)
{
    const struct rewrite_job *job = &command->job;
    const struct cli_select *rows = &command->request.rows;

    if (plan->expiring == 0)
        cli_typo_note("rewrite", job->m,
                      &(struct millrace_query){.table = rows->table,
                                               .fields = job->fields,
                                               .field_count = job->field_count,
                                               .where = rows->where,
                                               .where_count = rows->conditions.count},
                      NULL, false);
    rewrite_readers_tell_centers(&command->readers, job);
    if (command->again && plan->expiring == 0)
        return cli_error("rewrite", CLI_OK, "no further rows have arrived; nothing was changed");
    return cli_error("rewrite", CLI_FAILED, "the selection has no rows to change");
}

static int confirm_plan(struct rewrite_command *command, const struct rewrite_plan *plan)
{
    if (plan->present > 0 && !command->again && !command->request.replaces)
        return cli_error("rewrite", CLI_FAILED,
                         "nothing was changed, because those would replace each other. If they are "
                         "copies of the same readings, add --again to keep each once");
    if (!rewrite_request_is_in_place(&command->request) && !command->allows_duplicates &&
        cli_centers_ignoring(&command->readers.centers))
        return cli_error("rewrite", CLI_FAILED,
                         "nothing was changed, because a center would count these rows twice. Set "
                         "deletes: forward-except-pruning for the uplink, or add "
                         "--allow-duplicates and remove the old rows there yourself");
    if (command->is_dry) {
        rewrite_readers_tell_centers(&command->readers, &command->job);
        return cli_error("rewrite", CLI_OK, "this was a dry run; nothing was changed");
    }
    if (plan->expiring > 0 && !command->yes && !cli_loss_has_person())
        return cli_error("rewrite", CLI_FAILED,
                         "nothing was changed: add --yes to leave those values as they are");
    return cli_loss_confirm("rewrite", command->yes);
}

static int begin_rewrite(struct rewrite_command *command)
{
    struct rewrite_job *job = &command->job;
    struct rewrite_plan plan;
    enum err err = rewrite_plan_make(job, &command->readers, &plan);
    int code;

    if (err != ERR_OK)
        return report_unchanged(command, err);
    if (job->why.size > 0 || job->why.failed)
        return cli_error("rewrite", CLI_FAILED, "nothing was changed: %.*s", (int)job->why.size,
                         bytes_text(&job->why).data);
    if (plan.values > 0)
        tell_plan(job, &plan);
    if (plan.expiring > 0)
        cli_error("rewrite", 0, "retention is about to remove the rows before %s, so %s left out",
                  time_text(job->progress.entry.from_ns).text,
                  plural_either(plan.expiring, "value is", "values are").text);
    if (plan.expiring > 0 && command->readers.has_uplinks)
        cli_error("rewrite", 0, "run the commands for centers only once those rows have expired");
    if (plan.values == 0)
        return report_no_rows(command, &plan);
    err = rewrite_readers_tell(&command->readers, job, plan.oldest_ns);
    if (err != ERR_OK)
        return report_unchanged(command, err);
    code = confirm_plan(command, &plan);
    return code != CLI_OK || command->is_dry ? code : run_rewrite(command, "begin");
}

/* Find the latest entry of the history that is the same command, or else that overlaps it. */
static bool find_earlier(const struct rewrite_job *job, struct rewrite_entry *ret_entry)
{
    struct reader history = job->records.history;
    struct rewrite_entry entry;
    bool has_same = false, has_any = false;

    while (rewrite_record_next(&history, &entry)) {
        bool is_same = rewrite_record_is_same(&entry, &job->progress.entry);

        if (is_same || (!has_same && rewrite_record_overlaps(&entry, &job->progress.entry))) {
            *ret_entry = entry;
            has_any = true;
        }
        has_same |= is_same;
    }
    return has_any;
}

static int report_earlier(struct rewrite_command *command, const struct rewrite_entry *earlier)
{
    struct rewrite_job *job = &command->job;
    struct rewrite_time began = time_text(floor_divide(earlier->time_ns, NS_PER_S) * NS_PER_S);

    if (earlier->is_abandoned || !rewrite_record_is_same(earlier, &job->progress.entry))
        return cli_error("rewrite", CLI_FAILED,
                         "nothing was changed, because values could be converted twice. At %s, "
                         "this %s scaled them, up to %s: %s. Select other rows, or add --again",
                         began.text, earlier->is_abandoned ? "abandoned rewrite" : "rewrite",
                         earlier->to_ns < INT64_MAX ? time_text(earlier->to_ns).text : "the end",
                         command_of(command, earlier));
    printf("this rewrite began at %s and has finished; nothing was changed\n", began.text);
    (void)fflush(stdout);
    job->progress.entry = *earlier;
    if (rewrite_request_is_in_place(job->request))
        cli_error("rewrite", 0,
                  "add --again only if the values have been replaced or scaled back since, as it "
                  "converts them all");
    else if (rewrite_move_count(job) == ERR_OK && job->unmoved > 0)
        cli_error("rewrite", 0,
                  "the old name has %s again, as when a device still writes it; add --again to "
                  "move those",
                  plural(job->unmoved, "value").text);
    rewrite_readers_tell_centers(&command->readers, job);
    return CLI_OK;
}

/* ---- An unfinished rewrite ----------------------------------------------------------------- */

static int resume_rewrite(struct rewrite_command *command)
{
    struct rewrite_job *job = &command->job;
    const struct rewrite_entry *entry = &job->progress.entry;
    uint64_t owner = job->progress.owner, site = job->progress.site;
    enum err err;

    job->progress = job->records.progress;
    job->progress.owner = owner;
    err = rewrite_plan_floor(job);
    if (err != ERR_OK)
        return report_unchanged(command, err);
    if (job->progress.stage == REWRITE_MARKED && job->progress.site != site)
        return report_lost_place();
    if (command->is_dry)
        return cli_error("rewrite", CLI_OK, "this rewrite is unfinished, and would be resumed");
    cli_error("rewrite", 0, "resuming the rewrite that began at %s",
              time_text(floor_divide(entry->time_ns, NS_PER_S) * NS_PER_S).text);
    if (job->floor_ns > entry->from_ns &&
        (command->readers.has_rollups || command->readers.has_uplinks))
        cli_error("rewrite", 0,
                  "retention has meanwhile reached the rows from %s to %s, so rollups and centers "
                  "may have some of them unchanged: check those",
                  time_text(entry->from_ns).text, time_text(job->floor_ns).text);
    return run_rewrite(command, "resume");
}

/* The history gets a rewrite in place, since some of its values are converted. */
static int abandon_rewrite(struct rewrite_command *command)
{
    struct rewrite_job *job = &command->job;
    struct rewrite_progress *progress = &job->records.progress;
    enum err err = rewrite_record_load(job->m, &job->records);
    int code;

    if (err != ERR_OK)
        return report_unchanged(command, err);
    if (!job->records.has_progress)
        return cli_error("rewrite", CLI_OK, "the site has no unfinished rewrite");
    cli_error("rewrite", 0, "abandoning this leaves %s: %s",
              progress->entry.scales.size > 0 ? "some values converted, with no record of which"
                                              : "some rows under either name, or both",
              command_of(command, &progress->entry));
    if ((code = cli_loss_confirm("rewrite", command->yes)) != CLI_OK)
        return code;
    progress->entry.is_abandoned = true;
    job->progress = *progress;
    job->shards = io_shards(job->m->io);
    err = rewrite_job_save(job, NULL);
    if (err == ERR_OK)
        err = rewrite_job_remove_marks(job);
    if (err == ERR_OK)
        err = rewrite_record_end(job->m, &job->records, &progress->entry,
                                 progress->stage != REWRITE_BEGUN, "abandon");
    return err == ERR_OK ? CLI_OK : report_error(command, err, "repeat the command");
}

/* ---- The command --------------------------------------------------------------------------- */

/* Until a rewrite in place has its marks, nothing tells the values that it has selected from later
 * ones. It has converted none, so it is forgotten, and its repeat checks and reports anew. */
static enum err forget_unmarked(struct rewrite_command *command)
{
    struct rewrite_job *job = &command->job;
    struct rewrite_progress fresh = job->progress;
    enum err err = ERR_OK;

    if (!job->records.has_progress || job->records.progress.stage != REWRITE_BEGUN ||
        !rewrite_request_is_in_place(job->request))
        return ERR_OK;
    cli_error("rewrite", 0,
              "the interrupted attempt had not yet begun to convert, so this one selects the rows "
              "anew, including those that were written since");
    job->progress = job->records.progress;
    job->progress.owner = fresh.owner;
    if (!command->is_dry && (err = rewrite_job_save(job, NULL)) == ERR_OK &&
        (err = rewrite_job_remove_marks(job)) == ERR_OK)
        err = rewrite_record_end(job->m, &job->records, &fresh.entry, false, NULL);
    job->progress = fresh;
    job->records.has_progress = false;
    job->records.progress_version = 0;
    return err;
}

static int choose_step(struct rewrite_command *command)
{
    struct rewrite_job *job = &command->job;
    const struct rewrite_entry *unfinished = &job->records.progress.entry;
    struct rewrite_entry earlier = {0};
    enum err err = rewrite_job_open(job);
    bool is_new;

    if (err != ERR_OK)
        return report_unchanged(command, err);
    if (job->records.has_progress &&
        (unfinished->is_abandoned || !rewrite_record_is_same(unfinished, &job->progress.entry)))
        return cli_error(
            "rewrite", CLI_FAILED,
            "nothing was changed, because another rewrite is running or was "
            "interrupted. Repeat it, or give it up with millrace rewrite --abandon: %s",
            command_of(command, unfinished));
    if ((err = forget_unmarked(command)) != ERR_OK)
        return report_unchanged(command, err);
    is_new = !job->records.has_progress && (command->again || !find_earlier(job, &earlier));
    err = rewrite_readers_fetch(&command->readers, job);
    /* Once its rows have moved, the site may take the selection for a mistake. */
    if (err != ERR_OK && (is_new || err != ERR_INVALID))
        return report_unchanged(command, err);
    if (job->records.has_progress)
        return resume_rewrite(command);
    return is_new ? begin_rewrite(command) : report_earlier(command, &earlier);
}

static int parse_filter(const struct cli_option *option, char *value)
{
    struct rewrite_command *command = option->ctx;
    struct rewrite_request *request = &command->request;

    if (request->filter_count == REWRITE_FILTERS_MAX)
        return cli_usage("rewrite", "--if may be given up to %d times", REWRITE_FILTERS_MAX);
    request->filters[request->filter_count++] = value;
    return cli_filter_add(&command->filter, "rewrite", value);
}

static int parse_rewrite(struct rewrite_command *command, int argc, char **argv)
{
    struct rewrite_request *request = &command->request;
    const struct cli_option options[] = {
        CLI_SELECT_OPTIONS(&request->rows),
        {"field", .text = &request->field},
        {"if", .parse = parse_filter, .repeats = true, .ctx = command},
        {"set-tag", .parse = rewrite_request_set_tag, .repeats = true, .ctx = request},
        {"drop-tag", .parse = rewrite_request_drop_tag, .repeats = true, .ctx = request},
        {"rename-field", .parse = rewrite_request_rename_field, .repeats = true, .ctx = request},
        {"scale", .parse = rewrite_request_scale, .repeats = true, .ctx = request},
        {"rename-table", .text = &request->new_table},
        {"dry-run", .flag = &command->is_dry},
        {"yes", .flag = &command->yes},
        {"again", .flag = &command->again},
        {"replace", .flag = &request->replaces},
        {"allow-duplicates", .flag = &command->allows_duplicates},
        {"abandon", .flag = &command->abandons},
        {0},
    };
    int code;

    cli_select_init(&request->rows, "rewrite");
    code = cli_option_parse("rewrite", rewrite_usage, options, &argc, &argv);
    if (code == CLI_OK && argc > 0)
        code = cli_usage("rewrite", "unexpected argument \"%s\"", argv[0]);
    if (code != CLI_OK)
        return code;
    request->filter = bytes_text(&command->filter.steps);
    if (command->abandons)
        return cli_option_forbid("rewrite",
                                 "db table where zone from to field if set-tag drop-tag "
                                 "rename-field scale rename-table dry-run again replace "
                                 "allow-duplicates ",
                                 "--abandon applies to the site's one unfinished rewrite");
    return rewrite_request_check(request);
}

int cli_rewrite(int argc, char **argv)
{
    static struct rewrite_command command;
    int code = parse_rewrite(&command, argc, argv);

    command.job.request = &command.request;
    if (code == CLI_OK)
        code = cli_open_admin("rewrite", &command.request.rows.connect, &command.job.m);
    if (code == CLI_OK)
        code = command.abandons ? abandon_rewrite(&command) : choose_step(&command);
    rewrite_readers_fini(&command.readers);
    rewrite_job_close(&command.job);
    (void)millrace_close(command.job.m);
    cli_filter_fini(&command.filter);
    bytes_fini(&command.text);
    return code;
}
