#include "node/rules/schedule/webhook_unsent.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/query/promql/series/promql_labels.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/disk/file.h"
#include "storage/text/number_text.h"

#define PREFIX "unsent-alerts-"
#define SUFFIX ".txt"

enum {
    PAUSE_MS = 2000,
    PATH_SIZE = OPTIONS_PATH_MAX + WEBHOOK_UNSENT_NAME_SIZE,
    /* Escapes and names make the lines longer than the queues. */
    LIST_BYTES_MAX = 8 * RULE_WEBHOOKS_MAX * WEBHOOK_QUEUE_MEMORY_MAX,
};

void webhook_unsent_fini(struct webhook_unsent *unsent)
{
    bytes_fini(&unsent->list);
}

/* ---- The list ------------------------------------------------------------------------------ */

static void put_line(struct bytes *list, const char *name, const char *status, int64_t time_ms,
                     struct slice labels)
{
    char time[NUMBER_TEXT_SIZE];

    if (list == NULL)
        return;
    number_text_utc(time_ms / 1000, 0, time);
    bytes_put_text(list, name);
    bytes_put_text(list, status);
    bytes_put_text(list, time);
    bytes_put_u8(list, ' ');
    promql_labels_print(list, labels);
    bytes_put_u8(list, '\n');
}

uint32_t webhook_unsent_list(const char *name, const struct webhook_queue *queue, uint64_t saved,
                             struct bytes *list)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < queue->count; i++) {
        const struct webhook_episode *each = &queue->episodes[i];

        if (each->revision <= saved || each->stage == WEBHOOK_FINISHED)
            continue;
        if (each->stage == WEBHOOK_FIRING)
            put_line(list, name, " firing ", each->fired_ms, each->labels);
        if (each->resolved_ms != 0)
            put_line(list, name, " resolved ", each->resolved_ms, each->labels);
        count += (uint32_t)(each->stage == WEBHOOK_FIRING) + (each->resolved_ms != 0);
    }
    return count;
}

/* ---- In the pool --------------------------------------------------------------------------- */

static void write_list(struct webhook_unsent *unsent, const struct node *node)
{
    const char *dir = node->options.node.data_dir;
    char path[PATH_SIZE];

    if (unsent->list.size > 0 && unsent->file[0] == '\0')
        (void)snprintf(unsent->file, sizeof unsent->file, PREFIX "%" PRId64 SUFFIX,
                       clk_wall_ns() / NS_PER_MS);
    (void)snprintf(path, sizeof path, "%s/%s", dir, unsent->file);
    if (unsent->list.size > 0) {
        if (disk_replace(node->disk, dir, unsent->file, unsent->list.data, unsent->list.size) !=
            ERR_OK)
            log_every(60000, LOG_ERROR,
                      "rules: could not list the notifications that a restart would lose: %s",
                      err_detail());
    } else if (unsent->file[0] != '\0') {
        (void)node->disk->remove(node->disk->ctx, path); /* If it stays, it is reported. */
        unsent->file[0] = '\0';
    }
}

struct search {
    const char *current;
    char first[WEBHOOK_UNSENT_NAME_SIZE];
};

static void note_file(void *arg, const char *name)
{
    struct search *search = arg;

    if (text_starts_with(name, PREFIX) && text_has_suffix(name, SUFFIX) &&
        strlen(name) < sizeof search->first && strcmp(name, search->current) != 0 &&
        (search->first[0] == '\0' || strcmp(name, search->first) < 0))
        memcpy(search->first, name, strlen(name) + 1);
}

/* Count the lines of the webhook that comes first. */
static void read_lines(const char *text, struct ruler_webhook *found)
{
    size_t size = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    (void)snprintf(found->name, sizeof found->name, "%.*s", (int)size, text);
    for (const char *line = text, *end;
         (end = strchr(line, '\n')) != NULL && strncmp(line, text, size + 1) == 0; line = end + 1)
        found->lost++;
}

static void find_abandoned(struct webhook_unsent *unsent, const struct node *node)
{
    struct search search = {.current = unsent->file};
    char path[PATH_SIZE];
    uint8_t *bytes;
    size_t size;

    if (node->disk->list(node->disk->ctx, node->options.node.data_dir, note_file, &search) !=
        ERR_OK)
        return;
    unsent->found = (struct ruler_webhook){.lost = 0};
    if (search.first[0] == '\0')
        return;
    (void)snprintf(path, sizeof path, "%s/%s", node->options.node.data_dir, search.first);
    if (disk_read_all(node->disk, path, LIST_BYTES_MAX, &bytes, &size) == ERR_OK) {
        read_lines((const char *)bytes, &unsent->found);
        free(bytes);
    }
    (void)snprintf(unsent->found.loss, sizeof unsent->found.loss,
                   "they were only in memory when this node stopped evaluating, and may not have "
                   "arrived: read %s in its data directory, and remove it",
                   search.first);
}

static void run(struct pool_job *job)
{
    struct webhook_unsent *unsent = CONTAINER_OF(job, struct webhook_unsent, job);

    write_list(unsent, job->worker->node);
    find_abandoned(unsent, job->worker->node);
}

/* ---- On the worker ------------------------------------------------------------------------- */

static void done(struct pool_job *job)
{
    struct webhook_unsent *unsent = CONTAINER_OF(job, struct webhook_unsent, job);

    if (strcmp(unsent->found.loss, unsent->report.loss) != 0 && unsent->found.loss[0] != '\0')
        log_error("rules: webhook %s has lost %" PRIu64 " notifications: %s", unsent->found.name,
                  unsent->found.lost, unsent->found.loss);
    unsent->report = unsent->found;
    unsent->is_busy = false;
    unsent->has_searched = true;
    bytes_fini(&unsent->list);
}

bool webhook_unsent_is_due(const struct webhook_unsent *unsent, uint32_t count, uint64_t now_ms)
{
    if (unsent->is_busy)
        return false;
    if (!unsent->has_searched || unsent->is_abandoned || (count > 0) != (unsent->file[0] != '\0'))
        return true;
    return now_ms >= unsent->due_ms && (count > 0 || unsent->report.loss[0] != '\0');
}

void webhook_unsent_save(struct webhook_unsent *unsent, struct worker *worker, struct bytes list,
                         uint64_t now_ms)
{
    DCHECK(!unsent->is_busy);
    if (list.failed) {
        bytes_fini(&list);
        return;
    }
    if (unsent->is_abandoned)
        unsent->file[0] = '\0';
    unsent->is_abandoned = false;
    unsent->is_busy = true;
    unsent->due_ms = now_ms + PAUSE_MS;
    unsent->list = list;
    unsent->job = (struct pool_job){.run = run, .done = done};
    worker_pool(worker, &unsent->job);
}

void webhook_unsent_abandon(struct webhook_unsent *unsent)
{
    unsent->is_abandoned = true;
}
