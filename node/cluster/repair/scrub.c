#include "node/cluster/repair/scrub.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "node/cluster/meta/meta.h"
#include "node/cluster/repair/scrub_internal.h"
#include "node/cluster/repair/state/rejoin.h"
#include "node/cluster/shard/shard.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

#define HOUR_MS (UINT64_C(3600) * 1000)

enum {
    NICE = 10,             /* Moves wait for this thread, and at 19 they crawl on a busy node. */
    FIRST_PASS_MS = 60000, /* Pause after the start, when the node has more urgent work. */
    LOOK_MS = 100,         /* How often to look for a retry, while any file is corrupt. */
    IDLE_MS = 5000,        /* How often to look whether a pass is due. */
    LIST_MS = 4500,        /* How often to check for removed files: a little less than IDLE_MS. */
    SLEEP_MS = 50,         /* How soon the thread notices that the node stops. */
};

#define PASS_EVERY_MS (24 * HOUR_MS)
/* The rate of a pass that somebody waits for. Even slow disks reach it easily. */
#define FAST_BYTES_PER_S (UINT64_C(256) * 1024 * 1024)

/* ---- Holding stores ------------------------------------------------------------------------ */

/* Under the lock. */
static bool is_lent(const struct scrub *scrub, uint32_t shard)
{
    const struct scrub_shard *state = &scrub->list.shards[shard];

    return state->store != NULL && !atomic_load(&state->leaving);
}

/* Keep a lent store, and the shard's items, from being released. Under the lock. */
static void hold_locked(struct scrub *scrub, uint32_t shard)
{
    struct scrub_shard *state = &scrub->list.shards[shard];

    state->holds++;
    scrub->sources[shard] = (struct scrub_source){state->store, state->waits};
    scrub->reading = state;
}

/* False: this node has no replica of the shard to read. */
static bool hold(struct scrub *scrub, uint32_t shard)
{
    bool lent;

    (void)pthread_mutex_lock(&scrub->list.lock);
    lent = is_lent(scrub, shard);
    if (lent)
        hold_locked(scrub, shard);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    return lent;
}

static void let_go(struct scrub *scrub, uint32_t shard)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->list.shards[shard].holds--;
    (void)pthread_mutex_unlock(&scrub->list.lock);
    scrub->reading = NULL;
}

static bool is_leaving(const struct scrub *scrub)
{
    return scrub->reading != NULL && atomic_load(&scrub->reading->leaving);
}

/* Find an item that may be tried now. Under the lock. */
static struct scrub_item *due_item(const struct scrub *scrub)
{
    uint64_t now_ms = worker_now_ms();
    struct scrub_item *found = NULL;

    for (struct scrub_item *item = scrub->list.items; item != NULL; item = item->next)
        if (!item->mended && item->retry_ms <= now_ms && is_lent(scrub, item->shard) &&
            (found == NULL || item->retry_ms < found->retry_ms))
            found = item;
    return found;
}

/* Whether a shard is to be verified on request. Under the lock. */
static bool is_wanted(const struct scrub *scrub, uint32_t shard)
{
    const struct scrub_shard *state = &scrub->list.shards[shard];

    return atomic_load(&state->wanted_ms) > atomic_load(&state->verified_ms) &&
           is_lent(scrub, shard) && !state->waits;
}

/* Under the lock. */
static bool is_any_wanted(const struct scrub *scrub)
{
    for (uint32_t i = 0; i < scrub->node->shards; i++)
        if (is_wanted(scrub, i))
            return true;
    return false;
}

/* Whether a repair or a verification waits for the thread. */
static bool has_urgent_work(struct scrub *scrub)
{
    bool found;

    (void)pthread_mutex_lock(&scrub->list.lock);
    found = due_item(scrub) != NULL || is_any_wanted(scrub);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    return found;
}

/* Try to repair one file, perhaps in the middle of another shard. False: none is due. */
static bool repair_due_item(struct scrub *scrub)
{
    const struct scrub_shard *interrupted = scrub->reading;
    struct scrub_item *item;
    uint32_t shard;

    (void)pthread_mutex_lock(&scrub->list.lock);
    item = due_item(scrub);
    if (item != NULL)
        hold_locked(scrub, item->shard);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    if (item == NULL)
        return false;
    shard = item->shard;
    scrub_mend(scrub, item);
    let_go(scrub, shard);
    scrub->reading = interrupted;
    return true;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static void sleep_a_while(struct scrub *scrub, uint64_t ms)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    if (!atomic_load(&scrub->stopping))
        thread_wait(&scrub->list.wake, &scrub->list.lock, ms);
    (void)pthread_mutex_unlock(&scrub->list.lock);
}

