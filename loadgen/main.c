/*
 * millrace-loadgen: write generated rows as fast as they are acknowledged, or at a rate; then read
 * everything back and compare. plan.c has the options, README.md tells how rows are checked.
 */
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/net/tls.h"
#include "loadgen/run.h"
#include "storage/base/clk.h"

enum { EXIT_FAULTS = 1, EXIT_UNREACHED = 3 };

static struct run *interrupted; /* For the signal handler. */

static void stop_run(int signal)
{
    (void)signal;
    atomic_store(&interrupted->stop, true);
}

static uint64_t own_cpu_ms(void)
{
    struct rusage usage;

    (void)getrusage(RUSAGE_SELF, &usage);
    return (uint64_t)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000 +
           (uint64_t)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1000;
}

static bool find_nodes(struct run *run)
{
    const json_t *node;
    char *text = NULL;
    json_t *root;
    size_t at;

    if (millrace_status(run->client, 0, &text) != MILLRACE_OK) {
        fprintf(stderr, "millrace-loadgen: status: %s\n", millrace_last_error(run->client));
        return false;
    }
    root = json_loads(text, 0, NULL);
    free(text);
    json_array_foreach(json_object_get(root, "nodes"), at, node)
    {
        struct run_node *known = &run->nodes[run->node_count];

        if (run->node_count == PLAN_NODES_MAX)
            break;
        (void)snprintf(known->host, sizeof known->host, "%s",
                       json_string_value(json_object_get(node, "host")));
        known->http_port = (uint16_t)json_integer_value(json_object_get(node, "http_port"));
        run->node_count++;
    }
    json_decref(root);
    return run->node_count > 0;
}

static bool map_replay(struct run *run)
{
    int fd = open(run->plan.replay, O_RDONLY | O_CLOEXEC);
    struct stat stat;
    void *bytes = MAP_FAILED;

    if (fd >= 0 && fstat(fd, &stat) == 0 && stat.st_size > 0)
        bytes = mmap(NULL, (size_t)stat.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (fd >= 0)
        (void)close(fd);
    if (bytes == MAP_FAILED) {
        fprintf(stderr, "millrace-loadgen: %s cannot be read, or is empty\n", run->plan.replay);
        return false;
    }
    run->replay = bytes;
    run->replay_size = (size_t)stat.st_size;
    return true;
}

static int run_plan(struct run *run)
{
    struct run_verdict verdict = {0};
    uint64_t cpu_before = 0, cpu_after = 0, rows = 0;
    uint64_t own_before = own_cpu_ms();
    uint64_t acknowledged = 0;
    bool good = true;

    if (!verify_status(run, &run->rows_before, &cpu_before)) {
        fprintf(stderr, "millrace-loadgen: status: %s\n", millrace_last_error(run->client));
        return EXIT_UNREACHED;
    }
    workload_init(&run->workload, &run->plan, clk_wall_ns());
    run_writers(run);
    run->own_cpu_ms = own_cpu_ms() - own_before;
    if (verify_status(run, &rows, &cpu_after) && cpu_after > cpu_before)
        run->nodes_cpu_ms = cpu_after - cpu_before;
    if (run->plan.verify)
        good = verify_run(run, &verdict);
    if (!report_summary(run, &verdict))
        good = false;
    for (uint32_t w = 0; w < run->plan.connections; w++)
        acknowledged += atomic_load(&run->writers[w].rows);
    if (acknowledged == 0)
        fprintf(stderr, "millrace-loadgen: nothing was acknowledged\n");
    return good && acknowledged > 0 && verdict.lost == 0 && verdict.doubled == 0 &&
                   verdict.invented == 0
               ? EXIT_SUCCESS
               : EXIT_FAULTS;
}

int main(int argc, char **argv)
{
    static struct run run;
    struct millrace_options options;
    int code = plan_parse(argc, argv, &run.plan);

    if (code >= 0)
        return code;
    options = (struct millrace_options){.nodes = run.plan.nodes, .database = run.plan.database};
    if (millrace_open(&options, &run.client) != MILLRACE_OK) {
        fprintf(stderr, "millrace-loadgen: %s\n", millrace_last_error(NULL));
        return EXIT_UNREACHED;
    }
    if (login_init(&run.login, NULL) != ERR_OK || login_tls(&run.login, &run.tls) != ERR_OK) {
        fprintf(stderr, "millrace-loadgen: %s\n", err_detail());
        return EXIT_UNREACHED;
    }
    run.writers = calloc(run.plan.connections, sizeof *run.writers);
    if (run.writers == NULL || !find_nodes(&run) || (run.plan.replay != NULL && !map_replay(&run)))
        return EXIT_UNREACHED;
    for (uint32_t w = 0; w < run.plan.connections; w++) {
        run.writers[w].run = &run;
        run.writers[w].number = w;
        (void)pthread_mutex_init(&run.writers[w].text_lock, NULL);
    }
    (void)pthread_mutex_init(&run.replay_lock, NULL);
    interrupted = &run;
    (void)signal(SIGINT, stop_run);
    (void)signal(SIGTERM, stop_run);
    code = run_plan(&run);
    for (uint32_t w = 0; w < run.plan.connections; w++)
        ledger_fini(&run.writers[w].ledger);
    free(run.writers);
    tls_free(run.tls);
    login_fini(&run.login);
    (void)millrace_close(run.client);
    return code;
}
