/*
 * cli_uplink_verify.c - `millrace uplink verify`: compare a site with its center, and repair it.
 *
 * The command only rewinds the uplink's marks; the gateway then sends the rows. With --exact it
 * rewinds both before and after it deletes at the center: before, so that nothing is deleted unless
 * the marks can be changed, and after, since the gateway may have sent the rows in between.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_uplink.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_loss.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/client_policy.h"
#include "client/lib/mark_call.h"
#include "client/uplink/target/target_site.h"
#include "client/uplink/uplink_record.h"
#include "client/uplink/uplink_stored.h"
#include "client/uplink/uplink_verify.h"
#include "storage/base/clk.h"
#include "storage/block/tombstone.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace uplink verify NAME [options]    compare this site with the center of an uplink\n"
    "\n"
    "  --config FILE           the gateway's configuration, which has the center's address and\n"
    "                          credentials (default: " UPLINK_CONFIG_PATH ")\n"
    "  --from TIME, --to TIME  the range; its end is exclusive (default: unbounded)\n"
    "  --repair                have the gateway send the hours that differ again, and overwrite\n"
    "                          the center's values, even if this site has lost history\n"
    "  --exact                 with --repair: first delete those hours at the center, including\n"
    "                          rows that only the center has; asks for confirmation. After a\n"
    "                          restore, the center may have the only copy of some rows. Those\n"
    "                          are deleted only if you pass both --from and --to\n"
    "  --yes                   with --exact: do not ask\n"
    "  --json                  print JSON\n" CLI_SITE_HELP "\n"
    "For a stored uplink, run it with sudo on a machine that has a gateway.\n"
    "Only digests cross the link. Rows below the retention cutoff of either end are ignored.\n"
    "An hour with changes that are not sent yet is pending, and does not count as a difference.\n"
    "The exit code is 1 if any hour differs, also with --repair: verify again once it is sent.\n"
    "\n"
    "Examples\n"
    "  millrace uplink verify hq\n"
    "  millrace uplink verify hq --from -7d --repair\n"
    "\n" CLI_EXIT_HELP;

enum {
    FOUND_MAX = 100000,
    REWINDS_MAX = 6, /* Each takes two of a mark's ranges. */
    /* The attempts for one delete, since the gateway keeps claiming the uplink back. */
    CLAIM_ATTEMPTS = 10,
    EXPIRING_PARTS = 10, /* --exact spares the oldest tenth of the site's retention. */
};

static const char *const verdict_names[UPLINK_VERDICTS] = {
    [UPLINK_DIFFERENT] = "different", [UPLINK_PENDING] = "pending", [UPLINK_ARCHIVED] = "archived"};

struct period {
    int64_t from_ns, to_ns;
};

struct verification {
    struct millrace_options connect;
    const char *path;
    bool repair, exact, yes, json;

    struct yaml_config *yaml; /* Owned: the memory of `config`. */
    struct uplink_config config;
    struct policy_storage storage;
    struct uplink_verify verify;
    struct uplink_verify_totals totals;
    struct uplink_difference *found; /* Owned, and so are their tables. */
    uint32_t found_count, found_capacity;
    uint64_t *overflows;       /* Owned: by shard, the skipped deletes that --exact makes up for. */
    int64_t horizon_ns;        /* The latest cutoff that the site has had. */
    int64_t lost_ns;           /* Before this time, the center may have the only copy of rows. */
    int64_t spared_ns;         /* --exact deletes nothing before this time. */
    bool has_spared;           /* That limit has left a difference after the horizon in place. */
    struct uplink_guard guard; /* As it was before the repair. */
    uint32_t rewound, deleted; /* The numbers of time ranges. */
};

static struct mark_key key_of(const struct verification *v)
{
    return (struct mark_key){policy_storage_name(&v->storage), MARK_UPLINK,
                             slice_from_text(v->config.target.name)};
}

