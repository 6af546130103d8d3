#include "client/lib/rows.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "client/common/protocol/forgotten_ids.h"
#include "client/lib/wave.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/block/block_builder.h"

/* A builder is emptied when it has this many bytes, even if it has few rows: a block of long
 * strings must stay far below the limit of a frame and an entry (16 MiB). */
enum { BATCH_BYTES_MAX = 4 * 1024 * 1024 };

/* Enough rows to overlap their cache misses; the queue itself stays in the first cache. */
enum { QUEUE_ROWS = 64, QUEUE_FIELDS = 256 };

enum { TAGS_MIN = 64, MEMBERS_MIN = 16 };
enum { AHEAD = 16 }; /* How many rows ahead the places of tags and members are prefetched. */

struct row {
    struct series *series;
    struct slice table_key; /* Borrowed from the names. */
    int64_t time_ns;
    const struct line_field *fields; /* NULL: it is in the queue, and has `numbers`. */
    struct block_number *numbers;    /* Shared by the rows of a layout: drain() sets their bits. */
    size_t count;
    struct batch_tag tag;
    const uint64_t *bits; /* In the queue: the row's own values. */
    uint64_t layout;
};

/* Rows `first` to `end` - 1 are taken, and in no builder yet. */
struct queue {
    uint32_t first, end;   /* Both 0 if it is empty. */
    uint32_t field_count;  /* Elements of `bits` in use. */
    uint32_t number_count; /* Elements of `numbers` in use. */
    uint64_t first_ns;     /* When row 0 was taken. */
    struct row rows[QUEUE_ROWS];
    uint64_t bits[QUEUE_FIELDS];
    struct block_number numbers[QUEUE_FIELDS];
};

/* One of the two builders of a shard. */
struct shard_rows {
    struct block_builder *builder; /* Owned. Made for the first row. */
    /* Number of the current batch, from 1, and even if it is suspect. A series' `place` is valid
     * only for the batch in which it was given. */
    uint32_t batch;
    /* Owned: the series in the builder, by their `place`. It moves into the batch. */
    struct batch_member *members;
    uint32_t member_capacity;
    uint32_t member_count;
    /* That of all their IDs. In two generations, one ID could stand for two series. */
    uint32_t generation;
    uint32_t key_bytes;   /* The size of their keys. */
    uint32_t fresh_count; /* How many of them have no id. */
    /* Owned, as is `tagged`: the caller's tag, time and series of each row. Both move into the
     * batch. */
    void **tags;
    struct batch_row *tagged;
    uint32_t tag_capacity;
    uint32_t rows_before;    /* Rows of the previous batch. */
    uint32_t members_before; /* Its series. */
    const char *table_key;   /* Of the last row in the builder; only its address is used. */
    struct block_run run;    /* What is left of the builder's run, for rows of `layout`. */
    uint64_t layout;
    uint64_t first_ns;
    size_t bytes;
};

struct shard_pair {
    struct shard_rows usual, suspect;
    /* What makes a row suspect (batch_hints). No row stops being so while `suspect` has any. */
    int64_t cutoff_ns;
    bool is_full;
    uint64_t in_flight; /* Rows of its batches that were not reported to rows_completed(). */
    _Atomic uint32_t completed; /* Relaxed. Those that were, but still count as in flight. */
};

struct rows {
    struct rows_options options;
    bool is_locked; /* The caller's thread has set it: see rows_set_locked(). */
    /* Some shard has `completed` rows. It is set after them, and cleared before they are read. */
    _Atomic bool has_completed;
    pthread_mutex_t mutex; /* Guards the members below. */
    struct shard_pair *shards;
    uint32_t filled;  /* Number of builders that have rows. */
    size_t bytes;     /* Bytes in all builders. */
    uint32_t fullest; /* No builder has more rows. */
    bool has_waves;
    struct wave wave; /* Its counts are meaningful only with `has_waves`. */
    struct queue queue;
};

