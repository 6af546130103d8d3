#include "node/worker/names_quota.h"

#include <stdlib.h>

#include "client/common/meta/schema_map.h"
#include "node/worker/names_budget.h"
#include "node/worker/node.h"
#include "storage/base/metric.h"

/* The cost of one unit of each amount in `struct field_totals`. */
struct prices {
    uint64_t table, key_byte, field, name_byte, field_key_byte;
};

struct samples {
    uint32_t count;
    struct quota_groups groups[QUOTA_SAMPLES];
    const struct field_table *tables[QUOTA_SAMPLES];
    struct slice fields[QUOTA_SAMPLES];
};

static struct prices byte_prices(const struct node *node)
{
    return (struct prices){names_budget_cost(node, &(struct field_totals){.tables = 1}),
                           names_budget_cost(node, &(struct field_totals){.key_bytes = 1}),
                           names_budget_cost(node, &(struct field_totals){.fields = 1}),
                           names_budget_cost(node, &(struct field_totals){.name_bytes = 1}),
                           names_budget_cost(node, &(struct field_totals){.field_key_bytes = 1})};
}

/* Draw samples weighted by cost. Imagine the fields side by side on a line of length `total`, each
 * as long as its cost, and take the field at each sample position. The first field of a table also
 * bears the cost of the table. */
static void draw(const struct field_types *names, struct prices prices, uint64_t total,
                 struct samples *samples)
{
    uint64_t end = 0, next = quota_position(0, QUOTA_SAMPLES, total);

    for (uint32_t at = 0; at < names->totals.tables; at++) {
        const struct field_table *table = names->tables[at];
        struct slice key = field_types_key(table);
        struct field_entry field;

        end += prices.table + prices.key_byte * key.size;
        for (uint32_t cursor = 0; field_types_next(table, &cursor, &field);) {
            end += prices.field + prices.name_byte * field.name.size +
                   prices.field_key_byte * key.size;
            while (next < end && samples->count < QUOTA_SAMPLES) {
                samples->groups[samples->count] = quota_groups_of_field(key, field.name);
                samples->tables[samples->count] = table;
                samples->fields[samples->count++] = field.name;
                next = quota_position(samples->count, QUOTA_SAMPLES, total);
            }
        }
    }
}

/* False: there is no memory. */
static bool take_census(struct names_quota *quota, const struct field_types *names,
                        struct prices prices, struct quota_space space)
{
    struct samples *samples = calloc(1, sizeof *samples);
    struct quota_census *census = &quota->census;

    if (samples == NULL)
        return false;
    draw(names, prices, space.used, samples);
    quota_count(space, samples->groups, samples->count, census);
    quota->usage = (struct quota_usage){.percent = census->percent};
    if (census->percent > 0)
        quota_describe_field(field_types_key(samples->tables[census->sample]),
                             samples->fields[census->sample], census->tier, quota->usage.group);
    free(samples);
    return true;
}

void names_quota_follow(struct names_quota *quota, const struct node *node,
                        const struct field_types *names)
{
    struct quota_space space = {names_budget_cost(node, &names->totals), names_budget_limit(),
                                node->options.quotas.names_percent};
    bool by_count = (double)names->totals.fields / (double)SCHEMA_FIELDS_MAX >
                    (double)space.used / (double)space.capacity;
    struct quota_space basis;

    if (by_count)
        space = (struct quota_space){names->totals.fields, SCHEMA_FIELDS_MAX, space.percent};
    basis = space;
    basis.used -= space.used % quota_step(space.capacity);
    if (basis.used == quota->basis.used && basis.capacity == quota->basis.capacity)
        return;
    if (!quota_is_near(space))
        *quota = (struct names_quota){.basis = basis};
    else if (take_census(quota, names, by_count ? (struct prices){.field = 1} : byte_prices(node),
                         space))
        quota->basis = basis;
}

enum err names_quota_check(const struct names_quota *quota, struct slice table_key,
                           struct slice field, uint64_t *ret_group)
{
    struct quota_groups groups = quota_groups_of_field(table_key, field);
    unsigned tier = quota_full_tier(&quota->census, &groups);
    char text[QUOTA_TEXT_MAX];

    if (tier == QUOTA_TIERS)
        return ERR_OK;
    metric_add(METRIC_QUOTA_REFUSALS, 1);
    *ret_group = groups.of[tier];
    quota_describe_field(table_key, field, tier, text);
    return err_set(ERR_LIMIT,
                   "%s have reached their quota: keep IDs out of names, drop the tables, or raise "
                   "quotas.names_percent or memory.limit",
                   text);
}
