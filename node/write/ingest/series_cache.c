#include "node/write/ingest/series_cache.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_text.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/block.h"
#include "storage/block/block_mixed.h"
#include "storage/text/encoding.h"

enum {
    FETCH_AHEAD = 4, /* Series. */
    CHUNK_BYTES = 32 * 1024,
    RECENT_PARTS = 16,         /* This fraction of the chunks is newer than the usual victim. */
    OLDEST_EVERY = 16,         /* One of so many victims is the oldest chunk. */
    EVICTIONS_MAX = 32,        /* Chunks that one call evicts. */
    UNINDEXED_FIELDS_MAX = 16, /* Up to so many fields of a table are searched one by one. */
    FIELD_SLOTS = 2 * CACHE_FIELDS_MAX,
};

static struct cached_series *entry_at(const struct series_cache *cache, uint32_t at)
{
    return &cache->chunks[at / CACHE_CHUNK].entries[at % CACHE_CHUNK];
}

static struct slice head_of(const struct cached_series *entry)
{
    return (struct slice){entry->head, entry->head_size};
}

static uint64_t database_hash(struct slice database)
{
    return key_hash(database.data, database.size) << 1;
}

static uint64_t head_hash(struct slice database, struct slice head)
{
    return key_hash(head.data, head.size) ^ database_hash(database);
}

/* ---- Tables -------------------------------------------------------------------------------- */

static struct cached_table **list_of(struct series_cache *cache, const char *key, size_t key_size)
{
    return &cache->tables[key_hash(key, key_size) % CACHE_TABLE_LISTS];
}

static void name_table(struct cached_table *table)
{
    struct reader key = reader_on(table->key, table->key_size);

    table->database.data = reader_string(&key, KEY_SIZE_MAX, &table->database.size);
    table->name.data = reader_string(&key, KEY_SIZE_MAX, &table->name.size);
}

static enum err find_table(struct series_cache *cache, const char *key, size_t key_size,
                           struct cached_table **ret_table)
{
    struct cached_table **list = list_of(cache, key, key_size);
    struct cached_table *table = *list;

    while (table != NULL && (table->key_size != key_size || memcmp(table->key, key, key_size) != 0))
        table = table->next;
    if (table == NULL) {
        table = calloc(1, sizeof *table);
        if (table == NULL || (table->key = malloc(key_size)) == NULL) {
            free(table);
            return err_set(ERR_NO_MEMORY, "a table's cache");
        }
        memcpy(table->key, key, key_size);
        table->key_size = (uint32_t)key_size;
        name_table(table);
        table->next = *list;
        *list = table;
        cache->bytes += sizeof *table + key_size;
    }
    *ret_table = table;
    return ERR_OK;
}

/* Free the table that `link` points to, and take it out of its list. */
static void free_table(struct series_cache *cache, struct cached_table **link)
{
    struct cached_table *table = *link;

    *link = table->next;
    for (uint32_t i = 0; i < table->field_count; i++) {
        cache->bytes -= table->fields[i].name_size;
        free(table->fields[i].name);
    }
    cache->bytes -= sizeof *table + table->key_size + table->field_capacity * sizeof *table->fields;
    cache->bytes -= table->slots != NULL ? FIELD_SLOTS * sizeof *table->slots : 0;
    free(table->slots);
    free(table->fields);
    free(table->key);
    free(table);
}

static void release_table(struct series_cache *cache, struct cached_table *table)
{
    struct cached_table **link;

    if (--table->entry_count > 0)
        return;
    if (table->layout != NULL)
        release_table(cache, table->layout);
    cache->generation += table->serial != 0;
    link = list_of(cache, table->key, table->key_size);
    while (*link != table)
        link = &(*link)->next;
    free_table(cache, link);
}

/* ---- Indexes ------------------------------------------------------------------------------- */

/* All parts fill at the same rate. Each keeps a different reserve, so they grow one at a time. */
static enum err reserve_slot(struct series_cache *cache, struct key_index *parts, uint64_t hash)
{
    uint32_t number = (uint32_t)(hash % CACHE_INDEX_PARTS);
    struct key_index *part = &parts[number];
    size_t before = key_index_bytes(part);
    enum err err = key_index_reserve(part, 1 + part->used / 2 * number / CACHE_INDEX_PARTS);

