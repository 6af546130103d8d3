#include "client/gateway/gateway_monitor.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/common/protocol/gateway_report.h"
#include "client/gateway/gateway_metrics.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum { NODES, SELF, JOBS };
enum { LABELS = 4 };
enum { OF_FILE, OF_PLAN, SCRAPERS };

struct gateway_monitor {
    struct gateway_scraper *scrapers[SCRAPERS]; /* Owned. They borrow their jobs. */
    struct yaml_config *memory;                 /* Owned: that of the plan's jobs, or NULL. */
    uint64_t digest; /* Of the plan and the credentials in force; 0: no plan. */
};

static const char *copy_text(struct yaml_config *memory, struct slice text)
{
    char *copy = yaml_config_alloc(memory, text.size + 1, 1);

    return copy != NULL ? memcpy(copy, text.data, text.size) : "";
}

/* The labels are those that the alert rules expect. */
static struct scrape_target make_target(struct yaml_config *memory, const struct gateway_plan *plan,
                                        enum scrape_source source, struct gateway_member member)
{
    bool is_node = source == SCRAPE_HTTP;
    struct scrape_target target = {source,
                                   copy_text(memory, is_node ? member.address : member.name),
                                   yaml_config_alloc(memory, LABELS, sizeof *target.labels), 0};
    const char *const labels[LABELS][2] = {{"job", is_node ? "millrace" : "millrace_gateway"},
                                           {"instance", target.address},
                                           {"node", copy_text(memory, member.name)},
                                           {"site", copy_text(memory, plan->site)}};

    for (int i = 0; i < LABELS && target.labels != NULL; i++)
        target.labels[target.label_count++] =
            (struct tag){slice_from_text(labels[i][0]), slice_from_text(labels[i][1])};
    return target;
}

static enum err make_jobs(struct yaml_config *memory, const struct gateway_plan *plan,
                          const struct local_site *site, struct scrape_jobs *ret_jobs)
{
    struct scrape_job *jobs = yaml_config_alloc(memory, JOBS, sizeof *jobs);
    struct scrape_target *targets = yaml_config_alloc(memory, plan->count + 1, sizeof *targets);
    struct scrape_job job = scrape_config_default();

    if (jobs == NULL || targets == NULL)
        return yaml_config_error(memory);
    for (uint32_t i = 0; i < plan->count; i++)
        targets[i] = make_target(memory, plan,
                                 plan->members[i].address.size > 0 ? SCRAPE_HTTP : SCRAPE_SILENT,
                                 plan->members[i]);
    targets[plan->count] =
        make_target(memory, plan, SCRAPE_SELF, (struct gateway_member){.name = plan->client});
    job.database = copy_text(memory, plan->database);
    job.every_ns = plan->every_ms * NS_PER_MS;
    job.has_tls = true;
    job.tls_ca = copy_text(memory, slice_from_text(site->login.tls_ca));
    job.token = copy_text(memory, slice_from_text(site->login.token));
    jobs[NODES] = jobs[SELF] = job;
    jobs[NODES].name = "monitoring-nodes";
    jobs[NODES].targets = targets;
    jobs[NODES].target_count = plan->count;
    jobs[SELF].name = "monitoring-gateway";
    jobs[SELF].machine = targets[plan->count].address;
    jobs[SELF].targets = &targets[plan->count];
    jobs[SELF].target_count = 1;
    *ret_jobs = (struct scrape_jobs){jobs, JOBS};
    return yaml_config_error(memory);
}

static uint64_t digest_of(struct slice plan, const struct local_site *site)
{
    const char *const texts[] = {site->nodes, site->login.tls_ca, site->login.token};
    uint64_t digest = key_hash(plan.data, plan.size);

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        digest = 31 * digest + key_hash(texts[i], strlen(texts[i]));
    return digest | 1;
}

/* An empty plan ends the monitoring. After an error, the next call tries again. */
static enum err follow(void *arg, struct slice plan, const struct local_site *site)
{
    struct gateway_monitor *monitor = arg;
    uint64_t digest = plan.size > 0 && site->has_joined ? digest_of(plan, site) : 0;
    struct scrape_jobs jobs = {0};
    struct yaml_config *memory;
    struct gateway_plan decoded;
    enum err err = ERR_OK;

    if (digest == monitor->digest)
        return ERR_OK;
    memory = yaml_config_new();
    if (memory == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to monitor the site");
    if (digest != 0 && (err = gateway_report_get_plan(plan, &decoded)) == ERR_OK)
        err = make_jobs(memory, &decoded, site, &jobs);
    if (err != ERR_OK) {
        yaml_config_free(memory);
        return err;
    }
    if ((digest == 0) != (monitor->digest == 0))
        log_info("the site has turned monitoring %s", digest != 0 ? "on" : "off");
    err = gateway_scraper_change(monitor->scrapers[OF_PLAN], &jobs, site);
    yaml_config_free(monitor->memory);
    monitor->memory = memory;
    monitor->digest = err == ERR_OK ? digest : 0;
    return err;
}

/* The plan's scraper reads the metrics of the other one. */
static void free_monitor(void *arg)
{
    struct gateway_monitor *monitor = arg;

    gateway_scraper_free(monitor->scrapers[OF_PLAN]);
    gateway_scraper_free(monitor->scrapers[OF_FILE]);
    yaml_config_free(monitor->memory);
    free(monitor);
}

static void *create(const struct gateway_host *host)
{
    struct gateway_monitor *monitor = calloc(1, sizeof *monitor);

    for (int i = 0; monitor != NULL && i < SCRAPERS; i++) {
        monitor->scrapers[i] = gateway_scraper_new(host->writer, host->metrics, host->ctx);
        if (monitor->scrapers[i] == NULL) {
            free_monitor(monitor);
            return NULL;
        }
    }
    return monitor;
}

static enum err change(void *arg, const struct gateway_config *config)
{
    struct gateway_monitor *monitor = arg;

    return gateway_scraper_change(monitor->scrapers[OF_FILE], &config->scrape, &config->site);
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_monitor *monitor = arg;

    for (int i = 0; i < SCRAPERS; i++)
        gateway_scraper_flows(monitor->scrapers[i], take, ctx);
}

static void write_metrics(void *arg, struct bytes *out)
{
    struct gateway_monitor *monitor = arg;

    gateway_metrics_scrapes(monitor->scrapers, SCRAPERS, out);
}

static void log_counts(void *arg)
{
    struct gateway_monitor *monitor = arg;
    struct gateway_scraper_counts job;

    for (int at = 0; at < SCRAPERS; at++) {
        for (uint32_t i = 0; gateway_scraper_counts(monitor->scrapers[at], i, &job); i++)
            log_line_write(LOG_INFO, "job=%s scrapes=%" PRIu64 " failed=%" PRIu64 " %s", job.job,
                           job.scrapes, job.failures, job.is_active ? "scraping" : "on standby");
    }
}

const struct gateway_source_ops gateway_monitor_ops = {.create = create,
                                                       .change = change,
                                                       .flows = give_flows,
                                                       .metrics = write_metrics,
                                                       .log = log_counts,
                                                       .follow = follow,
                                                       .free = free_monitor};
