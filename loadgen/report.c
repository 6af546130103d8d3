#include "loadgen/report.h"

#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <string.h>

#include "client/millrace.h"
#include "loadgen/capacity.h"
#include "loadgen/usage.h"

enum { AHEAD_NOTICE_MS = 1000 };

/* ---- For people ---------------------------------------------------------------------------- */

static void print_title(const struct result *result)
{
    static const char *const protocols[] = {"native protocol",
                                            "line protocol over HTTP",
                                            "messages",
                                            "MQTT",
                                            "messages through libmillrace",
                                            "remote write"};
    const struct plan *plan = &result->plan;

    printf("%s, %s, ", protocols[plan->protocol], plan_workload_name(plan->workload));
    if (plan->workload != WORKLOAD_REPLAY)
        printf("%u series, %u fields, ", plan->series, plan->fields);
    if (plan->metrics > 0)
        printf("%u metrics, ", plan->metrics);
    if (plan_has_messages(plan))
        printf("%u under way, %u a write, ", plan->in_flight, plan->batch);
    else
        printf("batches of %u rows, ", plan->batch);
    printf("%u connections, %.1f s", plan->connections, result->tally.seconds);
}

void report_trial(const struct search_trial *trial)
{
    char asked[24] = "all";

    if (trial->rate > 0)
        (void)snprintf(asked, sizeof asked, "%" PRIu64, trial->rate);
    fprintf(stderr, "asked %9s  got %9.0f rows/s  P99 %8.2f ms  %s\n", asked, trial->rows_per_s,
            trial->p99_ms, search_outcome_name(trial->outcome));
}

static void print_messages(const struct result *result)
{
    const struct result_messages *messages = &result->messages;

    if (plan_has_devices(&result->plan))
        printf("  connections   %" PRIu64 " open at the start, %" PRIu64 " dropped\n",
               messages->connected, messages->dropped);
    if (result->plan.follows_leader)
        printf("  placement     %" PRIu64 " of %u connections ended on the leader\n",
               messages->on_leader, result->plan.connections);
    printf("  messages      sent %" PRIu64 ", acknowledged by their own number %" PRIu64
           ", misnumbered %" PRIu64 ", sent again %" PRIu64,
           result->sent, result->acknowledged, messages->misnumbered, messages->sent_again);
    if (result->verdict.done)
        printf(", replaced themselves %" PRIu64, result->verdict.replaced);
    puts("");
    if (result->plan.protocol == PLAN_MESSAGES)
        printf("  frames        %" PRIu64 " messages as binary rows, %" PRIu64 " as text\n",
               messages->binary, messages->text);
}

static void print_devices(const struct result *result)
{
    const struct result_devices *devices = &result->devices;

    printf("  devices       %" PRIu64 " attempts to connect at the start\n",
           devices->first_attempts);
    if (devices->disconnected > 0)
        printf("  reconnects    %" PRIu64
               " devices, %.2f attempts each, back within %.1f s, %" PRIu64 " still offline\n",
               devices->disconnected, result_attempts_per_device(devices),
               (double)devices->outage_ns / 1e9, devices->offline);
    if (devices->ahead_ms > AHEAD_NOTICE_MS)
        printf("  timestamps    ran up to %.1f s ahead of the clock: use more --series\n",
               (double)devices->ahead_ms / 1e3);
}

static double latency_us(const struct histogram *latency, double percent)
{
    return (double)histogram_percentile(latency, percent) / 1e3;
}

static void print_queries(const struct result_queries *queries)
{
    for (uint32_t kind = 0; kind < RESULT_QUERY_KINDS; kind++) {
        const struct histogram *latency = &queries->latency[kind];

        if (histogram_count(latency) == 0) {
            printf("  queries       0 x %s: no response to measure\n", result_query_name(kind));
            continue;
        }
        printf("  queries       %" PRIu64 " x %s: P50 %.2f  P99 %.2f  max %.2f ms\n",
               histogram_count(latency), result_query_name(kind), latency_us(latency, 50) / 1e3,
               latency_us(latency, 99) / 1e3, latency_us(latency, 100) / 1e3);
    }
    if (queries->errors > 0)
        printf("  errors        %" PRIu64 " x a query failed, the last with: %s\n", queries->errors,
               queries->last_error);
}