static int fail(const struct verification *v, enum err err)
{
    return cli_error("uplink", err == ERR_UNAVAILABLE ? CLI_UNREACHABLE : CLI_FAILED, "%s: %s",
                     v->config.target.name, err_detail());
}

/* ---- Results ------------------------------------------------------------------------------- */

static void print_difference(FILE *out, const struct uplink_difference *difference)
{
    char from[CLI_TIME_SIZE], to[CLI_TIME_SIZE];

    cli_time_format(difference->from_ns, from);
    cli_time_format(difference->to_ns, to);
    fprintf(out, "%-9s  ", verdict_names[difference->verdict]);
    cli_print_clean(out, difference->table, strlen(difference->table));
    fprintf(out, "  %s to %s  values: %" PRIu64 " here, %" PRIu64 " at the center\n", from, to,
            difference->site_values, difference->center_values);
}

static enum err take_difference(void *ctx, const struct uplink_difference *difference)
{
    struct verification *v = ctx;
    char *table;

    if (v->found_count == FOUND_MAX)
        return err_set(ERR_LIMIT,
                       "more than %d ranges differ: narrow --from and --to, or use "
                       "millrace uplink resend",
                       (int)FOUND_MAX);
    if (!ARRAY_GROW(v->found, v->found_capacity, v->found_count, 16) ||
        (table = strdup(difference->table)) == NULL)
        return err_set(ERR_NO_MEMORY, "a list of %u differences", v->found_count + 1);
    v->found[v->found_count] = *difference;
    v->found[v->found_count++].table = table;
    if (!v->json)
        print_difference(stdout, difference);
    return ERR_OK;
}

static void print_totals(const struct verification *v)
{
    const uint64_t *hours = v->totals.hours;
    char cutoff[CLI_TIME_SIZE];

    printf("uplink %s: compared %s in %s", v->config.target.name,
           plural(v->totals.values, "value").text, plural(v->totals.tables, "table").text);
    if (v->totals.cutoff_ns > v->verify.from_ns) {
        cli_time_format(v->totals.cutoff_ns, cutoff);
        printf(", from the retention cutoff at %s", cutoff);
    }
    if (v->found_count == 0) {
        puts(": equal");
        return;
    }
    printf("; hours: %" PRIu64 " different, %" PRIu64 " pending", hours[UPLINK_DIFFERENT],
           hours[UPLINK_PENDING]);
    if (hours[UPLINK_ARCHIVED] > 0)
        printf(", %" PRIu64 " archived", hours[UPLINK_ARCHIVED]);
    putchar('\n');
}

static bool print_json(const struct verification *v)
{
    const struct uplink_verify_totals *totals = &v->totals;
    uint64_t link_bytes =
        v->verify.target->state.bytes_sent + v->verify.target->state.bytes_received;
    json_t *ranges = json_array(), *root;
    bool ok = ranges != NULL;

    for (uint32_t i = 0; i < v->found_count && ok; i++) {
        const struct uplink_difference *found = &v->found[i];

        ok = json_array_append_new(
                 ranges, json_pack("{s:o, s:I, s:I, s:s, s:I, s:I}", "table",
                                   cli_print_json_text(found->table, strlen(found->table)),
                                   "from_ns", (json_int_t)found->from_ns, "to_ns",
                                   (json_int_t)found->to_ns, "state", verdict_names[found->verdict],
                                   "site_values", (json_int_t)found->site_values, "center_values",
                                   (json_int_t)found->center_values)) == 0;
    }
    root = json_pack("{s:s, s:I, s:I, s:o, s:I, s:I, s:I, s:o, s:I, s:I, s:I}", "name",
                     v->config.target.name, "tables", (json_int_t)totals->tables, "values",
                     (json_int_t)totals->values, "cutoff_ns",
                     totals->cutoff_ns == INT64_MIN ? json_null() : json_integer(totals->cutoff_ns),
                     "hours_different", (json_int_t)totals->hours[UPLINK_DIFFERENT],
                     "hours_pending", (json_int_t)totals->hours[UPLINK_PENDING], "hours_archived",
                     (json_int_t)totals->hours[UPLINK_ARCHIVED], "ranges", ranges, "ranges_rewound",
                     (json_int_t)v->rewound, "ranges_deleted", (json_int_t)v->deleted, "link_bytes",
                     (json_int_t)link_bytes);
    ok = ok && root != NULL;
    if (ok)
        cli_json_print(root);
    json_decref(root);
    return ok;
}

