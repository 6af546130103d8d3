#include "storage/last_values/last_cache.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/huge.h"

enum {
    /* A new filter has at least this many bits for each line, and is rebuilt after twice as many
     * marks as there were lines. So at most one in 16 of the other series passes it. */
    FILTER_BITS_PER_LINE = 32,
    /* Bytes of a line and, at most, its share of the index and of the filter. */
    LINE_ROOM = sizeof(struct last_line) + 19 + 2 * FILTER_BITS_PER_LINE / 8,
    LOOKS = 64, /* How many series the hand looks at to find one to drop. */
    LINES_MAX = 1 << 24,
};

struct last_text {
    uint32_t size;
    char bytes[];
};

void last_cache_init(struct last_cache *cache, uint64_t bytes_max)
{
    uint64_t lines = bytes_max / LINE_ROOM;

    *cache = (struct last_cache){.bytes_max = bytes_max,
                                 .line_count = lines < LINES_MAX ? (uint32_t)lines : LINES_MAX,
                                 .first_free = LAST_NO_LINE,
                                 .kept = LAST_NO_LINE};
}

uint64_t last_cache_bytes(const struct last_cache *cache)
{
    return cache->begun * sizeof(struct last_line) + cache->text_bytes +
           key_index_bytes(&cache->ids) + cache->filter_bits / 8 + cache->arena.size;
}

/* ---- Fields -------------------------------------------------------------------------------- */

uint32_t last_cache_field(const struct last_cache *cache, struct slice name)
{
    return key_map_find(&cache->names, key_hash(name.data, name.size), name.data, name.size);
}

uint32_t last_cache_add_field(struct last_cache *cache, struct slice name)
{
    uint64_t hash = key_hash(name.data, name.size);
    uint32_t field = key_map_find(&cache->names, hash, name.data, name.size);

    if (field != KEY_MAP_NONE)
        return field;
    if (cache->names.count >= LAST_FIELDS_MAX ||
        !key_map_add(&cache->names, &cache->arena, hash, name.data, name.size))
        return LAST_NO_FIELD;
    return cache->names.count - 1;
}

/* ---- Finding ------------------------------------------------------------------------------- */

static uint64_t id_hash(uint32_t id)
{
    uint64_t hash = id * 0x9e3779b97f4a7c15u;

    return hash ^ hash >> 32;
}

static struct slice id_of(const void *owner, uint32_t number)
{
    const struct last_cache *cache = owner;

    return (struct slice){(const char *)&cache->lines[number].id, sizeof(uint32_t)};
}

/* Return the line, unless it is from an earlier epoch: then its series is dropped. */
static uint32_t if_current(struct last_cache *cache, uint32_t line)
{
    if (line == LAST_NO_LINE || cache->lines[line].epoch == cache->epoch)
        return line;
    last_cache_drop(cache, line);
    return LAST_NO_LINE;
}

uint32_t last_cache_find(struct last_cache *cache, uint32_t id)
{
    struct slice key = {(const char *)&id, sizeof id};

    return if_current(cache, key_index_find(&cache->ids, cache, id_of, key, id_hash(id)));
}

void last_cache_prefetch(const struct last_cache *cache, uint32_t id)
{
    key_index_prefetch(&cache->ids, id_hash(id));
}

/* ---- Dropping ------------------------------------------------------------------------------ */

/* The memory that a text takes, with what malloc() adds. */
static size_t text_room(size_t size)
{
    return sizeof(struct last_text) + size + 16;
}

static void free_text(struct last_cache *cache, struct last_text *text)
{
    cache->text_bytes -= text_room(text->size);
    free(text);
}

static struct last_text *new_text(struct last_cache *cache, struct slice from)
{
    struct last_text *text = malloc(sizeof *text + from.size);

    if (text == NULL)
        return NULL;
    text->size = (uint32_t)from.size;
    if (from.size > 0)
        memcpy(text->bytes, from.data, from.size);
    cache->text_bytes += text_room(from.size);
    return text;
}