static enum err drain(struct rows *rows);
static void settle(struct rows *rows);

/* ---- Life ---------------------------------------------------------------------------------- */

enum err rows_new(const struct rows_options *options, struct rows **ret_rows)
{
    struct rows *rows = calloc(1, sizeof *rows);

    CHECK(options->batch_rows >= 1);
    CHECK(options->batch_rows <= BLOCK_ROWS_MAX);
    if (!rows)
        return err_set(ERR_NO_MEMORY, "rows");
    rows->options = *options;
    rows->shards = calloc(options->shards, sizeof *rows->shards);
    if (!rows->shards) {
        free(rows);
        return err_set(ERR_NO_MEMORY, "rows of %u shards", (unsigned)options->shards);
    }
    for (uint32_t i = 0; i < options->shards; i++)
        rows->shards[i] = (struct shard_pair){/* A new series has batch 0, so it is in none. */
                                              .usual.batch = 1,
                                              .suspect.batch = 2,
                                              .cutoff_ns = INT64_MIN};
    pthread_mutex_init(&rows->mutex, NULL);
    *ret_rows = rows;
    return ERR_OK;
}

static void free_builder(struct shard_rows *shard)
{
    block_builder_free(shard->builder);
    free(shard->members);
    free(shard->tags);
    free(shard->tagged);
}

void rows_free(struct rows *rows)
{
    if (!rows)
        return;
    for (uint32_t i = 0; i < rows->options.shards; i++) {
        free_builder(&rows->shards[i].usual);
        free_builder(&rows->shards[i].suspect);
    }
    pthread_mutex_destroy(&rows->mutex);
    free(rows->shards);
    free(rows);
}

/* ---- The lock ------------------------------------------------------------------------------ */

void rows_lock(struct rows *rows)
{
    pthread_mutex_lock(&rows->mutex);
}

/* Do what rows_completed() has left, unless the next holder of the lock will. */
static inline void try_to_settle(struct rows *rows)
{
    while (atomic_load(&rows->has_completed) && pthread_mutex_trylock(&rows->mutex) == 0) {
        settle(rows);
        pthread_mutex_unlock(&rows->mutex);
    }
}

void rows_unlock(struct rows *rows)
{
    pthread_mutex_unlock(&rows->mutex);
    try_to_settle(rows);
}

void rows_set_locked(struct rows *rows, bool is_locked)
{
    rows->is_locked = is_locked;
}

static inline void enter(struct rows *rows)
{
    if (!rows->is_locked)
        rows_lock(rows);
}

static inline void leave(struct rows *rows)
{
    if (!rows->is_locked)
        rows_unlock(rows);
}

/* ---- Cutting ------------------------------------------------------------------------------- */

static uint32_t count_rows(const struct shard_rows *shard)
{
    return shard->builder ? block_builder_rows(shard->builder) : 0;
}

/* When the shard's oldest row was taken; UINT64_MAX: it has none. */
static uint64_t first_ns_of(const struct shard_pair *pair)
{
    return min_u64(count_rows(&pair->usual) > 0 ? pair->usual.first_ns : UINT64_MAX,
                   count_rows(&pair->suspect) > 0 ? pair->suspect.first_ns : UINT64_MAX);
}

/* Encode the builder's rows. On a failure batch->entry stays NULL, and batch->failed has the
 * reason: the rows are lost, and reported like those of any other failed batch. */
