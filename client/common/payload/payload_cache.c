#include "client/common/payload/payload_cache.h"

#include <stdlib.h>

#include "client/common/payload/payload_layout.h"
#include "storage/base/check.h"

enum {
    TOPIC_LAYOUTS = 4,
    MISSES_MAX = 8,
    SAMPLE_EVERY = 32,
    SLOTS_MIN = 16,
    SLOTS_MAX = 1 << 23, /* Moving more to a larger index would stall the thread. */
    LEARN_EVICTIONS_MAX = 64,
    TOPIC_BYTES = 256,    /* The size of a usual entry. */
    ALLOCATOR_BYTES = 16, /* What the allocator adds to a block, on average. */
};

struct payload_cache_slot {
    uint64_t hash;
    void *item; /* NULL: the slot is free. */
};

struct shared_layout {
    uint64_t hash;
    uint32_t size, references;
    _Alignas(8) char bytes[];
};

/* The tags are followed by the head, which the series borrows from, and then by the topic. */
struct payload_topic {
    const struct payload_rules *rules;
    struct shared_layout *layouts[TOPIC_LAYOUTS]; /* The newest is first, and NULLs are last. */
    uint16_t topic_size;
    uint8_t misses; /* How many messages in a row have had none of these layouts. */
    struct payload_memo memo;
    struct payload_series series;
    struct tag tags[];
};

/* A counter would pick the same devices in each of their cycles. */
static uint32_t next_random(struct payload_cache *cache)
{
    cache->random = cache->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (uint32_t)(cache->random >> 32);
}

static bool is_sampled(struct payload_cache *cache)
{
    return next_random(cache) < UINT32_MAX / SAMPLE_EVERY;
}

/* ---- Indexes ------------------------------------------------------------------------------- */

/* Return the slot that has this hash, or else the free one where it belongs. */
static inline struct payload_cache_slot *probe(const struct payload_cache_index *index,
                                               uint64_t hash)
{
    for (uint32_t at = (uint32_t)hash;; at++) {
        struct payload_cache_slot *slot = &index->slots[at & (index->capacity - 1)];

        if (slot->hash == hash || slot->item == NULL)
            return slot;
    }
}

static inline void *find(const struct payload_cache_index *index, uint64_t hash)
{
    return index->count > 0 ? probe(index, hash)->item : NULL;
}

/* How many more slots the index needs for another item. */
static uint32_t growth(const struct payload_cache_index *index)
{
    if (index->capacity == 0)
        return SLOTS_MIN;
    return index->count < index->capacity / 4 * 3 ? 0 : index->capacity;
}

static bool grow(struct payload_cache *cache, struct payload_cache_index *index)
{
    struct payload_cache_index larger = {NULL, index->count, index->capacity + growth(index)};

    if ((larger.slots = calloc(larger.capacity, sizeof *larger.slots)) == NULL)
        return false;
    for (uint32_t i = 0; i < index->capacity; i++) {
        if (index->slots[i].item != NULL)
            *probe(&larger, index->slots[i].hash) = index->slots[i];
    }
    cache->bytes += growth(index) * sizeof *larger.slots;
    free(index->slots);
    *index = larger;
    return true;
}

/* Allocate an item with a new hash. NULL: there is no memory. */
static void *add_item(struct payload_cache *cache, struct payload_cache_index *index, uint64_t hash,
                      size_t size)
{
    void *item = malloc(size);

    DCHECK(find(index, hash) == NULL);
    if (item == NULL || (growth(index) > 0 && !grow(cache, index))) {
        free(item);
        return NULL;
    }
    *probe(index, hash) = (struct payload_cache_slot){hash, item};
    index->count++;
    cache->bytes += size + ALLOCATOR_BYTES;
    return item;
}

static void free_item(struct payload_cache *cache, struct payload_cache_index *index, uint64_t hash,
                      size_t size)
{
    struct payload_cache_slot *slots = index->slots;
    uint32_t mask = index->capacity - 1, gap = (uint32_t)(probe(index, hash) - slots);

    CHECK(slots[gap].item != NULL);
    free(slots[gap].item);
    cache->bytes -= size + ALLOCATOR_BYTES;
    /* A later item moves into the gap if its probe would otherwise end there. */
    for (uint32_t at = (gap + 1) & mask; slots[at].item != NULL; at = (at + 1) & mask) {
        if (((at - slots[at].hash) & mask) >= ((at - gap) & mask)) {
            slots[gap] = slots[at];
            gap = at;
        }
    }
    slots[gap].item = NULL;
    if (--index->count == 0) {
        cache->bytes -= index->capacity * sizeof *slots;
        free(slots);
        *index = (struct payload_cache_index){0};
    }
}

/* ---- Layouts ------------------------------------------------------------------------------- */

/* NULL: there is no memory, or another layout has its hash. */
static struct shared_layout *share_layout(struct payload_cache *cache, struct slice bytes)
{
    uint64_t hash = key_hash(bytes.data, bytes.size);
    struct shared_layout *layout = find(&cache->layouts, hash);

