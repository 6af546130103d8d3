#include "node/influxql/influxql_admin.h"

#include <stdio.h>

#include "client/wire/encoding.h"
#include "client/wire/quote.h"

/* As in InfluxDB. Nobody is asked here, and 3m that were meant as months would erase all rows. */
#define DURATION_MIN_NS (UINT64_C(3600) * 1000000000)

/* A statement with what it names. */
struct change {
    const struct influxql_statement *statement;
    const struct influxql_site *site;
    struct slice d, r;
    struct slice whole;                      /* d/r */
    const struct job_database *own, *policy; /* d and d/r; NULL: there is none. */
    bool is_autogen;
    struct influxql_plan *plan;
};

static enum err order(const struct change *change, enum database_op op, struct slice name)
{
    struct influxql_plan *plan = change->plan;

    if (name.size > NAME_SIZE_MAX)
        return err_set(ERR_INVALID, "invalid name: database/policy has at most %d bytes",
                       (int)NAME_SIZE_MAX);
    memcpy(plan->name, name.data, name.size);
    plan->order = (struct message_database){
        .op = (uint8_t)op,
        .sets_retention = change->statement->has_duration,
        .retention_ns = change->statement->duration_ns,
        .name = {plan->name, name.size},
    };
    return ERR_OK;
}

/* Only new names are checked: what exists can always be named. */
static enum err check_name(struct slice name)
{
    if (name.size == 0)
        return err_set(ERR_INVALID, "invalid name");
    if (encoding_valid(name) < name.size)
        return err_set(ERR_INVALID, "invalid name: it is not UTF-8");
    for (size_t i = 0; i < name.size; i++) {
        if ((unsigned char)name.data[i] < 0x20 || name.data[i] == 0x7f)
            return err_set(ERR_INVALID, "invalid name: it has a control character");
    }
    return ERR_OK;
}

static bool differs(const struct change *change, const struct job_database *database)
{
    return change->statement->has_duration &&
           change->statement->duration_ns != database->info.retention_ns;
}

static enum err alter(const struct change *change, const struct job_database *database)
{
    return differs(change, database) ? order(change, DATABASE_ALTER, database->info.name) : ERR_OK;
}

/* The default policy is the database itself, whatever it is called. */
static enum err check_default(const struct change *change)
{
    if (change->policy != NULL)
        return err_set(ERR_INVALID,
                       "retention policy %s has rows of its own and cannot become the default: "
                       "name it in writes, or alter the duration of autogen",
                       quote(change->r).text);
    if (change->r.size > 0 && !change->is_autogen)
        (void)snprintf(change->plan->warning, sizeof change->plan->warning,
                       "the default policy is the database itself: %s is listed as autogen, and "
                       "its duration holds for all rows of %s, earlier ones too",
                       quote(change->r).text, quote(change->d).text);
    return ERR_OK;
}

/* ---- Databases ----------------------------------------------------------------------------- */

static enum err create_database(const struct change *change)
{
    enum err err = check_default(change);

    if (err != ERR_OK)
        return err;
    if (change->own != NULL && differs(change, change->own))
        return err_set(ERR_INVALID, "retention policy conflicts with an existing policy");
    if (change->own != NULL)
        return ERR_OK;
    err = check_name(change->d);
    return err != ERR_OK ? err : order(change, DATABASE_CREATE, change->d);
}

/* Policies go first, so that a drop that is cut short leaves none without its database. */
static enum err drop_database(const struct change *change)
{
    for (uint32_t i = 0; i < change->site->count; i++) {
        const struct job_database *other = &change->site->databases[i];

        if (influxql_site_policy(other, change->d).size == 0)
            continue;
        if (other->is_policy) {
            change->plan->more = true;
            return order(change, DATABASE_DROP, other->info.name);
        }
        (void)snprintf(change->plan->warning, sizeof change->plan->warning,
                       "databases that were not made as retention policies stay, such as \"%s\"",
                       quote(other->info.name).text);
    }
    return change->own == NULL ? ERR_OK : order(change, DATABASE_DROP, change->d);
}

/* ---- Policies ------------------------------------------------------------------------------ */

static enum err create_policy(const struct change *change)
{
    const struct job_database *known = change->is_autogen ? change->own : change->policy;
    enum err err;

