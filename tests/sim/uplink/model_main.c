/*
 * model_main.c - millrace-uplink-sim: runs the sender of an uplink against the models of model.h.
 *
 *     millrace-uplink-sim FIRST COUNT [--without-fence | --without-removed-rows |
 *                                      --without-delete-once | --without-journal]
 *
 * A seed is a storm and a calm. In the storm rows are written, late and again, deleted, merged and
 * expired; links break, requests fail, gateways crash and compete, and either end may be restored.
 * In the calm one gateway runs. It must become idle, stay idle without writing anything, and leave
 * the center with the site's rows, also after a pause and after a silent loss at the center. It may
 * never lose a value that no forwarded delete has removed, and keeps a deleted one only if that is
 * reported. The options remove a safeguard, to show that the checks notice.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/uplink/uplink_spans.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"
#include "tests/sim/uplink/model.h"

enum {
    BACKLOG_ROWS = 10 * MODEL_HOSTS,
    STORM_STEPS = 1200,
    CALM_STEPS_MAX = 20000,
    ARCHIVE_VALUE = 1,
    FIRST_CUTOFF_S = 5
};

struct model model;

/* State that only the events and the checks use. */
static struct {
    uint32_t values;     /* The last one that was written. */
    uint32_t active;     /* The gateway that would have the lease. */
    uint32_t busy;       /* On average, one in so many calls is disturbed by an event. */
    struct bytes delete; /* A delete that some shards have not applied yet. */
    uint32_t delete_shards;
    bool restores_site, restores_center, retains;
    bool has_backup;
    uint64_t watched_delete; /* The log index of the one in check_takeover(). */
    struct model_shard site_backup[MODEL_SHARDS_MAX];
    struct model_rows center_backup;
    struct model_receipts receipts_backup;
    bool has_surplus;       /* The center may keep rows that the site lacks. */
    uint32_t trusted_above; /* Lower values are from before a restore of the site. */
} story;

/* ---- Gateways ------------------------------------------------------------------------------ */

static void restart(struct model_gateway *gateway)
{
    uplink_sender_free(gateway->sender);
    target_release(&gateway->target);
    gateway->verifying = false;
    gateway->sender = uplink_sender_new(&model.config, &gateway->source, &gateway->target,
                                        rand_next(&model.random));
    CHECK(gateway->sender != NULL);
}

/* Simulate a verification. It compares both ends at one moment, and the sender gets the result at a
 * later one. */
static void verify(struct model_gateway *gateway)
{
    static struct model_rows site;
    struct uplink_verified *verified = &gateway->verified;
    struct uplink_status status;

    if (gateway->verifying) {
        gateway->verifying = !uplink_sender_verified(gateway->sender, verified);
        return;
    }
    uplink_sender_status(gateway->sender, &status);
    if (status.doubt == UPLINK_NO_DOUBT)
        return;
    *verified = (struct uplink_verified){status.target, status.doubt, (int64_t)model.now_ns,
                                         .ranges = gateway->ranges};
    model_site_rows(&site);
    for (uint32_t second = 0; second < MODEL_SECONDS; second++) {
        bool differs = false;

        for (uint32_t i = 0; i < MODEL_SERIES; i++)
            differs |= site.at[i][second] != 0 && site.at[i][second] != model.center.at[i][second];
        if (differs)
            gateway->ranges[verified->range_count++] = (struct uplink_range){
                second * NS_PER_S, (second + 1) * NS_PER_S, UPLINK_JOURNAL_ALL_TABLES, false};
    }
    gateway->verifying = true;
}

static void step(struct model_gateway *gateway)
{
    uint64_t wake_ns = 0;
    enum err err;

    if (gateway->running)
        return;
    gateway->running = true;
    err = gateway->target.state.claimed ? uplink_sender_step(gateway->sender, &wake_ns)
                                        : uplink_sender_claim(gateway->sender);
    if (err == ERR_OK && wake_ns != 0)
        err = target_wait(&gateway->target, wake_ns);
    if (err != ERR_OK || model_chance(400)) {
        uplink_sender_end(gateway->sender);
        target_release(&gateway->target);
    } else if (model_below(8) == 0) {
        verify(gateway);
    }
    model.now_ns += (uint64_t)NS_PER_MS * (wake_ns > model.now_ns ? 150 : 10);
    gateway->running = false;
}

