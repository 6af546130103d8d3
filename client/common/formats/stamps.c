#include "client/common/formats/stamps.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { SLOTS_MIN = 16, SLOTS_GROWTH = 4, SLOTS_MAX = 1 << 18, RANGE_MAX = 1 << 16 };

/* ---- Reserving ----------------------------------------------------------------------------- */

/* The time after the last one that was reserved. Relaxed, since no other data depends on it. */
static _Atomic int64_t free_ns;

/* The resolution of the clock, as the system states it or as the zeros of a reading show it. */
static int64_t tick_of(int64_t now_ns)
{
    static _Atomic int64_t stated_ns;
    int64_t tick_ns = atomic_load_explicit(&stated_ns, memory_order_relaxed);
    struct timespec tick;

    if (tick_ns == 0) {
        tick_ns = clock_getres(CLOCK_REALTIME, &tick) == 0 ? max_i64(tick.tv_nsec, 1) : 1;
        atomic_store_explicit(&stated_ns, tick_ns, memory_order_relaxed);
    }
    return max_i64(tick_ns, now_ns % NS_PER_US != 0   ? 1
                            : now_ns % NS_PER_MS != 0 ? NS_PER_US
                                                      : NS_PER_MS);
}

/* All processes read the same time within a tick of the clock. Each takes another part of it. */
static int64_t refine(int64_t now_ns)
{
    uint64_t half_ns = (uint64_t)tick_of(now_ns) / 2, seed[3];

    if (half_ns == 0)
        return now_ns;
    seed[0] = (uint64_t)getpid();
    seed[1] = clk_now_ns();
    seed[2] = (uintptr_t)&free_ns;
    return now_ns + (int64_t)(key_hash(seed, sizeof seed) % half_ns);
}

int64_t stamps_reserve(int64_t now_ns, uint64_t count)
{
    int64_t next_ns = atomic_load_explicit(&free_ns, memory_order_relaxed), first_ns;

    CHECK(count > 0);
    do { /* Times ascend, unless the clock was set back by over a second. */
        first_ns = now_ns <= next_ns && now_ns > next_ns - NS_PER_S ? next_ns : refine(now_ns);
    } while (!atomic_compare_exchange_weak_explicit(&free_ns, &next_ns, first_ns + (int64_t)count,
                                                    memory_order_relaxed, memory_order_relaxed));
    return first_ns;
}

/* A batch that needs more times reads no clock, which may have become unknown meanwhile. */
static int64_t reserve_more(int64_t count)
{
    return atomic_fetch_add_explicit(&free_ns, count, memory_order_relaxed);
}

/* ---- Batches ------------------------------------------------------------------------------- */

void stamps_begin(struct stamps *stamps, int64_t first_ns, uint64_t count)
{
    CHECK(count > 0);
    free(stamps->slots);
    *stamps = (struct stamps){
        .common_ns = first_ns, .from_ns = first_ns, .end_ns = first_ns + (int64_t)count};
}

void stamps_fini(struct stamps *stamps)
{
    free(stamps->slots);
    *stamps = (struct stamps){0};
}

void stamps_renew(struct stamps *stamps)
{
    stamps_begin(stamps, reserve_more(STAMPS_RANGE_MIN), STAMPS_RANGE_MIN);
}

/* False: the table cannot grow to have `count` more slots. */
static bool make_space(struct stamps *stamps, uint32_t count)
{
    uint32_t used = stamps->capacity / 2 - stamps->space;
    struct stamps grown = *stamps;

    if (stamps->space >= count)
        return true;
    for (grown.capacity = SLOTS_MIN; grown.capacity / 2 < used + count;)
        grown.capacity *= SLOTS_GROWTH;
    grown.slots = grown.capacity <= SLOTS_MAX ? calloc(grown.capacity, sizeof *grown.slots) : NULL;
    if (grown.slots == NULL)
        return false;
    grown.space = grown.capacity / 2 - used;
    for (uint32_t i = 0; i < stamps->capacity; i++) {
        if (stamps->slots[i].key != 0)
            *stamps_find(&grown, stamps->slots[i].key) = stamps->slots[i];
    }
    free(stamps->slots);
    *stamps = grown;
    return true;
}

/* Each further word of a series' fields has a slot of its own. Its bits count only while it has the
 * time of the series' slot. */
static struct stamps_slot *claim(struct stamps *stamps, uint64_t series, uint32_t word)
{
    uint64_t both[] = {series, word};
    uint64_t key = word == 0 ? series : key_hash(both, sizeof both) | 1;
    struct stamps_slot *slot = stamps_find(stamps, key);

    if (slot->key == 0) {
        DCHECK(stamps->space > 0);
        *slot = (struct stamps_slot){key, stamps->common_ns, 0};
        stamps->space--;
    }
    return slot;
}

/* A series goes through each range from its start, and never returns to one that it has left. */
static int64_t time_after(struct stamps *stamps, int64_t time_ns)
{
    int64_t count = min_i64(2 * (stamps->end_ns - stamps->from_ns), RANGE_MAX);

    if (time_ns < stamps->from_ns || time_ns >= stamps->end_ns)
        return stamps->from_ns;
    if (time_ns + 1 < stamps->end_ns)
        return time_ns + 1;
    stamps->from_ns = reserve_more(count);
    stamps->end_ns = stamps->from_ns + count;
    return stamps->from_ns;
}

int64_t stamps_take(struct stamps *stamps, uint64_t series, const struct stamps_fields *fields)
{
    struct stamps_slot *own;
    bool repeats;

    DCHECK(stamps_has_begun(stamps));
    DCHECK(series != 0);
    if (!make_space(stamps, 1 + fields->count)) {
        stamps_renew(stamps);
        if (!make_space(stamps, 1 + fields->count)) {
            int64_t time_ns = stamps->common_ns;

            stamps_renew(stamps);
            return time_ns;
        }
    }
    own = claim(stamps, series, 0);
    repeats = (own->bits & fields->first) != 0;
    for (uint32_t i = 0; i < fields->count && !repeats; i++) {
        const struct stamps_slot *slot = claim(stamps, series, fields->words[i].at);

        repeats = slot->time_ns == own->time_ns && (slot->bits & fields->words[i].bits) != 0;
    }
    if (repeats)
        *own = (struct stamps_slot){series, time_after(stamps, own->time_ns), 0};
    own->bits |= fields->first;
    for (uint32_t i = 0; i < fields->count; i++) {
        struct stamps_slot *slot = claim(stamps, series, fields->words[i].at);

        slot->bits = (slot->time_ns == own->time_ns ? slot->bits : 0) | fields->words[i].bits;
        slot->time_ns = own->time_ns;
    }
    return own->time_ns;
}

int64_t stamps_take_alone(const struct stamps *stamps, uint32_t at)
{
    DCHECK(stamps_has_begun(stamps));
    return at < stamps->end_ns - stamps->from_ns ? stamps->from_ns + at : reserve_more(1);
}