    cache->bytes += key_index_bytes(part) - before;
    return err;
}

static void free_part(struct series_cache *cache, struct key_index *part)
{
    cache->bytes -= key_index_bytes(part);
    key_index_fini(part);
}

/* A part that is mostly empty is rebuilt, so that it leaves a lowered limit to the entries. */
static void remove_slot(struct series_cache *cache, struct key_index *parts, uint64_t hash,
                        uint32_t at)
{
    struct key_index *part = &parts[hash % CACHE_INDEX_PARTS], smaller = {0};

    key_index_remove(part, hash, at);
    if (part->used >= part->capacity / 8 || key_index_reserve(&smaller, 2 * part->used) != ERR_OK)
        return;
    for (uint32_t i = 0; i < part->capacity; i++) {
        if (part->slots[i].number != KEY_INDEX_NONE)
            key_index_add(&smaller, (uint64_t)part->slots[i].hash_bits << 8, part->slots[i].number);
    }
    free_part(cache, part);
    *part = smaller;
    cache->bytes += key_index_bytes(part);
}

/* ---- Eviction ------------------------------------------------------------------------------ */

/* A chunk's rank is its index in `by_age`. */
static struct cached_chunk *chunk_of_rank(const struct series_cache *cache, uint32_t rank)
{
    CHECK(rank < cache->live_count);
    return &cache->chunks[cache->by_age[rank]];
}

static bool is_in_use(const struct series_cache *cache, const struct cached_chunk *chunk)
{
    for (uint32_t i = 0; i < chunk->count; i++) {
        if (cache->in_use(cache->ctx, &chunk->entries[i]))
            return true;
    }
    return false;
}

static void announce_removal(const struct series_cache *cache, const struct cached_chunk *chunk)
{
    for (uint32_t i = 0; i < chunk->count; i++) {
        if (chunk->entries[i].had_id)
            cache->leaves(cache->ctx, &chunk->entries[i]);
    }
}

static void free_chunk(struct series_cache *cache, struct cached_chunk *chunk)
{
    cache->bytes -= chunk->size;
    cache->count -= chunk->count;
    free(chunk->entries);
    *chunk = (struct cached_chunk){0};
}

static void evict(struct series_cache *cache, uint32_t rank)
{
    struct cached_chunk *chunk = chunk_of_rank(cache, rank);
    uint32_t number = cache->by_age[rank];

    cache->generation += is_in_use(cache, chunk);
    cache->removals++;
    announce_removal(cache, chunk);
    for (uint32_t i = 0; i < chunk->count; i++) {
        const struct cached_series *entry = &chunk->entries[i];
        uint32_t at = number * CACHE_CHUNK + i;

        remove_slot(cache, cache->by_head, head_hash(entry->table->database, head_of(entry)), at);
        if (series_cache_by_tag(cache, entry->tag) == entry)
            remove_slot(cache, cache->by_key, key_hash(cached_series_key(entry), entry->key_size),
                        at);
        release_table(cache, entry->table);
    }
    free_chunk(cache, chunk);
    cache->live_count--;
    memmove(&cache->by_age[rank], &cache->by_age[rank + 1],
            (cache->live_count - rank) * sizeof *cache->by_age);
    cache->by_age[cache->live_count] = number;
}

/* Return the rank of the chunk to evict for a new one. */
static uint32_t choose_victim(const struct series_cache *cache)
{
    uint32_t count = cache->live_count;

    if (cache->overflows % OLDEST_EVERY == 0)
        return 0;
    for (uint32_t age = count / RECENT_PARTS + 1; age < count; age *= 2) {
        if (!is_in_use(cache, chunk_of_rank(cache, count - age)))
            return count - age;
    }
    return 0;
}

/* Evict chunks until a new one of `size` bytes fits. Losing a series that is in use is expensive
 * for the owner, so in that case evict enough for the next few chunks too. */
static void make_space(struct series_cache *cache, size_t size)
{
    uint32_t generation = cache->generation;

    for (uint32_t i = 0; i < EVICTIONS_MAX && cache->live_count > 0; i++) {
        uint64_t spare = cache->generation == generation ? 0 : cache->bytes_max / RECENT_PARTS;

        if (cache->bytes + size + spare <= cache->bytes_max && cache->live_count < CACHE_CHUNKS_MAX)
            return;
        cache->overflows++;
        evict(cache, choose_victim(cache));
    }
}

