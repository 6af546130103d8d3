#include "node/site/config/config_editor.h"

#include <inttypes.h>
#include <stdio.h>

#include "node/rules/evaluate/alarm_document.h"
#include "node/site/config/config_dashboard.h"
#include "node/worker/gate.h"
#include "storage/base/audit_key.h"
#include "storage/text/quote.h"

/* A client, and what it needs for each database of a document. */
struct user {
    const struct worker *worker;
    struct access_key key;
    unsigned role;
};

static struct user user_of(const struct worker *worker, struct slice client, unsigned role)
{
    struct user user = {.worker = worker, .key.kind = ACCESS_CERTIFICATE, .role = role};

    (void)snprintf(user.key.name, sizeof user.key.name, "%.*s", (int)client.size, client.data);
    return user;
}

bool config_editor_is(const struct worker *worker, struct slice client)
{
    const struct access_client *found = access_by_name(&worker->access, client);

    return found != NULL && (found->roles & ACCESS_EDITOR) != 0;
}

/* ---- Databases ----------------------------------------------------------------------------- */

static enum err check_database(const struct user *user, struct slice database)
{
    /* An alarm is evaluated without a client. The alias of the audit trail may be hidden or unused
     * now, and lead to the trail later. */
    if (database.size > 0 && !audit_key_is_within(database, AUDIT_KEY_ALIAS) &&
        gate_allows(user->worker, &user->key, user->role, database))
        return ERR_OK;
    return err_set(ERR_DENIED, "client %s has no permission for database \"%s\"", user->key.name,
                   quote(database).text);
}

/* A database "d/r" serves as policy r of d, but has its own permissions unless it was created as a
 * policy. So the storage name is checked too. Such a database cannot be the default policy. */
static enum err check_policy(void *ctx, struct slice database, struct slice policy)
{
    const struct user *user = ctx;
    struct policy_list list = schema_map_policies(&user->worker->schema);
    struct policy_storage storage;
    enum err err = check_database(user, database);

    if (err != ERR_OK || policy.size == 0)
        return err;
    if (!policy_find(list, database, policy, &storage) && !policy_join(database, policy, &storage))
        return err_set(ERR_INVALID, "the name of the retention policy is too long");
    return check_database(user, policy_storage_name(&storage));
}

/* ---- Documents ----------------------------------------------------------------------------- */

/* An alarm on these tables would read what it writes, and could add series at each evaluation. */
static bool is_state_of_alerts(struct slice table)
{
    return slice_is(table, "ALERTS") || slice_is(table, "ALERTS_FOR_STATE") ||
           slice_is(table, "ALERTS_CHECKPOINT");
}

/* A stored alarm may have labels and other additions of an admin, but a new one may not. Labels
 * choose the receivers of an alert. */
static enum err check_alarm(struct user *user, const char *name, struct slice body, bool is_new)
{
    struct alarm_document alarm;
    enum err err = alarm_document_read(name, body, &alarm);

    if (err != ERR_OK)
        return err;
    if (is_new && alarm.is_customized)
        err = err_set(ERR_DENIED, "an editor can store an alarm only as the web UI writes it");
    else if (is_new && is_state_of_alerts(alarm.alarm.table))
        err = err_set(ERR_DENIED, "only an admin can set an alarm on the state of alerts");
    else
        err = check_policy(user, alarm.database, alarm.alarm.policy);
    alarm_document_fini(&alarm);
    return err;
}

static enum err check_dashboard(struct user *user, const char *name, struct slice body, bool is_new)
{
    (void)is_new;
    return config_dashboard_each_database(name, body, check_policy, user);
}

static bool is_dashboard(struct slice name)
{
    return slice_starts_with(name, DASHBOARD_PREFIX);
}

/* ---- Budgets ------------------------------------------------------------------------------- */

struct usage {
    uint64_t count, size;
};

struct kind {
    const char *plural;
    bool (*has_name)(struct slice name);
    struct usage budget;
    enum err (*check)(struct user *user, const char *name, struct slice body, bool is_new);
};

static const struct kind dashboards = {
    "dashboards", is_dashboard, {DASHBOARDS_COUNT_MAX, DASHBOARDS_SIZE_MAX}, check_dashboard};
static const struct kind alarms = {"alarms",
                                   alarm_document_is_name,
                                   {ALARM_DOCUMENTS_COUNT_MAX, ALARM_DOCUMENTS_SIZE_MAX},
                                   check_alarm};

static void add(struct usage *usage, size_t size)
{
    usage->count++;
    usage->size += size;
}

static bool fits(struct usage usage, struct usage budget, unsigned quarters)
{
    return usage.count <= budget.count * quarters / 4 && usage.size <= budget.size * quarters / 4;
}