static struct last_text *text_of(const struct last_line *line, uint32_t at)
{
    struct last_text *text;

    memcpy(&text, &line->bits[at], sizeof text);
    return text;
}

static void free_cells(struct last_cache *cache, struct last_line *line)
{
    for (uint32_t i = 0; i < line->count; i++)
        if (line->types[i] == FIELD_STRING)
            free_text(cache, text_of(line, i));
    line->count = 0;
}

void last_cache_fini(struct last_cache *cache)
{
    for (uint32_t i = 0; i < cache->begun; i++)
        free_cells(cache, &cache->lines[i]);
    huge_free(cache->lines, cache->line_count * sizeof(struct last_line));
    free(cache->filter);
    key_index_fini(&cache->ids);
    block_arena_fini(&cache->arena);
    *cache = (struct last_cache){0};
}

static void free_line(struct last_cache *cache, uint32_t number)
{
    struct last_line *line = &cache->lines[number];

    CHECK(cache->used > 0);
    free_cells(cache, line);
    line->id = BLOCK_ID_NONE;
    line->next = cache->first_free;
    cache->first_free = number;
    cache->used--;
}

void last_cache_drop(struct last_cache *cache, uint32_t number)
{
    uint32_t id = cache->lines[number].id;

    CHECK(id != BLOCK_ID_NONE); /* That would mean that it was dropped before. */
    key_index_remove(&cache->ids, id_hash(id), number);
    cache->series--;
    while (number != LAST_NO_LINE) {
        uint32_t next = cache->lines[number].next;

        free_line(cache, number);
        number = next;
    }
}

void last_cache_forget(struct last_cache *cache)
{
    cache->epoch++;
}

/* ---- Room ---------------------------------------------------------------------------------- */

/* Lines and texts share the memory that the index leaves. */
static bool has_room(const struct last_cache *cache, size_t text)
{
    uint64_t most = (uint64_t)cache->line_count * sizeof(struct last_line);

    return (cache->used + 1ull) * sizeof(struct last_line) + cache->text_bytes + text <= most;
}

/* Drop one series to make room. False: there is only the one that must stay. */
static bool evict(struct last_cache *cache)
{
    uint32_t chosen = LAST_NO_LINE;
    uint32_t looks = LOOKS;

    for (uint32_t steps = 0; steps < cache->begun && looks > 0; steps++) {
        struct last_line *line;

        cache->hand = cache->hand + 1 < cache->begun ? cache->hand + 1 : 0;
        line = &cache->lines[cache->hand];
        if (line->id == BLOCK_ID_NONE || cache->hand == cache->kept)
            continue;
        chosen = cache->hand;
        if (line->epoch != cache->epoch || line->credit == 0)
            break;
        line->credit /= 2;
        looks--;
    }
    if (chosen == LAST_NO_LINE)
        return false;
    last_cache_drop(cache, chosen);
    return true;
}

static bool make_room(struct last_cache *cache, size_t text)
{
    while (!has_room(cache, text))
        if (!evict(cache))
            return false;
    return true;
}

static bool begin(struct last_cache *cache)
{
    size_t size = cache->line_count * sizeof(struct last_line);

    if (cache->lines != NULL || cache->line_count == 0)
        return cache->lines != NULL;
    cache->lines = huge_alloc(size); /* Only the pages that are used take memory. */
    return cache->lines != NULL;
}

static void mark(struct last_cache *cache, uint32_t id)
{
    uint32_t bit = id & (cache->filter_bits - 1);

    cache->filter[bit / 64] |= UINT64_C(1) << bit % 64;
    cache->filter_marks++;
}