static void forget_all(struct series_cache *cache)
{
    for (uint32_t i = 0; i < cache->chunk_count; i++)
        free_chunk(cache, &cache->chunks[i]);
    for (uint32_t i = 0; i < CACHE_TABLE_LISTS; i++) {
        while (cache->tables[i] != NULL)
            free_table(cache, &cache->tables[i]);
    }
    for (uint32_t i = 0; i < CACHE_INDEX_PARTS; i++) {
        free_part(cache, &cache->by_head[i]);
        free_part(cache, &cache->by_key[i]);
    }
    CHECK(cache->count == 0);
    CHECK(cache->bytes == 0);
    cache->chunk_count = cache->live_count = 0;
    cache->in_turn = false;
    cache->generation++;
    cache->removals++;
}

/* ---- Life cycle ---------------------------------------------------------------------------- */

void series_cache_init(struct series_cache *cache, uint64_t bytes_max,
                       series_cache_in_use_cb in_use, series_cache_leaves_cb leaves, void *ctx)
{
    *cache = (struct series_cache){
        .bytes_max = bytes_max, .in_use = in_use, .leaves = leaves, .ctx = ctx};
}

void series_cache_fini(struct series_cache *cache)
{
    forget_all(cache);
    free(cache->chunks);
    free(cache->by_age);
}

/* Indexes and tables grow while a chunk fills. That small excess is left to make_space(), because
 * evicting the oldest chunk for it each time would defeat the choice of victims. */
static bool is_too_large(const struct series_cache *cache)
{
    return cache->live_count > 1 && cache->bytes - cache->bytes / 32 > cache->bytes_max;
}

bool series_cache_limit(struct series_cache *cache, uint64_t bytes_max)
{
    cache->bytes_max = bytes_max;
    for (uint32_t i = 0; i < EVICTIONS_MAX && is_too_large(cache); i++)
        evict(cache, 0);
    return !is_too_large(cache);
}

void series_cache_follow(struct series_cache *cache, uint64_t forgets)
{
    if (cache->forgets == forgets)
        return;
    for (uint32_t i = 0; i < cache->chunk_count; i++)
        announce_removal(cache, &cache->chunks[i]);
    forget_all(cache);
    cache->forgets = forgets;
}

/* ---- Finding series ------------------------------------------------------------------------ */

/* Return the first entry of the series that the entry at this place names. NULL: that series is in
 * another database, or its first entry was evicted. */
static inline __attribute__((always_inline)) struct cached_series *
series_at(const struct series_cache *cache, uint32_t at, struct slice database)
{
    struct cached_series *entry = entry_at(cache, at);

    if (!slice_equal_short(entry->table->database, database))
        return NULL;
    return __builtin_expect(entry->tag % CACHE_PLACES == at, 1)
               ? entry
               : series_cache_by_tag(cache, entry->tag);
}

static inline struct cached_series *find_in_turn(const struct series_cache *cache,
                                                 struct slice database, struct slice head)
{
    uint32_t at = cache->next_at, index = at % CACHE_CHUNK;
    const struct cached_chunk *chunk = &cache->chunks[at / CACHE_CHUNK];

    if (index >= chunk->count || !slice_equal_short(head_of(&chunk->entries[index]), head))
        return NULL;
    if (index + 2 * FETCH_AHEAD < chunk->count) {
        __builtin_prefetch(&chunk->entries[index + 2 * FETCH_AHEAD]);
        __builtin_prefetch(chunk->entries[index + FETCH_AHEAD].head);
        __builtin_prefetch(cached_series_key(&chunk->entries[index + FETCH_AHEAD]));
    }
    return series_at(cache, at, database);
}

struct lookup {
    const struct series_cache *cache;
    struct slice database;
};

static struct slice head_at(const void *owner, uint32_t at)
{
    static const struct slice no_match = {"", SIZE_MAX};
    const struct lookup *lookup = owner;

    if (series_at(lookup->cache, at, lookup->database) == NULL)
        return no_match;
    return head_of(entry_at(lookup->cache, at));
}

static struct cached_series *find_by_hash(struct series_cache *cache, struct slice database,
                                          struct slice head)
{
    uint64_t hash = head_hash(database, head);
    uint32_t at = key_index_find(&cache->by_head[hash % CACHE_INDEX_PARTS],
                                 &(struct lookup){cache, database}, head_at, head, hash);