static void print_findings(const struct result *result)
{
    const struct run_verdict *verdict = &result->verdict;

    for (int c = 0; c < RUN_CODES; c++) {
        if (result->errors[c] > 0)
            printf("  errors        %" PRIu64 " x %s\n", result->errors[c],
                   millrace_code_name((enum millrace_code)c));
    }
    if (result_failed(result) > 0)
        printf("  failed        %" PRIu64 " of %" PRIu64 " rows were not acknowledged\n",
               result_failed(result), result->sent);
    if (result->last_error[0] != '\0')
        printf("  last error    %s\n", result->last_error);
    if (result->plan.queries > 0)
        print_queries(&result->queries);
    if (result->replay_left > 0)
        printf("  replay        ended before the last %" PRIu64
               " bytes of the file: a longer --duration sends more\n",
               result->replay_left);
    if (plan_has_messages(&result->plan))
        print_messages(result);
    if (plan_is_independent(result->plan.workload))
        print_devices(result);
    if (verdict->done)
        printf("  verified      acknowledged %" PRIu64 ", read back %" PRIu64 ", lost %" PRIu64
               ", doubled %" PRIu64 ", invented %" PRIu64 "\n",
               verdict->acknowledged, verdict->read, verdict->lost, verdict->doubled,
               verdict->invented);
    if (verdict->surplus > 0)
        printf("  note          the shards applied %" PRIu64 " more rows: " REPORT_SURPLUS "\n",
               verdict->surplus);
    if (verdict->first[0] != '\0')
        printf("  %s\n", verdict->first);
}

static void print_transactions(const struct tally *tally)
{
    double rate = tally_per_s(tally, tally->counts.rows), target = (double)PLAN_TARGET_RATE;

    /* Rounding must not turn a near miss into the target. */
    printf("  transactions  %.2f million a second, %.0f %% of the target of %.1f million\n",
           floor(rate / 1e4) / 100, floor(rate * 100 / target), target / 1e6);
}

/* In the decimal units of disks, with three significant digits. */
static void print_bytes(double bytes)
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB"};
    size_t unit = 0;

    for (; bytes >= 999.5 && unit + 1 < sizeof units / sizeof *units; unit++)
        bytes /= 1000;
    printf("%.3g %s", bytes, units[unit]);
}

static void print_capacity(const struct result *result)
{
    struct capacity capacity = capacity_of(result);

    if (isnan(capacity.value_bytes))
        printf("  stored        unknown, %s\n", capacity_source(&capacity));
    else
        printf("  stored        %.2f bytes a value, %s\n", capacity.value_bytes,
               capacity_source(&capacity));
    for (uint32_t n = 0; n < result->usage.node_count; n++) {
        const struct capacity_node *node = &capacity.nodes[n];

        printf("  %-13s ", result->usage.nodes[n].name);
        if (isnan(node->cores)) {
            puts("did not respond often enough to be measured");
            continue;
        }
        printf("peak memory %.0f MiB, %.2f cores, writes ", node->peak_memory_bytes / (1 << 20),
               node->cores);
        print_bytes(node->written_bytes_per_day);
        if (isnan(node->disk_bytes)) {
            puts(" a day");
            continue;
        }
        printf(" a day, stores ");
        print_bytes(node->disk_bytes);
        printf(" in %s\n", result->plan.retention);
    }
}

static void print_summary(const struct result *result, const struct search *search)
{
    const struct tally *tally = &result->tally;

    print_title(result);
    printf("\n  acknowledged  %" PRIu64 " points: %.0f points/s, %.0f rows/s, %.0f requests/s\n",
           tally->counts.points, tally_per_s(tally, tally->counts.points),
           tally_per_s(tally, tally->counts.rows), tally_per_s(tally, tally->counts.requests));
    printf("  latency       P50 %.2f  P99 %.2f  P99.9 %.2f  max %.2f ms%s\n", tally_ms(tally, 50),
           tally_ms(tally, 99), tally_ms(tally, 99.9), result_longest_wait_ms(result),
           result->plan.rate > 0 ? " (from the time due)" : "");
    if (timeline_has_second(&result->seconds))
        printf("  worst         slowest second %.0f rows/s, longest wait %.2f ms\n",
               result->seconds.slowest_rows_per_s, result_longest_wait_ms(result));
    printf("  CPU           generator %.2f s, nodes %.2f s\n", result->own_cpu_s,
           result->nodes_cpu_s);
    printf("  generator     took %.0f %% of %u cores%s\n", result->own_share * 100, usage_cores(),
           result->own_share > 0.5 || result->own_share * usage_cores() > 0.9 * result->plan.writers
               ? ": it may be the limit"
               : "");
    print_findings(result);
    if (search->best > 0)
        printf("  highest rate  %" PRIu64 " rows/s keep a P99 of %g ms\n", search->best,
               result->plan.p99_ms);
    else if (search->count > 0)
        printf("  highest rate  none that was tried keeps a P99 of %g ms\n", result->plan.p99_ms);
    if (result->plan.benchmark)
        print_transactions(tally);
    if (capacity_applies(result))
        print_capacity(result);
    else if (result->plan.replay != NULL && result->plan.rate == 0)
        puts("  sizing        give a replay the --rate of its file to see what each node needs");
}