/* ---- Sending again ------------------------------------------------------------------------- */

static int compare_periods(const void *left, const void *right)
{
    const struct period *a = left, *b = right;

    return (a->from_ns > b->from_ns) - (a->from_ns < b->from_ns);
}

/* Add a period that begins no earlier than the others. `all` has a capacity of REWINDS_MAX + 1. */
static uint32_t add_period(struct period *all, uint32_t count, struct period period)
{
    uint32_t nearest = 0;

    if (count > 0 && period.from_ns <= all[count - 1].to_ns) {
        if (period.to_ns > all[count - 1].to_ns)
            all[count - 1].to_ns = period.to_ns;
        return count;
    }
    all[count++] = period;
    if (count <= REWINDS_MAX)
        return count;
    for (uint32_t i = 1; i + 1 < count; i++)
        if ((uint64_t)all[i + 1].from_ns - (uint64_t)all[i].to_ns <
            (uint64_t)all[nearest + 1].from_ns - (uint64_t)all[nearest].to_ns)
            nearest = i;
    all[nearest + 1].from_ns = all[nearest].from_ns;
    memmove(all + nearest, all + nearest + 1, (--count - nearest) * sizeof *all);
    return count;
}

/* An archive has more values than a site that lost history, and may differ in the others too. */
static bool is_to_resend(const struct verification *v, const struct uplink_difference *found)
{
    return found->verdict == UPLINK_DIFFERENT ||
           (found->site_values > 0 && found->from_ns < v->guard.end_ns);
}

/* Marks know times but not tables, so all tables of those hours are sent. */
static enum err rewind_all(struct verification *v)
{
    struct period *periods = calloc((size_t)v->found_count + 1, sizeof *periods);
    struct period joined[REWINDS_MAX + 1];
    uint32_t count = 0, joined_count = 0;
    enum err err = ERR_OK;

    if (periods == NULL)
        return err_set(ERR_NO_MEMORY, "a list of %u ranges", v->found_count);
    for (uint32_t i = 0; i < v->found_count; i++)
        if (is_to_resend(v, &v->found[i]))
            periods[count++] = (struct period){v->found[i].from_ns, v->found[i].to_ns};
    qsort(periods, count, sizeof *periods, compare_periods);
    for (uint32_t i = 0; i < count; i++)
        joined_count = add_period(joined, joined_count, periods[i]);
    free(periods);
    for (uint32_t i = 0; i < joined_count && err == ERR_OK; i++)
        err = cli_uplink_rewind(v->verify.m, key_of(v), joined[i].from_ns, joined[i].to_ns);
    v->rewound = joined_count;
    return err;
}

/* ---- Deleting at the center ---------------------------------------------------------------- */

/* Rows that expire here before they are sent again would be lost at both ends. */
static enum err find_spared(struct verification *v)
{
    struct millrace_database *databases;
    size_t count;
    enum millrace_code got = millrace_databases(v->verify.m, &databases, &count);

    if (got != MILLRACE_OK)
        return err_set((enum err)got, "%s", millrace_last_error(v->verify.m));
    v->spared_ns = INT64_MIN;
    for (size_t i = 0; i < count; i++) {
        uint64_t kept_ns = databases[i].retention_ns / EXPIRING_PARTS * (EXPIRING_PARTS - 1);

        if (kept_ns > 0 && kept_ns <= INT64_MAX &&
            strcmp(client_policy_storage(&databases[i]), v->storage.text) == 0)
            v->spared_ns = clk_wall_ns() - (int64_t)kept_ns;
    }
    free(databases);
    if (v->spared_ns < v->horizon_ns)
        v->spared_ns = v->horizon_ns;
    return ERR_OK;
}