/* ---- Events -------------------------------------------------------------------------------- */

static uint32_t some_second(void)
{
    uint32_t now_s = (uint32_t)(model.now_ns / NS_PER_S);

    now_s = now_s < MODEL_SECONDS - 2 ? now_s : MODEL_SECONDS - 2;
    return model_below(3) > 0 ? now_s + 1 - model_below(3) : 1 + model_below(now_s);
}

static void write_row(void)
{
    struct model_shard *shard = &model.shards[model_below(model.shard_count)];
    uint32_t recent = shard->write_count < 8 || model_chance(3) ? shard->write_count : 8;

    if (recent > 0 && model_chance(2)) {
        const struct model_write *old =
            &shard->writes[shard->write_count - 1 - model_below(recent)];

        /* A row that returns after a delete may have the same value. */
        model_site_write(old->series, old->second,
                         old->deleted && model_chance(2) ? old->value : ++story.values);
    } else {
        model_site_write(model_below(MODEL_SERIES), some_second(), ++story.values);
    }
}

static void put_hosts(struct bytes *choice)
{
    size_t all =
        series_selector_begin(model_chance(2) ? SERIES_SELECTOR_ALL : SERIES_SELECTOR_ANY, choice);

    for (int i = 0; i < 2; i++) {
        size_t leaf = series_selector_begin(
            model_chance(2) ? SERIES_SELECTOR_IN : SERIES_SELECTOR_NOT_IN, choice);
        uint32_t first = model_below(MODEL_HOSTS - 1);
        struct slice hosts[] = {{model_hosts[first], 2}, {model_hosts[first + 1], 2}};

        bytes_put_string(choice, "host", 4);
        series_selector_set_put(hosts, 1 + model_below(2), choice);
        series_selector_end(leaf, choice);
    }
    series_selector_end(all, choice);
}

/* Begin a delete: of one table with a condition, of several tables with a selector, or of a few
 * rows of one series. */
static void begin_delete(void)
{
    uint32_t series = model_below(MODEL_SERIES), a = some_second(), b = some_second();
    uint32_t form = model_below(3), table = series / MODEL_HOSTS;
    struct slice names[] = {{model_tables[table], 1}, {model_tables[MODEL_TABLES - 1], 1}};
    struct tombstone tombstone = {
        .first_ns = model_chance(3) ? INT64_MIN : (a < b ? a : b) * NS_PER_S,
        .last_ns = model_chance(3) ? INT64_MAX : (a < b ? b : a) * NS_PER_S};
    struct bytes tables = {0}, more = {0};
    char key[16];

    tombstone.table_key =
        (struct slice){key, key_write_table(slice_from_text("d"), names[0], key, sizeof key)};
    story.delete_shards = (1U << model.shard_count) - 1;
    if (form == 0) {
        tombstone.condition_count = model_below(2);
        tombstone.conditions[0].tag = slice_from_text("host");
        tombstone.conditions[0].value = slice_from_text(model_hosts[series % MODEL_HOSTS]);
        tombstone.conditions[0].negate = model_chance(3);
    } else {
        tombstone.table_key.size = 2;
        series_selector_set_put(names, series_selector_set_sort(names, form == 1 ? 2 : 1), &tables);
        tombstone.tables = (struct slice){(const char *)tables.data, tables.size};
    }
    if (form == 1) {
        put_hosts(&more);
        tombstone.choice = (struct slice){(const char *)more.data, more.size};
    } else if (form == 2) {
        for (uint32_t second = a < b ? a : b; second <= (a < b ? b : a); second += 2)
            CHECK(row_set_add(&more, series, second * NS_PER_S));
        tombstone.rows = (struct slice){(const char *)more.data, more.size};
        row_set_times(tombstone.rows, &tombstone.first_ns, &tombstone.last_ns);
        tombstone.shard = model_site_shard(series);
        story.delete_shards = 1U << tombstone.shard;
    }
    bytes_clear(&story.delete);
    tombstone_put(&tombstone, &story.delete);
    bytes_fini(&tables);
    bytes_fini(&more);
}

/* Each shard applies a delete at its own moment. */
static void continue_delete(void)
{
    uint32_t shard = model_below(model.shard_count);

    if (story.delete_shards & (1U << shard))
        model_site_delete(&model.shards[shard],
                          (struct slice){(const char *)story.delete.data, story.delete.size});
    story.delete_shards &= ~(1U << shard);
}

