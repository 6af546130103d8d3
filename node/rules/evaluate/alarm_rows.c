#include "node/rules/evaluate/alarm_rows.h"

#include "node/rules/evaluate/rule_rows.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/block/series_selector.h"
#include "storage/text/quote.h"

enum { RUN_ROWS_MAX = 512 };

static_assert((int)RULE_ROWS_ALARM_FIELDS <= (int)ALARM_ROWS_FIELDS_MAX, "one read has them all");

enum err alarm_rows_look_up(struct alarm_rows *rows, struct job_env *env, const char *database)
{
    struct slice table = slice_from_text(rows->query.table);
    const char *data;
    size_t split;

    bytes_put_u8(&rows->lookup, ACCESS_READER);
    bytes_put_slice(&rows->lookup, slice_from_text(database));
    split = rows->lookup.size;
    series_selector_set_put(&table, 1, &rows->lookup);
    if (rows->lookup.failed)
        return err_set(ERR_NO_MEMORY, "no memory for an alarm");
    data = (const char *)rows->lookup.data;
    env->lookup = (struct job_lookup){.database = database,
                                      .permissions = {data, split},
                                      .tables = {data + split, rows->lookup.size - split},
                                      .watermarks = true,
                                      .keeps_time = true};
    return ERR_OK;
}

static const struct job_database *find_database(const struct job_schema *schema, struct slice name)
{
    for (uint32_t i = 0; i < schema->database_count; i++) {
        if (slice_equal(schema->databases[i].info.name, name))
            return &schema->databases[i];
    }
    return NULL;
}

enum err alarm_rows_find(struct alarm_rows *rows, const struct job_env *env, const char *database,
                         struct slice policy, const struct job_table **ret_table)
{
    const struct job_schema *schema = env->schema;
    struct policy_list list = job_schema_policies(schema->databases, schema->database_count);
    struct slice name = slice_from_text(database);
    const struct job_database *found = NULL;
    enum err err = policy.size == 0 ? policy_resolve(list, name, &rows->storage) : ERR_OK;

    if (err != ERR_OK)
        return err;
    if (policy.size == 0 || policy_find(list, name, policy, &rows->storage))
        found = find_database(schema, policy_storage_name(&rows->storage));
    /* A separate database that happens to be named d/r has permissions of its own. */
    if (policy.size > 0 && (found == NULL || (rows->storage.size > name.size && !found->is_policy)))
        return err_set(ERR_NOT_FOUND, "retention policy not found: %s", quote(policy).text);
    if (found == NULL)
        return err_set(ERR_NOT_FOUND, "database not found: %s", quote(name).text);
    rows->query.database = rows->storage.text;
    *ret_table = job_schema_table(schema, rows->storage.text, rows->query.table);
    return ERR_OK;
}

enum err alarm_rows_open(struct alarm_rows *rows, struct job_env *env,
                         const struct job_field *fields, uint32_t field_count, int64_t from_ns,
                         int64_t to_ns, bool only_last)
{
    struct row_column columns[ALARM_ROWS_FIELDS_MAX];
    enum err err;

    CHECK(field_count <= ALARM_ROWS_FIELDS_MAX);
    row_reader_free(rows->reader, env);
    rows->reader = NULL;
    for (uint32_t i = 0; i < field_count; i++) {
        rows->names[i] = fields[i].name;
        columns[i] = (struct row_column){.field = i, .type = fields[i].type};
    }
    rows->query.from_ns = from_ns;
    rows->query.to_ns = to_ns;
    rows->query.limit = only_last;
    rows->query.slice.descending = only_last;
    row_reader_by_series(&rows->query);
    err = row_reader_new(env, &rows->query, rows->names, field_count, &rows->reader);
    return err != ERR_OK ? err
                         : row_reader_select(rows->reader, env, columns, field_count,
                                             only_last ? 1 : RUN_ROWS_MAX);
}

enum err alarm_rows_look_up_checkpoints(struct alarm_rows *rows, struct job_env *env,
                                        const char *database, const char *id)
{
    rows->query.table = RULE_ROWS_CHECKPOINTS;
    rows->query.where[0] = (struct query_match){"rule", id, QUERY_EQUAL};
    rows->query.where_count = 1;
    return alarm_rows_look_up(rows, env, database);
}

enum err alarm_rows_open_checkpoints(struct alarm_rows *rows, struct job_env *env,
                                     const char *database, int64_t from_ms, int64_t to_ms,
                                     bool only_last)
{
    struct job_field fields[RULE_ROWS_ALARM_FIELDS];
    const struct job_table *table = NULL;
    enum err err = alarm_rows_find(rows, env, database, (struct slice){"", 0}, &table);

    if (err != ERR_OK || table == NULL)
        return err;
    for (uint32_t i = 0; i < RULE_ROWS_ALARM_FIELDS; i++)
        fields[i] = (struct job_field){rule_rows_field(i), FIELD_FLOAT};
    return alarm_rows_open(rows, env, fields, RULE_ROWS_ALARM_FIELDS, from_ms * NS_PER_MS,
                           min_i64(to_ms, ALARM_MS_MAX) * NS_PER_MS + 1, only_last);
}

bool alarm_rows_checkpoint(struct alarm_rows *rows, const struct row_run *run, uint32_t row,
                           struct bytes *labels, struct rule_alert *ret_alert)
{
    const struct order_tags *tags = row_reader_series_tags(rows->reader, row);
    double values[RULE_ROWS_ALARM_FIELDS];

    for (uint32_t i = 0; i < RULE_ROWS_ALARM_FIELDS; i++)
        values[i] =
            run->columns[i].present[row] != 0 ? float_from_bits(run->columns[i].bits[row]) : 0;
    return tags->count == 2 &&
           values[RULE_EVALUATED] == (double)(int64_t)(run->times_ns[row] / NS_PER_MS) &&
           rule_rows_read_alarm(order_key_tag(tags, slice_from_text("alert")), values, labels,
                                ret_alert);
}

void alarm_rows_fini(struct alarm_rows *rows, struct job_env *env)
{
    row_reader_free(rows->reader, env);
    bytes_fini(&rows->lookup);
}