static bool has_rows_to_replace(const struct uplink_difference *found)
{
    return found->verdict == UPLINK_DIFFERENT && found->center_values > 0;
}

static bool has_surplus(const struct uplink_difference *found)
{
    return found->verdict == UPLINK_DIFFERENT && found->center_values > found->site_values;
}

/* Nothing tells the rows that a restored site has lost from those that it has deleted. So the
 * operator has to name their time. */
static void spare_lost(struct verification *v)
{
    bool is_named = v->verify.from_ns != INT64_MIN && v->verify.to_ns != INT64_MAX;
    bool has_lost = false;
    char lost[CLI_TIME_SIZE];

    for (uint32_t i = 0; i < v->found_count; i++)
        has_lost |= has_rows_to_replace(&v->found[i]) && v->found[i].from_ns < v->lost_ns &&
                    v->found[i].to_ns > v->spared_ns;
    if (!has_lost || v->lost_ns <= v->spared_ns)
        return;
    cli_time_format(v->lost_ns, lost);
    fprintf(stderr,
            "This site may have lost rows before %s, of which the center has the only copy. %s\n",
            lost,
            is_named ? "This deletes them." : "It keeps them, unless you pass --from and --to.");
    if (!is_named) {
        v->spared_ns = v->lost_ns;
        v->has_spared = true;
    }
}

static bool is_to_delete(const struct verification *v, const struct uplink_difference *found)
{
    return has_rows_to_replace(found) && found->to_ns > v->spared_ns;
}

static void note_expiring(struct verification *v)
{
    char spared[CLI_TIME_SIZE];
    bool has_expired = false;

    for (uint32_t i = 0; i < v->found_count; i++) {
        const struct uplink_difference *found = &v->found[i];

        has_expired |= has_rows_to_replace(found) && found->from_ns < v->horizon_ns;
        v->has_spared |= has_rows_to_replace(found) && found->from_ns < v->spared_ns &&
                         found->to_ns > v->horizon_ns && v->spared_ns > v->horizon_ns;
    }
    cli_time_format(v->spared_ns, spared);
    if (v->has_spared)
        fprintf(stderr, "Rows before %s are about to expire here, so the center keeps them.\n",
                spared);
    cli_time_format(v->horizon_ns, spared);
    if (has_expired)
        fprintf(stderr, "Rows before %s have expired here, so the center keeps them.\n", spared);
}

static int confirm(struct verification *v)
{
    const struct target_tag *tag = &v->verify.target->state.tag;
    uint64_t center = 0, site = 0;

    (void)fflush(stdout);
    note_expiring(v);
    spare_lost(v);
    for (uint32_t i = 0; i < v->found_count; i++) {
        const struct uplink_difference *found = &v->found[i];

        if (!is_to_delete(v, found))
            continue;
        center += found->center_values;
        site += found->site_values;
        if (v->json)
            print_difference(stderr, found);
    }
    if (center == 0)
        return CLI_OK;
    fprintf(stderr,
            "This deletes up to %s at %s. The gateway then sends the %" PRIu64
            " that this site has in those hours.\n",
            plural(center, "value").text, v->config.target.to, site);
    if (tag->name[0] == '\0')
        fputs("The uplink has no tag, so this includes the rows of all other writers.\n", stderr);
    if (!v->yes && (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)))
        return cli_error("uplink", CLI_FAILED,
                         "nothing was changed: without a terminal, --exact requires --yes");
    return cli_loss_confirm("uplink", v->yes);
}

static enum err delete_range(struct verification *v, const struct uplink_difference *found)
{
    struct target *target = v->verify.target;
    char key[KEY_SIZE_MAX];
    struct tombstone tombstone = {
        .table_key = {key, key_write_table(policy_storage_name(&v->storage),
                                           slice_from_text(found->table), key, sizeof key)},
        .first_ns = found->from_ns > v->spared_ns ? found->from_ns : v->spared_ns,
        .last_ns = found->to_ns == INT64_MAX ? INT64_MAX : found->to_ns - 1};
    enum err err = ERR_SEQUENCE;