static void resend(void)
{
    int64_t from_ns = model_chance(4) ? INT64_MIN : some_second() * NS_PER_S;
    int64_t to_ns = model_chance(4) ? INT64_MAX : (some_second() + model_below(20)) * NS_PER_S;

    for (uint32_t i = 0; i < model.shard_count; i++)
        model_site_resend(&model.shards[i], from_ns, to_ns);
}

/* Add a row that only the center has, at a time when the site has had none. */
static void write_at_center(void)
{
    uint32_t series = model_below(MODEL_SERIES), second = some_second();
    const struct model_shard *shard = &model.shards[model_site_shard(series)];

    for (const struct model_write *w = shard->writes; w < shard->writes + shard->write_count; w++) {
        if (w->series == series && w->second == second)
            return;
    }
    model.center.at[series][second] = ARCHIVE_VALUE;
}

static void rare_event(void)
{
    struct model_gateway *gateway = &model.gateways[model_below(MODEL_GATEWAYS)];
    uint32_t kind = model_below(12);

    if (kind < 3 && story.delete_shards == 0)
        begin_delete();
    else if (kind == 3 || kind == 4)
        model_center_cut(gateway->epoch);
    else if (kind == 5 && !gateway->running)
        restart(gateway);
    else if (kind == 6)
        story.active = model_below(MODEL_GATEWAYS);
    else if (kind == 7 && model_chance(2))
        model.now_ns += (uint64_t)NS_PER_S * (8 + model_below(10));
    else if (kind == 8 && model_chance(3))
        resend();
    else if (kind == 9 && story.retains && model.cutoff_s + 10 < model.now_ns / NS_PER_S)
        model.cutoff_s += model_below(10);
    else if (kind >= 7)
        write_at_center();
    for (uint32_t steps = kind >= 10 ? model_below(40) : 0; steps > 0; steps--)
        step(gateway);
}

void model_disturb(void)
{
    uint32_t kind;

    if (!model_chance(story.busy))
        return;
    kind = model_below(20);
    if (kind < 7)
        write_row();
    else if (kind < 11)
        model_site_merge(&model.shards[model_below(model.shard_count)]);
    else if (kind < 15)
        model_center_deliver();
    else if (kind < 18)
        continue_delete();
    else
        rare_event();
}

static void restore_site(bool is_image)
{
    memcpy(model.shards, story.site_backup, sizeof model.shards);
    for (uint32_t i = 0; i < MODEL_GATEWAYS; i++) {
        model.gateways[i].source.history += !is_image;
        restart(&model.gateways[i]);
    }
    story.trusted_above = story.values;
    story.has_surplus = true;
}

/* This happens only between steps, because a gateway's client does not outlive a restore of its
 * site. */
static void back_up_or_restore(void)
{
    if (!story.has_backup) {
        memcpy(story.site_backup, model.shards, sizeof model.shards);
        story.center_backup = model.center;
        story.receipts_backup = model.receipts;
        story.has_backup = true;
    } else if (story.restores_site && model_chance(2)) {
        restore_site(false);
    } else if (story.restores_center) {
        model_center_drop_all();
        model.center = story.center_backup;
        model.receipts = story.receipts_backup;
        memset(model.fences, 0, sizeof model.fences);
        model.generation++;
        story.has_surplus = true;
    }
}

/* ---- A seed -------------------------------------------------------------------------------- */

static void set_up(uint64_t seed)
{
    static const char *some_tables[] = {"a", "c"};

    rand_init(&model.random, seed);
    model.now_ns = (uint64_t)MODEL_START_S * NS_PER_S;
    model.shard_count = 1 + model_below(MODEL_SHARDS_MAX);
    model.center_shards = 1 + model_below(MODEL_SHARDS_MAX);
    model.config = (struct uplink_config){.target = {.name = "hq"},
                                          .tables = some_tables,
                                          .table_count = model_chance(5) ? 2 : 0,
                                          .every_ns = model_chance(2) ? NS_PER_S : NS_PER_S / 4,
                                          .forwards_deletes = !model_chance(8)};
    model.config.forwards_pruning = model.config.forwards_deletes && model_chance(2);
    story.values = ARCHIVE_VALUE;
    story.busy = 1 + model_below(4);
    story.restores_site = model_chance(8);
    story.restores_center = model_chance(3);
    model.keeps_receipts = !model.without_fence && !model_chance(5);
    story.retains = model_chance(3);
    story.has_surplus = !model.config.forwards_deletes;
    model.cutoff_s = story.retains ? FIRST_CUTOFF_S : 0;
    for (uint32_t i = 0; i < MODEL_SERIES && story.retains; i++)
        model.center.at[i][0] = ARCHIVE_VALUE;
    for (uint32_t i = 0; i < model.shard_count; i++)
        model.shards[i].applied = 1;
    for (struct model_gateway *g = model.gateways; g < model.gateways + MODEL_GATEWAYS; g++) {
        g->target = (struct target){.ops = &model_center_ops, .state = {.is_site = true}};
        g->source =
            (struct uplink_source){&model_site_ops, "d", model.shard_count, 1, "gateway", true};
        restart(g);
    }
    for (uint32_t rows = model_below(40); rows > 0; rows--)
        write_row();
}

