#include "loadgen/plan.h"

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/amount.h"
#include "storage/text/shell_word.h"

enum { EXIT_USAGE = 2, SERIES_DEFAULT = 100000, DEVICE_SERIES_DEFAULT_MAX = 100 };

static const char usage[] =
    "millrace-loadgen " MILLRACE_VERSION_TEXT
    ": generate load on a Millrace site and verify what it stored\n"
    "\n"
    "  --benchmark                 measure transactions a second, beside the target of 1.2 "
    "million\n"
    "  --nodes HOST:PORT,...       native ports of the nodes\n"
    "                              [MILLRACE_NODE, client.conf, " PLAN_LOCAL_NODE "]\n"
    "  --tls-ca FILE               connect with TLS, and verify the nodes against this CA\n"
    "  --tls-cert FILE, --tls-key FILE    authenticate with this client certificate and key\n"
    "  --token TOKEN               or with this token; both require the reader and writer roles\n"
    "  --logins FILE               messages, mqtt: a token for each connection (name,token)\n"
    "  --db NAME                   a database without other data   [" PLAN_DATABASE "]\n"
    "  --protocol NAME                                             [native]\n"
    "        native      blocks of rows, sent with libmillrace\n"
    "        http        line protocol over HTTP\n"
    "        messages    one row per message, each acknowledged separately\n"
    "        mqtt        the same as JSON, published with QoS 1 to mqtt.port\n"
    "        library-messages    one row per call of millrace_messages_send()\n"
    "        remote-write        Prometheus's remote write, for --workload metrics\n"
    "  --workload NAME                                             [rows]\n"
    "        rows        every series in turn, like devices that report at an interval\n"
    "        random      series in random order\n"
    "        tsbs        cpu-only from the Time Series Benchmark Suite: 10 tags, 10 integers\n"
    "        sensors     one field; each series once per round, with jitter\n"
    "        single      one row with one field per request, one request at a time\n"
    "        late        one row in ten is 10 to 60 minutes old\n"
    "        bursts      each second's rows at once, at its start; one per series without --rate\n"
    "        new-series  each row creates a series; stops after --series rows\n"
    "        devices     mqtt: independent devices that send JSON with the time in milliseconds\n"
    "        idle        mqtt: such devices, which send one message each time they connect\n"
    "        metrics     http, remote-write: a table for each metric, with one field\n"
    "        sparse      http: each series has field names of its own, and a row has a few\n"
    "        sparse-shared  the same, but all series have the same field names\n"
    "        replay FILE    send the lines of FILE once (not with --verify or messages)\n";

/* C limits the length of one string. */
static const char usage_sizes[] =
    "  --series N                  series across all connections   [100000]\n"
    "  --fields N                  fields per row                  [10]\n"
    "  --metrics N                 metrics: number of tables       [50]\n"
    "                              sparse: fields per series       [500]\n"
    "  --batch N                   rows per request                [10000]\n"
    "                              HTTP with --rate: at most those of 0.1 s by default\n"
    "                              messages: maximum per write     [1]\n"
    "  --connections N             up to 256 (messages: 100000)    [2]\n"
    "  --in-flight N               messages in flight per connection    [same as --batch]\n"
    "  --threads N                 threads that send messages      [1]\n"
    "  --text-rows                 messages: send text, even to nodes that take binary rows\n"
    "  --on-node ID                messages: connect only to this node until the run begins\n"
    "  --placement NAME            messages: where the connections go    [spread]\n"
    "        spread      to all nodes in turn\n"
    "        leader      to the node that leads all shards, if there is one and it can be reached\n"
    "  --rate N                    total rows/s; 0: as fast as they are acknowledged    [0]\n"
    "  --queries N                 run N queries a second beside the writes, and time them\n"
    "  --duration DURATION         length of the measurement       [10s; replay with --rate: all]\n"
    "  --warmup DURATION           warm-up time, excluded from rates and latencies\n"
    "  --find-max MS               find the highest rate with a P99 latency of at most MS\n"
    "                              milliseconds; each rate is tried for --duration\n"
    "  --target HOST:PORT          send the load to another server, without TLS or a token\n"
    "  --seed N                    random seed for series and values    [1]\n"
    "  --verify                    read all rows back; list lost, duplicate and unexpected ones\n"
    "  --max-failed N              exit with 1 if more than N rows fail; all: no limit    [all]\n"
    "  --retention DURATION        report the disk that the rows of this period take    [365d]\n"
    "  --json FILE                 write the summary as JSON (- for standard output)\n"
    "  --html FILE                 write an HTML report with charts\n"
    "  --quiet                     do not print progress every second\n"
    "  --help, --version\n";