    for (uint32_t i = 0; i < CLAIM_ATTEMPTS && err == ERR_SEQUENCE; i++) {
        err = target->state.claimed ? ERR_OK : target_claim(target);
        if (err == ERR_OK)
            err = target_delete(target, &tombstone);
    }
    v->deleted += err == ERR_OK;
    return err == ERR_OK ? ERR_OK : err_wrap(err, "deleting at the center");
}

/* A delete that has failed may still have taken effect, so the rewind follows in any case. */
static enum err delete_and_rewind(struct verification *v)
{
    struct err_note deleting;
    sigset_t signals, before;
    enum err err = ERR_OK;

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    (void)pthread_sigmask(SIG_BLOCK, &signals, &before);
    for (uint32_t i = 0; i < v->found_count && err == ERR_OK; i++)
        if (is_to_delete(v, &v->found[i]))
            err = delete_range(v, &v->found[i]);
    err_save(&deleting, err);
    target_release(v->verify.target);
    if (rewind_all(v) != ERR_OK)
        err = err_wrap(ERR_IO, "rows were deleted at the center, and may not be sent again: run "
                               "millrace uplink verify --repair");
    else if (err != ERR_OK)
        err = err_restore(&deleting);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return err;
}

/* ---- The marks: their horizon, and the deletes that overflowed them ---- */

static enum err read_marks(struct verification *v)
{
    uint32_t shards = io_shards(v->verify.m->io);
    struct mark_reply reply = {0};
    enum err err = ERR_OK;

    v->horizon_ns = INT64_MIN;
    v->overflows = calloc(shards, sizeof *v->overflows);
    if (v->overflows == NULL)
        return err_set(ERR_NO_MEMORY, "a list of %u shards", shards);
    for (uint32_t shard = 0; shard < shards && err == ERR_OK; shard++) {
        const struct mark_gap *gap = &reply.mark.overflow;

        err = mark_call_get(v->verify.m, shard, key_of(v), &reply);
        if (err == ERR_OK && reply.mark.version == 0)
            err = err_set(ERR_NOT_FOUND,
                          "shard %u has no position of this uplink, so nothing would send the rows "
                          "that --exact deletes: start the gateway first",
                          shard);
        if (err == ERR_OK && reply.response.cutoff_ns > v->horizon_ns)
            v->horizon_ns = reply.response.cutoff_ns;
        if (err == ERR_OK && gap->count > 0 &&
            (gap->first_ns >= v->verify.from_ns || reply.response.cutoff_ns >= v->verify.from_ns) &&
            (gap->last_ns < v->verify.to_ns || v->verify.to_ns == INT64_MAX))
            v->overflows[shard] = gap->index;
    }
    mark_call_fini(&reply);
    return err;
}

/* A pending hour may hide a skipped delete, unless the center has nothing in it. */
static enum err clear_overflows(const struct verification *v)
{
    struct mark_request request = {.op = MARK_CLEAR, .mark = mark_initial(key_of(v))};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < v->found_count; i++)
        if (v->found[i].verdict == UPLINK_PENDING && v->found[i].center_values > 0)
            return ERR_OK;
    for (; request.shard < io_shards(v->verify.m->io) && err == ERR_OK; request.shard++) {
        request.overflow_upto = v->overflows[request.shard];
        if (request.overflow_upto != 0)
            err = mark_call(v->verify.m, &request, NULL);
    }
    return err;
}

/* ---- The command --------------------------------------------------------------------------- */

