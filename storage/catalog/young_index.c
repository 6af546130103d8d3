#include "storage/catalog/young_index.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/shown_name.h"
#include "storage/catalog/catalog_young.h"

enum { ENTRIES_MIN = 256, ENTRIES_MAX = 1 << 27, INDEXED_A_CHECK = 256 };

/* Entries are appended in the order of their groups, so the groups of a bucket descend. */
struct young_index_entry {
    uint32_t hash;
    uint32_t first; /* The first series of the group. */
    uint32_t next;  /* 1 + the previous entry of the bucket, or 0. */
};

static uint32_t hash_tag(struct slice name, struct slice value)
{
    return (uint32_t)(key_hash(value.data, value.size) + 31 * key_hash(name.data, name.size));
}

static uint32_t *bucket_of(const struct young_index *index, uint32_t hash)
{
    return &index->buckets[hash & (index->capacity - 1)];
}

/* Follow a bucket from the link `at` to the first entry with this hash. Returns its link, or 0. */
static uint32_t seek_hash(const struct young_index *index, uint32_t at, uint32_t hash)
{
    while (at != 0 && index->entries[at - 1].hash != hash)
        at = index->entries[at - 1].next;
    return at;
}

/* ---- Indexing ------------------------------------------------------------------------------ */

static void link_entry(struct young_index *index, uint32_t at)
{
    uint32_t *bucket = bucket_of(index, index->entries[at].hash);

    index->entries[at].next = *bucket;
    *bucket = at + 1;
}

static bool grow_index(struct young_index *index)
{
    uint32_t capacity = index->capacity == 0 ? ENTRIES_MIN : 2 * index->capacity;
    uint32_t *buckets = capacity <= ENTRIES_MAX ? calloc(capacity, sizeof *buckets) : NULL;
    struct young_index_entry *entries =
        buckets != NULL ? reallocarray(index->entries, capacity, sizeof *entries) : NULL;

    if (entries == NULL) {
        free(buckets);
        return false;
    }
    free(index->buckets);
    index->buckets = buckets;
    index->entries = entries;
    index->capacity = capacity;
    for (uint32_t at = 0; at < index->count; at++)
        link_entry(index, at);
    atomic_store_explicit(&index->bytes, capacity * (sizeof *buckets + sizeof *entries),
                          memory_order_relaxed);
    return true;
}

static bool index_tag(struct young_index *index, uint32_t hash, uint32_t first)
{
    if (index->count == index->capacity && !grow_index(index))
        return false;
    for (uint32_t at = *bucket_of(index, hash); at != 0 && index->entries[at - 1].first == first;
         at = index->entries[at - 1].next) {
        if (index->entries[at - 1].hash == hash)
            return true;
    }
    index->entries[index->count] = (struct young_index_entry){.hash = hash, .first = first};
    link_entry(index, index->count++);
    return true;
}

/* After a failure, the series may be indexed in part, which does no harm when it is repeated. */
static enum err index_series(struct young_index *index, const struct catalog_young *young,
                             const struct young_index_search *search)
{
    for (; index->series < search->series; index->series++) {
        struct slice key = catalog_young_key(young, index->series);
        struct reader rest = reader_on(key.data, key.size);
        enum err err = index->series % INDEXED_A_CHECK == 0 ? scan_check(search->limits) : ERR_OK;

        if (err != ERR_OK)
            return err;
        (void)reader_slice(&rest, SIZE_MAX); /* The database. */
        (void)reader_slice(&rest, SIZE_MAX); /* The table. */
        while (!rest.bad && reader_left(&rest) > 0) {
            struct slice name = reader_slice(&rest, SIZE_MAX);
            struct slice value = reader_slice(&rest, SIZE_MAX);

            if (!index_tag(index, hash_tag(name, value),
                           index->series - index->series % YOUNG_INDEX_GROUP))
                return ERR_END;
        }
    }
    return ERR_OK;
}

/* ---- Searching ----------------------------------------------------------------------------- */

/* Hash the tags that a series must have, and return their number. An empty value also selects the
 * series without the tag, and a name with a sign may stand for other bytes. */
static uint32_t hash_required(const struct query *query, uint32_t *hashes)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < query->where_count; i++) {
        const struct query_match *where = &query->where[i];

        if (where->op == QUERY_EQUAL && where->value[0] != '\0' &&
            !shown_name_has_sign(where->name))
            hashes[count++] = hash_tag(slice_from_text(where->name), slice_from_text(where->value));
    }
    return count;
}

/* Walk the groups of all tags in step, so that the cost is that of the rarest. Returns false if
 * each has more than `groups_max`. */
static bool find_rarest(const struct young_index *index, const uint32_t *hashes, uint32_t count,
                        uint32_t groups_max, uint32_t *ret_hash)
{
    uint32_t links[QUERY_TAGS_MAX];

    for (uint32_t i = 0; i < count; i++)
        links[i] = *bucket_of(index, hashes[i]);
    for (uint32_t groups = 0; groups <= groups_max; groups++) {
        for (uint32_t i = 0; i < count; i++) {
            uint32_t at = seek_hash(index, links[i], hashes[i]);

            if (at == 0) {
                *ret_hash = hashes[i];
                return true;
            }
            links[i] = index->entries[at - 1].next;
        }
    }
    return false;
}

/* A search with a newer view may have indexed more than `series`. */
static enum err list_groups(const struct young_index *index, uint32_t hash, uint32_t series,
                            struct bytes *ret_firsts)
{
    struct bytes list = {0};
    uint32_t *firsts;

    for (uint32_t at = *bucket_of(index, hash); (at = seek_hash(index, at, hash)) != 0;
         at = index->entries[at - 1].next) {
        if (index->entries[at - 1].first < series)
            bytes_put(&list, &index->entries[at - 1].first, sizeof *firsts);
    }
    if (list.failed) {
        bytes_fini(&list);
        return ERR_END;
    }
    firsts = (void *)list.data;
    for (size_t low = 0, high = list.size / sizeof *firsts; low + 1 < high; low++, high--) {
        uint32_t later = firsts[low];

        DCHECK(later > firsts[high - 1]);
        firsts[low] = firsts[high - 1];
        firsts[high - 1] = later;
    }
    *ret_firsts = list;
    return ERR_OK;
}

enum err young_index_find(struct catalog_young *young, const struct young_index_search *search,
                          struct bytes *ret_firsts)
{
    struct young_index *index = catalog_young_index(young);
    uint32_t hashes[QUERY_TAGS_MAX], count = hash_required(search->query, hashes), hash = 0;
    enum err err = ERR_END;

    /* The acquire pairs with the release below. */
    if (count == 0 || search->series <= YOUNG_INDEX_GROUP ||
        atomic_exchange_explicit(&index->is_busy, true, memory_order_acquire))
        return ERR_END;
    if (search->series <= (uint64_t)index->series + search->new_max &&
        (index->capacity > 0 || grow_index(index)))
        err = index_series(index, young, search);
    if (err == ERR_OK)
        err = find_rarest(index, hashes, count, search->found_max / YOUNG_INDEX_GROUP, &hash)
                  ? list_groups(index, hash, search->series, ret_firsts)
                  : ERR_END;
    atomic_store_explicit(&index->is_busy, false, memory_order_release);
    return err;
}

size_t young_index_bytes(const struct young_index *index)
{
    return atomic_load_explicit(&index->bytes, memory_order_relaxed);
}

void young_index_fini(struct young_index *index)
{
    free(index->entries);
    free(index->buckets);
}