    if (known != NULL && differs(change, known))
        return err_set(ERR_INVALID, "retention policy already exists");
    if (known != NULL && !change->is_autogen && !known->is_policy)
        (void)snprintf(change->plan->warning, sizeof change->plan->warning,
                       "\"%s\" stays a database of its own, with its own rights",
                       quote(change->whole).text);
    if (known != NULL)
        return ERR_OK;
    if (change->own->is_policy)
        return err_set(ERR_INVALID, "\"%s\" is a retention policy itself", quote(change->d).text);
    if (change->site->client != NULL)
        (void)snprintf(change->plan->warning, sizeof change->plan->warning,
                       "clients with a right to \"%s\" have the same right to \"%s\"",
                       quote(change->d).text, quote(change->whole).text);
    err = check_name(change->r);
    if (err == ERR_OK)
        err = order(change, DATABASE_CREATE, change->whole);
    change->plan->order.sets_bytes = true;
    change->plan->order.retention_bytes = policy_mark(0);
    return err;
}

/* Without DEFAULT an unknown name does not stand for the database: a typo would erase its rows. */
static enum err alter_policy(const struct change *change)
{
    if (change->is_autogen)
        return alter(change, change->own);
    if (change->policy == NULL)
        return err_set(ERR_NOT_FOUND,
                       "retention policy not found: %s (the default one is always called autogen)",
                       quote(change->r).text);
    return alter(change, change->policy);
}

static enum err drop_policy(const struct change *change)
{
    if (change->is_autogen && change->own != NULL)
        return err_set(ERR_INVALID, "autogen is the database itself: DROP DATABASE drops it");
    if (change->policy == NULL && change->own != NULL)
        (void)snprintf(change->plan->warning, sizeof change->plan->warning,
                       "nothing was dropped: retention policy %s has no rows of its own",
                       quote(change->r).text);
    if (change->policy == NULL)
        return ERR_OK;
    if (!change->policy->is_policy)
        return err_set(ERR_INVALID,
                       "\"%s\" was not made as a retention policy: DROP DATABASE with that whole "
                       "name drops it",
                       quote(change->whole).text);
    return order(change, DATABASE_DROP, change->whole);
}

static enum err change_policy(const struct change *change)
{
    const struct influxql_statement *statement = change->statement;
    enum err err;

    if (change->r.size == 0 || strchr(statement->name, '/') != NULL)
        return err_set(ERR_INVALID, "invalid name%s", change->r.size > 0 ? ": it has a slash" : "");
    if (statement->kind == INFLUXQL_DROP_POLICY)
        return drop_policy(change);
    if (change->own == NULL)
        return err_set(ERR_NOT_FOUND, "database not found: %s", statement->database);
    if (!statement->is_default)
        return statement->kind == INFLUXQL_ALTER_POLICY ? alter_policy(change)
                                                        : create_policy(change);
    err = check_default(change);
    return err != ERR_OK ? err : alter(change, change->own);
}

enum err influxql_admin_plan(const struct influxql_statement *statement,
                             const struct influxql_site *site, struct influxql_plan *plan)
{
    char whole[2 * NAME_SIZE_MAX + 2];
    int size = snprintf(whole, sizeof whole, "%s/%s", statement->database, statement->name);
    struct change change = {
        .statement = statement,
        .site = site,
        .d = {statement->database, strlen(statement->database)},
        .r = {statement->name, strlen(statement->name)},
        .whole = {whole, (size_t)size},
        .is_autogen = strcmp(statement->name, INFLUXQL_AUTOGEN) == 0,
        .plan = plan,
    };

    if (statement->duration_ns > 0 && statement->duration_ns < DURATION_MIN_NS)
        return err_set(ERR_INVALID, "retention policy duration must be at least 1h0m0s (m means "
                                    "minutes; millrace db alter sets shorter ones)");
    change.own = influxql_site_find(site, change.d);
    if (change.r.size > 0 && !change.is_autogen)
        change.policy = influxql_site_find(site, change.whole);
    if (statement->kind == INFLUXQL_CREATE_DATABASE)
        return create_database(&change);
    if (statement->kind == INFLUXQL_DROP_DATABASE)
        return drop_database(&change);
    return change_policy(&change);
}
