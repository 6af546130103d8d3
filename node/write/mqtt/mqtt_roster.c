#include "node/write/mqtt/mqtt_roster.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>

#include "node/worker/gate.h"
#include "storage/base/check.h"

enum { STRIPES = 64, BUCKETS_MIN = 16 };

/* A hash table with the current and the parked entries of some identifiers. */
struct stripe {
    pthread_mutex_t lock;               /* Also for replaced entries, except their links. */
    struct mqtt_roster_entry **buckets; /* Owned; NULL until the first entry. */
    uint32_t bucket_count, entry_count;
};

static struct stripe stripes[STRIPES];
static atomic_uint current_count;
static pthread_mutex_t replaced_lock = PTHREAD_MUTEX_INITIALIZER; /* Taken after a stripe's. */
static struct mqtt_roster_entry *replaced;

/* ---- The hash tables ----------------------------------------------------------------------- */

static void init_stripes(void)
{
    for (unsigned i = 0; i < STRIPES; i++)
        (void)pthread_mutex_init(&stripes[i].lock, NULL);
}

static struct stripe *lock_stripe(const struct mqtt_roster_entry *entry)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct stripe *stripe = &stripes[entry->hash % STRIPES];

    (void)pthread_once(&once, init_stripes);
    (void)pthread_mutex_lock(&stripe->lock);
    return stripe;
}

/* Devices that have their own tokens may all use one identifier, so the seat is hashed too. */
static struct mqtt_roster_entry **bucket_of(const struct stripe *stripe, uint64_t hash,
                                            const struct allowance *seat)
{
    const uint64_t words[] = {hash, (uintptr_t)seat};

    return &stripe
                ->buckets[key_hash((const char *)words, sizeof words) & (stripe->bucket_count - 1)];
}

static void link_entry(struct mqtt_roster_entry *entry, struct mqtt_roster_entry **list)
{
    entry->next = *list;
    entry->link = list;
    if (entry->next != NULL)
        entry->next->link = &entry->next;
    *list = entry;
}

static void unlink_entry(struct mqtt_roster_entry *entry)
{
    *entry->link = entry->next;
    if (entry->next != NULL)
        entry->next->link = entry->link;
    entry->link = NULL;
}

static void add_entry(struct stripe *stripe, struct mqtt_roster_entry *entry)
{
    link_entry(entry, bucket_of(stripe, entry->hash, entry->seat));
    stripe->entry_count++;
}

static void remove_entry(struct stripe *stripe, struct mqtt_roster_entry *entry)
{
    unlink_entry(entry);
    stripe->entry_count--;
}

/* Without memory, the chains only get longer. */
static void grow(struct stripe *stripe)
{
    uint32_t old_count = stripe->bucket_count, count = old_count == 0 ? BUCKETS_MIN : 2 * old_count;
    struct mqtt_roster_entry **old = stripe->buckets;
    struct mqtt_roster_entry **buckets = calloc(count, sizeof(struct mqtt_roster_entry *));

    if (buckets == NULL)
        return;
    stripe->buckets = buckets;
    stripe->bucket_count = count;
    for (uint32_t i = 0; i < old_count; i++) {
        for (struct mqtt_roster_entry *entry = old[i], *next; entry != NULL; entry = next) {
            next = entry->next;
            link_entry(entry, bucket_of(stripe, entry->hash, entry->seat));
        }
    }
    free(old);
}

/* ---- Sessions ------------------------------------------------------------------------------ */

/* Each client has an allowance of its own, so the seat tells clients apart. */
static struct mqtt_roster_entry *find(const struct stripe *stripe, const struct worker *worker,
                                      const struct access_key *key, uint64_t hash)
{
    const struct access_client *client = access_find(&worker->access, key);
    const struct allowance *seat = client == NULL ? NULL : &worker->node->allowances[client->slot];
    struct mqtt_roster_entry *entry = *bucket_of(stripe, hash, seat);

    while (entry != NULL && (entry->hash != hash || entry->seat != seat))
        entry = entry->next;
    return entry;
}

static void replace(struct stripe *stripe, struct mqtt_roster_entry *older,
                    struct mqtt_roster_entry *newer)
{
    remove_entry(stripe, older);
    older->is_replaced = true;
    if (older->is_parked)
        return;
    newer->seat = older->seat;
    older->seat = NULL;
    older->replaced_ms = worker_now_ms();
    (void)pthread_mutex_lock(&replaced_lock);
    link_entry(older, &replaced);
    (void)pthread_mutex_unlock(&replaced_lock);
}

