#include "client/cli/data/cli_dump.h"

#include <string.h>

#include "client/cli/common/cli.h"
#include "client/cli/data/cli_influxql.h"
#include "storage/text/quote.h"

#define AUTOGEN "autogen"

enum { STATEMENT_SIZE = 2 * CLI_INFLUXQL_NAME_SIZE + 128 };

/* The columns of SHOW RETENTION POLICIES. */
enum { SHOWN_NAME, SHOWN_DURATION, SHOWN_DEFAULT = 4, SHOWN_COLUMNS };

/* What the site has of a policy. */
struct existing {
    bool has_database, has_policy, is_default;
    char duration[DUMP_DURATION_SIZE];
};

/* InfluxDB's own statistics are in every full dump, and do not count as a second database. */
static bool is_renamed(const struct cli_dump *dump, const struct dump_policy *policy)
{
    return dump->rename != NULL && strcmp(policy->database, "_internal") != 0;
}

/* Whether --db has the form DATABASE/POLICY, and so is the destination itself. */
static bool is_pinned(const struct cli_dump *dump, const struct dump_policy *policy)
{
    return is_renamed(dump, policy) && strchr(dump->rename, '/') != NULL;
}

static const char *database_of(const struct cli_dump *dump, const struct dump_policy *policy)
{
    if (is_renamed(dump, policy))
        return dump->rename;
    return policy->database[0] != '\0' ? policy->database : "default";
}

enum err cli_dump_check(struct cli_dump *dump, const struct dump_policy *policy)
{
    const struct dump_policy *first = &dump->renamed;

    if (!is_renamed(dump, policy))
        return ERR_OK;
    if (!dump->has_renamed)
        dump->renamed = *policy;
    dump->has_renamed = true;
    if (strcmp(first->database, policy->database) != 0)
        return err_set(ERR_CANCELED,
                       "--db would merge the databases \"%s\" and \"%s\" of the dump; omit it to "
                       "keep their names, or dump one database at a time",
                       quote(slice_from_text(first->database)).text,
                       quote(slice_from_text(policy->database)).text);
    if (is_pinned(dump, policy) && strcmp(first->name, policy->name) != 0)
        return err_set(ERR_CANCELED,
                       "--db would merge the retention policies \"%s\" and \"%s\" of the dump; "
                       "give it a database name without a slash",
                       quote(slice_from_text(first->name)).text,
                       quote(slice_from_text(policy->name)).text);
    return ERR_OK;
}

enum err cli_dump_check_single(struct cli_dump *dump, const struct dump_policy *policy)
{
    if (!dump->has_renamed)
        dump->renamed = *policy;
    dump->has_renamed = true;
    if (cli_dump_scope(&dump->renamed) == cli_dump_scope(policy))
        return ERR_OK;
    return err_set(ERR_CANCELED, "the dump has several databases or retention policies, whose rows "
                                 "would replace each other: use millrace import, which keeps them "
                                 "apart");
}

uint64_t cli_dump_scope(const struct dump_policy *policy)
{
    const char *name = policy->name[0] != '\0' ? policy->name : AUTOGEN;
    uint64_t hashes[] = {key_hash(policy->database, strlen(policy->database)),
                         key_hash(name, strlen(name))};

    return key_hash(hashes, sizeof hashes) | 1;
}

static enum err look_up(struct millrace *m, const char *database, const char *policy,
                        struct existing *ret_existing)
{
    struct statement_item row[SHOWN_COLUMNS];
    char statement[STATEMENT_SIZE];
    struct bytes response = {0};
    struct reader reader;
    enum err err;

    (void)snprintf(statement, sizeof statement, "SHOW RETENTION POLICIES ON %s",
                   cli_influxql_name(database).text);
    err = cli_influxql_fetch(m, statement, NULL, &response);
    *ret_existing = (struct existing){.has_database = err == ERR_OK};
    reader = reader_on(response.data, response.size);
    while (err == ERR_OK && cli_influxql_row(&reader, row, SHOWN_COLUMNS)) {
        struct slice duration = row[SHOWN_DURATION].text;
        bool is_default = row[SHOWN_DEFAULT].bits != 0;

        if (*policy != '\0' ? !slice_equal(row[SHOWN_NAME].text, slice_from_text(policy))
                            : !is_default)
            continue;
        ret_existing->has_policy = true;
        ret_existing->is_default = is_default;
        (void)snprintf(ret_existing->duration, sizeof ret_existing->duration, "%.*s",
                       (int)duration.size, duration.data);
    }
    bytes_fini(&response);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err create(struct millrace *m, const char *database, const struct dump_policy *policy,
                       bool with_database)
{
    const char *duration = policy->duration[0] != '\0' ? policy->duration : "INF";
    struct cli_influxql_name name =
        cli_influxql_name(policy->name[0] != '\0' ? policy->name : AUTOGEN);
    char statement[STATEMENT_SIZE];
    struct bytes response = {0};
    enum err err;

    if (with_database)
        (void)snprintf(statement, sizeof statement, "CREATE DATABASE %s WITH DURATION %s NAME %s",
                       cli_influxql_name(database).text, duration, name.text);
    else
        (void)snprintf(statement, sizeof statement,
                       "CREATE RETENTION POLICY %s ON %s DURATION %s REPLICATION 1", name.text,
                       cli_influxql_name(database).text, duration);
    err = cli_influxql_fetch(m, statement, NULL, &response);
    bytes_fini(&response);
    if (err != ERR_OK)
        return err_wrap(err, "cannot create the retention policy \"%s\" of \"%s\"",
                        quote(slice_from_text(policy->name)).text,
                        quote(slice_from_text(database)).text);
    cli_error("import", 0, "note: executed %s", statement);
    return ERR_OK;
}

static enum err provide(struct millrace *m, const char *database, const struct dump_policy *policy,
                        struct existing *ret_existing)
{
    enum err err = look_up(m, database, policy->name, ret_existing);

