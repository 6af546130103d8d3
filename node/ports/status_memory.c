#include "node/ports/status_memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/worker/memory.h"

enum { LINE_SIZE = 256 };

void status_memory_json(json_t *root)
{
    (void)json_object_set_new(root, "memory_limit_bytes", json_integer((json_int_t)memory_limit()));
    (void)json_object_set_new(root, "memory_site_limit_bytes",
                              json_integer((json_int_t)memory_site_limit()));
    (void)json_object_set_new(root, "memory_short", json_boolean(memory_is_short()));
}

static void put_help(struct bytes *out, const char *name, const char *help)
{
    char line[LINE_SIZE];

    (void)snprintf(line, sizeof line, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
    bytes_put(out, line, strlen(line));
}

static void put_gauge(struct bytes *out, const char *name, const char *help, uint64_t value)
{
    char line[LINE_SIZE];

    put_help(out, name, help);
    (void)snprintf(line, sizeof line, "%s %" PRIu64 "\n", name, value);
    bytes_put(out, line, strlen(line));
}

/* The budgets that are counted: node/worker/memory.h. */
static void put_budgets(struct bytes *out, const char *name, const char *help,
                        uint64_t (*value)(enum budget budget))
{
    static const enum budget counted[] = {BUDGET_FRAMES, BUDGET_INGEST, BUDGET_HEADS,
                                          BUDGET_ANSWERS, BUDGET_AGGREGATES};
    char line[LINE_SIZE];

    put_help(out, name, help);
    for (size_t i = 0; i < sizeof counted / sizeof *counted; i++) {
        (void)snprintf(line, sizeof line, "%s{budget=\"%s\"} %" PRIu64 "\n", name,
                       budget_name(counted[i]), value(counted[i]));
        bytes_put(out, line, strlen(line));
    }
}

void status_memory_metrics(struct bytes *out)
{
    put_gauge(out, "millrace_memory_limit_bytes", "The memory.limit in force", memory_limit());
    put_gauge(out, "millrace_memory_short",
              "1 while the node is so near its memory.limit that writes and large queries wait",
              memory_is_short());
    put_budgets(out, "millrace_memory_budget_bytes", "A budget that all workers share",
                memory_budget);
    put_budgets(out, "millrace_memory_used_bytes",
                "What is in use of that budget; of heads, all entries in memory", memory_used);
}