/* Wait before each window of a file, to keep to the rate. Files to be mended and suspects are read
 * without waiting. */
static enum err wait_turn(void *arg, size_t size)
{
    struct scrub *scrub = arg;
    uint64_t rate = scrub->fast ? FAST_BYTES_PER_S : scrub->node->options.storage.scrub_rate;
    uint64_t now_ns = clk_now_ns();

    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->status.bytes += scrub->hurry ? 0 : size;
    (void)pthread_mutex_unlock(&scrub->list.lock);
    metric_add(METRIC_SCRUB_BYTES, size);
    while (!scrub->hurry && rate > 0 && scrub->due_ns > now_ns && !has_urgent_work(scrub) &&
           !atomic_load(&scrub->stopping) && !is_leaving(scrub)) {
        uint64_t left_ms = (scrub->due_ns - now_ns) / 1000000 + 1;

        sleep_a_while(scrub, left_ms < SLEEP_MS ? left_ms : SLEEP_MS);
        now_ns = clk_now_ns();
    }
    if (atomic_load(&scrub->stopping))
        return err_set(ERR_CANCELED, "the node is shutting down");
    if (is_leaving(scrub))
        return err_set(ERR_CANCELED, "the replica is being closed");
    if (rate > 0)
        scrub->due_ns = (scrub->due_ns > now_ns ? scrub->due_ns : now_ns) +
                        (uint64_t)((double)size / (double)rate * 1e9);
    return ERR_OK;
}

/* ---- Checking ------------------------------------------------------------------------------ */

/* A corrupt file is put on the list. Any error but ERR_CANCELED leaves its state unknown. */
static enum err check_file(struct scrub *scrub, uint32_t shard, const struct store_file *file)
{
    struct store *store = scrub->sources[shard].store;
    char name[STORE_FILE_NAME_SIZE], path[SCRUB_PATH_SIZE];
    enum err err;

    store_file_name(file, name);
    (void)snprintf(path, sizeof path, "%s/%s", store_dir(store), name);
    do {
        err = store_verify_file(scrub->disk, path, shard, file);
    } while (scrub_tries_again(scrub, err));
    metric_add(METRIC_SCRUB_FILES, 1);
    if (err == ERR_CANCELED || atomic_load(&scrub->stopping))
        return ERR_CANCELED;
    if (err == ERR_OK || !store_has_file(store, file))
        return ERR_OK;
    if (err == ERR_CORRUPT || err == ERR_IO) {
        scrub_report(&scrub->list, shard, file, err_detail());
        return ERR_OK;
    }
    log_warn("shard=%u failed to verify %s: %s", shard, name, err_detail());
    return err;
}

/* A manifest is mended at once, since its contents are in memory. */
static void count_mended(struct scrub *scrub)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->list.found++;
    scrub->list.mended++;
    (void)pthread_mutex_unlock(&scrub->list.lock);
    metric_add(METRIC_DAMAGE_FOUND, 1);
    metric_add(METRIC_DAMAGE_MENDED, 1);
}

bool scrub_check_manifest(struct scrub *scrub, uint32_t shard)
{
    enum err err;

    do {
        err = store_check_manifest(scrub->sources[shard].store, scrub->disk);
    } while (scrub_tries_again(scrub, err));
    if (err == ERR_CORRUPT) {
        log_error("shard=%u the manifest was corrupt and has been rewritten: %s", shard,
                  err_detail());
        count_mended(scrub);
    } else if (err == ERR_NO_FILES || err == ERR_NO_MEMORY) {
        log_warn("shard=%u failed to verify the manifest: %s", shard, err_detail());
    } else if (err != ERR_OK && err != ERR_CANCELED) {
        log_error("shard=%u the manifest is corrupt and could not be rewritten: %s", shard,
                  err_detail());
    }
    return err == ERR_CORRUPT;
}