    if (at == KEY_INDEX_NONE)
        return NULL;
    cache->in_turn = at == cache->next_at || at % CACHE_CHUNK == 0;
    cache->next_at = at + 1;
    return series_cache_by_tag(cache, entry_at(cache, at)->tag);
}

struct cached_series *series_cache_find(struct series_cache *cache, struct slice database,
                                        struct slice head)
{
    struct cached_series *series = cache->in_turn ? find_in_turn(cache, database, head) : NULL;

    if (series == NULL)
        return find_by_hash(cache, database, head);
    cache->next_at++;
    return series;
}

/* With many series, a lookup waits for memory three times: for the slot, the entry and its head.
 * So each of these is requested for all heads before the first one is used. Returns the likely
 * place of each head, or KEY_INDEX_NONE. */
static void guess_places(const struct series_cache *cache, struct slice database,
                         const struct slice *heads, uint32_t count, uint32_t *ret_places)
{
    uint64_t hashes[CACHE_RUN_MAX], of_database = database_hash(database);

    for (uint32_t i = 0; i < count; i++) {
        hashes[i] = key_hash(heads[i].data, heads[i].size) ^ of_database;
        key_index_prefetch(&cache->by_head[hashes[i] % CACHE_INDEX_PARTS], hashes[i]);
    }
    for (uint32_t i = 0; i < count; i++) {
        ret_places[i] = key_index_guess(&cache->by_head[hashes[i] % CACHE_INDEX_PARTS], hashes[i]);
        if (ret_places[i] != KEY_INDEX_NONE)
            __builtin_prefetch(entry_at(cache, ret_places[i]), 1);
    }
    for (uint32_t i = 0; i < count; i++) {
        if (ret_places[i] != KEY_INDEX_NONE) {
            const struct cached_series *entry = entry_at(cache, ret_places[i]);

            __builtin_prefetch(entry->head);
            __builtin_prefetch(entry->head + entry->head_size - 1);
        }
    }
}

static void find_run_by_hash(struct series_cache *cache, struct slice database,
                             const struct slice *heads, uint32_t count,
                             struct cached_series **ret_series)
{
    const struct cached_table *table = NULL; /* It is known to be of this database. */
    uint32_t places[CACHE_RUN_MAX], before = cache->next_at, next_at = cache->next_at;

    guess_places(cache, database, heads, count, places);
    for (uint32_t i = 0; i < count; i++) {
        struct cached_series *entry;

        ret_series[i] = NULL;
        if (places[i] == KEY_INDEX_NONE)
            continue;
        entry = entry_at(cache, places[i]);
        if (slice_equal_short(head_of(entry), heads[i]))
            ret_series[i] = entry->table == table && entry->tag % CACHE_PLACES == places[i]
                                ? entry
                                : series_at(cache, places[i], database);
        if (ret_series[i] == NULL) { /* Another entry has the same bits of the hash. */
            ret_series[i] = find_by_hash(cache, database, heads[i]);
            continue;
        }
        table = entry->table;
        before = next_at;
        next_at = places[i] + 1;
    }
    cache->in_turn = table != NULL && (next_at - 1 == before || next_at % CACHE_CHUNK == 1);
    cache->next_at = next_at;
}

/* Find heads for as long as they are those of the next entries of a chunk. Returns how many. */
static uint32_t find_run_in_turn(struct series_cache *cache, struct slice database,
                                 const struct slice *heads, uint32_t count,
                                 struct cached_series **ret_series)
{
    const struct cached_table *table = NULL; /* It is known to be of this database. */
    uint32_t first = cache->next_at, index = first % CACHE_CHUNK, found = 0;
    const struct cached_chunk *chunk = &cache->chunks[first / CACHE_CHUNK];
    struct cached_series *entries;

    if (index >= chunk->count || !slice_equal_short(head_of(&chunk->entries[index]), heads[0]))
        return 0;
    entries = chunk->entries + index;
    count = min_u32(count, chunk->count - index);
    for (uint32_t i = 0; i < count; i++)
        __builtin_prefetch(entries[i].head);
    for (; found < count && slice_equal_short(head_of(&entries[found]), heads[found]); found++) {
        struct cached_series *entry = &entries[found];

        if (index + count + found < chunk->count) /* For the next run. */
            __builtin_prefetch(entry + count, 1);
        ret_series[found] = entry->table == table && entry->tag % CACHE_PLACES == first + found
                                ? entry
                                : series_at(cache, first + found, database);
        if (ret_series[found] == NULL || heads[found].size == 0)
            break;
        table = entry->table;
    }
    cache->next_at += found;
    return found;
}