/* Make sure that the filter can take another series. False: no memory. */
static bool reserve_mark(struct last_cache *cache)
{
    uint32_t bits = 64;
    uint64_t *filter;

    if (cache->filter_marks < cache->filter_bits / (FILTER_BITS_PER_LINE / 2))
        return true;
    while (bits < cache->begun * FILTER_BITS_PER_LINE)
        bits *= 2;
    filter = calloc(bits / 64, sizeof *filter);
    if (filter == NULL)
        return false;
    free(cache->filter);
    cache->filter = filter;
    cache->filter_bits = bits;
    cache->filter_marks = 0;
    for (uint32_t i = 0; i < cache->begun; i++)
        if (cache->lines[i].id != BLOCK_ID_NONE)
            mark(cache, cache->lines[i].id);
    return true;
}

static uint32_t take_line(struct last_cache *cache)
{
    uint32_t number;

    if (!make_room(cache, 0))
        return LAST_NO_LINE;
    number = cache->first_free;
    if (number == LAST_NO_LINE) {
        CHECK(cache->begun < cache->line_count);
        number = cache->begun++;
    } else {
        cache->first_free = cache->lines[number].next;
    }
    cache->used++;
    cache->lines[number] = (struct last_line){
        .id = BLOCK_ID_NONE, .next = LAST_NO_LINE, .epoch = cache->epoch, .credit = LAST_CREDIT};
    return number;
}

uint32_t last_cache_add(struct last_cache *cache, uint32_t id)
{
    uint32_t line = last_cache_find(cache, id);

    if (line != LAST_NO_LINE || !begin(cache))
        return line;
    line = take_line(cache);
    if (line == LAST_NO_LINE)
        return line;
    if (key_index_reserve(&cache->ids, 1) != ERR_OK || !reserve_mark(cache)) {
        free_line(cache, line);
        return LAST_NO_LINE;
    }
    cache->lines[line].id = id;
    mark(cache, id);
    key_index_add(&cache->ids, id_hash(id), line);
    cache->series++;
    return line;
}

/* ---- Cells --------------------------------------------------------------------------------- */

static enum last_answer read_cell(const struct last_line *line, uint32_t at,
                                  struct last_value *ret_value)
{
    if (line->types[at] == 0)
        return LAST_NONE;
    *ret_value = (struct last_value){line->times_ns[at], line->types[at], line->bits[at], {"", 0}};
    if (line->types[at] == FIELD_STRING) {
        const struct last_text *text = text_of(line, at);

        ret_value->bits = 0;
        ret_value->text = (struct slice){text->bytes, text->size};
    }
    return LAST_VALUE;
}

/* The line with the cell of a field, and which cell it is; NULL: there is none. */
static struct last_line *find_cell(const struct last_cache *cache, uint32_t number, uint32_t field,
                                   uint32_t *ret_at)
{
    for (; number != LAST_NO_LINE; number = cache->lines[number].next) {
        struct last_line *line = &cache->lines[number];

        for (uint32_t i = 0; i < line->count; i++)
            if (line->fields[i] == field) {
                *ret_at = i;
                return line;
            }
    }
    return NULL;
}

enum last_answer last_cache_get(const struct last_cache *cache, uint32_t number, uint32_t field,
                                struct last_value *ret_value)
{
    uint32_t at = 0;
    const struct last_line *line = find_cell(cache, number, field, &at);

    if (line != NULL)
        return read_cell(line, at, ret_value);
    return cache->lines[number].complete ? LAST_NONE : LAST_UNKNOWN;
}

/* Add a cell without a value. NULL: there is no memory. */
static struct last_line *add_cell(struct last_cache *cache, uint32_t number, uint32_t field,
                                  uint32_t *ret_at)
{
    struct last_line *line = &cache->lines[number];

    while (line->count == LAST_CELLS) {
        if (line->next == LAST_NO_LINE) {
            uint32_t more = take_line(cache);

            if (more == LAST_NO_LINE)
                return NULL;
            line->next = more;
        }
        line = &cache->lines[line->next];
    }
    *ret_at = line->count++;
    line->fields[*ret_at] = (uint16_t)field;
    line->types[*ret_at] = 0;
    return line;
}