static bool settle(struct model_gateway *gateway)
{
    uint64_t idle_ns = model.now_ns;
    struct uplink_status status;

    /* It is idle only until it next reads the marks, so it has to end several rounds in a row that
     * way. */
    for (uint32_t i = 0; i < CALM_STEPS_MAX; i++) {
        uint64_t work = model.mark_writes + model.rows_sent;

        step(gateway);
        model_center_deliver();
        uplink_sender_status(gateway->sender, &status);
        if (work != model.mark_writes + model.rows_sent || status.site_error.code != ERR_OK ||
            status.doubt != UPLINK_NO_DOUBT || model.packet_count > 0)
            idle_ns = model.now_ns;
        if (status.is_idle && model.now_ns - idle_ns > 3 * (uint64_t)NS_PER_S)
            return true;
    }
    return false;
}

static bool is_reported(uint32_t second)
{
    for (uint32_t i = 0; i < model.shard_count; i++) {
        const struct mark_gap *gap = &model.shards[i].mark.refused;

        if (gap->count > 0 && gap->first_ns <= second * NS_PER_S &&
            gap->last_ns >= second * NS_PER_S)
            return true;
    }
    return false;
}

static uint64_t count_reports(void)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < model.shard_count; i++)
        count += model.shards[i].mark.refused.count;
    return count;
}

static const char *compare(void)
{
    static struct model_rows site;

    if (model.finding != NULL)
        return model.finding;
    model_site_rows(&site);
    for (uint32_t i = 0; i < MODEL_SERIES; i++) {
        bool sent = uplink_config_has_table(&model.config, model_tables[i / MODEL_HOSTS]);

        if (story.retains && model.center.at[i][0] != ARCHIVE_VALUE)
            return "a delete removed a row from before the site's cutoff";
        for (uint32_t second = story.retains ? model.cutoff_s : 0; second < MODEL_SECONDS;
             second++) {
            uint32_t here = sent ? site.at[i][second] : 0, there = model.center.at[i][second];

            if (here > story.trusted_above && there != here)
                return there == 0 ? "the center lacks a row" : "the center has an old version";
            if (here == 0 && there > ARCHIVE_VALUE &&
                (!(story.has_surplus || model.pruned.at[i][second] || is_reported(second)) ||
                 !sent))
                return "the center has a row that it should not have";
        }
    }
    for (uint32_t i = 0; i < model.shard_count; i++) {
        if (model.shards[i].mark.range_count != 1 ||
            model.shards[i].deletes_size + model.shards[i].removals_size > 0)
            return "a mark keeps spans or deletes";
    }
    return NULL;
}

static const char *settle_and_compare(struct model_gateway *gateway)
{
    return settle(gateway) ? compare() : "the sender never becomes idle";
}

/* After a pause of the gateway, a new row overtakes the backlog. */
static const char *check_live_first(struct model_gateway *gateway)
{
    uint32_t now_s = (uint32_t)(model.now_ns / NS_PER_S), live_s = now_s + 23;
    uint64_t sent = model.rows_sent;

    if (live_s >= MODEL_SECONDS || model.cutoff_s + 10 > now_s)
        return NULL;
    for (uint32_t i = 0; i < BACKLOG_ROWS; i++)
        model_site_write(i % MODEL_HOSTS, now_s - i / MODEL_HOSTS, ++story.values);
    model.now_ns += 20 * (uint64_t)NS_PER_S;
    model_site_write(MODEL_SERIES - 1, live_s, ++story.values);
    if (model.shards[model_site_shard(MODEL_SERIES - 1)].write_count == MODEL_WRITES_MAX)
        return NULL;
    for (uint32_t i = 0; i < CALM_STEPS_MAX && model.highest_sent < story.values; i++)
        step(gateway);
    return model.rows_sent - sent > BACKLOG_ROWS / 2 ? "a live row waited for the backlog"
                                                     : settle_and_compare(gateway);
}