/* ---- JSON ---------------------------------------------------------------------------------- */

static json_t *search_json(const struct result *result, const struct search *search)
{
    json_t *trials = json_array();

    for (uint32_t i = 0; i < search->count; i++) {
        const struct search_trial *trial = &search->trials[i];

        (void)json_array_append_new(
            trials, json_pack("{s:I, s:f, s:f, s:s}", "rate", (json_int_t)trial->rate,
                              "acknowledged_rows_per_s", trial->rows_per_s, "p99_us",
                              trial->p99_ms * 1e3, "outcome", search_outcome_name(trial->outcome)));
    }
    return json_pack("{s:f, s:I, s:o}", "p99_us", result->plan.p99_ms * 1e3, "rate",
                     (json_int_t)search->best, "trials", trials);
}

static json_t *messages_json(const struct result *result)
{
    const struct result_messages *messages = &result->messages;

    return json_pack(
        "{s:i, s:i, s:I, s:I, s:I, s:I, s:I, s:I, s:o*}", "in_flight", (int)result->plan.in_flight,
        "threads", (int)result->plan.writers, "connected", (json_int_t)messages->connected,
        "dropped", (json_int_t)messages->dropped, "sent", (json_int_t)result->sent, "acknowledged",
        (json_int_t)result->acknowledged, "misnumbered", (json_int_t)messages->misnumbered,
        "sent_again", (json_int_t)messages->sent_again, "replaced",
        result->verdict.done ? json_integer((json_int_t)result->verdict.replaced) : NULL);
}

static json_t *devices_json(const struct result_devices *devices)
{
    return json_pack("{s:I, s:I, s:I, s:f, s:I, s:f, s:I}", "first_attempts",
                     (json_int_t)devices->first_attempts, "disconnected",
                     (json_int_t)devices->disconnected, "attempts", (json_int_t)devices->attempts,
                     "attempts_per_device", result_attempts_per_device(devices), "offline",
                     (json_int_t)devices->offline, "longest_outage_s",
                     (double)devices->outage_ns / 1e9, "ahead_ms", (json_int_t)devices->ahead_ms);
}

/* Without a successful query there is no latency, and 0 would look like a good one. */
static json_t *query_latency_json(const struct histogram *latency, double percent)
{
    return histogram_count(latency) > 0 ? json_real(latency_us(latency, percent)) : json_null();
}

static json_t *queries_json(const struct result_queries *queries)
{
    json_t *root = json_pack("{s:I}", "errors", (json_int_t)queries->errors);

    for (uint32_t kind = 0; root != NULL && kind < RESULT_QUERY_KINDS; kind++) {
        const struct histogram *latency = &queries->latency[kind];

        (void)json_object_set_new(
            root, result_query_name(kind),
            json_pack("{s:I, s:I, s:{s:o, s:o, s:o}}", "count",
                      (json_int_t)histogram_count(latency), "rows", (json_int_t)queries->rows[kind],
                      "latency_us", "p50", query_latency_json(latency, 50), "p99",
                      query_latency_json(latency, 99), "max", query_latency_json(latency, 100)));
    }
    return root;
}

static json_t *figure_json(double figure)
{
    return isnan(figure) ? json_null() : json_real(figure);
}

static json_t *capacity_json(const struct result *result)
{
    struct capacity capacity = capacity_of(result);
    json_t *nodes = json_array();

    for (uint32_t n = 0; n < result->usage.node_count; n++) {
        const struct capacity_node *node = &capacity.nodes[n];

        (void)json_array_append_new(
            nodes, json_pack("{s:s, s:o, s:o, s:o, s:o}", "name", result->usage.nodes[n].name,
                             "peak_memory_bytes", figure_json(node->peak_memory_bytes), "cores",
                             figure_json(node->cores), "written_bytes_per_day",
                             figure_json(node->written_bytes_per_day), "disk_bytes",
                             figure_json(node->disk_bytes)));
    }
    return json_pack("{s:f, s:o, s:b, s:o}", "retention_s", result->plan.retention_s,
                     "bytes_per_value", figure_json(capacity.value_bytes),
                     "bytes_per_value_measured", capacity.is_measured, "nodes", nodes);
}