void series_cache_find_run(struct series_cache *cache, struct slice database,
                           const struct slice *heads, uint32_t count,
                           struct cached_series **ret_series)
{
    uint32_t at = 0;

    CHECK(count <= CACHE_RUN_MAX);
    while (at < count && cache->in_turn) {
        at += find_run_in_turn(cache, database, heads + at, count - at, ret_series + at);
        if (at == count)
            return;
        ret_series[at] = heads[at].size > 0 ? find_by_hash(cache, database, heads[at]) : NULL;
        at++;
    }
    if (at < count)
        find_run_by_hash(cache, database, heads + at, count - at, ret_series + at);
}

/* ---- Adding series ------------------------------------------------------------------------- */

static enum err check_names(struct slice table, const struct tag *tags, size_t tag_count)
{
    if (table.size == 0 || table.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the table name has %zu bytes, but must have 1 to %d", table.size,
                       (int)NAME_SIZE_MAX);
    if (tag_count > TAG_COUNT_MAX)
        return err_set(ERR_LIMIT, "the series has %zu tags, but the limit is %d", tag_count,
                       (int)TAG_COUNT_MAX);
    for (size_t i = 0; i < tag_count; i++) {
        if (tags[i].name.size > NAME_SIZE_MAX)
            return err_set(ERR_LIMIT, "the name of tag \"%.*s\" is longer than %d bytes",
                           (int)(tags[i].name.size < 64 ? tags[i].name.size : 64),
                           tags[i].name.data, (int)NAME_SIZE_MAX);
    }
    return ERR_OK;
}

static enum err add_chunk(struct series_cache *cache, uint32_t size)
{
    struct cached_series *entries = malloc(size);

    if (entries == NULL ||
        !ARRAY_GROW(cache->chunks, cache->chunk_capacity, cache->live_count, 16) ||
        !ARRAY_GROW(cache->by_age, cache->by_age_capacity, cache->live_count, 16)) {
        free(entries);
        return err_set(ERR_NO_MEMORY, "a cache of %u series", cache->count);
    }
    if (cache->live_count == cache->chunk_count)
        cache->by_age[cache->chunk_count++] = cache->live_count;
    cache->chunks[cache->by_age[cache->live_count++]] = (struct cached_chunk){
        .entries = entries, .serial = ++cache->serial, .size = size, .text_at = size};
    cache->bytes += size;
    return ERR_OK;
}

/* Ensure that the newest chunk can take an entry whose head and key have `text_size` bytes. Its
 * last place stays unused, so that `next_at` never leaves the chunk. */
static enum err reserve_entry(struct series_cache *cache, size_t text_size)
{
    size_t needed = sizeof(struct cached_series) + text_size;
    uint32_t size = (uint32_t)max_u64(needed, CHUNK_BYTES);

    if (cache->live_count > 0) {
        const struct cached_chunk *chunk = chunk_of_rank(cache, cache->live_count - 1);

        if (chunk->count < CACHE_CHUNK - 1 &&
            chunk->count * sizeof *chunk->entries + needed <= chunk->text_at)
            return ERR_OK;
    }
    make_space(cache, size);
    return add_chunk(cache, size);
}

/* Append the entry that reserve_entry() has prepared for. */
static struct cached_series *append_entry(struct series_cache *cache, struct slice head,
                                          struct slice key, struct cached_table *table)
{
    uint32_t number = cache->by_age[cache->live_count - 1];
    struct cached_chunk *chunk = &cache->chunks[number];
    struct cached_series *entry = &chunk->entries[chunk->count];

    chunk->text_at -= (uint32_t)(head.size + key.size);
    *entry = (struct cached_series){
        .tag = chunk->serial * CACHE_PLACES + (uint64_t)number * CACHE_CHUNK + chunk->count,
        .head = (char *)chunk->entries + chunk->text_at,
        .head_size = (uint32_t)head.size,
        .key_size = (uint32_t)key.size,
        .table = table,
        .id = BLOCK_ID_NONE,
    };
    memcpy(entry->head, head.data, head.size);
    memcpy(entry->head + head.size, key.data, key.size);
    table->entry_count++;
    chunk->count++;
    cache->count++;
    return entry;
}