    if (layout == NULL) {
        if ((layout = add_item(cache, &cache->layouts, hash, sizeof *layout + bytes.size)) == NULL)
            return NULL;
        *layout = (struct shared_layout){.hash = hash, .size = (uint32_t)bytes.size};
        memcpy(layout->bytes, bytes.data, bytes.size);
    } else if (!slice_equal((struct slice){layout->bytes, layout->size}, bytes)) {
        return NULL;
    }
    layout->references++;
    return layout;
}

static void release_layout(struct payload_cache *cache, struct shared_layout *layout)
{
    if (layout != NULL && --layout->references == 0)
        free_item(cache, &cache->layouts, layout->hash, sizeof *layout + layout->size);
}

/* The topic takes over the reference. */
static void push_layout(struct payload_cache *cache, struct payload_topic *topic,
                        struct shared_layout *layout)
{
    unsigned at = 0;

    while (at < TOPIC_LAYOUTS - 1 && topic->layouts[at] != layout)
        at++;
    release_layout(cache, topic->layouts[at]);
    for (; at > 0; at--)
        topic->layouts[at] = topic->layouts[at - 1];
    topic->layouts[0] = layout;
    if (topic->misses == MISSES_MAX) /* The next message may try it. */
        topic->misses--;
}

/* ---- Topics -------------------------------------------------------------------------------- */

static size_t entry_size(const struct payload_series *series, size_t topic_size)
{
    return sizeof(struct payload_topic) + series->tag_count * sizeof(struct tag) +
           series->head.size + topic_size;
}

static inline bool is_entry_of(const struct payload_topic *topic, const struct payload_rules *rules,
                               struct slice name)
{
    return topic != NULL && topic->rules == rules &&
           slice_equal_short(
               (struct slice){topic->series.head.data + topic->series.head.size, topic->topic_size},
               name);
}

static struct payload_topic *add_topic(struct payload *payload, const struct payload_rules *rules)
{
    struct payload_cache *cache = &payload->cache;
    const struct payload_series *series = payload->rows->series;
    struct slice name = payload->message->topic;
    struct payload_topic *topic =
        add_item(cache, &cache->topics, cache->hash, entry_size(series, name.size));
    char *head;

    if (topic == NULL)
        return NULL;
    *topic = (struct payload_topic){.rules = rules, .topic_size = (uint16_t)name.size};
    head = (char *)(topic->tags + series->tag_count);
    topic->series = payload_build_copy_series(series, topic->tags, head);
    memcpy(head + series->head.size, name.data, name.size);
    return topic;
}

static void free_topic(struct payload_cache *cache, struct payload_topic *topic, uint64_t hash)
{
    for (unsigned i = 0; i < TOPIC_LAYOUTS; i++)
        release_layout(cache, topic->layouts[i]);
    if (cache->topic == topic)
        cache->topic = NULL;
    free_item(cache, &cache->topics, hash, entry_size(&topic->series, topic->topic_size));
}

static void evict(struct payload_cache *cache)
{
    const struct payload_cache_slot *slot;

    CHECK(cache->topics.count > 0);
    for (uint32_t at = next_random(cache);; at++) {
        slot = &cache->topics.slots[at & (cache->topics.capacity - 1)];
        if (slot->item != NULL)
            break;
    }
    free_topic(cache, slot->item, slot->hash);
}

/* ---- Memory -------------------------------------------------------------------------------- */

/* Whether a new topic and a new layout of `size` bytes together fit, with their slots. */
static bool fits(const struct payload_cache *cache, size_t size)
{
    size_t slots = (size_t)growth(&cache->topics) + growth(&cache->layouts);

    return cache->topics.capacity + growth(&cache->topics) <= SLOTS_MAX &&
           cache->bytes + slots * sizeof(struct payload_cache_slot) + size +
                   sizeof(struct shared_layout) + (size_t)2 * ALLOCATOR_BYTES <=
               cache->bytes_max;
}

static bool make_space(struct payload_cache *cache, size_t size)
{
    for (unsigned i = 0; !fits(cache, size); i++) {
        if (i == LEARN_EVICTIONS_MAX || cache->topics.count == 0)
            return false;
        evict(cache);
    }
    return true;
}

void payload_cache_limit(struct payload *payload, size_t bytes_max)
{
    struct payload_cache *cache = &payload->cache;

    cache->bytes_max = bytes_max;
    for (unsigned i = 0; i < PAYLOAD_CACHE_EVICTIONS_MAX && cache->bytes > bytes_max; i++)
        evict(cache);
}

size_t payload_cache_bytes(const struct payload *payload)
{
    return payload->cache.bytes;
}

static void free_index(struct payload_cache_index *index)
{
    for (uint32_t i = 0; i < index->capacity; i++)
        free(index->slots[i].item);
    free(index->slots);
}