static int repair(struct verification *v)
{
    bool differs = v->totals.hours[UPLINK_DIFFERENT] > 0;
    enum err err = v->exact && differs ? find_spared(v) : ERR_OK;

    if (err == ERR_OK && v->exact && differs && confirm(v) != CLI_OK)
        return CLI_FAILED;
    if (err == ERR_OK)
        err = uplink_record_repair(v->verify.m, key_of(v), v->verify.from_ns, v->verify.to_ns,
                                   &v->guard);
    if (err == ERR_OK)
        err = rewind_all(v);
    if (err == ERR_OK && v->exact && differs)
        err = delete_and_rewind(v);
    if (err == ERR_OK && v->exact && !v->has_spared)
        err = clear_overflows(v);
    if (err != ERR_OK)
        return fail(v, err);
    if (v->rewound > 0 && !v->json)
        puts("The gateway will send those hours again; millrace uplink status shows its progress.");
    return CLI_OK;
}

static void advise(const struct verification *v)
{
    bool may_be_deleted = false, may_be_lost = false;
    char lost[CLI_TIME_SIZE];

    for (uint32_t i = 0; i < v->found_count; i++) {
        may_be_deleted |= has_surplus(&v->found[i]) && v->found[i].to_ns > v->lost_ns;
        may_be_lost |= has_surplus(&v->found[i]) && v->found[i].from_ns < v->lost_ns;
    }
    cli_time_format(v->lost_ns, lost);
    if (may_be_lost)
        printf("This site was restored, reinstalled or invited again, so the center may have the\n"
               "only copy of its additional values before %s. --exact keeps them,\n"
               "unless both --from and --to name their time.\n",
               lost);
    if (may_be_deleted)
        printf("The center has %svalues that this site lacks. If they were deleted here,\n"
               "--repair --exact removes them.\n",
               may_be_lost ? "later " : "");
}

/* The site's warning would otherwise stay until the gateway's next verification. A repair is not
 * enough to end it, since it may leave values that only the center has. */
static void update_warning(const struct verification *v)
{
    uint64_t hours = v->totals.hours[UPLINK_DIFFERENT];

    for (uint32_t i = 0; i < v->found_count; i++)
        hours += v->found[i].verdict == UPLINK_PENDING &&
                 v->found[i].center_values > v->found[i].site_values;
    /* A reader may verify, but cannot change the record. */
    if (v->verify.from_ns == INT64_MIN && v->verify.to_ns == INT64_MAX)
        (void)(uplink_record_lower(v->verify.m, key_of(v), hours) == ERR_OK);
}

static int compare(struct verification *v)
{
    enum err err = client_policy_resolve(v->verify.m, v->config.target.database, &v->storage);
    int code = CLI_OK;

    if (err == ERR_OK && v->exact)
        err = read_marks(v);
    if (err == ERR_OK)
        err = uplink_verify_run(&v->verify, &v->totals);
    if (err == ERR_OK && v->totals.hours[UPLINK_DIFFERENT] > 0)
        err = uplink_record_lost_before(v->verify.m, key_of(v), &v->lost_ns);
    if (err != ERR_OK)
        return fail(v, err);
    if (!v->json)
        print_totals(v);
    if (v->totals.tables < v->config.table_count && v->verify.from_ns == INT64_MIN &&
        v->verify.to_ns == INT64_MAX)
        fprintf(stderr, "Neither end has rows in %u of the uplink's %s: check `tables`.\n",
                v->config.table_count - v->totals.tables,
                plural(v->config.table_count, "table").text);
    if (!v->exact && !v->json)
        advise(v);
    update_warning(v);
    if (v->repair)
        code = repair(v);
    if (v->json && !print_json(v))
        return cli_error("uplink", CLI_FAILED, "out of memory");
    return code == CLI_OK && v->totals.hours[UPLINK_DIFFERENT] > 0 ? CLI_FAILED : code;
}