static bool write_cell(struct last_cache *cache, struct last_line *line, uint32_t at,
                       const struct last_value *value)
{
    struct last_text *text = NULL;

    if (value->type == FIELD_STRING) {
        if (value->text.size > LAST_TEXT_MAX || !make_room(cache, text_room(value->text.size)))
            return false;
        text = new_text(cache, value->text);
        if (text == NULL)
            return false;
    }
    if (line->types[at] == FIELD_STRING)
        free_text(cache, text_of(line, at));
    line->types[at] = (uint8_t)value->type;
    line->times_ns[at] = value->time_ns;
    line->bits[at] = value->bits;
    if (text != NULL)
        memcpy(&line->bits[at], &text, sizeof text);
    return true;
}

static bool put(struct last_cache *cache, uint32_t number, uint32_t field,
                const struct last_value *value)
{
    uint32_t at = 0;
    struct last_line *line = find_cell(cache, number, field, &at);

    if (line == NULL)
        line = add_cell(cache, number, field, &at);
    if (line == NULL || value == NULL)
        return line != NULL;
    if (line->types[at] == 0)
        return write_cell(cache, line, at, value);
    if (line->types[at] != value->type)
        return false; /* Leave it to a scan, which says what is wrong. */
    return value->time_ns < line->times_ns[at] || write_cell(cache, line, at, value);
}

bool last_cache_put(struct last_cache *cache, uint32_t number, uint32_t field,
                    const struct last_value *value)
{
    bool done;

    cache->kept = number;
    done = put(cache, number, field, value);
    cache->kept = LAST_NO_LINE;
    if (!done)
        last_cache_drop(cache, number);
    return done;
}

bool last_cache_next(const struct last_cache *cache, struct last_cell_at *at, uint32_t *ret_field,
                     enum last_answer *ret_answer, struct last_value *ret_value)
{
    const struct last_line *line = &cache->lines[at->line];

    while (at->at >= line->count) {
        if (line->next == LAST_NO_LINE)
            return false;
        *at = (struct last_cell_at){line->next, 0};
        line = &cache->lines[at->line];
    }
    *ret_field = line->fields[at->at];
    *ret_answer = read_cell(line, at->at, ret_value);
    at->at++;
    return true;
}

/* ---- Results of a scan ----------------------------------------------------------------------- */

void last_found_fini(struct last_found *found)
{
    block_arena_fini(&found->arena);
    *found = (struct last_found){0};
}

void last_found_series(struct last_found *found, const uint32_t *ids, uint32_t count)
{
    found->failed |= count > LAST_SERIES_MAX;
    if (found->failed || count == 0)
        return;
    memcpy(found->ids, ids, count * sizeof *ids);
    found->id_count = count;
}

static bool copy(struct last_found *found, struct slice *slice)
{
    char *bytes = block_arena_take(&found->arena, slice->size + 1);

    if (bytes == NULL)
        return false;
    if (slice->size > 0)
        memcpy(bytes, slice->data, slice->size);
    slice->data = bytes;
    return true;
}

void last_found_add(struct last_found *found, uint32_t id, struct slice name,
                    const struct last_value *value)
{
    struct last_found_cell cell = {id, name, *value};

    if (found->cell_count == found->cell_capacity && !found->failed) {
        uint32_t capacity = found->cell_capacity == 0 ? 16 : 2 * found->cell_capacity;
        struct last_found_cell *cells =
            block_arena_grow(&found->arena, found->cells, found->cell_count * sizeof *cells,
                             capacity * sizeof *cells);

        found->failed = cells == NULL;
        found->cells = cells;
        found->cell_capacity = capacity;
    }
    if (value->type == FIELD_STRING)
        found->failed |= value->text.size > LAST_TEXT_MAX || !copy(found, &cell.value.text);
    found->failed = found->failed || !copy(found, &cell.name);
    if (!found->failed)
        found->cells[found->cell_count++] = cell;
}