static void check_meta(struct scrub *scrub)
{
    enum err err;

    if (rejoin_is_staging(scrub->node->rejoin, 0))
        return;
    do {
        err = meta_verify(scrub->disk, scrub->node->options.node.data_dir);
    } while (scrub_tries_again(scrub, err));
    if (err != ERR_CORRUPT && err != ERR_IO)
        return;
    log_error("the saved state of the meta group was corrupt and is being rewritten: %s",
              err_detail());
    meta_save_again(scrub->node->meta);
    count_mended(scrub);
}

/* It may interrupt a pass between two files. */
static void check_removed(struct scrub *scrub)
{
    const struct scrub_shard *interrupted = scrub->reading;

    if (scrub->listed_ms != 0 && worker_now_ms() - scrub->listed_ms < LIST_MS)
        return;
    scrub->listed_ms = worker_now_ms();
    scrub_removed_check_node(scrub);
    for (uint32_t i = 0; i < scrub->node->shards; i++) {
        if (!hold(scrub, i))
            continue;
        if (!scrub->sources[i].waits)
            scrub_removed_check_shard(scrub, i);
        let_go(scrub, i);
    }
    scrub->reading = interrupted;
}

/* ---- Verifying on request ------------------------------------------------------------------ */

static enum err verify_shard(struct scrub *scrub, uint32_t shard)
{
    struct store_file *files = NULL;
    uint32_t count = 0;
    enum err err = store_files(scrub->sources[shard].store, &files, &count);

    (void)scrub_check_manifest(scrub, shard);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        err = check_file(scrub, shard, &files[i]);
        if (err == ERR_OK)
            (void)repair_due_item(scrub);
    }
    free(files);
    return err;
}

/* Hold a shard that was requested before `began_ms`. */
static bool hold_wanted(struct scrub *scrub, uint32_t shard, uint64_t began_ms)
{
    bool wanted;

    (void)pthread_mutex_lock(&scrub->list.lock);
    wanted =
        is_wanted(scrub, shard) && atomic_load(&scrub->list.shards[shard].wanted_ms) <= began_ms;
    if (wanted)
        hold_locked(scrub, shard);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    return wanted;
}

/* Verify the requested shards, perhaps in the middle of another one. The log has their unsealed
 * rows, and is read once for all of them. */
static void verify_wanted(struct scrub *scrub)
{
    const struct scrub_shard *interrupted = scrub->reading;
    bool hurried = scrub->hurry, any;
    uint64_t began_ms = worker_now_ms(), due_ns = scrub->due_ns;
    enum err err;

    (void)pthread_mutex_lock(&scrub->list.lock);
    any = is_any_wanted(scrub);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    if (!any)
        return;
    scrub->hurry = true;
    scrub->reading = NULL;
    err = scrub_check_log(scrub);
    for (uint32_t i = 0; i < scrub->node->shards && err == ERR_OK; i++) {
        if (!hold_wanted(scrub, i, began_ms))
            continue;
        if (verify_shard(scrub, i) == ERR_OK)
            atomic_store(&scrub->list.shards[i].verified_ms, began_ms);
        else /* The requester repeats its request. */
            atomic_store(&scrub->list.shards[i].wanted_ms, 0);
        let_go(scrub, i);
    }
    scrub->reading = interrupted;
    scrub->hurry = hurried;
    scrub->due_ns = due_ns; /* Otherwise the next pass would pause for all these bytes. */
}

/* ---- The shards of a pass ------------------------------------------------------------------ */

/* Verify the files of a shard; with `catalog_only` just those of its catalog, because the shard
 * waits for them. */
static enum err check_shard(struct scrub *scrub, uint32_t shard, bool catalog_only)
{
    struct store_file *files = NULL;
    uint32_t count = 0;
    enum err err;