/* Delete all rows of the first series' table from so many shards. That series is in the first. */
static void delete_table(uint32_t shards)
{
    struct tombstone all = {slice_from_text("\1d\1a"), INT64_MIN, INT64_MAX, .index = 0};

    bytes_clear(&story.delete);
    tombstone_put(&all, &story.delete);
    for (uint32_t i = 0; i < shards; i++)
        model_site_delete(&model.shards[i],
                          (struct slice){(const char *)story.delete.data, story.delete.size});
}

/* Write a new row of the first series, and have it sent to the center. Returns 0 if the site cannot
 * store it. */
static uint32_t send_row(struct model_gateway *gateway, uint32_t second)
{
    if (model.shards[0].write_count + 2 > MODEL_WRITES_MAX || second < model.cutoff_s)
        return 0;
    model_site_write(0, second, ++story.values);
    (void)settle(gateway);
    return story.values;
}

/* A delete of two rows leaves the one between them, which only the center has. */
static const char *check_exact_rows(struct model_gateway *gateway)
{
    uint32_t first_s = MODEL_SECONDS - 4, *center = model.center.at[0];

    if (send_row(gateway, first_s) == 0 || send_row(gateway, first_s + 2) == 0)
        return NULL;
    delete_table(1);
    center[first_s + 1] = ARCHIVE_VALUE;
    (void)settle(gateway);
    return center[first_s] != 0 || center[first_s + 2] != 0 ? "a delete was not forwarded"
                                                            : compare();
}

/* A backup or a disk image has a delete that waits. The row is then written again, with the same
 * value, so that only the center has it afterward. Nobody notices that an image was started. */
static const char *check_restored_delete(struct model_gateway *gateway, bool is_image)
{
    uint32_t value = send_row(gateway, MODEL_SECONDS - 1);
    uint64_t reports = count_reports();

    if (value == 0)
        return NULL;
    delete_table(model.shard_count);
    memcpy(story.site_backup, model.shards, sizeof model.shards);
    model_site_write(0, MODEL_SECONDS - 1, value);
    (void)settle(gateway);
    restore_site(is_image);
    (void)settle(gateway);
    if (model.center.at[0][MODEL_SECONDS - 1] != value)
        return "a delete removed a row that was written after it";
    return count_reports() == reports ? "a restored delete was not reported" : compare();
}

/* A center whose machines were all rolled back has the same identity. */
static const char *check_weekly(struct model_gateway *gateway)
{
    uint32_t series = model_below(MODEL_SERIES);

    memset(&model.center.at[series][1], 0, (MODEL_SECONDS - 1) * sizeof **model.center.at);
    model.now_ns += UPLINK_VERIFY_EVERY_NS + NS_PER_S;
    return settle_and_compare(gateway);
}

static void delete_again_and_crash(const struct mark *mark)
{
    static struct uplink_spans spans;
    struct model_gateway *other = &model.gateways[1 - story.active];
    uint64_t done = model.deletes_done;

    CHECK(uplink_spans_read(&spans, mark) == ERR_OK);
    if (spans.deleted != story.watched_delete)
        return;
    model.before_set = NULL;
    restart(other);
    for (uint32_t i = 0; i < 200 && model.deletes_done == done; i++)
        step(other);
    restart(other);
}

/* A storm rarely has this: a sender is about to save that a delete is done, when another one takes
 * over, repeats the delete, and crashes. */
static const char *check_takeover(struct model_gateway *gateway)
{
    uint32_t value = send_row(gateway, MODEL_SECONDS - 1);

    if (value == 0)
        return NULL;
    delete_table(1);
    story.watched_delete = model.shards[0].applied;
    model_site_write(0, MODEL_SECONDS - 1, value);
    model.before_set = delete_again_and_crash;
    return settle_and_compare(gateway);
}

