#include "loadgen/usage.h"

#include <jansson.h>
#include <math.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "loadgen/run.h"
#include "storage/base/clk.h"
#include "storage/base/ram.h"
#include "storage/base/thread.h"

enum { NAP_US = 50000 };

static double now_s(const struct usage *usage)
{
    return (double)(clk_now_ns() - usage->run->start_ns) / 1e9;
}

static void add_new_nodes(struct usage *usage)
{
    for (; usage->node_count < usage->run->roster.count; usage->node_count++) {
        const struct roster_node *known = &usage->run->roster.nodes[usage->node_count];
        struct usage_node *node = &usage->nodes[usage->node_count];

        (void)snprintf(node->name, sizeof node->name, "node %llu",
                       (unsigned long long)known->server);
        (void)snprintf(node->address, sizeof node->address, "%s:%u", known->host,
                       known->native_port);
    }
}

static double figure_in(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

static void take_counters(struct usage_node *node, const json_t *status)
{
    struct usage_counters now = {figure_in(status, "uptime_s"), figure_in(status, "cpu_s"),
                                 figure_in(json_object_get(status, "disk"), "written_bytes")};

    if (node->last.seconds > 0 && now.seconds > node->last.seconds &&
        now.cpu_s >= node->last.cpu_s && now.written_bytes >= node->last.written_bytes) {
        node->used.seconds += now.seconds - node->last.seconds;
        node->used.cpu_s += now.cpu_s - node->last.cpu_s;
        node->used.written_bytes += now.written_bytes - node->last.written_bytes;
    }
    node->last = now;
}

/* Samples miss short peaks. The kernel's figure has them, but counts only if it is of this run. */
static void take_peak(struct usage_node *node, const json_t *status)
{
    double lifetime_bytes = figure_in(status, "memory_peak_bytes");

    if (node->lifetime_peak_bytes > 0 && lifetime_bytes != node->lifetime_peak_bytes)
        node->peak_bytes = fmax(node->peak_bytes, lifetime_bytes);
    node->peak_bytes = fmax(node->peak_bytes, figure_in(status, "memory_bytes"));
    node->lifetime_peak_bytes = lifetime_bytes;
}

static double share_of(const json_t *shards)
{
    size_t hosted = 0, count = json_array_size(shards);

    for (size_t i = 0; i < count; i++)
        hosted += json_is_true(json_object_get(json_array_get(shards, i), "hosted"));
    return count > 0 ? (double)hosted / (double)count : 0;
}

static void take_node(struct usage *usage, json_t *status, struct usage_sample *sample)
{
    const char *name, *version;
    double cpu_s, memory_bytes;
    struct usage_node *node;
    json_int_t server;
    int workers, n;

    if (json_unpack(status, "{s:I, s:s, s:s, s:i, s:F, s:F}", "server", &server, "name", &name,
                    "version", &version, "workers", &workers, "cpu_s", &cpu_s, "memory_bytes",
                    &memory_bytes) != 0)
        return;
    roster_update(&usage->run->roster, status);
    add_new_nodes(usage);
    n = roster_find(&usage->run->roster, (uint64_t)server);
    if (n < 0)
        return;
    node = &usage->nodes[n];
    if (name[0] != '\0')
        (void)snprintf(node->name, sizeof node->name, "%s", name);
    (void)snprintf(node->version, sizeof node->version, "%s", version);
    node->workers = (uint32_t)workers;
    node->shard_share = share_of(json_object_get(status, "shards"));
    take_peak(node, status);
    if (sample->at_s >= usage->run->plan.warmup_s)
        take_counters(node, status);
    sample->cpu_s[n] = cpu_s;
    sample->memory_bytes[n] = memory_bytes;
}

static void take_sample(struct usage *usage)
{
    struct usage_sample *sample = &usage->samples[usage->count++];
    json_t *root, *status;
    char *text = NULL;
    size_t at;

    sample->at_s = now_s(usage);
    sample->own_cpu_s = usage_own_cpu_s();
    for (uint32_t n = 0; n < ROSTER_NODES_MAX; n++)
        sample->cpu_s[n] = sample->memory_bytes[n] = NAN;
    if (usage->node_count == 0 || millrace_status(usage->run->client, 1, &text) != MILLRACE_OK)
        return;
    root = json_loads(text, 0, NULL);
    free(text);
    json_array_foreach(json_object_get(root, "nodes"), at, status)
    {
        take_node(usage, status, sample);
    }
    json_decref(root);
}

/* Peaks of memory are preserved. */
static void thin_out(struct usage *usage)
{
    usage->count /= 2;
    usage->every_s *= 2;
    for (size_t i = 0; i < usage->count; i++) {
        struct usage_sample kept = usage->samples[2 * i];

        for (uint32_t n = 0; n < usage->node_count; n++)
            kept.memory_bytes[n] =
                fmax(kept.memory_bytes[n], usage->samples[2 * i + 1].memory_bytes[n]);
        usage->samples[i] = kept;
    }
}

static void *usage_main(void *arg)
{
    struct usage *usage = arg;

    thread_begin("usage");
    take_sample(usage);
    do {
        double last_s = usage->samples[usage->count - 1].at_s;

        do
            (void)usleep(NAP_US);
        while (now_s(usage) < last_s + usage->every_s && !atomic_load(&usage->stop));
        /* A short final interval would show only how the run ends. */
        if (usage->count > 1 && now_s(usage) < last_s + usage->every_s)
            usage->count--;
        if (usage->count == USAGE_SAMPLES_MAX)
            thin_out(usage);
        take_sample(usage);
    } while (!atomic_load(&usage->stop));
    return NULL;
}

void usage_start(struct usage *usage, struct run *run, double every_s)
{
    usage->run = run;
    usage->every_s = every_s;
    if (run->client != NULL)
        add_new_nodes(usage);
    if (pthread_create(&usage->thread, NULL, usage_main, usage) != 0)
        usage->run = NULL;
}

void usage_stop(struct usage *usage)
{
    if (usage->run == NULL)
        return;
    atomic_store(&usage->stop, true);
    (void)pthread_join(usage->thread, NULL);
    usage->run = NULL;
}

/* ---- The generator's machine ----------------------------------------------------------------- */

uint32_t usage_cores(void)
{
    cpu_set_t set;
    long count = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set)
                                                             : sysconf(_SC_NPROCESSORS_ONLN);

    return count < 1 ? 1 : (uint32_t)count;
}

double usage_own_cpu_s(void)
{
    struct timespec used = {0};

    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

uint64_t usage_raise_descriptors(void)
{
    struct rlimit limit = {0};

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
        return limit.rlim_max;
    return limit.rlim_cur;
}

void usage_describe(char *out, size_t size)
{
    double bytes = (double)ram_total_bytes("");
    FILE *info = fopen("/proc/cpuinfo", "re");
    struct utsname names = {0};
    char line[256], model[128] = "";

    while (info != NULL && model[0] == '\0' && fgets(line, sizeof line, info) != NULL)
        (void)sscanf(line, "model name : %127[^\n]", model);
    if (info != NULL)
        (void)fclose(info);
    (void)uname(&names);
    (void)snprintf(out, size, "%s: %u cores (%s), %.1f GiB, %s %s", names.nodename, usage_cores(),
                   model[0] != '\0' ? model : names.machine, bytes / (1 << 30), names.sysname,
                   names.release);
}
