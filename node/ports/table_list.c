#include "node/ports/table_list.h"

#include <pthread.h>
#include <stdlib.h>

#include "client/wire/policy.h"
#include "node/worker/memory.h"

struct table_list {
    atomic_uint refs;
    uint64_t counted;
    const char *database;
    pthread_mutex_t lock; /* For sorting. */
    uint32_t field_count;
    uint32_t table_count; /* 0: not sorted. Each field has a table of its own then. */
    struct job_field *fields;
    struct job_table tables[]; /* The fields follow, then all names. */
};

enum { DATABASE, TABLE, FIELD, NAMES };

static bool is_wanted(const struct schema_field *slot, struct slice wanted,
                      struct slice names[NAMES])
{
    struct reader key;

    if (slot->type == 0)
        return false;
    key = reader_on(slot->table_key, slot->table_key_size);
    names[DATABASE].data = reader_string(&key, NAME_SIZE_MAX, &names[DATABASE].size);
    names[TABLE].data = reader_string(&key, NAME_SIZE_MAX, &names[TABLE].size);
    names[FIELD] = (struct slice){slot->name, slot->name_size};
    if (wanted.size > 0 && !slice_equal(names[DATABASE], wanted) &&
        !slice_equal(policy_owner(names[DATABASE]), wanted))
        return false;
    /* No query can ask for a name with a NUL. */
    return memchr(names[TABLE].data, 0, names[TABLE].size) == NULL &&
           memchr(names[FIELD].data, 0, names[FIELD].size) == NULL;
}

/* The room is zeroed. */
static const char *keep(char **room, struct slice name)
{
    const char *kept = memcpy(*room, name.data, name.size);

    *room += name.size + 1;
    return kept;
}

/* The names of a field's table and of the field follow each other, and its type follows them. */
static void fill(struct table_list *list, const struct schema_map *map, struct slice wanted)
{
    struct job_table *table = list->tables;
    char *room = (char *)(list->fields + list->field_count);
    struct slice names[NAMES];

    list->database = keep(&room, wanted);
    for (uint32_t i = 0; i < map->capacity; i++) {
        if (!is_wanted(&map->slots[i], wanted, names))
            continue;
        table->database = keep(&room, names[DATABASE]);
        table->name = keep(&room, names[TABLE]);
        (void)keep(&room, names[FIELD]);
        *room++ = (char)map->slots[i].type;
        table++;
    }
}

enum err table_list_new(const struct schema_map *map, const char *database,
                        struct table_list **ret_list)
{
    struct slice wanted = {database, strlen(database)}, names[NAMES];
    struct table_list *list;
    size_t size = sizeof *list + wanted.size + 1;
    uint32_t count = 0;

    for (uint32_t i = 0; i < map->capacity; i++) {
        if (!is_wanted(&map->slots[i], wanted, names))
            continue;
        count++;
        size += sizeof(struct job_table) + sizeof(struct job_field) + names[DATABASE].size +
                names[TABLE].size + names[FIELD].size + NAMES + 1;
    }
    if (size > memory_budget(BUDGET_ANSWERS) / 2)
        return err_set(ERR_LIMIT, "the names of %u fields need a higher memory.limit", count);
    if (size > MEMORY_SMALL && !memory_fits(BUDGET_ANSWERS, size))
        return memory_refuse(BUDGET_ANSWERS);
    list = calloc(1, size);
    if (list == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the names of %u fields", count);
    memory_hold(BUDGET_ANSWERS, &list->counted, size);
    (void)pthread_mutex_init(&list->lock, NULL);
    list->field_count = count;
    list->fields = (struct job_field *)(list->tables + count);
    fill(list, map, wanted);
    *ret_list = table_list_ref(list);
    return ERR_OK;
}

struct table_list *table_list_ref(struct table_list *list)
{
    list->refs++;
    return list;
}

void table_list_unref(struct table_list *list)
{
    if (list == NULL || --list->refs > 0)
        return;
    (void)pthread_mutex_destroy(&list->lock);
    memory_hold(BUDGET_ANSWERS, &list->counted, 0);
    free(list);
}

const char *table_list_database(const struct table_list *list)
{
    return list->database;
}

/* ---- Sorting ------------------------------------------------------------------------------- */

static const char *behind(const char *name)
{
    return name + strlen(name) + 1;
}

static int compare_tables(const struct job_table *a, const struct job_table *b)
{
    int order = strcmp(a->database, b->database);

    return order != 0 ? order : strcmp(a->name, b->name);
}

static int compare_fields(const void *left, const void *right)
{
    const struct job_table *a = left, *b = right;
    int order = compare_tables(a, b);

    return order != 0 ? order : strcmp(behind(a->name), behind(b->name));
}

static void sort(struct table_list *list)
{
    struct job_table *last = NULL;

    qsort(list->tables, list->field_count, sizeof *list->tables, compare_fields);
    for (uint32_t i = 0; i < list->field_count; i++) {
        struct job_table own = list->tables[i];
        const char *name = behind(own.name);

        list->fields[i] = (struct job_field){name, (enum field_type)behind(name)[0]};
        if (last == NULL || compare_tables(last, &own) != 0) {
            last = &list->tables[list->table_count++];
            *last = (struct job_table){own.database, own.name, &list->fields[i], 0};
        }
        last->field_count++;
    }
}

void table_list_show(struct table_list *list, struct job_schema *schema)
{
    (void)pthread_mutex_lock(&list->lock);
    if (list->table_count == 0)
        sort(list);
    schema->tables = list->tables;
    schema->table_count = list->table_count;
    (void)pthread_mutex_unlock(&list->lock);
}
