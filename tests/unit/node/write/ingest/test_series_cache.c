/*
 * The series cache: a head leads to its series and no other, also after evictions.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "node/write/ingest/series_cache.h"
#include "storage/base/rand.h"
#include "storage/block/block.h"

static struct slice text(const char *string)
{
    return (struct slice){string, strlen(string)};
}

static bool has_round(const void *ctx, const struct cached_series *series)
{
    (void)ctx;
    return series->round != 0;
}

static unsigned leaving;

static void count_leaving(void *ctx, const struct cached_series *series)
{
    (void)ctx;
    cr_assert_eq(cached_series_key(series)[1], 'd', "the key is still there");
    leaving++;
}

static void init(struct series_cache *cache, uint64_t bytes_max)
{
    series_cache_init(cache, bytes_max, has_round, count_leaving, NULL);
}

static struct cached_series *add(struct series_cache *cache, const char *database, unsigned number)
{
    char head[64], value[32];
    struct tag tag = {text("host"), {value, 0}};
    struct cached_series *series = NULL;

    tag.value.size = (size_t)snprintf(value, sizeof value, "h%u", number);
    (void)snprintf(head, sizeof head, "cpu,host=%s", value);
    cr_assert_eq(
        series_cache_add(cache, text(database), text(head), text("cpu"), &tag, 1, 8, &series),
        ERR_OK);
    return series;
}

Test(series_cache, finds_each_series_by_its_head_and_database)
{
    struct series_cache cache;
    struct cached_series *first, *other;

    init(&cache, 1 << 30);
    for (unsigned i = 0; i < 10000; i++)
        cr_assert_eq(add(&cache, "a", i)->id, BLOCK_ID_NONE);
    first = series_cache_find(&cache, text("a"), text("cpu,host=h77"));
    cr_assert_not_null(first);
    cr_assert_null(series_cache_find(&cache, text("b"), text("cpu,host=h77")));
    other = add(&cache, "b", 77);
    cr_assert_neq(first, other);
    cr_assert_eq(series_cache_find(&cache, text("b"), text("cpu,host=h77")), other);
    cr_assert_eq(series_cache_find(&cache, text("a"), text("cpu,host=h77")), first);
    cr_assert_arr_neq(cached_series_key(first), cached_series_key(other), first->key_size);
    cr_assert_eq(first->shard, key_shard(key_hash(cached_series_key(first), first->key_size), 8));
    series_cache_fini(&cache);
}

Test(series_cache, all_heads_of_a_series_lead_to_one_entry)
{
    struct tag tags[3] = {{text("x"), text("1")}, {text("y"), text("2")}, {text("x"), text("1")}};
    struct series_cache cache;
    struct cached_series *first, *second;

    init(&cache, 1 << 30);
    cr_assert_eq(
        series_cache_add(&cache, text("d"), text("t,x=1,y=2"), text("t"), tags, 2, 8, &first),
        ERR_OK);
    for (unsigned i = 0; i < 5000; i++) /* The hash tables grow. */
        (void)add(&cache, "d", i);
    cr_assert_eq(
        series_cache_add(&cache, text("d"), text("t,y=2,x=1"), text("t"), tags + 1, 2, 8, &second),
        ERR_OK);
    cr_assert_eq(second, first);
    cr_assert_eq(series_cache_find(&cache, text("d"), text("t,y=2,x=1")), first);
    cr_assert_eq(series_cache_find(&cache, text("d"), text("t,x=1,y=2")), first);
    series_cache_fini(&cache);
}

Test(series_cache, a_tag_names_its_series_until_it_is_forgotten)
{
    struct series_cache cache;
    uint64_t tag;

    init(&cache, 100000);
    tag = add(&cache, "a", 1)->tag;
    cr_assert_eq(series_cache_by_tag(&cache, tag),
                 series_cache_find(&cache, text("a"), text("cpu,host=h1")));
    for (unsigned i = 2; cache.overflows < 100; i++)
        (void)add(&cache, "a", i);
    cr_assert_null(series_cache_by_tag(&cache, tag));
    cr_assert_null(series_cache_find(&cache, text("a"), text("cpu,host=h1")));
    series_cache_fini(&cache);
}

Test(series_cache, a_repeated_tag_and_a_long_name_are_refused)
{
    static char name[NAME_SIZE_MAX + 1];
    struct tag tags[2] = {{text("x"), text("1")}, {text("x"), text("2")}};
    struct series_cache cache;
    struct cached_series *series;

    init(&cache, 1 << 20);
    cr_assert_eq(
        series_cache_add(&cache, text("d"), text("t,x=1,x=2"), text("t"), tags, 2, 1, &series),
        ERR_INVALID);
    memset(name, 'n', sizeof name);
    tags[1].name = (struct slice){name, sizeof name};
    cr_assert_eq(series_cache_add(&cache, text("d"), text("t"), text("t"), tags, 2, 1, &series),
                 ERR_LIMIT);
    cr_assert_eq(cache.count, 0);
    series_cache_fini(&cache);
}