static void encode(struct shard_rows *shard, struct batch *batch)
{
    uint32_t *places = calloc(shard->fresh_count + 1, sizeof *places);
    struct block_header header;
    struct buf *entry = NULL;
    enum err err;

    batch->fresh = calloc(shard->fresh_count + 1, sizeof(struct series *));
    if (!places || !batch->fresh)
        err = err_set(ERR_NO_MEMORY, "%u series of a batch", (unsigned)shard->member_count);
    else
        err = block_builder_finish(shard->builder, sizeof(struct entry_header), &entry, places);
    if (err == ERR_OK && entry->size > ENTRY_SIZE_MAX)
        err = err_set(ERR_TOO_LARGE, "a batch of %u rows has %u bytes, at most %d are allowed",
                      (unsigned)batch->rows, (unsigned)entry->size, ENTRY_SIZE_MAX);
    if (err == ERR_OK) {
        memcpy(&header, entry->bytes + sizeof(struct entry_header), sizeof header);
        CHECK(header.fresh == shard->fresh_count);
        batch->fresh_count = header.fresh;
        for (uint32_t i = 0; i < header.fresh; i++)
            batch->fresh[i] = shard->members[places[i]].series;
        batch->entry = entry;
    } else {
        err_save(&batch->failed, err);
        buf_unref(entry);
        block_builder_reset(shard->builder);
    }
    free(places);
}

/* The builder was emptied: no series has a place in it. */
static void begin_batch(struct rows *rows, struct shard_rows *shard)
{
    shard->member_count = shard->key_bytes = shard->fresh_count = 0;
    shard->batch += 2;
    shard->run.rows = 0;
    rows->bytes -= shard->bytes;
    shard->bytes = 0;
}

static void find_fullest(struct rows *rows)
{
    rows->fullest = 0;
    for (uint32_t i = 0; i < rows->options.shards; i++)
        rows->fullest = max_u32(rows->fullest, max_u32(count_rows(&rows->shards[i].usual),
                                                       count_rows(&rows->shards[i].suspect)));
}

static const struct batch_hints *hints_of(const struct rows *rows, uint32_t shard)
{
    static const struct batch_hints none = {.cutoff_ns = INT64_MIN};

    return rows->options.hints ? &rows->options.hints[shard] : &none;
}

static void follow_hints(struct shard_pair *pair, const struct batch_hints *hints)
{
    int64_t cutoff_ns = atomic_load_explicit(&hints->cutoff_ns, memory_order_relaxed);
    bool is_empty = count_rows(&pair->suspect) == 0;

    if (is_empty || cutoff_ns > pair->cutoff_ns)
        pair->cutoff_ns = cutoff_ns;
    if (is_empty || !pair->is_full)
        pair->is_full = atomic_load_explicit(&hints->is_full, memory_order_relaxed);
}

static enum err cut_builder(struct rows *rows, uint32_t at, struct shard_rows *shard)
{
    struct shard_pair *pair = &rows->shards[at];
    struct batch *batch;

    if (count_rows(shard) == 0)
        return ERR_OK;
    batch = calloc(1, sizeof *batch);
    if (!batch)
        return err_set(ERR_NO_MEMORY, "a batch");
    CHECK(shard->member_count > 0);
    batch->shard = at;
    batch->rows = block_builder_rows(shard->builder);
    batch->points = block_builder_points(shard->builder);
    batch->first_ns = shard->first_ns;
    batch->is_suspect = shard == &pair->suspect;
    encode(shard, batch);
    batch->tags = shard->tags;
    batch->tagged = shard->tagged;
    batch->members = shard->members;
    batch->member_count = shard->member_count;
    batch->generation = shard->generation;
    batch->bytes = sizeof *batch + (batch->entry ? batch->entry->capacity : 0) +
                   shard->tag_capacity * (sizeof(void *) + sizeof(struct batch_row)) +
                   shard->member_count * sizeof(struct series *) +
                   shard->member_capacity * sizeof *shard->members;

    shard->members = NULL;
    shard->member_capacity = 0;
    shard->members_before = shard->member_count;
    shard->tags = NULL;
    shard->tagged = NULL;
    shard->tag_capacity = 0;
    shard->rows_before = batch->rows;
    pair->in_flight += batch->rows;
    if (rows->has_waves)
        wave_sent(&rows->wave, batch->rows);
    begin_batch(rows, shard);
    follow_hints(pair, hints_of(rows, at));
    rows->filled--;
    /* A figure that is too high does no harm until it shortens the queue. */
    if (rows->fullest + QUEUE_ROWS > rows->options.batch_rows)
        find_fullest(rows);
    rows->options.on_batch(rows->options.ctx, batch);
    return ERR_OK;
}

