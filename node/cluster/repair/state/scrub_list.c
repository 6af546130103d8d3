#include "node/cluster/repair/state/scrub_list.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/worker/worker.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"
#include "storage/base/thread.h"
#include "storage/catalog/catalog_run.h"

/* The value that the shard's `items` must have. Under the lock. */
static uint32_t count_items(const struct scrub_list *list, uint32_t shard)
{
    uint32_t count = 0;

    for (const struct scrub_item *item = list->items; item != NULL; item = item->next)
        count += item->shard == shard;
    return count;
}

enum err scrub_list_init(struct scrub_list *list, uint32_t shard_count)
{
    *list = (struct scrub_list){.shard_count = shard_count};
    list->shards = calloc(shard_count, sizeof *list->shards);
    if (list->shards == NULL)
        return err_set(ERR_NO_MEMORY, "the list of damaged files");
    (void)pthread_mutex_init(&list->lock, NULL);
    thread_cond_init(&list->wake);
    return ERR_OK;
}

void scrub_list_fini(struct scrub_list *list)
{
    while (list->items != NULL)
        scrub_remove(list, list->items);
    while (list->log_files != NULL) {
        struct scrub_log_file *file = list->log_files;

        list->log_files = file->next;
        free(file);
    }
    for (uint32_t i = 0; i < list->shard_count; i++) {
        CHECK(atomic_load(&list->shards[i].items) == 0);
        if (list->shards[i].reopened != NULL)
            store_close(list->shards[i].reopened);
    }
    (void)pthread_cond_destroy(&list->wake);
    (void)pthread_mutex_destroy(&list->lock);
    free(list->shards);
}

/* ---- Stores -------------------------------------------------------------------------------- */

void scrub_lend(struct scrub_list *list, uint32_t shard, struct store *store)
{
    struct scrub_shard *state = &list->shards[shard];

    (void)pthread_mutex_lock(&list->lock);
    atomic_store(&state->leaving, false);
    if (state->store == NULL) {
        state->store = store;
        state->waits = store_is_waiting(store);
        if (state->waits)
            scrub_suspect(list, shard);
    }
    (void)pthread_mutex_unlock(&list->lock);
}

static void forget_shard(struct scrub_list *list, uint32_t shard)
{
    struct scrub_shard *state = &list->shards[shard];

    for (struct scrub_item *item = list->items, *next; item != NULL; item = next) {
        next = item->next;
        if (item->shard == shard)
            scrub_remove(list, item);
    }
    if (state->reopened != NULL)
        store_close(state->reopened);
    state->store = state->reopened = NULL;
    state->waits = false;
    atomic_store(&state->wanted_ms, 0);
    atomic_store(&state->verified_ms, 0);
    atomic_store(&state->intact_ms, 0);
}

bool scrub_release(struct scrub_list *list, uint32_t shard)
{
    struct scrub_shard *state = &list->shards[shard];
    bool released;

    (void)pthread_mutex_lock(&list->lock);
    released = state->holds == 0;
    atomic_store(&state->leaving, !released);
    if (released)
        forget_shard(list, shard);
    (void)pthread_mutex_unlock(&list->lock);
    return released;
}

/* ---- Damage -------------------------------------------------------------------------------- */

static bool has(const struct scrub_list *list, uint32_t shard, const struct store_file *file)
{
    const struct scrub_item *item = list->items;

    while (item != NULL && !(item->shard == shard && store_file_is(&item->file, file)))
        item = item->next;
    return item != NULL;
}

void scrub_report(struct scrub_list *list, uint32_t shard, const struct store_file *file,
                  const char *what)
{
    char name[STORE_FILE_NAME_SIZE];
    struct scrub_item *item;

    CHECK(shard < list->shard_count);
    (void)pthread_mutex_lock(&list->lock);
    item = has(list, shard, file) ? NULL : calloc(1, sizeof *item);
    if (item != NULL) { /* Without memory the damage is not noted now. It will be found again. */
        item->shard = shard;
        item->file = *file;
        item->found_ms = worker_now_ms();
        (void)snprintf(item->what, sizeof item->what, "%s", what);
        item->next = list->items;
        list->items = item;
        list->found++;
        atomic_fetch_add(&list->shards[shard].items, 1);
        DCHECK(scrub_count(list, shard) == count_items(list, shard));
        (void)pthread_cond_signal(&list->wake);
    }
    (void)pthread_mutex_unlock(&list->lock);
    if (item == NULL)
        return;
    store_file_name(file, name);
    metric_add(METRIC_DAMAGE_FOUND, 1);
    log_error("shard=%u %s is corrupt; requesting a copy from the other nodes: %s", shard, name,
              what);
}

void scrub_suspect(struct scrub_list *list, uint32_t shard)
{
    CHECK(shard < list->shard_count);
    atomic_store(&list->shards[shard].suspect, true);
    /* Without the lock, which the caller may hold. If the thread is just falling asleep and misses
     * the signal, it finds the suspect a few seconds later. */
    (void)pthread_cond_signal(&list->wake);
}

void scrub_want(struct scrub_list *list, uint32_t shard, uint64_t since_ms)
{
    struct scrub_shard *state;

    CHECK(shard < list->shard_count);
    state = &list->shards[shard];
    (void)pthread_mutex_lock(&list->lock);
    if (state->store != NULL && since_ms > atomic_load(&state->wanted_ms)) {
        atomic_store(&state->wanted_ms, since_ms);
        (void)pthread_cond_signal(&list->wake);
    }
    (void)pthread_mutex_unlock(&list->lock);
}

void scrub_remove(struct scrub_list *list, struct scrub_item *item)
{
    struct scrub_item **at = &list->items;

    while (*at != item) {
        CHECK(*at != NULL);
        at = &(*at)->next;
    }
    *at = item->next;
    CHECK(atomic_fetch_sub(&list->shards[item->shard].items, 1) > 0);
    DCHECK(scrub_count(list, item->shard) == count_items(list, item->shard));
    segment_unref(item->segment);
    catalog_run_unref(item->run);
    free(item);
}

/* ---- Looking ------------------------------------------------------------------------------- */

uint32_t scrub_count(const struct scrub_list *list, uint32_t shard)
{
    CHECK(shard < list->shard_count);
    return atomic_load(&list->shards[shard].items);
}

uint32_t scrub_damaged_log(const struct scrub_list *list)
{
    return atomic_load_explicit(&list->log_damaged, memory_order_relaxed);
}

void scrub_each(struct scrub_list *list, void (*each)(void *arg, const struct scrub_damage *damage),
                void *arg)
{
    uint64_t now_ms = worker_now_ms();

    (void)pthread_mutex_lock(&list->lock);
    for (const struct scrub_item *item = list->items; item != NULL; item = item->next) {
        char name[STORE_FILE_NAME_SIZE];
        struct scrub_damage damage = {.shard = (int)item->shard,
                                      .file = name,
                                      .what = item->what,
                                      .state = item->state,
                                      .since_ms = now_ms - item->found_ms};

        store_file_name(&item->file, name);
        each(arg, &damage);
    }
    for (const struct scrub_log_file *file = list->log_files; file != NULL; file = file->next) {
        char name[STORE_FILE_NAME_SIZE];
        struct scrub_damage damage = {.shard = -1,
                                      .file = name,
                                      .what = file->what,
                                      .state = "is removed when what is in it is sealed",
                                      .since_ms = now_ms - file->found_ms};

        (void)snprintf(name, sizeof name, "log/%08" PRIu32 ".log", file->number);
        each(arg, &damage);
    }
    (void)pthread_mutex_unlock(&list->lock);
}