static const char usage_notes[] =
    "\n"
    "A transaction is one row that is acknowledged by itself. --benchmark changes the defaults to\n"
    "--protocol messages --workload sensors --series 10000 --connections 64 --in-flight 500\n"
    "--placement leader --max-failed 0 --warmup 12 --duration 20, and each write fills the "
    "window.\n"
    "With mqtt, they are --workload devices and --in-flight 1000, and with library-messages,\n"
    "--connections 1 and --in-flight 32000. That protocol and a --rate have a --batch of 100.\n"
    "\n"
    "With library-messages, each connection is a client of the library with a thread of its own.\n"
    "\n"
    "With devices and idle, the defaults are one field, a --batch of --in-flight, and for each\n"
    "connection as many series as it has messages in flight, up to 100.\n"
    "\n"
    "With metrics, a request has each series at most once, and 2000 rows by default. A series\n"
    "gets at most one row a millisecond. With sparse, the defaults are 10 series and 3 fields.\n"
    "\n"
    "Latency is measured from the first row of a request to its response; with --rate, from the\n"
    "time at which the row was due. With --verify, other clients may write to other tables.\n"
    "\n"
    "A DURATION is in seconds and MS in milliseconds, unless it has a unit: 500ms, 90s, 5m.\n"
    "\n"
    "The summary calls duplicate rows \"doubled\" and unexpected rows \"invented\".\n"
    "\n"
    "Examples\n"
    "  millrace-loadgen --benchmark\n"
    "  millrace-loadgen --benchmark --rate 500000 --queries 30\n"
    "  millrace-loadgen --duration 5 --verify\n"
    "  millrace-loadgen --protocol http --workload tsbs --connections 4\n"
    "  millrace-loadgen --rate 50000 --batch 100 --json result.json\n"
    "  millrace-loadgen --protocol messages --workload sensors --connections 64 --batch 100\n"
    "  millrace-loadgen --protocol mqtt --workload devices --connections 64 --in-flight 1000\n"
    "  millrace-loadgen --protocol remote-write --workload metrics --metrics 500\n"
    "  millrace-loadgen --workload sensors --find-max 50 --duration 5 --html result.html\n"
    "\n"
    "Exit codes: 0 success; 1 lost, duplicate or unexpected rows, more failed rows than\n"
    "            --max-failed, nothing acknowledged, or no rate met the P99 target; 2 usage "
    "error;\n"
    "            3 no node is reachable, or the database is refused\n";

const char *plan_protocol_name(enum plan_protocol protocol)
{
    static const char *const names[] = {"native",           "http",        "messages", "mqtt",
                                        "library-messages", "remote-write"};

    return names[protocol];
}

const char *plan_workload_name(enum plan_workload workload)
{
    static const char *const names[] = {
        "random",     "rows",   "tsbs",    "sensors", "single",  "late",   "bursts",
        "new-series", "replay", "devices", "idle",    "metrics", "sparse", "sparse-shared"};

    return names[workload];
}

static int wrong(const char *option, const char *value, const char *allowed)
{
    fprintf(stderr, "millrace-loadgen: --%s%s%s: %s; --help lists the options\n", option,
            value[0] != '\0' ? " " : "", value, allowed);
    return EXIT_USAGE;
}