static enum err cut(struct rows *rows, uint32_t at)
{
    enum err err = cut_builder(rows, at, &rows->shards[at].usual);

    return err != ERR_OK ? err : cut_builder(rows, at, &rows->shards[at].suspect);
}

static enum err cut_all(struct rows *rows)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < rows->options.shards && rows->filled > 0 && err == ERR_OK; i++)
        err = cut(rows, i);
    return err;
}

enum err rows_cut_all(struct rows *rows)
{
    enum err err;

    enter(rows);
    err = drain(rows);
    if (err == ERR_OK)
        err = cut_all(rows);
    leave(rows);
    return err;
}

/* ---- Waves --------------------------------------------------------------------------------- */

void rows_send_in_waves(struct rows *rows)
{
    pthread_mutex_lock(&rows->mutex);
    rows->has_waves = true;
    pthread_mutex_unlock(&rows->mutex);
}

/* Send what is due now that a row of this series was taken. Rows that cannot be sent for lack of
 * memory wait for rows_linger(). */
static inline void cut_due(struct rows *rows, const struct series *series)
{
    if (wave_is_full(&rows->wave))
        (void)(drain(rows) == ERR_OK && cut_all(rows) == ERR_OK);
    else if (!wave_is_gathering(&rows->wave) && rows->shards[series->shard].in_flight == 0)
        (void)(drain(rows) == ERR_OK && cut(rows, series->shard) == ERR_OK);
}

static void cut_idle(struct rows *rows)
{
    for (uint32_t i = 0; i < rows->options.shards && rows->filled > 0; i++)
        if (rows->shards[i].in_flight == 0)
            (void)cut(rows, i);
}

static void settle(struct rows *rows)
{
    CHECK(rows->has_waves);
    (void)atomic_exchange(&rows->has_completed, false);
    for (struct shard_pair *pair = rows->shards; pair < rows->shards + rows->options.shards;
         pair++) {
        uint32_t count = atomic_exchange_explicit(&pair->completed, 0, memory_order_relaxed);

        CHECK(pair->in_flight >= count);
        pair->in_flight -= count;
        wave_completed(&rows->wave, count);
    }
    if (!wave_is_gathering(&rows->wave)) {
        (void)drain(rows);
        cut_idle(rows);
    }
}

void rows_completed(struct rows *rows, uint32_t shard, uint32_t count)
{
    atomic_fetch_add_explicit(&rows->shards[shard].completed, count, memory_order_relaxed);
    atomic_store(&rows->has_completed, true);
    try_to_settle(rows);
}

/* A shard with rows in flight keeps its others. Their caller goes on when the results arrive. */
static void cut_late_wave(struct rows *rows, uint64_t now_ns)
{
    uint64_t since_ns = UINT64_MAX;

    for (uint32_t i = 0; i < rows->options.shards; i++)
        if (rows->shards[i].in_flight == 0)
            since_ns = min_u64(since_ns, first_ns_of(&rows->shards[i]));
    if (since_ns != UINT64_MAX && wave_check_late(&rows->wave, since_ns, now_ns))
        cut_idle(rows);
}

/* ---- Lingering ----------------------------------------------------------------------------- */

static bool has_lingered(const struct rows *rows, uint32_t at, uint64_t now_ns)
{
    const struct rows_options *options = &rows->options;
    uint64_t first_ns = first_ns_of(&rows->shards[at]), due_ns = first_ns + options->linger_ns;

    if (first_ns == UINT64_MAX || now_ns < due_ns)
        return false;
    return now_ns >= due_ns + options->hold_ns || options->has_room(options->ctx, at);
}

