#include "storage/snapshot/cutoffs.h"

#include <stdlib.h>

#include "storage/base/integers.h"

/* No database has this name, and it sorts first. Its entry stands for all that were evicted. */
static const struct slice evicted = {"\0", 1};

/* False at the end, or where the bytes make no sense. */
static bool next(struct reader *reader, struct cutoff *ret_cutoff)
{
    struct cutoff cutoff;

    if (reader_left(reader) == 0)
        return false;
    cutoff.database = reader_slice(reader, NAME_SIZE_MAX);
    cutoff.before_ns = (int64_t)reader_u64(reader);
    cutoff.drop = reader_u64(reader);
    cutoff.erased_index = reader_u64(reader);
    if (!reader->bad)
        *ret_cutoff = cutoff;
    return !reader->bad;
}

static void put(const struct cutoff *cutoff, struct bytes *out)
{
    bytes_put_string(out, cutoff->database.data, cutoff->database.size);
    bytes_put_u64(out, (uint64_t)cutoff->before_ns);
    bytes_put_u64(out, cutoff->drop);
    bytes_put_u64(out, cutoff->erased_index);
}

struct cutoff cutoffs_find(const struct bytes *list, struct slice database)
{
    struct reader reader = reader_on(list->data, list->size);
    struct cutoff cutoff, found = {.before_ns = INT64_MIN};

    while (next(&reader, &cutoff)) {
        int order = slice_compare(cutoff.database, database);

        if (order == 0)
            return cutoff;
        if (slice_equal(cutoff.database, evicted))
            found = cutoff;
        else if (order > 0)
            break;
    }
    return (struct cutoff){database, INT64_MIN, found.drop, found.erased_index};
}

/* Write the list with `cutoff` in it, and without the entry of `skip`. Returns its length. */
static uint32_t merge(const struct bytes *list, const struct cutoff *cutoff, struct slice skip,
                      struct bytes *out)
{
    struct reader reader = reader_on(list->data, list->size);
    struct cutoff other;
    uint32_t count = 1;
    bool done = false;

    bytes_clear(out);
    while (next(&reader, &other)) {
        int order = done ? -1 : slice_compare(other.database, cutoff->database);

        if (order >= 0) {
            put(cutoff, out);
            done = true;
        }
        if (order != 0 && !slice_equal(other.database, skip)) {
            put(&other, out);
            count++;
        }
    }
    if (!done)
        put(cutoff, out);
    return count;
}

/* Replace the entry of the oldest drop that has no retention cutoff with a note that it is done.
 * False: there is none, or no memory. */
static bool evict(struct bytes *list, uint32_t *count)
{
    struct reader reader = reader_on(list->data, list->size);
    struct cutoff other, oldest = {.drop = UINT64_MAX}, note = cutoffs_find(list, evicted);
    struct bytes out = {0};

    while (next(&reader, &other)) {
        if (other.erased_index != 0 && other.before_ns == INT64_MIN && other.drop < oldest.drop &&
            !slice_equal(other.database, evicted))
            oldest = other;
    }
    if (oldest.drop == UINT64_MAX)
        return false;
    note.drop = oldest.drop > note.drop ? oldest.drop : note.drop;
    note.erased_index = 0; /* The database may have rows from before that index. */
    *count = merge(list, &note, oldest.database, &out);
    bytes_fini(list);
    *list = out;
    return !out.failed;
}

enum err cutoffs_put(struct bytes *list, const struct cutoff *cutoff)
{
    struct bytes out = {0};
    uint32_t count = merge(list, cutoff, (struct slice){"", 0}, &out);
    enum err err = ERR_OK;

    while (count > CUTOFFS_MAX && !out.failed && evict(&out, &count))
        continue;
    if (count > CUTOFFS_MAX && !out.failed)
        err =
            err_set(ERR_LIMIT, "rows were dropped from %u databases, but at most %d can be tracked",
                    count, (int)CUTOFFS_MAX);
    else if (out.failed)
        err = err_set(ERR_NO_MEMORY, "cutoffs of %u databases", count);
    if (err != ERR_OK) {
        bytes_fini(&out);
        return err;
    }
    bytes_fini(list);
    *list = out;
    return ERR_OK;
}

/* Write the entries that stay and those that held databases gain, and raise `note` to the drops of
 * the others. Returns how many entries fewer there are. */
static int64_t keep_held(const struct bytes *list, const struct slice *held, uint32_t held_count,
                         struct cutoff *note, struct bytes *out)
{
    struct reader reader = reader_on(list->data, list->size);
    struct cutoff entry, added = *note;
    bool has_entry = next(&reader, &entry);
    int64_t saved = 0;

    if (has_entry && slice_equal(entry.database, evicted))
        has_entry = next(&reader, &entry);
    for (uint32_t at = 0; has_entry || at < held_count;) {
        int order = !has_entry         ? 1
                    : at == held_count ? -1
                                       : slice_compare(entry.database, held[at]);

        if (order > 0) {
            added.database = held[at];
            put(&added, out);
            saved--;
        } else if (order == 0 || entry.before_ns != INT64_MIN) {
            put(&entry, out);
        } else {
            note->drop = max_u64(note->drop, entry.drop);
            note->erased_index = max_u64(note->erased_index, entry.erased_index);
            saved++;
        }
        if (order <= 0)
            has_entry = next(&reader, &entry);
        if (order >= 0)
            do
                at++;
            while (at < held_count && slice_equal(held[at], held[at - 1]));
    }
    return saved;
}

enum err cutoffs_forget(struct bytes *list, struct slice *held, uint32_t held_count)
{
    struct cutoff note = cutoffs_find(list, evicted);
    struct bytes out = {0};
    enum err err = ERR_OK;

    if (held_count > 1)
        qsort(held, held_count, sizeof *held, slice_compare_cb);
    if (keep_held(list, held, held_count, &note, &out) > CUTOFFS_SLACK) {
        err =
            out.failed ? err_set(ERR_NO_MEMORY, "cutoffs of databases") : cutoffs_put(&out, &note);
        if (err == ERR_OK) {
            bytes_fini(list);
            *list = out;
            return ERR_OK;
        }
    }
    bytes_fini(&out);
    return err;
}

int64_t cutoffs_max(const struct bytes *list)
{
    struct reader reader = reader_on(list->data, list->size);
    int64_t cutoff_ns = INT64_MIN;
    struct cutoff cutoff;

    while (next(&reader, &cutoff))
        cutoff_ns = cutoff.before_ns > cutoff_ns ? cutoff.before_ns : cutoff_ns;
    return cutoff_ns;
}

enum err cutoffs_check(const void *bytes, size_t size)
{
    struct reader reader = reader_on(bytes, size);
    struct slice before = {NULL, 0};
    struct cutoff cutoff;
    uint32_t count = 0;

    for (; next(&reader, &cutoff); before = cutoff.database) {
        if (cutoff.database.size == 0 || slice_compare(cutoff.database, before) <= 0 ||
            ++count > CUTOFFS_MAX)
            return err_set(ERR_CORRUPT, "cutoff %u of databases is out of order", count);
    }
    return reader_done(&reader) ? ERR_OK
                                : err_set(ERR_CORRUPT, "the list of database cutoffs is truncated");
}

enum err cutoffs_copy(const struct bytes *list, struct bytes *ret_copy)
{
    bytes_clear(ret_copy);
    bytes_put(ret_copy, list->data, list->size);
    return ret_copy->failed ? err_set(ERR_NO_MEMORY, "cutoffs of databases") : ERR_OK;
}
