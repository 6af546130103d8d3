/*
 * What one worker tells another about the site: types of fields, databases, what was dropped.
 */
#include <stdlib.h>
#include <string.h>

#include "node/worker/names_budget.h"
#include "node/worker/worker.h"
#include "storage/base/log_line.h"

struct lesson {
    struct slice table_key;
    struct slice field;
    enum field_type type;
    char names[]; /* The bytes that the slices point to. */
};

void worker_learn(struct worker *worker, struct slice table_key, struct slice field,
                  enum field_type type)
{
    enum err err;

    /* On a site that is over its budget, the worker requests the remaining types on first use. */
    if (names_budget_cost(worker->node, &worker->schema.fields.totals) > names_budget_own_limit())
        return;
    err = schema_map_add(&worker->schema, table_key, field, type);
    /* The type will be asked for again, and then the meta group's answer says what is wrong. */
    if (err != ERR_OK)
        log_warn("worker %u failed to update its schema: %s", worker->number, err_detail());
}

static void run_lesson(struct worker *worker, void *arg)
{
    struct lesson *lesson = arg;

    worker_learn(worker, lesson->table_key, lesson->field, lesson->type);
    free(lesson);
}

void worker_teach(struct worker *from, struct worker *to, struct slice table_key,
                  struct slice field, enum field_type type)
{
    struct lesson *lesson = malloc(sizeof *lesson + table_key.size + field.size);

    if (lesson == NULL)
        return; /* There is no memory. `to` will ask when it needs the type. */
    memcpy(lesson->names, table_key.data, table_key.size);
    memcpy(lesson->names + table_key.size, field.data, field.size);
    lesson->table_key = (struct slice){lesson->names, table_key.size};
    lesson->field = (struct slice){lesson->names + table_key.size, field.size};
    lesson->type = type;
    worker_call(from, to, run_lesson, lesson);
}

struct forget_lesson {
    struct slice database, table_key;
    char names[]; /* The bytes that the slices point to. */
};

static void run_forget_lesson(struct worker *worker, void *arg)
{
    struct forget_lesson *lesson = arg;

    schema_map_forget(&worker->schema, lesson->database, lesson->table_key);
    free(lesson);
}

void worker_teach_forget(struct worker *from, struct worker *to, struct slice database,
                         struct slice table_key)
{
    struct forget_lesson *lesson = malloc(sizeof *lesson + database.size + table_key.size);

    if (lesson == NULL) {
        log_error("no memory to notify a worker of freed field types");
        abort(); /* With an outdated copy a field could get values of two types. */
    }
    memcpy(lesson->names, database.data, database.size);
    memcpy(lesson->names + database.size, table_key.data, table_key.size);
    lesson->database = (struct slice){lesson->names, database.size};
    lesson->table_key = (struct slice){lesson->names + database.size, table_key.size};
    worker_call(from, to, run_forget_lesson, lesson);
}

struct database_lesson {
    struct schema_database database; /* All members except the name, which follows. */
    /* The shard that `cutoff_ns` is for; UINT32_MAX: this is about the database itself. */
    uint32_t shard;
    int64_t cutoff_ns;
    size_t name_size;
    char name[]; /* The names of its policies follow. */
};

static void run_database_lesson(struct worker *worker, void *arg)
{
    struct database_lesson *lesson = arg;
    struct slice name = {lesson->name, lesson->name_size};
    enum err err = lesson->shard == UINT32_MAX
                       ? schema_map_set_database(&worker->schema, name, &lesson->database)
                       : schema_map_cut(&worker->schema, name, lesson->shard, worker->node->shards,
                                        lesson->cutoff_ns);

    if (err != ERR_OK) {
        log_error("worker %u failed to update its list of databases: %s", worker->number,
                  err_detail());
        abort(); /* With an outdated copy this node would keep or erase the wrong rows. */
    }
    free(lesson);
}

static void teach_database(struct worker *from, struct worker *to, struct slice name,
                           struct database_lesson lesson)
{
    struct database_lesson *sent =
        malloc(sizeof *sent + name.size + policy_names_size(&lesson.database.policies));

    if (sent == NULL) {
        log_error("no memory to notify a worker of a database change");
        abort();
    }
    *sent = lesson;
    sent->name_size = name.size;
    memcpy(sent->name, name.data, name.size);
    policy_copy_names(&sent->database.policies, sent->name + name.size);
    worker_call(from, to, run_database_lesson, sent);
}

void worker_teach_database(struct worker *from, struct worker *to,
                           const struct schema_database *database)
{
    struct database_lesson lesson = {.database = *database, .shard = UINT32_MAX};

    teach_database(from, to, (struct slice){database->name, strlen(database->name)}, lesson);
}

void worker_teach_cutoff(struct worker *from, struct worker *to, struct slice name, uint32_t shard,
                         int64_t cutoff_ns)
{
    struct database_lesson lesson = {.shard = shard, .cutoff_ns = cutoff_ns};

    teach_database(from, to, name, lesson);
}

static void set_limits(void *ctx, const void *item)
{
    const struct access_client *client = item;
    struct node *node = ctx;

    allowance_set(&node->allowances[client->slot], client->limits);
}

static void run_access_lesson(struct worker *worker, void *arg)
{
    struct access *lesson = arg;

    if (worker->number == 0)
        access_each_changed(lesson, &worker->access, set_limits, worker->node);
    lesson->now_s = worker->access.now_s;
    access_fini(&worker->access);
    worker->access = *lesson;
    worker->access_changes++;
    free(lesson);
}

void worker_teach_access(struct worker *from, struct worker *to, const struct access *access)
{
    struct access *lesson = malloc(sizeof *lesson);

    if (lesson == NULL) {
        log_error("no memory to notify a worker of a permission change");
        abort(); /* With an outdated copy somebody who was shut out could still get in. */
    }
    *lesson = access_share(access);
    worker_call(from, to, run_access_lesson, lesson);
}