bool rows_linger(struct rows *rows, uint64_t now_ns)
{
    bool left;

    /* The caller's thread is adding a row or encoding a block. Look again at the next tick. */
    if (pthread_mutex_trylock(&rows->mutex) != 0)
        return true;
    left = drain(rows) != ERR_OK;
    if (rows->has_waves)
        cut_late_wave(rows, now_ns);
    for (uint32_t i = 0; i < rows->options.shards && rows->filled > 0; i++) {
        if (has_lingered(rows, i, now_ns) && cut(rows, i) != ERR_OK)
            break; /* There is no memory. The rows stay, and the next tick tries again. */
    }
    left |= rows->filled > 0;
    rows_unlock(rows);
    return left;
}

/* ---- Adding -------------------------------------------------------------------------------- */

static uint32_t generation_of(const struct rows *rows, const struct series *series)
{
    return atomic_load_explicit(&hints_of(rows, series->shard)->generation, memory_order_relaxed);
}

/* A series that may be new stays with the builder that has its last row, also if it gets an ID. */
static inline bool is_suspect(const struct rows *rows, const struct shard_pair *pair,
                              const struct row *row)
{
    const struct series *series = row->series;

    return row->time_ns < pair->cutoff_ns ||
           (pair->is_full && series->batch != pair->usual.batch &&
            (series->batch == pair->suspect.batch ||
             names_id(series, generation_of(rows, series)) == BLOCK_ID_NONE));
}

/* The builder has added the series, at the next place. */
static inline void add_member(struct shard_rows *shard, struct series *series, uint32_t id)
{
    if (shard->member_count + AHEAD < shard->member_capacity)
        __builtin_prefetch(&shard->members[shard->member_count + AHEAD], 1);
    shard->members[shard->member_count++] = (struct batch_member){series, id};
    shard->key_bytes += series->key_size;
}

/* A batch that outgrows MEMBERS_MIN series will probably have as many as the previous one. */
static enum err grow_members(struct shard_rows *shard)
{
    uint32_t capacity = shard->member_capacity ? shard->member_capacity * 2 : MEMBERS_MIN;

    if (capacity > MEMBERS_MIN && capacity < shard->members_before)
        capacity = shard->members_before + MEMBERS_MIN;
    if (!ARRAY_RESERVE(shard->members, shard->member_capacity, capacity))
        return err_set(ERR_NO_MEMORY, "%u series of a batch", (unsigned)capacity);
    return ERR_OK;
}

static enum err reserve_member(struct shard_rows *shard)
{
    if (shard->key_bytes >= FORGOTTEN_IDS_KEY_BYTES)
        return err_set(ERR_LIMIT, "the keys of %u series fill a batch",
                       (unsigned)shard->member_count);
    return shard->member_count < shard->member_capacity ? ERR_OK : grow_members(shard);
}

/* Find the row's series in the usual builder, or add it. */
static enum err place_series(struct shard_rows *shard, const struct row *row, uint32_t *ret_place)
{
    struct series *series = row->series;
    uint32_t id = names_id(series, shard->generation);

    if (series->batch != shard->batch) {
        /* With an id the series' own key is not needed, which would be another cache miss. */
        const void *key = id == BLOCK_ID_NONE ? (const void *)series->key : row->table_key.data;
        enum err err = reserve_member(shard);

        if (err == ERR_OK)
            err = block_builder_add_series(shard->builder, key, series->key_size,
                                           row->table_key.size, id, &series->place);
        if (err != ERR_OK)
            return err;
        DCHECK(series->place == shard->member_count);
        series->batch = shard->batch;
        shard->fresh_count += id == BLOCK_ID_NONE;
        add_member(shard, series, id);
    }
    *ret_place = series->place;
    return ERR_OK;
}

/* The same for the suspect builder. The series' own place may be in use, so its key is searched. */
static enum err place_suspect(struct shard_pair *pair, const struct row *row, uint32_t *ret_place)
{
    struct shard_rows *shard = &pair->suspect;
    struct series *series = row->series;
    enum err err = reserve_member(shard);