Test(series_cache, fields_are_found_at_their_place_and_elsewhere)
{
    struct series_cache cache;
    struct cached_table *table;

    init(&cache, 1 << 20);
    table = add(&cache, "d", 1)->table;
    cr_assert_eq(series_cache_add_field(&cache, table, 0, text("a"), FIELD_FLOAT), ERR_OK);
    cr_assert_eq(series_cache_add_field(&cache, table, 1, text("b"), FIELD_INT), ERR_OK);
    cr_assert_eq(series_cache_add_field(&cache, table, 0, text("c"), FIELD_BOOL), ERR_OK);
    cr_assert_eq(series_cache_find_field(table, 0, text("c"))->type, FIELD_BOOL);
    cr_assert_eq(series_cache_find_field(table, 9, text("a"))->type, FIELD_FLOAT);
    cr_assert_eq(series_cache_find_field(table, 0, text("b"))->type, FIELD_INT);
    cr_assert_null(series_cache_find_field(table, 0, text("d")));
    series_cache_fini(&cache);
}

Test(series_cache, each_of_many_fields_is_found_wherever_it_was_inserted)
{
    static struct series_cache cache;
    struct cached_table *table;
    char name[16];

    init(&cache, 1 << 20);
    table = add(&cache, "db", 0)->table;
    for (unsigned count = 1; count <= CACHE_FIELDS_MAX; count++) {
        (void)snprintf(name, sizeof name, "f%u", count);
        cr_assert_null(series_cache_search_field(table, text(name)));
        cr_assert_eq(series_cache_add_field(&cache, table, count * 7 % 40, text(name), FIELD_INT),
                     ERR_OK);
        for (unsigned i = 1; i <= count; i++) {
            const struct cached_field *found;

            (void)snprintf(name, sizeof name, "f%u", i);
            found = series_cache_search_field(table, text(name));
            cr_assert(found != NULL && cached_field_is(found, text(name)), "%s", name);
        }
    }
    series_cache_fini(&cache);
}

Test(series_cache, tables_share_a_layout_whose_loss_is_reported_once_it_is_in_use)
{
    static struct series_cache cache;
    struct cached_series *series = NULL;
    struct cached_table *one, *other;
    uint32_t generation;

    init(&cache, 1 << 20);
    one = add(&cache, "db", 0)->table;
    cr_assert_eq(
        series_cache_add(&cache, text("db"), text("mem"), text("mem"), NULL, 0, 8, &series),
        ERR_OK);
    other = series->table;
    generation = cache.generation;
    cr_assert_eq(series_cache_add_field(&cache, one, 0, text("a"), FIELD_INT), ERR_OK);
    cr_assert_eq(series_cache_add_field(&cache, other, 0, text("a"), FIELD_INT), ERR_OK);
    cr_assert(one->layout == other->layout && one->layout->entry_count == 2);
    series_cache_use_layout(&cache, one->layout);
    cr_assert_eq(series_cache_add_field(&cache, one, 1, text("b"), FIELD_INT), ERR_OK);
    cr_assert_eq(series_cache_add_field(&cache, one, 2, text("c"), FIELD_STRING), ERR_OK);
    cr_assert(one->layout == NULL && cache.generation == generation);
    cr_assert_eq(series_cache_add_field(&cache, other, 1, text("b"), FIELD_INT), ERR_OK);
    cr_assert_neq(cache.generation, generation);
    series_cache_fini(&cache);
}

Test(series_cache, the_one_whose_turn_it_is_has_to_match_in_every_byte)
{
    struct series_cache cache;
    char database[41] = "";

    for (size_t size = 1; size < sizeof database; size++) {
        struct cached_series *next;

        memset(database, 'd', size);
        init(&cache, 1 << 20);
        (void)add(&cache, database, 0);
        next = add(&cache, database, 1);
        cr_assert_not_null(series_cache_find(&cache, text(database), text("cpu,host=h0")));
        cr_assert(cache.in_turn);
        for (size_t at = 0; at < size; database[at++] = 'd') {
            database[at] = 'x';
            cr_assert_null(series_cache_find(&cache, text(database), text("cpu,host=h1")));
        }
        cr_assert_null(series_cache_find(&cache, text(database), text("cpu,host=h2")));
        cr_assert_eq(series_cache_find(&cache, text(database), text("cpu,host=h1")), next);
        cr_assert_null(series_cache_find(&cache, text(database), text("")));
        series_cache_fini(&cache);
    }
}

/* ---- Eviction ------------------------------------------------------------------------------ */

enum { MIB = 1 << 20 };

/* Add series until the first eviction. Returns how many the cache holds. */
static unsigned fill(struct series_cache *cache, const char *database)
{
    for (unsigned i = 0; cache->overflows == 0; i++)
        (void)add(cache, database, i);
    return cache->count;
}

/* Send `count` series in turn, `rounds` times. Returns the hits of the last round, in percent. */
static unsigned cycle(struct series_cache *cache, unsigned count, unsigned rounds)
{
    unsigned hits = 0;

    for (unsigned i = 0; i < count * rounds; i++) {
        char head[64];

        (void)snprintf(head, sizeof head, "cpu,host=h%u", i % count);
        if (series_cache_find(cache, text("a"), text(head)) == NULL)
            (void)add(cache, "a", i % count);
        else
            hits += i / count == rounds - 1;
    }
    cr_assert_leq(cache->bytes, cache->bytes_max / 32 * 33);
    return 100 * hits / count;
}