    if (err == ERR_OK && !ret_existing->has_database) {
        err = create(m, database, policy, true);
        /* A client that is only a writer creates the database, and this policy, by writing. */
        if (err == ERR_DENIED && (policy->name[0] == '\0' || strcmp(policy->name, AUTOGEN) == 0)) {
            *ret_existing = (struct existing){.is_default = true};
            return ERR_OK;
        }
        if (err == ERR_OK)
            err = look_up(m, database, policy->name, ret_existing);
    }
    if (err == ERR_OK && !ret_existing->has_policy && policy->name[0] != '\0') {
        err = create(m, database, policy, false);
        if (err == ERR_OK)
            err = look_up(m, database, policy->name, ret_existing);
    }
    return err;
}

/* The first policy that is created in a database becomes its default. A dump lists them in random
 * order and rarely says which one was the default, but autogen is the likeliest. */
static unsigned turn_of(const struct dump_policy *policy)
{
    return policy->is_default ? 0 : strcmp(policy->name, AUTOGEN) == 0 ? 1 : 2;
}

enum err cli_dump_declare(struct cli_dump *dump, struct millrace *m,
                          const struct dump_policy *policies, size_t count)
{
    struct existing existing;
    enum err err = ERR_OK;

    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = cli_dump_check(dump, &policies[i]);
    for (unsigned turn = 0; turn <= 2; turn++)
        for (size_t i = 0; i < count && err == ERR_OK; i++)
            if (turn_of(&policies[i]) == turn && !is_pinned(dump, &policies[i]))
                err = provide(m, database_of(dump, &policies[i]), &policies[i], &existing);
    return err;
}

static void name_target(const char *database, const struct dump_policy *policy,
                        const struct existing *existing, char ret_target[CLI_DUMP_TARGET_SIZE])
{
    if (existing->is_default || policy->name[0] == '\0')
        (void)snprintf(ret_target, CLI_DUMP_TARGET_SIZE, "%s", database);
    else
        (void)snprintf(ret_target, CLI_DUMP_TARGET_SIZE, "%s/%s", database, policy->name);
}

enum err cli_dump_find(const struct cli_dump *dump, struct millrace *m,
                       const struct dump_policy *policy, char ret_target[CLI_DUMP_TARGET_SIZE],
                       bool *ret_exists)
{
    const char *database = database_of(dump, policy);
    struct existing existing = {.has_policy = true, .is_default = true};
    enum err err = is_pinned(dump, policy) ? ERR_OK : look_up(m, database, policy->name, &existing);

    if (err != ERR_OK)
        return err;
    name_target(database, policy, &existing, ret_target);
    *ret_exists = existing.has_policy;
    return ERR_OK;
}

enum err cli_dump_select(struct cli_dump *dump, struct millrace *m,
                         const struct dump_policy *policy, char ret_target[CLI_DUMP_TARGET_SIZE])
{
    const char *database = database_of(dump, policy);
    struct existing existing = {.is_default = true};
    enum err err = cli_dump_check(dump, policy);
    bool expires;

    if (err == ERR_OK && !is_pinned(dump, policy))
        err = provide(m, database, policy, &existing);
    if (err != ERR_OK)
        return err;
    name_target(database, policy, &existing, ret_target);
    expires = existing.duration[0] != '\0' && strcmp(existing.duration, "0s") != 0;
    cli_error("import", 0, "%s: rows of \"%s\", retention policy \"%s\", go to \"%s\"%s%s",
              expires ? "warning" : "note", quote(slice_from_text(policy->database)).text,
              quote(slice_from_text(policy->name)).text, quote(slice_from_text(ret_target)).text,
              expires ? ", where they expire at the age of " : "",
              expires ? existing.duration : "");
    return ERR_OK;
}
