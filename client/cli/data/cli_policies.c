#include "client/cli/data/cli_policies.h"

#include <stdio.h>

#include "client/cli/common/cli.h"
#include "client/cli/data/cli_influxql.h"
#include "client/common/protocol/policy.h"
#include "storage/base/audit_key.h"
#include "storage/base/dead_letter_key.h"
#include "storage/text/quote.h"

/* The columns of SHOW RETENTION POLICIES. */
enum { SHOWN_NAME = 0, SHOWN_DEFAULT = 4, SHOWN_COLUMNS };
enum { STATEMENT_SIZE = 3 * CLI_INFLUXQL_NAME_SIZE + 64 };

/* What the site itself stores in a policy, or NULL if it is one of the users'. */
static const char *own_contents(const struct policy_storage *whole)
{
    struct slice name = policy_storage_name(whole);

    if (dead_letter_key_is_policy(name))
        return "kept messages";
    if (slice_is(name, AUDIT_KEY_ALIAS AUDIT_KEY_REFUSALS) || audit_key_is_storage(name))
        return "refused logins";
    return NULL;
}

void cli_policies_add(struct cli_policies *policies, struct slice name, bool is_default)
{
    struct policy_storage whole;
    const char *contents;

    if (!policy_join(slice_from_text(policies->database), name, &whole))
        return;
    contents = is_default ? NULL : own_contents(&whole);
    if (contents != NULL) {
        cli_error("export", 0, "note: the %s are not exported; they are in --db %s", contents,
                  quote(policy_storage_name(&whole)).text);
        return;
    }
    policies->omits |= !is_default;
    bytes_put_text(&policies->choices, policies->choices.size > 0 ? ", --db " : "--db ");
    bytes_put_text(&policies->choices, quote(policy_storage_name(&whole)).text);
}

static enum err find_table(const struct cli_policies *policies, struct millrace *m,
                           const struct millrace_query *options, struct slice policy,
                           bool *ret_found)
{
    char name[NAME_SIZE_MAX + 1], statement[STATEMENT_SIZE];
    struct bytes response = {0};
    struct statement_item cell;
    struct reader reader;
    enum err err;

    (void)snprintf(name, sizeof name, "%.*s", (int)policy.size, policy.data);
    (void)snprintf(statement, sizeof statement, "SHOW FIELD KEYS FROM %s.%s.%s LIMIT 1",
                   cli_influxql_name(policies->database).text, cli_influxql_name(name).text,
                   cli_influxql_name(policies->table).text);
    err = cli_influxql_fetch(m, statement, options, &response);
    reader = reader_on(response.data, response.size);
    if (err == ERR_OK)
        *ret_found = cli_influxql_row(&reader, &cell, 1);
    bytes_fini(&response);
    return err;
}

enum err cli_policies_fetch(struct cli_policies *policies, struct millrace *m,
                            const struct millrace_query *options)
{
    struct statement_item row[SHOWN_COLUMNS];
    char statement[STATEMENT_SIZE];
    struct bytes response = {0};
    struct reader reader;
    enum err err;

    (void)snprintf(statement, sizeof statement, "SHOW RETENTION POLICIES ON %s",
                   cli_influxql_name(policies->database).text);
    err = cli_influxql_fetch(m, statement, options, &response);
    reader = reader_on(response.data, response.size);
    while (err == ERR_OK && cli_influxql_row(&reader, row, SHOWN_COLUMNS)) {
        bool has_table = true;

        if (policies->table != NULL)
            err = find_table(policies, m, options, row[SHOWN_NAME].text, &has_table);
        if (err == ERR_OK && has_table)
            cli_policies_add(policies, row[SHOWN_NAME].text, row[SHOWN_DEFAULT].bits != 0);
    }
    bytes_fini(&response);
    /* The name of a first policy is not that of a database. */
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

int cli_policies_end(struct cli_policies *policies)
{
    struct slice choices = bytes_slice(&policies->choices);
    int code = CLI_OK;

    if (policies->omits)
        code = cli_error("export", CLI_FAILED,
                         "an export holds one retention policy, and the default one may not have "
                         "all of %s \"%s\": name each policy in turn, with %.*s",
                         policies->table != NULL ? "table" : "database",
                         policies->table != NULL ? policies->table : policies->database,
                         (int)choices.size, choices.data);
    bytes_fini(&policies->choices);
    return code;
}