Test(series_cache, a_cycle_that_is_too_long_still_finds_most_of_what_fits)
{
    struct series_cache cache;
    unsigned fitting;

    init(&cache, MIB);
    fitting = fill(&cache, "a");
    cr_assert_geq(cycle(&cache, fitting / 4 * 5, 5), 70);
    cr_assert_geq(cycle(&cache, fitting * 2, 5), 40);
    cr_assert_eq(cache.generation, 0);
    series_cache_fini(&cache);
}

Test(series_cache, new_series_replace_those_that_have_ended)
{
    struct series_cache cache;

    init(&cache, MIB);
    cr_assert_eq(cycle(&cache, fill(&cache, "ended") / 2, 80), 100);
    series_cache_fini(&cache);
}

Test(series_cache, series_in_use_are_avoided_and_their_loss_is_reported)
{
    struct series_cache cache;
    struct cached_series *series;
    unsigned number = 0;
    uint64_t tag;

    init(&cache, MIB / 4);
    (void)fill(&cache, "b");
    series = add(&cache, "c", 0);
    series->round = 1;
    tag = series->tag;
    while (series_cache_by_tag(&cache, tag) != NULL) {
        cr_assert_eq(cache.generation, 0);
        (void)add(&cache, "a", number++);
    }
    cr_assert_gt(number, 4 * cache.count);
    cr_assert_eq(cache.generation, 1);
    series_cache_fini(&cache);
}

Test(series_cache, a_lower_limit_is_reached_in_steps_and_the_newest_series_stay)
{
    struct series_cache cache;
    uint64_t tag;

    init(&cache, 1 << 30);
    (void)cycle(&cache, 30000, 1);
    tag = add(&cache, "b", 0)->tag;
    cr_assert_not(series_cache_limit(&cache, MIB / 4));
    while (!series_cache_limit(&cache, MIB / 4))
        continue;
    cr_assert_leq(cache.bytes, MIB / 4 + MIB / 100);
    cr_assert_gt(cache.count, 1000, "the indexes shrink too");
    cr_assert_not_null(series_cache_by_tag(&cache, tag));
    cr_assert_null(series_cache_by_tag(&cache, 0));
    series_cache_fini(&cache);
}

/* Each series has three heads, some of them larger than a chunk, and few series share a table. */
static struct cached_series *find_or_add(struct series_cache *cache, unsigned number, unsigned form)
{
    static char buffer[40000];
    char table[16], value[16];
    struct slice head = {buffer, number % 500 == 0 ? sizeof buffer : 16};
    struct cached_series *series;

    (void)snprintf(buffer, sizeof buffer, "%08u %u", number, form);
    series = series_cache_find(cache, text("d"), head);
    if (series != NULL)
        return series;
    (void)snprintf(table, sizeof table, "t%u", number / 4);
    (void)snprintf(value, sizeof value, "%u", number);
    cr_assert_eq(series_cache_add(cache, text("d"), head, text(table),
                                  &(struct tag){text("k"), text(value)}, 1, 8, &series),
                 ERR_OK);
    cr_assert_eq(series_cache_find(cache, text("d"), head), series);
    if (series->table->field_count == 0)
        cr_assert_eq(series_cache_add_field(cache, series->table, 0, text("v"), FIELD_INT), ERR_OK);
    return series;
}

Test(series_cache, heads_and_tags_lead_to_the_one_entry_of_their_series_across_evictions)
{
    enum { SERIES = 2000 };
    static uint64_t tags[SERIES];
    struct series_cache cache;

    init(&cache, MIB / 2);
    for (unsigned i = 0; i < 60000; i++) {
        unsigned number = (unsigned)((i / 5000 % 2 == 0 ? i : rand_mix(i)) % SERIES);
        struct cached_series *series =
            find_or_add(&cache, number, (unsigned)(rand_mix(i / 50) % 3));
        struct cached_series *before = series_cache_by_tag(&cache, tags[number]);

        cr_assert(before == NULL || before == series);
        cr_assert_eq(series->id, before == NULL ? BLOCK_ID_NONE : number);
        series->id = number;
        tags[number] = series->tag;
        series_cache_follow(&cache, i / 25000);
        if (i % 1000 == 0)
            (void)series_cache_limit(&cache, rand_mix(i) % MIB);
    }
    cr_assert_gt(cache.overflows, 100);
    series_cache_fini(&cache);
}

Test(series_cache, announces_the_removal_of_each_series_that_has_had_an_id)
{
    static struct series_cache cache;
    enum { COUNT = 20000 };

    init(&cache, 256 * 1024);
    for (unsigned i = 0; i < COUNT; i++)
        add(&cache, "db", i)->had_id = i % 2 == 0;
    cr_assert_gt(leaving, 0);
    cr_assert_lt(leaving, COUNT / 2);
    series_cache_follow(&cache, 1);
    cr_assert_eq(leaving, COUNT / 2);
    series_cache_fini(&cache);
}