static bool number(const char *text, uint64_t min, uint64_t max, uint64_t *ret_number)
{
    unsigned long long value;
    char *end;

    errno = 0;
    value = strtoull(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0' || text[0] == '-' || value < min || value > max)
        return false;
    *ret_number = value;
    return true;
}

/* ---- Values. Each function returns -1, or the exit code after it has said what is wrong. ---- */

static int take_count(const char *option, const char *text, uint32_t max, uint32_t *ret_count)
{
    char allowed[32];
    uint64_t value;

    (void)snprintf(allowed, sizeof allowed, "1 to %u", max);
    if (!number(text, 1, max, &value))
        return wrong(option, text, allowed);
    *ret_count = (uint32_t)value;
    return -1;
}

/* Read a duration in units of `unit_ns`. A number alone may have any form that strtod() reads. */
static int take_time(const char *option, const char *text, int64_t unit_ns, bool may_be_0,
                     double *ret_time)
{
    char *end, allowed[64];
    double value = strtod(text, &end);
    int64_t ns;

    if (end == text || *end != '\0')
        value = amount_duration(text, &ns) == ERR_OK ? (double)ns / (double)unit_ns : -1;
    (void)snprintf(allowed, sizeof allowed, "%s to 86400 %s", may_be_0 ? "0" : "above 0,",
                   unit_ns == NS_PER_S ? "seconds" : "milliseconds");
    if (!(may_be_0 ? value >= 0 : value > 0) || value > (double)PLAN_SECONDS_MAX)
        return wrong(option, text, allowed);
    *ret_time = value;
    return -1;
}

static int take_retention(struct plan *plan, const char *text)
{
    int64_t ns;

    if (amount_duration(text, &ns) != ERR_OK || ns == 0)
        return wrong("retention", text, "a duration with its unit, such as 90d");
    if (amount_check_retention(slice_from_text(text)) != ERR_OK)
        return wrong("retention", text, "write minutes as min, and months in days");
    plan->retention = text;
    plan->retention_s = (double)ns / NS_PER_S;
    return -1;
}

static int take_protocol(struct plan *plan, const char *text)
{
    for (int i = PLAN_NATIVE; i <= PLAN_REMOTE_WRITE; i++) {
        plan->protocol = (enum plan_protocol)i;
        if (strcmp(text, plan_protocol_name(plan->protocol)) == 0)
            return -1;
    }
    return wrong("protocol", text,
                 "native, http, messages, mqtt, library-messages or remote-write");
}

static int take_workload(struct plan *plan, const char *text)
{
    for (int i = WORKLOAD_RANDOM; i <= WORKLOAD_SPARSE_SHARED; i++) {
        plan->workload = (enum plan_workload)i;
        if (strcmp(text, plan_workload_name(plan->workload)) == 0)
            return -1;
    }
    return wrong("workload", text,
                 "rows, random, tsbs, sensors, single, late, bursts, new-series, devices, idle, "
                 "metrics, sparse, sparse-shared or replay FILE");
}

static int take_target(struct plan *plan, const char *text)
{
    const char *colon = strrchr(text, ':'), *host = text;
    size_t size = colon == NULL ? 0 : (size_t)(colon - text);
    uint64_t port;

    if (size >= 2 && host[0] == '[' && host[size - 1] == ']') {
        host++;
        size -= 2;
    }
    if (size == 0 || size >= sizeof plan->target || strpbrk(text, "/,") != NULL ||
        !number(colon + 1, 1, UINT16_MAX, &port))
        return wrong("target", text, "one HOST:PORT");
    (void)snprintf(plan->target, sizeof plan->target, "%.*s", (int)size, host);
    plan->target_port = (uint16_t)port;
    return -1;
}

static int take_placement(struct plan *plan, const char *text)
{
    plan->follows_leader = strcmp(text, "leader") == 0;
    return plan->follows_leader || strcmp(text, "spread") == 0
               ? -1
               : wrong("placement", text, "leader or spread");
}

static int take_max_failed(struct plan *plan, const char *text)
{
    plan->failed_max = UINT64_MAX;
    return strcmp(text, "all") == 0 || number(text, 0, UINT64_MAX, &plan->failed_max)
               ? -1
               : wrong("max-failed", text, "a number of rows, or all");
}

static int take(struct plan *plan, int option, const char *value)
{
    switch (option) {
    case 'n':
        plan->nodes = value;
        return -1;
    case 'A': /* libmillrace looks for them there. */
        return setenv("MILLRACE_TLS_CA", value, 1) == 0 ? -1 : EXIT_USAGE;
    case 'C':
        return setenv("MILLRACE_TLS_CERT", value, 1) == 0 ? -1 : EXIT_USAGE;
    case 'K':
        return setenv("MILLRACE_TLS_KEY", value, 1) == 0 ? -1 : EXIT_USAGE;
    case 'T':
        return setenv("MILLRACE_TOKEN", value, 1) == 0 ? -1 : EXIT_USAGE;
    case 'D':
        plan->database = value;
        return -1;
    case 'l':
        plan->logins = value;
        return -1;
    case 'O':
        return take_count("on-node", value, UINT32_MAX, &plan->on_node);
    case 'o':
        return take_target(plan, value);
    case 'P':
        return take_placement(plan, value);
    case 'X':
        return take_max_failed(plan, value);
    case 'p':
        return take_protocol(plan, value);
    case 'w':
        return take_workload(plan, value);
    case 's':
        return take_count("series", value, PLAN_SERIES_MAX, &plan->series);
    case 'f':
        return take_count("fields", value, PLAN_FIELDS_MAX, &plan->fields);
    case 'm':
        return take_count("metrics", value, PLAN_METRICS_MAX, &plan->metrics);
    case 'b':
        return take_count("batch", value, 1000000, &plan->batch);
    case 'c':
        return take_count("connections", value, PLAN_CONNECTIONS_MAX, &plan->connections);
    case 'i':
        return take_count("in-flight", value, PLAN_IN_FLIGHT_MAX, &plan->in_flight);
    case 'Q':
        return take_count("queries", value, PLAN_QUERIES_MAX, &plan->queries);
    case 't':
        return take_count("threads", value, PLAN_WRITERS_MAX, &plan->writers);
    case 'r':
        return number(value, 0, PLAN_RATE_MAX, &plan->rate)
                   ? -1
                   : wrong("rate", value, "0 to 1000000000");
    case 'd':
        return take_time("duration", value, NS_PER_S, false, &plan->duration_s);
    case 'W':
        return take_time("warmup", value, NS_PER_S, true, &plan->warmup_s);
    case 'F':
        return take_time("find-max", value, NS_PER_MS, false, &plan->p99_ms);
    case 'R':
        return take_retention(plan, value);
    case 'S':
        return number(value, 0, UINT64_MAX, &plan->seed) ? -1
                                                         : wrong("seed", value, "a whole number");
    default:
        return EXIT_USAGE;
    }
}

/* ---- The command line ---------------------------------------------------------------------- */

static const struct option options[] = {
    {"nodes", required_argument, NULL, 'n'},
    {"node", required_argument, NULL, 'n'},
    {"tls-ca", required_argument, NULL, 'A'},
    {"tls-cert", required_argument, NULL, 'C'},
    {"tls-key", required_argument, NULL, 'K'},
    {"token", required_argument, NULL, 'T'},
    {"logins", required_argument, NULL, 'l'},
    {"on-node", required_argument, NULL, 'O'},
    {"db", required_argument, NULL, 'D'},
    {"protocol", required_argument, NULL, 'p'},
    {"workload", required_argument, NULL, 'w'},
    {"series", required_argument, NULL, 's'},
    {"fields", required_argument, NULL, 'f'},
    {"metrics", required_argument, NULL, 'm'},
    {"batch", required_argument, NULL, 'b'},
    {"connections", required_argument, NULL, 'c'},
    {"rate", required_argument, NULL, 'r'},
    {"queries", required_argument, NULL, 'Q'},
    {"duration", required_argument, NULL, 'd'},
    {"warmup", required_argument, NULL, 'W'},
    {"find-max", required_argument, NULL, 'F'},
    {"in-flight", required_argument, NULL, 'i'},
    {"threads", required_argument, NULL, 't'},
    {"target", required_argument, NULL, 'o'},
    {"html", required_argument, NULL, 'H'},
    {"seed", required_argument, NULL, 'S'},
    {"benchmark", no_argument, NULL, 'B'},
    {"text-rows", no_argument, NULL, 'x'},
    {"verify", no_argument, NULL, 'V'},
    {"json", required_argument, NULL, 'j'},
    {"quiet", no_argument, NULL, 'q'},
    {"help", no_argument, NULL, 'h'},
    {"version", no_argument, NULL, 'v'},
    {"placement", required_argument, NULL, 'P'},
    {"max-failed", required_argument, NULL, 'X'},
    {"retention", required_argument, NULL, 'R'},
    {NULL, 0, NULL, 0},
};

/* Each connection has a thread of its own. */
static int finish_threads(struct plan *plan)
{
    if (plan->writers != 0)
        return wrong("threads", "N", "requires --protocol messages or mqtt");
    if (plan->connections > PLAN_WRITERS_MAX)
        return wrong("connections", "N", "1 to 256; more require --protocol messages or mqtt");
    plan->writers = plan->connections;
    return -1;
}

/* At a low rate, `rows` would take longer than the run to become due. */
static uint32_t default_batch(const struct plan *plan, uint32_t rows)
{
    uint64_t in_tenth = max_u64(plan->rate / plan->connections / 10, 1);

    return plan_awaits_batches(plan) ? (uint32_t)min_u64(rows, in_tenth) : rows;
}

static int finish_requests(struct plan *plan)
{
    if (plan->in_flight != 0)
        return wrong("in-flight", "N", "requires --protocol messages, mqtt or library-messages");
    if (plan->batch == 0)
        plan->batch = plan->workload == WORKLOAD_SINGLE ? 1 : default_batch(plan, 10000);
    if (plan_awaits_batches(plan) && (double)(plan->batch - 1) * plan->connections >=
                                         (double)plan->rate * (plan->warmup_s + plan->duration_s))
        return wrong("batch", "N", "is more than a connection gets at this --rate and --duration");
    return finish_threads(plan);
}

static int finish_messages(struct plan *plan)
{
    if (plan->workload == WORKLOAD_REPLAY)
        return wrong("workload", "replay", "requires --protocol native or http");
    if (plan->batch == 0)
        plan->batch = 1;
    if (plan->in_flight == 0)
        plan->in_flight = plan->batch;
    if (plan->batch > plan->in_flight || plan->batch > PLAN_IN_FLIGHT_MAX)
        return wrong("batch", "N", "at most --in-flight messages, and at most 65536");
    if (plan->protocol == PLAN_MQTT && plan->in_flight > PLAN_MQTT_IN_FLIGHT_MAX)
        return wrong("in-flight", "N", "at most 16384 with MQTT");
    if ((uint64_t)plan->in_flight * plan->connections > PLAN_UNDER_WAY_MAX)
        return wrong("in-flight", "N", "at most 10000000 on all connections together");
    if (!plan_has_devices(plan))
        return finish_threads(plan);
    if (plan->writers == 0)
        plan->writers = 1;
    if (plan->writers > plan->connections)
        plan->writers = plan->connections;
    return -1;
}

static int finish_independent(struct plan *plan)
{
    if (plan->protocol != PLAN_MQTT)
        return wrong("workload", plan_workload_name(plan->workload), "requires --protocol mqtt");
    if (plan->workload == WORKLOAD_IDLE && (plan->rate > 0 || plan->p99_ms > 0))
        return wrong("workload", "idle", "has no rate: omit --rate and --find-max");
    if (plan->fields == 0)
        plan->fields = 1;
    if (plan->batch == 0)
        plan->batch = max_u32(plan->in_flight, 1);
    if (plan->series == 0)
        plan->series = plan->connections *
                       min_u32(max_u32(plan->in_flight, plan->batch), DEVICE_SERIES_DEFAULT_MAX);
    return -1;
}

static int finish_metrics(struct plan *plan)
{
    if (plan->protocol != PLAN_HTTP && plan->protocol != PLAN_REMOTE_WRITE)
        return wrong("workload", "metrics", "requires --protocol http or remote-write");
    if (plan->fields > 1)
        return wrong("fields", "N", "a row of --workload metrics has one field");
    plan->fields = 1;
    plan->metrics = plan->metrics != 0 ? plan->metrics : 50;
    plan->series = max_u32(plan->series != 0 ? plan->series : SERIES_DEFAULT, plan->connections);
    if (plan->metrics > plan->series)
        return wrong("metrics", "N", "at most as many as --series");
    plan->batch = min_u32(plan->batch != 0 ? plan->batch : default_batch(plan, 2000),
                          plan->series / plan->connections);
    return -1;
}

static int finish_sparse(struct plan *plan)
{
    if (plan->protocol != PLAN_HTTP)
        return wrong("workload", plan_workload_name(plan->workload), "requires --protocol http");
    plan->metrics = plan->metrics != 0 ? plan->metrics : 500;
    plan->fields = plan->fields != 0 ? plan->fields : min_u32(3, plan->metrics);
    plan->series = max_u32(plan->series != 0 ? plan->series : 10, plan->connections);
    if (plan->fields > plan->metrics)
        return wrong("fields", "N", "at most as many as --metrics");
    if (plan->workload == WORKLOAD_SPARSE &&
        (uint64_t)plan->series * plan->metrics > PLAN_METRICS_MAX)
        return wrong("metrics", "N", "at most 65535 for all --series together");
    return -1;
}

/* Some workloads have defaults and rules of their own. */
static int finish_workload(struct plan *plan)
{
    bool has_metrics = plan->workload == WORKLOAD_METRICS || plan_is_sparse(plan->workload);

    if (plan->protocol == PLAN_REMOTE_WRITE && plan->workload != WORKLOAD_METRICS)
        return wrong("protocol", "remote-write", "requires --workload metrics");
    if (plan->metrics != 0 && !has_metrics)
        return wrong("metrics", "N", "requires --workload metrics, sparse or sparse-shared");
    if (plan->queries > 0 && has_metrics)
        return wrong("queries", "N",
                     "cannot be combined with --workload metrics, sparse or sparse-shared");
    if (has_metrics)
        return plan_is_sparse(plan->workload) ? finish_sparse(plan) : finish_metrics(plan);
    return plan_is_independent(plan->workload) ? finish_independent(plan) : -1;
}

static int finish(struct plan *plan, int argc, char **argv)
{
    int code = finish_workload(plan);

    if (code >= 0)
        return code;
    if (plan->workload == WORKLOAD_REPLAY && optind < argc)
        plan->replay = argv[optind++];
    if (plan->workload == WORKLOAD_REPLAY && plan->replay == NULL)
        return wrong("workload", "replay", "requires a file name");
    if (plan->workload == WORKLOAD_REPLAY && plan->verify)
        return wrong("verify", "", "applies only to generated workloads, not to replay");
    if (optind < argc)
        return wrong("", argv[optind], "is not an option");
    if (plan->workload == WORKLOAD_REPLAY && plan->p99_ms > 0)
        return wrong("find-max", "MS", "applies only to generated workloads, not to replay");
    if (plan->workload == WORKLOAD_SINGLE && (plan->batch > 1 || plan->in_flight > 1))
        return wrong("workload", "single",
                     "has only one row in flight: omit --batch and --in-flight");
    if (plan->target_port != 0 && (plan_uses_library(plan) || plan->verify))
        return wrong(
            "target", plan->target,
            "requires --protocol http, messages or mqtt, and cannot be combined with --verify");
    if ((plan->logins != NULL || plan->on_node != 0) &&
        (!plan_has_devices(plan) || plan->target_port != 0))
        return wrong(plan->logins != NULL ? "logins" : "on-node",
                     plan->logins != NULL ? "FILE" : "ID",
                     "requires --protocol messages or mqtt, and cannot be combined with --target");
    if (plan->follows_leader && (plan->protocol != PLAN_MESSAGES || plan->on_node != 0))
        return wrong("placement", "leader",
                     "requires --protocol messages, and cannot be combined with --on-node");
    if (plan->text_rows && plan->protocol != PLAN_MESSAGES)
        return wrong("text-rows", "", "requires --protocol messages");
    if (plan->queries > 0 && (plan->workload == WORKLOAD_REPLAY || plan->target_port != 0))
        return wrong("queries", "N", "cannot be combined with --workload replay or --target");
    if (plan->duration_s == 0)
        plan->duration_s = plan->replay != NULL && plan->rate > 0 ? PLAN_SECONDS_MAX : 10;
    if (plan->series == 0)
        plan->series = SERIES_DEFAULT;
    if (plan->fields == 0)
        plan->fields =
            plan->workload == WORKLOAD_SENSORS || plan->workload == WORKLOAD_SINGLE ? 1 : 10;
    if (plan->workload == WORKLOAD_TSBS)
        plan->fields = 10;
    if (plan->series < plan->connections)
        plan->series = plan->connections;
    if (plan->workload == WORKLOAD_BURSTS && plan->rate == 0)
        plan->rate = plan->series;
    return plan_has_messages(plan) ? finish_messages(plan) : finish_requests(plan);
}

/* Let the options override what the plan has. Returns -1, or the exit code. */
static int take_all(struct plan *plan, int argc, char **argv)
{
    bool given[UCHAR_MAX + 1] = {0};
    int option, code, at = 0;

    optind = 0; /* From the start, also the second time. */
    while ((option = getopt_long(argc, argv, "h", options, &at)) != -1) {
        if (given[option])
            return wrong(options[at].name, "", "may be given only once");
        given[option] = true;
        switch (option) {
        case 'B':
            plan->benchmark = true;
            break;
        case 'x':
            plan->text_rows = true;
            break;
        case 'V':
            plan->verify = true;
            break;
        case 'q':
            plan->quiet = true;
            break;
        case 'j':
            plan->json = optarg;
            break;
        case 'H':
            plan->html = optarg;
            break;
        case 'h':
            fputs(usage, stdout);
            fputs(usage_sizes, stdout);
            fputs(usage_notes, stdout);
            return 0;
        case 'v':
            puts("millrace-loadgen " MILLRACE_VERSION_TEXT);
            return 0;
        default:
            code = take(plan, option, optarg);
            if (code >= 0)
                return code;
        }
    }
    return -1;
}

/* The defaults of --benchmark depend on the protocol, so the options are read again after them. */
static int take_benchmark(struct plan *plan, int argc, char **argv)
{
    int code;

    if (!plan_has_messages(plan))
        plan->protocol = PLAN_MESSAGES;
    plan->workload = WORKLOAD_SENSORS;
    plan->series = 10000;
    plan->connections = 64;
    plan->in_flight = 500;
    plan->batch = 0;
    plan->warmup_s = 12; /* Seals begin within that time, and slow down the writes. */
    plan->duration_s = 20;
    plan->failed_max = 0;
    plan->follows_leader = plan->protocol == PLAN_MESSAGES && plan->on_node == 0;
    if (plan->protocol == PLAN_MQTT) {
        plan->workload = WORKLOAD_DEVICES;
        plan->in_flight = 1000;
    } else if (plan->protocol == PLAN_LIBRARY_MESSAGES) {
        plan->in_flight *= plan->connections;
        plan->connections = 1;
    }
    code = take_all(plan, argc, argv);
    /* A connection writes only once its window has room for a batch. A paced load would wait. */
    if (plan->batch == 0 && !plan_is_independent(plan->workload))
        plan->batch = plan->protocol == PLAN_MESSAGES && plan->rate == 0
                          ? plan->in_flight
                          : min_u32(plan->in_flight, 100);
    if (code < 0 && !plan_has_messages(plan))
        return wrong("protocol", plan_protocol_name(plan->protocol),
                     "--benchmark requires messages, mqtt or library-messages");
    return code;
}

int plan_parse(int argc, char **argv, struct plan *ret_plan)
{
    struct plan plan = {.nodes = getenv("MILLRACE_NODE"),
                        .database = PLAN_DATABASE,
                        .retention = "365d",
                        .retention_s = 365 * 86400,
                        .workload = WORKLOAD_ROWS,
                        .connections = 2,
                        .seed = 1,
                        .failed_max = UINT64_MAX};
    int code;

    if (plan.nodes != NULL && plan.nodes[0] == '\0')
        plan.nodes = PLAN_LOCAL_NODE;
    code = take_all(&plan, argc, argv);
    if (code < 0 && plan.benchmark)
        code = take_benchmark(&plan, argc, argv);
    if (code < 0)
        code = finish(&plan, argc, argv);
    if (code < 0)
        *ret_plan = plan;
    return code;
}

static void print_word(FILE *out, const char *word)
{
    struct bytes quoted = {0};

    shell_word_put(&quoted, slice_from_text(word));
    if (quoted.failed)
        fputs(" ...", out);
    else
        (void)fwrite(quoted.data, 1, quoted.size, out);
    bytes_fini(&quoted);
}

void plan_print_command(FILE *out, int argc, char **argv)
{
    int option, at = 0;

    fputs("millrace-loadgen", out);
    optind = 0; /* From the start again. Only getopt knows all spellings of --token. */
    while ((option = getopt_long(argc, argv, "", options, &at)) != -1) {
        fprintf(out, " --%s", options[at].name);
        if (options[at].has_arg)
            print_word(out, option == 'T' ? "..." : optarg);
    }
    while (optind < argc)
        print_word(out, argv[optind++]);
}