static int run(struct verification *v)
{
    int code;

    if (v->config.is_http)
        return cli_error("uplink", CLI_FAILED,
                         "%s sends line protocol, which cannot be verified: its center must be a "
                         "Millrace site",
                         v->config.target.name);
    if (v->exact && !v->config.forwards_deletes)
        return cli_usage("uplink", "--exact would delete from an archive: %s has deletes: ignore",
                         v->config.target.name);
    (void)signal(SIGPIPE, SIG_IGN);
    v->connect.database = v->config.target.database;
    code = cli_open("uplink", &v->connect, &v->verify.m);
    if (code == CLI_OK && cli_uplink_is_withheld(v->verify.m))
        code = cli_error("uplink", CLI_FAILED, RESTORE_RECORD_REFUSAL);
    if (code == CLI_OK && target_site_new(&v->config.target, &v->verify.target) != ERR_OK)
        code = fail(v, ERR_INVALID);
    if (code == CLI_OK)
        code = compare(v);
    for (uint32_t i = 0; i < v->found_count; i++)
        free((void *)(uintptr_t)v->found[i].table);
    free(v->found);
    free(v->overflows);
    millrace_close(v->verify.m);
    target_free(v->verify.target);
    return code;
}

static int check(struct verification *v, const char *from, const char *to)
{
    int64_t now_ns = clk_wall_ns();
    int code = CLI_OK;

    if (v->exact && !v->repair)
        return cli_usage("uplink", "--exact requires --repair");
    if (v->yes && !v->exact)
        return cli_usage("uplink", "--yes requires --exact");
    if (from != NULL)
        code = cli_time_option("uplink", "from", from, now_ns, &v->verify.from_ns);
    if (code == CLI_OK && to != NULL)
        code = cli_time_option("uplink", "to", to, now_ns, &v->verify.to_ns);
    if (code == CLI_OK && v->verify.from_ns >= v->verify.to_ns)
        return cli_usage("uplink", "the time range is empty: --to must be after --from");
    return code;
}

/* As in the gateway, an uplink of the file takes precedence over a stored one. */
static int load(struct verification *v, const char *name)
{
    struct err_note in_file;
    enum err err;

    if ((v->yaml = yaml_config_new()) == NULL)
        return cli_error("uplink", CLI_FAILED, "out of memory");
    err = uplink_config_load(v->yaml, v->path, name, &v->config);
    err_save(&in_file, err);
    if (err == ERR_NOT_FOUND)
        err = uplink_stored_fetch(v->yaml, v->path, name, &v->config);
    if (err == ERR_OK)
        return CLI_OK;
    if (err == ERR_NOT_FOUND || in_file.code != ERR_NOT_FOUND)
        return cli_error("uplink", CLI_FAILED,
                         "%s; --config names the gateway's configuration, and a stored uplink "
                         "needs a machine that has a gateway",
                         in_file.detail);
    return cli_error("uplink", CLI_FAILED,
                     "cannot get the stored uplink as the gateway, which needs sudo: %s",
                     err_detail());
}

int cli_uplink_verify(int argc, char **argv)
{
    struct verification v = {.path = UPLINK_CONFIG_PATH, .lost_ns = INT64_MIN};
    const char *from = NULL, *to = NULL;
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&v.connect, "the uplink's configuration names the database"),
        {"config", .text = &v.path},
        {"from", .text = &from},
        {"to", .text = &to},
        {"repair", .flag = &v.repair},
        {"exact", .flag = &v.exact},
        {"yes", .flag = &v.yes},
        {"json", .flag = &v.json},
        {0},
    };
    int code = cli_option_parse("uplink", usage, options, &argc, &argv);

    v.verify = (struct uplink_verify){.config = &v.config,
                                      .storage = v.storage.text,
                                      .from_ns = INT64_MIN,
                                      .to_ns = INT64_MAX,
                                      .on_difference = take_difference,
                                      .ctx = &v};
    if (code == CLI_OK && (argc != 2 || strcmp(argv[0], "verify") != 0))
        code = cli_usage("uplink", "expected verify NAME");
    if (code == CLI_OK)
        code = check(&v, from, to);
    if (code != CLI_OK)
        return code;
    code = load(&v, argv[1]);
    if (code == CLI_OK)
        code = run(&v);
    uplink_stored_erase(&v.config);
    yaml_config_free(v.yaml);
    return code;
}