    if (err == ERR_OK)
        err =
            block_builder_series(shard->builder, series->key, series->key_size, row->table_key.size,
                                 key_hash(series->key, series->key_size), BLOCK_ID_NONE, ret_place);
    if (err != ERR_OK)
        return err;
    if (row->time_ns >= pair->cutoff_ns)
        series->batch = shard->batch;
    if (*ret_place == shard->member_count) {
        shard->fresh_count++;
        add_member(shard, series, BLOCK_ID_NONE);
    }
    return ERR_OK;
}

static enum err put_fields(struct block_builder *builder, const struct line_field *fields,
                           size_t count)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        const struct line_field *field = &fields[i];

        if (field->type == FIELD_STRING)
            err = block_builder_string(builder, field->name.data, field->name.size,
                                       field->text.data, field->text.size);
        else
            err = block_builder_value(builder, field->name.data, field->name.size, field->type,
                                      field->bits);
    }
    return err;
}

/* A batch that outgrows TAGS_MIN rows will probably be as large as the previous one. */
static enum err grow_tags(struct shard_rows *shard)
{
    uint32_t capacity = shard->tag_capacity ? shard->tag_capacity * 2 : TAGS_MIN;
    struct batch_row *tagged;
    void **tags;

    while (capacity > TAGS_MIN && capacity < shard->rows_before)
        capacity *= 2;
    tags = realloc(shard->tags, capacity * sizeof *tags);
    if (!tags)
        return err_set(ERR_NO_MEMORY, "tags of %u rows", (unsigned)capacity);
    shard->tags = tags;
    tagged = realloc(shard->tagged, capacity * sizeof *tagged);
    if (!tagged)
        return err_set(ERR_NO_MEMORY, "times of %u rows", (unsigned)capacity);
    shard->tagged = tagged;
    shard->tag_capacity = capacity;
    return ERR_OK;
}

static inline void keep_tag(struct shard_rows *shard, uint32_t at, const struct row *row)
{
    void **tag = &shard->tags[at];
    struct batch_row *tagged = &shard->tagged[at];

    if (at + AHEAD < shard->tag_capacity) {
        __builtin_prefetch(tag + AHEAD, 1);
        __builtin_prefetch(tagged + AHEAD, 1);
    }
    *tag = row->tag.pointer;
    *tagged = (struct batch_row){row->time_ns, row->series, row->tag.number};
}

/* The row has become number `at` of its builder. */
static inline void note_row(struct rows *rows, struct shard_rows *shard, uint32_t at,
                            const struct row *row)
{
    if (rows->options.keep_tags)
        keep_tag(shard, at, row);
    rows->fullest = at < rows->fullest ? rows->fullest : at + 1;
}

static enum err put_row(struct rows *rows, struct shard_rows *shard, const struct row *row)
{
    struct shard_pair *pair = &rows->shards[row->series->shard];
    uint32_t at, place = 0;
    enum err err = ERR_OK;

    shard->run.rows = 0;
    if (shard->member_count == 0)
        shard->generation = generation_of(rows, row->series);
    if (!shard->builder)
        err = block_builder_new(&shard->builder);
    if (err == ERR_OK)
        err = shard == &pair->usual ? place_series(shard, row, &place)
                                    : place_suspect(pair, row, &place);
    if (err != ERR_OK)
        return err;
    at = block_builder_rows(shard->builder);
    if (rows->options.keep_tags && at == shard->tag_capacity)
        err = grow_tags(shard);
    if (err == ERR_OK)
        err = block_builder_row(shard->builder, place, row->time_ns);
    if (err != ERR_OK)
        return err;
    err = row->fields ? put_fields(shard->builder, row->fields, row->count)
                      : block_builder_numbers(shard->builder, row->numbers, (uint32_t)row->count);
    if (err != ERR_OK) {
        block_builder_undo_row(shard->builder);
        return err;
    }
    note_row(rows, shard, at, row);
    shard->table_key = row->table_key.data;
    if (at == 0) {
        shard->first_ns = rows->queue.end > 0 ? rows->queue.first_ns : uv_hrtime();
        if (rows->filled++ == 0)
            rows->options.on_rows(rows->options.ctx);
    }
    return ERR_OK;
}