static enum err check_space(struct user *user, const struct documents *stored,
                            const struct kind *kind, const struct document_edit *edit)
{
    const struct access_client *client = access_find(&user->worker->access, &user->key);
    struct usage all = {1, edit->body.size}, of_kind = all, own = all;

    for (uint32_t i = 0; i < stored->count; i++) {
        const struct document *at = &stored->items[i];

        if (slice_is(edit->name, at->name) || text_starts_with(at->name, DOCUMENT_SITE))
            continue;
        add(&all, at->body->size);
        if (!kind->has_name(slice_from_text(at->name)))
            continue;
        add(&of_kind, at->body->size);
        if (client->databases.size > 0 &&
            kind->check(user, at->name, document_body(at), false) == ERR_OK)
            add(&own, at->body->size);
    }
    if (!fits(own, kind->budget, 1))
        return err_set(ERR_LIMIT,
                       "an editor can have %" PRIu64 " %s of %" PRIu64
                       " KiB in all for its databases; delete one, or let an admin store it",
                       kind->budget.count / 4, kind->plural, kind->budget.size / 4 >> 10);
    if (!fits(of_kind, kind->budget, 3) ||
        !fits(all, (struct usage){DOCUMENTS_COUNT_MAX, DOCUMENTS_SIZE_MAX}, 3))
        return err_set(ERR_LIMIT,
                       "the remaining space for %s is reserved for admins; delete one, or let an "
                       "admin store it",
                       kind->plural);
    return ERR_OK;
}

/* ---- The rate ------------------------------------------------------------------------------ */

static size_t bucket_of(struct slice client)
{
    return (size_t)(key_hash(client.data, client.size) % CONFIG_EDITOR_BUCKETS);
}

static enum err check_rate(const struct config_editors *editors, const struct worker *worker,
                           struct slice client)
{
    uint64_t rested_ms = editors->rested_ms[bucket_of(client)];
    uint64_t period_ms = worker_options(worker)->limits.query_time_ms;
    uint64_t limit_ms = worker_now_ms() + (CONFIG_EDITOR_BURST - 1) * period_ms;

    if (rested_ms <= limit_ms)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "this editor has changed %d alarms in a short time; retry in %" PRIu64 " s",
                   CONFIG_EDITOR_BURST, (rested_ms - limit_ms + 999) / 1000);
}

uint64_t *config_editor_bucket(struct config_editors *editors, struct slice client,
                               const struct config_request *change)
{
    if (change->flags != 0 || !alarm_document_is_name(change->edits[0].edit.name))
        return NULL;
    return &editors->rested_ms[bucket_of(client)];
}

void config_editor_charge(uint64_t *bucket, const struct worker *worker)
{
    uint64_t now_ms = worker_now_ms();

    *bucket = (*bucket > now_ms ? *bucket : now_ms) + worker_options(worker)->limits.query_time_ms;
}

/* ---- A change ------------------------------------------------------------------------------ */

/* The errors of a stored text would reveal parts of it. */
static enum err check_stored(struct user *user, const struct kind *kind, const struct document *old)
{
    enum err err = kind->check(user, old->name, document_body(old), false);

    if (err == ERR_OK || err == ERR_NO_MEMORY)
        return err;
    return err_set(ERR_DENIED,
                   "%s is not among the %s of the databases of client %s; use another name, or let "
                   "an admin change it",
                   old->name, kind->plural, user->key.name);
}

enum err config_editor_check(const struct config_editors *editors, const struct worker *worker,
                             const struct documents *stored, struct slice client,
                             const struct config_request *change)
{
    struct user user = user_of(worker, client, ACCESS_EDITOR);
    char name[DOCUMENT_NAME_MAX + 1];
    const struct document_edit *edit;
    const struct document *old;
    const struct kind *kind;
    enum err err;

    CHECK(config_editor_is(worker, client));
    if (change->count != 1 || (change->flags & ~(unsigned)CONFIG_DRY_RUN) != 0)
        return err_set(ERR_DENIED, "an editor changes one document at a time, and can neither "
                                   "force nor undo a change");
    edit = &change->edits[0].edit;
    (void)snprintf(name, sizeof name, "%.*s", (int)edit->name.size, edit->name.data);
    kind = is_dashboard(edit->name) ? &dashboards : &alarms;
    if (!kind->has_name(edit->name))
        return err_set(ERR_DENIED, "an editor can change only dashboards and alarms");
    old = documents_find(stored, edit->name);
    err = old != NULL ? check_stored(&user, kind, old) : ERR_OK;
    if (err == ERR_OK && !edit->drop)
        err = kind->check(&user, name, edit->body, true);
    if (err == ERR_OK && !edit->drop && (old == NULL || edit->body.size > old->body->size))
        err = check_space(&user, stored, kind, edit);
    return err == ERR_OK && kind == &alarms ? check_rate(editors, worker, client) : err;
}