/* The center finds a delete too large, or the site has only its condition. */
static const char *check_refused_delete(struct model_gateway *gateway, bool *cause)
{
    uint32_t value = send_row(gateway, MODEL_SECONDS - 1);
    uint64_t reports = count_reports();
    const char *finding;

    if (value == 0)
        return NULL;
    *cause = true;
    delete_table(1);
    finding = settle_and_compare(gateway);
    *cause = false;
    return count_reports() == reports ? "a refused delete was not counted" : finding;
}

/* The link breaks before the position after a refused page is saved, so the page is repeated. */
static const char *check_repeated_refusal(struct model_gateway *gateway)
{
    struct target_refusal refusal = {.values = 1, .text = "too old"};
    uint64_t reports = count_reports();

    uplink_sender_refused(gateway->sender, &refusal);
    uplink_sender_end(gateway->sender);
    target_release(&gateway->target);
    uplink_sender_refused(gateway->sender, &refusal);
    model_site_resend(&model.shards[0], 0, 1);
    (void)settle(gateway);
    return count_reports() != reports + 1 ? "a refusal was not counted once" : NULL;
}

static const char *check_deletes(struct model_gateway *gateway)
{
    const char *finding = check_takeover(gateway);

    model.before_set = NULL;
    if (finding == NULL)
        finding = check_refused_delete(gateway, &model.refuses_deletes);
    if (finding == NULL)
        finding = check_refused_delete(gateway, &model.is_level_6);
    if (finding == NULL)
        finding = check_restored_delete(gateway, false);
    return finding == NULL ? check_restored_delete(gateway, true) : finding;
}

/* Run one seed. Returns what is wrong at its end, or NULL. */
static const char *run_seed(uint64_t seed)
{
    const char *finding;

    set_up(seed);
    for (uint32_t steps = STORM_STEPS / 4 + model_below(STORM_STEPS); steps > 0; steps--) {
        model_disturb();
        step(&model.gateways[story.active]);
        if (model_chance(200))
            back_up_or_restore();
    }
    model.calm = true;
    finding = settle_and_compare(&model.gateways[story.active]);
    if (finding == NULL)
        finding = check_live_first(&model.gateways[story.active]);
    if (finding == NULL && model.config.forwards_deletes)
        finding = check_exact_rows(&model.gateways[story.active]);
    if (finding == NULL)
        finding = check_weekly(&model.gateways[story.active]);
    if (finding == NULL)
        finding = check_repeated_refusal(&model.gateways[story.active]);
    if (finding == NULL && model.config.forwards_deletes)
        finding = check_deletes(&model.gateways[story.active]);
    model_center_drop_all();
    for (uint32_t i = 0; i < MODEL_GATEWAYS; i++)
        uplink_sender_free(model.gateways[i].sender);
    bytes_fini(&story.delete);
    return finding;
}

int main(int argc, char **argv)
{
    const char *option = argc > 3 ? argv[3] : "";
    bool without_fence = strcmp(option, "--without-fence") == 0;
    bool without_rows = strcmp(option, "--without-removed-rows") == 0;
    bool without_once = strcmp(option, "--without-delete-once") == 0;
    bool without_journal = strcmp(option, "--without-journal") == 0;
    uint64_t first, count, findings = 0, rows = 0, writes = 0;

    if (argc != 3 + (without_fence || without_rows || without_once || without_journal)) {
        fputs("usage: millrace-uplink-sim FIRST COUNT [--without-fence | --without-removed-rows | "
              "--without-delete-once | --without-journal]\n",
              stderr);
        return 2;
    }
    CHECK(fault_arm(without_rows      ? "rule.removed_rows:broken:1"
                    : without_once    ? "rule.delete_once:broken:1"
                    : without_journal ? "rule.journal:broken:1"
                                      : "") == ERR_OK);
    first = strtoull(argv[1], NULL, 10);
    count = strtoull(argv[2], NULL, 10);
    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *finding;

        memset(&model, 0, sizeof model);
        memset(&story, 0, sizeof story);
        model.without_fence = without_fence;
        finding = run_seed(seed);
        rows += model.rows_sent;
        writes += story.values;
        if (finding != NULL && findings++ < 10)
            printf("seed %" PRIu64 ": %s\n", seed, finding);
    }
    printf("%" PRIu64 " seeds, %" PRIu64 " rows written, %" PRIu64 " sent: %" PRIu64 " findings\n",
           count, writes, rows, findings);
    return findings > 0;
}