static struct shard_rows *builder_for(const struct rows *rows, struct shard_pair *pair,
                                      const struct row *row)
{
    return is_suspect(rows, pair, row) ? &pair->suspect : &pair->usual;
}

/* Suspect rows are few, and wait for others unless their own builder is full. */
static enum err cut_full(struct rows *rows, uint32_t at, struct shard_rows *shard)
{
    if (rows->has_waves && wave_is_gathering(&rows->wave))
        return cut_all(rows);
    return shard == &rows->shards[at].usual ? cut_builder(rows, at, shard) : cut(rows, at);
}

/* A row without strings fits an empty block, so it only fails for lack of memory. */
static enum err add_row(struct rows *rows, uint32_t at, const struct row *row)
{
    struct shard_pair *pair = &rows->shards[at];
    struct shard_rows *shard = builder_for(rows, pair, row);
    size_t bytes;
    enum err err = put_row(rows, shard, row);

    if (err == ERR_LIMIT || err == ERR_TYPE_CONFLICT) {
        /* The block has no room for another series, table or field, or has the field with a type
         * that the site has freed since. Begin a new one. */
        err = cut(rows, at);
        shard = builder_for(rows, pair, row);
        if (err == ERR_OK && shard->builder) { /* What refused rows have left may fill it. */
            block_builder_reset(shard->builder);
            begin_batch(rows, shard);
        }
        if (err == ERR_OK)
            err = put_row(rows, shard, row);
    }
    if (err != ERR_OK)
        return err;
    bytes = block_builder_bytes(shard->builder);
    rows->bytes += bytes - shard->bytes;
    shard->bytes = bytes;
    /* The row was taken in any case. If the cut fails for lack of memory, a later row tries
     * again. */
    if (block_builder_rows(shard->builder) >= rows->options.batch_rows || bytes >= BATCH_BYTES_MAX)
        (void)cut_full(rows, at, shard);
    if (rows->bytes > rows->options.bytes_max)
        cut_all(rows);
    return ERR_OK;
}

enum err rows_add(struct rows *rows, struct series *series, const struct table *table,
                  int64_t time_ns, const struct line_field *fields, size_t count,
                  struct batch_tag tag)
{
    struct slice key = {(const char *)table->key, table->key_size};
    enum err err;

    enter(rows);
    err = drain(rows);
    wave_add(&rows->wave); /* The row may leave before add_row() returns. */
    if (err == ERR_OK)
        err = add_row(rows, series->shard,
                      &(struct row){series, key, time_ns, fields, NULL, count, tag, NULL, 0});
    if (err != ERR_OK)
        wave_withdraw(&rows->wave);
    else if (rows->has_waves)
        cut_due(rows, series);
    leave(rows);
    return err;
}

/* ---- The queue ----------------------------------------------------------------------------- */

/* add_row() for a row like the previous one of its shard, which needs no memory and does not fill
 * the batch. False: it is not such a row, and nothing has changed. */