void payload_cache_fini(struct payload_cache *cache)
{
    free_index(&cache->topics);
    free_index(&cache->layouts);
    *cache = (struct payload_cache){0};
}

/* ---- Messages ------------------------------------------------------------------------------ */

void payload_cache_find_run(const struct payload *payload, const struct payload_rules *rules,
                            const struct slice *topics, uint32_t count,
                            struct payload_known *ret_known)
{
    const struct payload_cache_index *index = &payload->cache.topics;
    const struct payload_topic *found[PAYLOAD_RUN_MAX];
    uint64_t hashes[PAYLOAD_RUN_MAX];

    CHECK(count <= PAYLOAD_RUN_MAX);
    memset(ret_known, 0, count * sizeof *ret_known);
    if (index->count == 0 || payload->cache.bytes_max == 0)
        return;
    for (uint32_t i = 0; i < count; i++) {
        hashes[i] = key_hash(topics[i].data, topics[i].size);
        __builtin_prefetch(&index->slots[hashes[i] & (index->capacity - 1)]);
    }
    for (uint32_t i = 0; i < count; i++) {
        found[i] = probe(index, hashes[i])->item;
        for (uintptr_t at = 0; found[i] != NULL && at < TOPIC_BYTES; at += CACHE_LINE)
            __builtin_prefetch((const void *)((uintptr_t)found[i] + at));
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct payload_topic *topic = found[i];

        /* After a miss, the next hit has to reset the count. */
        if (is_entry_of(topic, rules, topics[i]) && topic->misses == 0 && topic->memo.is_set)
            ret_known[i] =
                (struct payload_known){(const void *)topic->layouts[0]->bytes, &topic->memo};
    }
}

bool payload_cache_apply(struct payload *payload, const struct payload_rules *rules)
{
    const struct payload_message *message = payload->message;
    struct payload_cache *cache = &payload->cache;
    struct payload_topic *topic;

    cache->may_learn = cache->bytes_max > 0 && payload->note == NULL && !message->is_will &&
                       message->content == PAYLOAD_CONTENT_UNKNOWN && message->bytes.size > 0;
    if (!cache->may_learn)
        return false;
    cache->hash = key_hash(message->topic.data, message->topic.size);
    cache->topic = topic = find(&cache->topics, cache->hash);
    if (!is_entry_of(topic, rules, message->topic))
        return false;
    if (topic->misses == MISSES_MAX && !is_sampled(cache)) {
        cache->may_learn = false;
        return false;
    }
    for (unsigned i = 0; i < TOPIC_LAYOUTS && topic->layouts[i] != NULL; i++) {
        if (payload_layout_apply(payload, (const void *)topic->layouts[i]->bytes, rules,
                                 &topic->series)) {
            payload->result.memo = payload->series == &topic->series ? &topic->memo : NULL;
            topic->misses = 0;
            return true;
        }
    }
    cache->is_sample = topic->misses == MISSES_MAX;
    if (topic->misses < MISSES_MAX)
        topic->misses++;
    return false;
}

static bool has_series(const struct payload_topic *topic, const struct payload *payload)
{
    return slice_equal(topic->series.head, payload->rows->series->head);
}

/* Whether learning the current message is worth what it costs and what it replaces. */
static bool admits(struct payload *payload, bool is_known, size_t size)
{
    struct payload_cache *cache = &payload->cache;
    bool replaces =
        is_known && (cache->topic->layouts[TOPIC_LAYOUTS - 1] != NULL ||
                     cache->topic->misses == MISSES_MAX || !has_series(cache->topic, payload));

    return (is_known && cache->is_sample) ||
           (!replaces && fits(cache, size + PAYLOAD_LAYOUT_SIZE_MAX)) || is_sampled(cache);
}

void payload_cache_learn(struct payload *payload, const struct payload_rules *rules)
{
    _Alignas(8) char buffer[PAYLOAD_LAYOUT_SIZE_MAX];
    struct payload_cache *cache = &payload->cache;
    struct slice name = payload->message->topic, bytes = {buffer, 0};
    struct shared_layout *layout;
    bool is_known;
    size_t size;

    if (!cache->may_learn || name.size > UINT16_MAX || !payload_layout_is_possible(payload))
        return;
    is_known = is_entry_of(cache->topic, rules, name);
    size = entry_size(payload->rows->series, name.size);
    if (!admits(payload, is_known, size) ||
        (bytes.size = payload_layout_write(payload, (void *)buffer)) == 0)
        return;
    if (cache->topic != NULL && !(is_known && has_series(cache->topic, payload)))
        free_topic(cache, cache->topic, cache->hash);
    if (!make_space(cache, size + bytes.size) || (layout = share_layout(cache, bytes)) == NULL)
        return;
    if (cache->topic != NULL || (cache->topic = add_topic(payload, rules)) != NULL)
        push_layout(cache, cache->topic, layout);
    else
        release_layout(cache, layout);
    CHECK(cache->bytes <= cache->bytes_max);
}
