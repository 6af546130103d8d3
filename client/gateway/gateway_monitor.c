#include "client/gateway/gateway_monitor.h"

#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum { NODES, SELF, JOBS };
enum { LABELS = 4 };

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

enum err gateway_monitor_follow(struct gateway_monitor *monitor, struct slice plan,
                                const struct local_site *site)
{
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
    err = gateway_scraper_change(monitor->scraper, &jobs, site);
    yaml_config_free(monitor->memory);
    monitor->memory = memory;
    monitor->digest = err == ERR_OK ? digest : 0;
    return err;
}

void gateway_monitor_fini(struct gateway_monitor *monitor)
{
    gateway_scraper_free(monitor->scraper);
    yaml_config_free(monitor->memory);
    *monitor = (struct gateway_monitor){0};
}