static struct slice key_at(const void *owner, uint32_t at)
{
    const struct cached_series *entry = entry_at(owner, at);

    return (struct slice){cached_series_key(entry), entry->key_size};
}

/* Enter a new entry into the indexes. Returns the first entry of its series. */
static struct cached_series *index_entry(struct series_cache *cache, struct cached_series *entry,
                                         uint64_t by_head, uint64_t by_key)
{
    struct key_index *keys = &cache->by_key[by_key % CACHE_INDEX_PARTS];
    uint32_t at = (uint32_t)(entry->tag % CACHE_PLACES);
    uint32_t first_at = key_index_find(keys, cache, key_at, key_at(cache, at), by_key);

    key_index_add(&cache->by_head[by_head % CACHE_INDEX_PARTS], by_head, at);
    if (first_at == KEY_INDEX_NONE) {
        key_index_add(keys, by_key, at);
        return entry;
    }
    entry->tag = entry_at(cache, first_at)->tag;
    return entry_at(cache, first_at);
}

enum err series_cache_add(struct series_cache *cache, struct slice database, struct slice head,
                          struct slice table, const struct tag *tags, size_t tag_count,
                          uint32_t shards, struct cached_series **ret_series)
{
    char key[KEY_SIZE_MAX];
    struct cached_series *entry;
    struct cached_table *found = NULL;
    size_t key_size, table_key_size;
    uint64_t by_head = head_hash(database, head), by_key;
    enum err err = check_names(table, tags, tag_count);

    if (err != ERR_OK)
        return err;
    key_size = key_write(database, table, tags, tag_count, key, sizeof key);
    if (key_size == 0)
        return line_text_refuse_key(table, tags, tag_count);
    table_key_size =
        /* A series key begins with its table key, so this changes no byte and returns its size. */
        key_write_table(database, table, key, sizeof key);
    by_key = key_hash(key, key_size);
    err = reserve_entry(cache, head.size + key_size);
    if (err == ERR_OK)
        err = reserve_slot(cache, cache->by_head, by_head);
    if (err == ERR_OK)
        err = reserve_slot(cache, cache->by_key, by_key);
    if (err == ERR_OK)
        err = find_table(cache, key, table_key_size, &found);
    if (err != ERR_OK)
        return err;
    CHECK(found != NULL);
    entry = append_entry(cache, head, (struct slice){key, key_size}, found);
    entry->shard = key_shard(by_key, shards);
    *ret_series = index_entry(cache, entry, by_head, by_key);
    return ERR_OK;
}

/* ---- Fields -------------------------------------------------------------------------------- */

/* The slot of a field, or else the empty one that it would get. */
static uint16_t *find_field_slot(const struct cached_table *table, struct slice name)
{
    uint32_t at = (uint32_t)(key_hash(name.data, name.size) % FIELD_SLOTS);

    while (table->slots[at] != 0 && !cached_field_is(&table->fields[table->slots[at] - 1], name))
        at = (at + 1) % FIELD_SLOTS;
    return &table->slots[at];
}

/* Index the field that was inserted at `added`. Without memory, fields are searched one by one. */
static void index_field(struct series_cache *cache, struct cached_table *table, uint32_t added)
{
    uint32_t first = added, end = added + 1;

    if (table->slots == NULL) {
        if (table->field_count <= UNINDEXED_FIELDS_MAX ||
            (table->slots = calloc(FIELD_SLOTS, sizeof *table->slots)) == NULL)
            return;
        cache->bytes += FIELD_SLOTS * sizeof *table->slots;
        first = 0;
        end = table->field_count;
    }
    for (uint32_t at = 0; at < FIELD_SLOTS; at++)
        table->slots[at] = (uint16_t)(table->slots[at] + (table->slots[at] > added));
    for (uint32_t at = first; at < end; at++)
        *find_field_slot(table, (struct slice){table->fields[at].name,
                                               table->fields[at].name_size}) = (uint16_t)(at + 1);
}