/* Add the members that only some runs have. */
static void add_optional(json_t *root, const struct result *result, const struct search *search)
{
    const struct plan *plan = &result->plan;
    const struct run_verdict *verdict = &result->verdict;

    if (timeline_has_second(&result->seconds))
        (void)json_object_set_new(root, "slowest_second_rows_per_s",
                                  json_real(result->seconds.slowest_rows_per_s));
    if (plan->benchmark)
        (void)json_object_set_new(root, "target_rows_per_s", json_integer(PLAN_TARGET_RATE));
    if (plan_has_messages(plan))
        (void)json_object_set_new(root, "messages", messages_json(result));
    if (plan->follows_leader)
        (void)json_object_set_new(root, "connections_on_leader",
                                  json_integer((json_int_t)result->messages.on_leader));
    if (plan->protocol == PLAN_MESSAGES)
        (void)json_object_set_new(root, "frames",
                                  json_pack("{s:I, s:I}", "binary_rows",
                                            (json_int_t)result->messages.binary, "text_rows",
                                            (json_int_t)result->messages.text));
    if (plan_is_independent(plan->workload))
        (void)json_object_set_new(root, "devices", devices_json(&result->devices));
    if (verdict->done)
        (void)json_object_set_new(
            root, "verify",
            json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "acknowledged",
                      (json_int_t)verdict->acknowledged, "read", (json_int_t)verdict->read, "lost",
                      (json_int_t)verdict->lost, "doubled", (json_int_t)verdict->doubled,
                      "invented", (json_int_t)verdict->invented, "surplus",
                      (json_int_t)verdict->surplus));
    if (search->count > 0)
        (void)json_object_set_new(root, "find_max", search_json(result, search));
    if (plan->metrics > 0)
        (void)json_object_set_new(root, "metrics", json_integer(plan->metrics));
    if (plan->queries > 0)
        (void)json_object_set_new(root, "queries", queries_json(&result->queries));
    if (plan->workload == WORKLOAD_REPLAY)
        (void)json_object_set_new(root, "replay_bytes_left",
                                  json_integer((json_int_t)result->replay_left));
    if (capacity_applies(result))
        (void)json_object_set_new(root, "capacity", capacity_json(result));
}

static json_t *summary_json(const struct result *result, const struct search *search)
{
    const struct plan *plan = &result->plan;
    const struct tally *tally = &result->tally;
    json_t *errors = json_object();
    json_t *root;

    for (int c = 0; c < RUN_CODES; c++) {
        if (result->errors[c] > 0)
            (void)json_object_set_new(errors, millrace_code_name((enum millrace_code)c),
                                      json_integer((json_int_t)result->errors[c]));
    }
    root = json_pack(
        "{s:s, s:s, s:i, s:i, s:i, s:i, s:f, s:I, s:f, s:f, s:f, s:{s:f, s:f, s:f, s:f}, "
        "s:{s:f, s:f}, s:o, s:I, s:i, s:f, s:f}",
        "protocol", plan_protocol_name(plan->protocol), "workload",
        plan_workload_name(plan->workload), "series", (int)plan->series, "fields",
        (int)plan->fields, "batch", (int)plan->batch, "connections", (int)plan->connections,
        "seconds", tally->seconds, "acknowledged_points", (json_int_t)tally->counts.points,
        "acknowledged_points_per_s", tally_per_s(tally, tally->counts.points),
        "acknowledged_rows_per_s", tally_per_s(tally, tally->counts.rows), "requests_per_s",
        tally_per_s(tally, tally->counts.requests), "latency_us", "p50", tally_ms(tally, 50) * 1e3,
        "p99", tally_ms(tally, 99) * 1e3, "p999", tally_ms(tally, 99.9) * 1e3, "max",
        result_longest_wait_ms(result) * 1e3, "cpu_s", "loadgen", result->own_cpu_s, "nodes",
        result->nodes_cpu_s, "errors", errors, "failed_rows", (json_int_t)result_failed(result),
        "cores", (int)usage_cores(), "loadgen_share", result->own_share, "load_average",
        result->load);
    if (root != NULL)
        add_optional(root, result, search);
    return root;
}

bool report_summary(const struct result *result, const struct search *search)
{
    const char *path = result->plan.json;
    json_t *root;
    bool good;

    print_summary(result, search);
    if (path == NULL)
        return true;
    root = summary_json(result, search);
    if (strcmp(path, "-") == 0)
        good = root != NULL && json_dumpf(root, stdout, JSON_INDENT(2)) == 0 && puts("") >= 0;
    else
        good = root != NULL && json_dump_file(root, path, JSON_INDENT(2)) == 0;
    if (!good)
        fprintf(stderr, "millrace-loadgen: %s could not be written\n", path);
    json_decref(root);
    return good;
}
