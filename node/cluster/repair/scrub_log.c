/*
 * scrub_log.c - damage in the log.
 *
 * No other node has the same log: what is in a damaged file cannot be fetched, so it is made
 * needless. All of it is in memory. The shards whose rows are in it are sealed, the meta group is
 * saved, and then the file is removed like any other old one (replica_log.c).
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/repair/scrub_internal.h"
#include "node/worker/worker.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

static bool is_known(const struct scrub *scrub, uint32_t number)
{
    const struct scrub_log_file *file = scrub->list.log_files;

    while (file != NULL && file->number != number)
        file = file->next;
    return file != NULL;
}

bool scrub_add_log_file(struct scrub *scrub, uint32_t number, const char *what)
{
    struct scrub_log_file *file = is_known(scrub, number) ? NULL : calloc(1, sizeof *file);

    if (file == NULL) /* There is no memory to note it. The next pass finds the damage again. */
        return false;
    file->number = number;
    file->found_ms = worker_now_ms();
    (void)snprintf(file->what, sizeof file->what, "%s", what);
    log_condemn(scrub->node->log, number);
    (void)pthread_mutex_lock(&scrub->list.lock);
    file->next = scrub->list.log_files;
    scrub->list.log_files = file;
    scrub->list.found++;
    (void)pthread_mutex_unlock(&scrub->list.lock);
    if (number > atomic_load(&scrub->list.log_damaged))
        atomic_store(&scrub->list.log_damaged, number);
    metric_add(METRIC_DAMAGE_FOUND, 1);
    log_error("a log file is corrupt; it will be removed once its entries are sealed: %s", what);
    return true;
}

enum err scrub_check_log(struct scrub *scrub)
{
    struct log *log = scrub->node->log;
    uint32_t first, current;

    log_range(log, &first, &current);
    for (uint32_t number = first; number <= current; number++) {
        enum err err;

        do {
            err = log_verify(log, scrub->disk, number);
        } while (scrub_tries_again(scrub, err));
        metric_add(METRIC_SCRUB_FILES, 1);
        if (err == ERR_CANCELED || atomic_load(&scrub->stopping))
            return ERR_CANCELED;
        if (err == ERR_CORRUPT || err == ERR_IO)
            (void)scrub_add_log_file(scrub, number, err_detail());
        else if (err != ERR_OK && err != ERR_NOT_FOUND)
            log_warn("failed to verify log file %" PRIu32 ": %s", number, err_detail());
        (void)pthread_mutex_lock(&scrub->list.lock);
        scrub->status.files += !scrub->hurry;
        (void)pthread_mutex_unlock(&scrub->list.lock);
    }
    return ERR_OK;
}

void scrub_look_at_log(struct scrub *scrub)
{
    uint32_t first, current;

    if (scrub->list.log_files == NULL)
        return;
    log_range(scrub->node->log, &first, &current);
    (void)pthread_mutex_lock(&scrub->list.lock);
    for (struct scrub_log_file **at = &scrub->list.log_files; *at != NULL;) {
        struct scrub_log_file *file = *at;

        if (file->number >= first) {
            at = &file->next;
            continue;
        }
        *at = file->next;
        scrub->list.mended++;
        metric_add(METRIC_DAMAGE_MENDED, 1);
        log_info("removed the corrupt file log/%08" PRIu32 ".log, which is no longer needed",
                 file->number);
        free(file);
    }
    if (scrub->list.log_files == NULL)
        atomic_store(&scrub->list.log_damaged, 0);
    (void)pthread_mutex_unlock(&scrub->list.lock);
}