const struct cached_field *series_cache_search_field(const struct cached_table *table,
                                                     struct slice name)
{
    if (table->slots != NULL) {
        uint32_t place = *find_field_slot(table, name);

        return place > 0 ? &table->fields[place - 1] : NULL;
    }
    for (uint32_t i = 0; i < table->field_count; i++) {
        if (cached_field_is(&table->fields[i], name))
            return &table->fields[i];
    }
    return NULL;
}

static struct cached_field describe_field(char *name, size_t size, enum field_type type)
{
    bool is_text = encoding_valid((struct slice){name, size}) == size, is_plain = true;

    for (size_t i = 0; i < size; i++) {
        is_text &= (unsigned char)name[i] >= ' ' && name[i] != '\\';
        is_plain &= name[i] != ' ' && name[i] != ',' && name[i] != '=';
    }
    return (struct cached_field){name,    (uint32_t)size,      (uint8_t)type,
                                 is_text, is_text && is_plain, 0};
}

static enum err add_field(struct series_cache *cache, struct cached_table *table, uint32_t guess,
                          struct slice field, enum field_type type)
{
    struct cached_field *fields = table->fields;
    char *name;

    name = malloc(field.size + 1);
    if (name != NULL && table->field_count == table->field_capacity) {
        uint32_t capacity = table->field_capacity == 0 ? 4 : table->field_capacity * 2;

        fields = realloc(table->fields, capacity * sizeof *fields);
        if (fields != NULL) {
            cache->bytes += (capacity - table->field_capacity) * sizeof *fields;
            table->fields = fields;
            table->field_capacity = capacity;
        }
    }
    if (name == NULL || fields == NULL) {
        free(name);
        return err_set(ERR_NO_MEMORY, "a field's cache");
    }
    memcpy(name, field.data, field.size);
    if (guess > table->field_count)
        guess = table->field_count;
    memmove(fields + guess + 1, fields + guess, (table->field_count - guess) * sizeof *fields);
    fields[guess] = describe_field(name, field.size, type);
    fields[guess].number = (uint8_t)table->field_count++;
    cache->bytes += field.size;
    index_field(cache, table, guess);
    return ERR_OK;
}

/* ---- Layouts ------------------------------------------------------------------------------- */

/* The key of the mixed section for a table's rows. It stays empty if they can be in none. */
static void put_layout_key(const struct cached_table *table, struct bytes *key)
{
    if (table->field_count > BLOCK_MIXED_FIELDS_MAX)
        return;
    for (uint32_t i = 0; i < table->field_count; i++)
        if (table->fields[i].type == FIELD_STRING)
            return;
    block_mixed_begin_key(table->database, key);
    bytes_put_u8(key, (uint8_t)table->field_count);
    for (uint32_t i = 0; i < table->field_count; i++) {
        bytes_put_u8(key, table->fields[i].type);
        bytes_put_string(key, table->fields[i].name, table->fields[i].name_size);
    }
}

/* Find a table's layout, and count it. NULL: it has none, or there is no memory. */
static struct cached_table *find_layout(struct series_cache *cache,
                                        const struct cached_table *table)
{
    struct cached_table *layout = NULL;
    struct bytes key = {0};
    enum err err = ERR_END;

    put_layout_key(table, &key);
    if (key.size > 0 && key.size <= KEY_SIZE_MAX && !key.failed)
        err = find_table(cache, (const char *)key.data, key.size, &layout);
    bytes_fini(&key);
    if (err != ERR_OK)
        return NULL;
    layout->entry_count++;
    while (layout->field_count < table->field_count && err == ERR_OK) {
        const struct cached_field *field = &table->fields[layout->field_count];

        err =
            add_field(cache, layout, layout->field_count,
                      (struct slice){field->name, field->name_size}, (enum field_type)field->type);
    }
    if (err == ERR_OK)
        return layout;
    release_table(cache, layout);
    return NULL;
}

enum err series_cache_add_field(struct series_cache *cache, struct cached_table *table,
                                uint32_t guess, struct slice field, enum field_type type)
{
    enum err err;

    if (table->field_count == CACHE_FIELDS_MAX)
        return ERR_OK;
    err = add_field(cache, table, guess, field, type);
    if (err != ERR_OK)
        return err;
    if (table->layout != NULL)
        release_table(cache, table->layout);
    table->layout = find_layout(cache, table);
    return ERR_OK;
}
