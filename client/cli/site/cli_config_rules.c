#include "client/cli/site/cli_config_rules.h"

#include "client/cli/data/cli_influxql.h"
#include "client/common/monitoring/monitoring_document.h"
#include "client/common/yaml/yaml_tree.h"
#include "storage/base/clk.h"
#include "storage/text/nearest_name.h"
#include "storage/text/quote.h"

enum { CHECK_MS = 5000 };

static const struct yaml_node *member_of(const struct yaml_node *mapping, const char *key)
{
    static const struct yaml_node none = {.kind = YAML_SCALAR, .text = {"", 0}};

    for (uint32_t i = 0; mapping != NULL && mapping->kind == YAML_MAPPING && i + 1 < mapping->count;
         i += 2) {
        if (slice_is(mapping->items[i]->text, key) && !yaml_tree_is_empty(mapping->items[i + 1]))
            return mapping->items[i + 1];
    }
    return &none;
}

/* What the file records does not exist before its first evaluation. */
static bool reads_own_result(const struct yaml_node *groups, const char *expression)
{
    for (uint32_t g = 0; g < groups->count; g++) {
        const struct yaml_node *rules = member_of(groups->items[g], "rules");

        for (uint32_t i = 0; i < rules->count; i++) {
            struct slice recorded = member_of(rules->items[i], "record")->text;

            if (recorded.size > 0 && strstr(expression, recorded.data) != NULL)
                return true;
        }
    }
    return false;
}

/* ERR_NOT_FOUND: there is no such database; ERR_INVALID: no such table or field. */
static enum err check_alarm(struct millrace *m, const struct yaml_node *alarm,
                            const struct millrace_query *options)
{
    struct slice policy = member_of(alarm, "policy")->text, table = member_of(alarm, "table")->text;
    struct slice field = member_of(alarm, "field")->text, meant = {"", 0};
    struct nearest_name nearest = nearest_name_of(field);
    char statement[2 * CLI_INFLUXQL_NAME_SIZE + 32];
    bool has_table = false, has_field = false;
    struct statement_item cells[2];
    struct bytes response = {0};
    struct reader reader;
    enum err err;

    (void)snprintf(statement, sizeof statement, "SHOW FIELD KEYS FROM %s%s%s",
                   policy.size > 0 ? cli_influxql_name(policy.data).text : "",
                   policy.size > 0 ? "." : "", cli_influxql_name(table.data).text);
    err = cli_influxql_fetch(m, statement, options, &response);
    reader = reader_on(response.data, response.size);
    while (err == ERR_OK && cli_influxql_row(&reader, cells, 2)) {
        has_table = true;
        has_field |= slice_equal(cells[0].text, field);
        if (nearest_name_offer(&nearest, cells[0].text))
            meant = cells[0].text;
    }
    if (err == ERR_OK && !has_table)
        err = err_set(ERR_INVALID, "there is no table \"%s\"", quote(table).text);
    else if (err == ERR_OK && !has_field)
        err = err_set(ERR_INVALID, "the table \"%s\" has no field \"%s\"%s%s%s", quote(table).text,
                      quote(field).text, meant.size > 0 ? "; did you mean \"" : "",
                      quote(meant).text, meant.size > 0 ? "\"?" : "");
    bytes_fini(&response);
    return err;
}

/* Returns false if the time is up, or the site does not respond. */
static bool check_rules(struct millrace *m, const struct yaml_node *groups,
                        const struct yaml_node *group, uint64_t until_ms)
{
    const struct millrace_query options = {.to_ns = NS_PER_S, .timeout_ms = CHECK_MS};
    const struct yaml_node *rules = member_of(group, "rules");

    for (uint32_t i = 0; i < rules->count; i++) {
        struct slice alert = member_of(rules->items[i], "alert")->text;
        struct slice name = alert.size > 0 ? alert : member_of(rules->items[i], "record")->text;
        const char *expression = member_of(rules->items[i], "expr")->text.data;
        const struct yaml_node *alarm = member_of(rules->items[i], "alarm");
        char prefix[QUOTE_MAX + 32];
        enum err err;

        if (clk_coarse_ms() > until_ms)
            return false;
        if (monitoring_document_is_own_rule(member_of(group, "name")->text, name) ||
            reads_own_result(groups, expression))
            continue;
        (void)snprintf(prefix, sizeof prefix, "warning: rule %s: ", quote(name).text);
        err = alarm->kind == YAML_MAPPING
                  ? check_alarm(m, alarm, &options)
                  : cli_influxql_promql_warnings("config", prefix, m, expression, &options);
        if (err == ERR_UNAVAILABLE || err == ERR_TIMEOUT || err == ERR_DENIED)
            return false;
        if (err != ERR_OK)
            cli_error("config", 0, "%s%s", prefix, err_detail());
        if (err == ERR_NOT_FOUND) /* The group's other rules lack the same database. */
            break;
    }
    return true;
}

/* A client reads one database, so each group gets its own. */
static bool check_group(const struct cli_config *config, const struct yaml_node *groups,
                        const struct yaml_node *group, const char *database, uint64_t until_ms)
{
    struct slice own = member_of(group, "database")->text;
    struct millrace_options connect = config->connect;
    struct millrace *m;
    bool is_complete;

    connect.database = own.size > 0 ? own.data : database;
    if (cli_open("config", &connect, &m) != CLI_OK)
        return false;
    is_complete = check_rules(m, groups, group, until_ms);
    (void)millrace_close(m);
    return is_complete;
}

void cli_config_rules_check(const struct cli_config *config, struct slice text)
{
    struct yaml_tree tree = {.name = "the rules", .is_rule_file = true};
    uint64_t until_ms = clk_coarse_ms() + CHECK_MS;
    const struct yaml_node *groups;
    const char *database;
    json_t *node = NULL;
    bool is_complete = yaml_tree_parse(&tree, text) == ERR_OK &&
                       cli_config_nodes_status(config, false, &node) == ERR_OK;

    groups = member_of(tree.root, "groups");
    database = json_string_value(json_object_get(json_object_get(node, "rules"), "database"));
    is_complete = is_complete && database != NULL;
    for (uint32_t i = 0; is_complete && i < groups->count; i++)
        is_complete = check_group(config, groups, groups->items[i], database, until_ms);
    if (!is_complete)
        cli_error("config", 0,
                  "note: not all metric names were checked; the page Alerts shows the rules that "
                  "have no data");
    json_decref(node);
    yaml_tree_fini(&tree);
}