static enum err take_place(struct mqtt_roster_entry *entry, const struct access_key *key,
                           uint32_t count_max)
{
    uint32_t count = atomic_fetch_add(&current_count, 1);
    enum err err;

    if (count >= count_max)
        err = err_set(ERR_LIMIT,
                      "MQTT has %" PRIu32 " connections, which is its share of limits.connections; "
                      "raise that or memory.limit",
                      count);
    else
        err = gate_seat(entry->worker, key, &entry->seat);
    if (err != ERR_OK)
        atomic_fetch_sub(&current_count, 1);
    return err;
}

static enum err join(struct stripe *stripe, struct mqtt_roster_entry *entry,
                     const struct access_key *key, uint32_t count_max, struct worker **ret_older)
{
    struct mqtt_roster_entry *older = find(stripe, entry->worker, key, entry->hash);
    bool inherits = older != NULL && !older->is_parked;
    enum err err = inherits ? ERR_OK : take_place(entry, key, count_max);

    if (err != ERR_OK)
        return err;
    if (older != NULL)
        replace(stripe, older, entry);
    add_entry(stripe, entry);
    *ret_older = inherits ? older->worker : NULL;
    return ERR_OK;
}

enum err mqtt_roster_join(struct mqtt_roster_entry *entry, struct worker *worker,
                          const struct access_key *key, struct slice identifier, uint32_t count_max,
                          struct worker **ret_older)
{
    struct stripe *stripe;
    enum err err;

    CHECK(entry->link == NULL);
    entry->worker = worker;
    entry->hash = key_hash(identifier.data, identifier.size);
    stripe = lock_stripe(entry);
    if (stripe->entry_count >= stripe->bucket_count)
        grow(stripe);
    err = stripe->buckets == NULL ? err_set(ERR_NO_MEMORY, "no memory for an MQTT session")
                                  : join(stripe, entry, key, count_max, ret_older);
    (void)pthread_mutex_unlock(&stripe->lock);
    return err;
}

enum err mqtt_roster_reseat(struct mqtt_roster_entry *entry, const struct access_key *key)
{
    struct stripe *stripe = lock_stripe(entry);
    const struct allowance *seat = entry->seat;
    enum err err = entry->is_replaced ? ERR_OK : gate_seat(entry->worker, key, &entry->seat);

    if (entry->seat != seat) {
        remove_entry(stripe, entry);
        add_entry(stripe, entry);
    }
    (void)pthread_mutex_unlock(&stripe->lock);
    return err;
}

void mqtt_roster_each_replaced(const struct worker *worker,
                               void (*each)(struct mqtt_roster_entry *entry, uint64_t since_ms))
{
    (void)pthread_mutex_lock(&replaced_lock);
    for (struct mqtt_roster_entry *entry = replaced; entry != NULL; entry = entry->next) {
        if (entry->worker == worker)
            each(entry, entry->replaced_ms);
    }
    (void)pthread_mutex_unlock(&replaced_lock);
}

static void leave(struct stripe *stripe, struct mqtt_roster_entry *entry)
{
    if (entry->is_replaced) {
        (void)pthread_mutex_lock(&replaced_lock);
        if (entry->link != NULL)
            unlink_entry(entry);
        (void)pthread_mutex_unlock(&replaced_lock);
    } else if (entry->link != NULL) {
        remove_entry(stripe, entry);
        if (entry->is_parked)
            return;
        atomic_fetch_sub(&current_count, 1);
        allowance_leave(entry->seat);
    }
}

void mqtt_roster_park(struct mqtt_roster_entry *entry, struct mqtt_roster_entry *parked)
{
    struct stripe *stripe = lock_stripe(entry);

    CHECK(entry->is_replaced || entry->link != NULL);
    leave(stripe, entry);
    *parked = *entry;
    parked->is_parked = true;
    if (!parked->is_replaced)
        add_entry(stripe, parked);
    (void)pthread_mutex_unlock(&stripe->lock);
}

bool mqtt_roster_is_replaced(const struct mqtt_roster_entry *entry)
{
    struct stripe *stripe = lock_stripe(entry);
    bool is_replaced = entry->is_replaced;

    (void)pthread_mutex_unlock(&stripe->lock);
    return is_replaced;
}

void mqtt_roster_leave(struct mqtt_roster_entry *entry)
{
    struct stripe *stripe = lock_stripe(entry);

    leave(stripe, entry);
    (void)pthread_mutex_unlock(&stripe->lock);
}