    (void)scrub_check_manifest(scrub, shard);
    err = store_files(scrub->sources[shard].store, &files, &count);
    if (err != ERR_OK) {
        log_warn("shard=%u failed to list the files to scrub: %s", shard, err_detail());
        return ERR_OK; /* The next pass tries again. */
    }
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (catalog_only && files[i].kind != STORE_FILE_CATALOG)
            continue;
        /* After another error, the next pass tries again. */
        err = check_file(scrub, shard, &files[i]) == ERR_CANCELED ? ERR_CANCELED : ERR_OK;
        if (err == ERR_OK && !catalog_only) {
            check_removed(scrub);
            verify_wanted(scrub);
        }
        while (err == ERR_OK && !catalog_only && !atomic_load(&scrub->stopping) &&
               !is_leaving(scrub) && repair_due_item(scrub))
            continue;
        (void)pthread_mutex_lock(&scrub->list.lock);
        scrub->status.files += !catalog_only;
        /* A new pass was asked for. It has to begin with the first file. */
        if (scrub->asked && !catalog_only)
            err = ERR_CANCELED;
        (void)pthread_mutex_unlock(&scrub->list.lock);
    }
    free(files);
    return err;
}

/* ---- Shards that wait for their catalog ----------------------------------------------------- */

/* The catalog is mended, so open the store as a start does. */
static void open_waiting(struct scrub *scrub, uint32_t number)
{
    char dir[SCRUB_PATH_SIZE];
    struct store_options options =
        shard_store_options(shard_of(scrub->node, number), dir, sizeof dir);
    struct store *store = NULL;
    enum err err = store_open(&options, &store);

    if (err != ERR_OK) {
        log_error("shard=%u the catalog was repaired, but the shard failed to open: %s", number,
                  err_detail());
        scrub_suspect(&scrub->list, number);
        sleep_a_while(scrub, 1000);
        return;
    }
    log_info("shard=%u the catalog was repaired; starting the shard", number);
    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->list.shards[number].store = scrub->list.shards[number].reopened = store;
    scrub->list.shards[number].waits = false;
    (void)pthread_mutex_unlock(&scrub->list.lock);
}

/* ---- The thread ---------------------------------------------------------------------------- */

static bool begin_pass(struct scrub *scrub)
{
    bool begins;

    (void)pthread_mutex_lock(&scrub->list.lock);
    begins = scrub->asked || (scrub->node->options.storage.scrub_rate > 0 &&
                              worker_now_ms() >= scrub->next_pass_ms);
    if (begins) {
        scrub->fast = scrub->asked;
        scrub->asked = false;
        scrub->status.running = true;
        scrub->status.files = scrub->status.bytes = 0;
        scrub->next_pass_ms = worker_now_ms() + PASS_EVERY_MS;
    }
    (void)pthread_mutex_unlock(&scrub->list.lock);
    return begins;
}

static void run_pass(struct scrub *scrub)
{
    enum err err;

    check_meta(scrub);
    err = scrub_check_log(scrub);
    for (uint32_t i = 0; i < scrub->node->shards && err == ERR_OK; i++) {
        if (!hold(scrub, i))
            continue;
        err = check_shard(scrub, i, false);
        if (is_leaving(scrub) && !atomic_load(&scrub->stopping))
            err = ERR_OK; /* Its files no longer matter. */
        let_go(scrub, i);
    }
    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->status.running = false;
    scrub->fast = false;
    /* A pass that was asked for meanwhile has to read everything again, so this one does not
     * count. */
    if (scrub->asked)
        err = ERR_CANCELED;
    if (err == ERR_OK) {
        scrub->status.passes++;
        scrub->status.complete_unix_s = (uint64_t)time(NULL);
    }
    (void)pthread_mutex_unlock(&scrub->list.lock);
    if (err == ERR_OK)
        metric_add(METRIC_SCRUB_PASSES, 1);
}

static void look_at_suspects(struct scrub *scrub)
{
    scrub->hurry = true;
    for (uint32_t i = 0; i < scrub->node->shards && !atomic_load(&scrub->stopping); i++) {
        bool suspect = atomic_exchange(&scrub->list.shards[i].suspect, false);

        if (!hold(scrub, i))
            continue;
        if (suspect) /* An error means that the node stops, or the replica is being closed. */
            (void)(check_shard(scrub, i, true) == ERR_OK);
        if (scrub->sources[i].waits && scrub_count(&scrub->list, i) == 0 &&
            !atomic_load(&scrub->stopping) && !is_leaving(scrub))
            open_waiting(scrub, i);
        let_go(scrub, i);
    }
    scrub->hurry = false;
}