static inline bool add_similar_row(struct rows *rows, struct shard_pair *pair,
                                   const struct row *row)
{
    struct shard_rows *shard = &pair->usual;
    struct series *series = row->series;
    bool is_new = series->batch != shard->batch;
    uint32_t place = is_new ? shard->member_count : series->place, at = count_rows(shard);
    uint32_t id = names_id(series, shard->generation);

    if (is_suspect(rows, pair, row))
        return false;
    if (is_new && (id == BLOCK_ID_NONE || place == shard->member_capacity ||
                   shard->key_bytes >= FORGOTTEN_IDS_KEY_BYTES))
        return false;
    if (row->table_key.data != shard->table_key || at + 1 >= rows->options.batch_rows ||
        (rows->options.keep_tags && at == shard->tag_capacity))
        return false;
    if (shard->run.rows == 0 || row->layout == 0 || row->layout != shard->layout) {
        shard->run =
            block_builder_begin_run(shard->builder, place, id, row->numbers, (uint32_t)row->count);
        shard->layout = row->layout;
    }
    if (shard->run.rows == 0 || place >= shard->run.series_end)
        return false;
    shard->run.rows--;
    block_builder_run_row(shard->builder, place, id, row->time_ns, row->numbers,
                          (uint32_t)row->count);
    if (is_new) {
        series->place = place;
        series->batch = shard->batch;
        add_member(shard, series, id);
    }
    note_row(rows, shard, at, row);
    return true;
}

/* Move its rows into their builders. ERR_NO_MEMORY: the rest stays until the next time. */
static enum err drain(struct rows *rows)
{
    struct queue *queue = &rows->queue;
    uint32_t shards[QUEUE_ROWS];

    /* The prefetch of rows_queue() is not enough: rows still wait for their series. A tight loop
     * lets those cache misses overlap. */
    for (uint32_t i = queue->first; i < queue->end; i++)
        shards[i] = queue->rows[i].series->shard;
    for (; queue->first < queue->end; queue->first++) {
        const struct row *row = &queue->rows[queue->first];
        uint32_t at = shards[queue->first];
        enum err err;

        for (size_t i = 0, count = row->count; i < count; i++)
            row->numbers[i].bits = row->bits[i];
        err = add_similar_row(rows, &rows->shards[at], row) ? ERR_OK : add_row(rows, at, row);
        if (err != ERR_OK)
            return err;
    }
    queue->first = queue->end = queue->field_count = queue->number_count = 0;
    return ERR_OK;
}

/* The names and types of the next row of the queue. */
static inline struct block_number *
queue_layout(struct queue *queue, const struct line_field *fields, size_t count, uint64_t layout)
{
    struct block_number *numbers = queue->numbers + queue->number_count;

    if (layout != 0 && queue->end > 0 && queue->rows[queue->end - 1].layout == layout)
        return numbers - count;
    for (size_t i = 0; i < count; i++) {
        numbers[i].name = fields[i].name;
        numbers[i].type = fields[i].type;
    }
    queue->number_count += (uint32_t)count;
    return numbers;
}

enum err rows_queue(struct rows *rows, struct series *series, const struct table *table,
                    int64_t time_ns, const struct line_field *fields, size_t count, uint64_t layout,
                    struct batch_tag tag)
{
    struct slice key = {(const char *)table->key, table->key_size};
    struct queue *queue = &rows->queue;
    enum err err = ERR_OK;

    __builtin_prefetch(series, 1);
    if (count > QUEUE_FIELDS)
        return rows_add(rows, series, table, time_ns, fields, count, tag);
    enter(rows);
    if (queue->end == QUEUE_ROWS || queue->field_count + count > QUEUE_FIELDS)
        err = drain(rows);
    if (err == ERR_OK) {
        struct block_number *numbers = queue_layout(queue, fields, count, layout);
        uint64_t *bits = queue->bits + queue->field_count;

        for (size_t i = 0; i < count; i++)
            bits[i] = fields[i].bits;
        if (queue->end == 0)
            queue->first_ns = uv_hrtime();
        queue->field_count += (uint32_t)count;
        queue->rows[queue->end++] =
            (struct row){series, key, time_ns, NULL, numbers, count, tag, bits, layout};
        wave_add(&rows->wave);
        if (rows->has_waves)
            cut_due(rows, series);
        /* A batch may be due now; or the builders are empty, and nobody calls rows_linger(). */
        if ((rows->fullest + queue->end >= rows->options.batch_rows || rows->filled == 0) &&
            drain(rows) != ERR_OK)
            rows->options.on_rows(rows->options.ctx);
    }
    leave(rows);
    return err;
}