/* Under the lock. Other threads signal this one when they make it false. */
static bool is_idle(const struct scrub *scrub)
{
    for (uint32_t i = 0; i < scrub->node->shards; i++)
        if (atomic_load(&scrub->list.shards[i].suspect) || scrub->list.shards[i].waits)
            return false;
    return !scrub->asked && scrub->list.items == NULL && scrub->list.log_files == NULL;
}

static void wait_for_work(struct scrub *scrub)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    if (!atomic_load(&scrub->stopping) && !is_any_wanted(scrub))
        thread_wait(&scrub->list.wake, &scrub->list.lock, is_idle(scrub) ? IDLE_MS : LOOK_MS);
    (void)pthread_mutex_unlock(&scrub->list.lock);
}

static void run(void *arg)
{
    struct scrub *scrub = arg;

    while (!atomic_load(&scrub->stopping)) {
        look_at_suspects(scrub);
        check_removed(scrub);
        scrub_look_at_log(scrub);
        if (has_urgent_work(scrub)) {
            verify_wanted(scrub);
            scrub->hurry = true;
            (void)repair_due_item(scrub);
            scrub->hurry = false;
        } else if (begin_pass(scrub)) {
            run_pass(scrub);
        } else {
            wait_for_work(scrub);
        }
    }
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static void take_stores(struct scrub *scrub)
{
    struct node *node = scrub->node;

    for (uint32_t i = 0; i < node->shards; i++)
        if (node_hosts(node, group_of_shard(i)))
            scrub_lend(&scrub->list, i, shard_of(node, i)->store);
}

enum err scrub_start(struct node *node, struct scrub **ret_scrub)
{
    struct scrub *scrub = calloc(1, sizeof *scrub);
    enum err err;

    if (scrub != NULL)
        scrub->sources = calloc(node->shards, sizeof *scrub->sources);
    if (scrub == NULL || scrub->sources == NULL) {
        free(scrub);
        return err_set(ERR_NO_MEMORY, "the scrub");
    }
    err = scrub_list_init(&scrub->list, node->shards);
    if (err != ERR_OK) {
        free(scrub->sources);
        free(scrub);
        return err;
    }
    scrub->node = node;
    node->scrub_list = &scrub->list;
    fetcher_init(&scrub->fetcher, node);
    take_stores(scrub);
    scrub->next_pass_ms = worker_now_ms() + FIRST_PASS_MS;
    err = paced_disk_init(&scrub->paced, node->disk, wait_turn, scrub, &scrub->disk);
    if (err == ERR_OK)
        err = thread_start(&scrub->thread, "scrub", NICE, run, scrub);
    if (err != ERR_OK) {
        scrub_free(scrub);
        return err;
    }
    *ret_scrub = scrub;
    return ERR_OK;
}

void scrub_stop(struct scrub *scrub)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    atomic_store(&scrub->stopping, true);
    (void)pthread_cond_broadcast(&scrub->list.wake);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    fetcher_stop(&scrub->fetcher);
    thread_join(&scrub->thread);
}

void scrub_free(struct scrub *scrub)
{
    if (scrub == NULL)
        return;
    scrub->node->scrub_list = NULL;
    scrub_list_fini(&scrub->list);
    paced_disk_fini(&scrub->paced);
    fetcher_fini(&scrub->fetcher);
    free(scrub->sources);
    free(scrub);
}

/* ---- Asking -------------------------------------------------------------------------------- */

uint64_t scrub_ask(struct scrub *scrub)
{
    uint64_t complete;

    (void)pthread_mutex_lock(&scrub->list.lock);
    scrub->asked = true;
    complete = scrub->status.passes + 1;
    (void)pthread_cond_signal(&scrub->list.wake);
    (void)pthread_mutex_unlock(&scrub->list.lock);
    return complete;
}

void scrub_status(struct scrub *scrub, struct scrub_status *ret_status)
{
    (void)pthread_mutex_lock(&scrub->list.lock);
    *ret_status = scrub->status;
    ret_status->found = scrub->list.found;
    ret_status->mended = scrub->list.mended;
    ret_status->damaged = 0;
    for (const struct scrub_item *item = scrub->list.items; item != NULL; item = item->next)
        ret_status->damaged++;
    for (const struct scrub_log_file *file = scrub->list.log_files; file != NULL; file = file->next)
        ret_status->damaged++;
    (void)pthread_mutex_unlock(&scrub->list.lock);
}
