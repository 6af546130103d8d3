#include "node/query/metric_names/metric_finder.h"

#include <stdio.h>

#include "node/query/metric_names/metric_name.h"
#include "storage/codec/column_string.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"

enum { LISTED_CHECKS_MAX = 128 }; /* This bounds the time spent on each field. */

static enum err end_step(enum job_next how, enum job_next *next)
{
    *next = how;
    return ERR_END;
}

void metric_finder_fini(struct metric_finder *finder, struct job_env *env)
{
    job_request_clear(env, &finder->request);
    metric_list_fini(&finder->list, env);
    metric_lookup_fini(&finder->own_lookup, &env->memory);
}

/* ---- Fields -------------------------------------------------------------------------------- */

static enum err start_lookup(struct metric_finder *finder, struct job_env *env, bool fresh,
                             enum job_next *next)
{
    metric_list_fini(&finder->list, env);
    metric_lookup_begin(finder->lookup, env, finder->requested_scope, fresh);
    return end_step(JOB_LOOKUP, next);
}

/* The database "default" may be missing, because nobody has written to the site yet. Any other
 * missing database is probably a typo, and an error. */
static enum err check_database(const struct job_schema *schema, const char *name)
{
    bool found = strcmp(name, "default") == 0;

    for (uint32_t i = 0; i < schema->database_count && !found; i++)
        found = strcmp(schema->databases[i].info.name.data, name) == 0;
    return found ? ERR_OK : err_set(ERR_NOT_FOUND, "database not found: %s", name);
}

/* Put the storage name of the policy that is read into the finder's own scope. */
static enum err find_policy(struct metric_finder *finder, const struct job_schema *schema)
{
    const struct metric_scope *requested_scope = finder->requested_scope;
    struct policy_list list = job_schema_policies(schema->databases, schema->database_count);
    struct slice database = {requested_scope->database, strlen(requested_scope->database)};
    struct slice policy = {requested_scope->policy, strlen(requested_scope->policy)};
    struct policy_storage storage;
    enum err err = ERR_OK;

    if (!policy_find(list, database, policy, &storage))
        err =
            policy_means_default(list, database, policy)
                ? policy_resolve(list, database, &storage)
                : err_set(ERR_NOT_FOUND, "retention policy not found: %s", requested_scope->policy);
    if (err != ERR_OK)
        return err;
    finder->scope = *requested_scope;
    memcpy(finder->scope.database, storage.text, storage.size + 1);
    return ERR_OK;
}

static enum err use_own_lookup(struct metric_finder *finder, struct job_memory *memory)
{
    enum err err = ERR_OK;

    metric_lookup_fini(&finder->own_lookup,
                       memory); /* An earlier attempt may have lacked memory. */
    for (uint32_t i = 0; i < finder->selector_count && err == ERR_OK; i++)
        err = metric_lookup_add(&finder->own_lookup, memory, finder->requested_scope,
                                &finder->selectors[i]);
    if (err == ERR_OK)
        finder->lookup = &finder->own_lookup;
    return err;
}

/* Whether a selector without fields lacks them because of its name. A client needs a permission of
 * its own for a database that only looks like a policy, and no request has checked that. */
static bool is_unknown(const struct metric_finder *finder, const struct job_env *env)
{
    const char *storage = finder->scope.database;
    uint32_t deciding = 0;

    for (uint32_t i = 0; i < finder->selectors->count; i++)
        deciding += metric_list_decides(&finder->selectors->matchers[i]);
    for (uint32_t i = 0; env->client != NULL && i < env->schema->database_count; i++) {
        const struct job_database *database = &env->schema->databases[i];

        if (slice_is(database->info.name, storage) && !database->is_policy &&
            strcmp(storage, finder->requested_scope->database) != 0 &&
            !access_allows(env->client, ACCESS_READER | ACCESS_ADMIN, database->info.name))
            return false;
    }
    return deciding == 1;
}

static enum err find_fields(struct metric_finder *finder, struct job_env *env, enum job_next *next)
{
    bool is_named = finder->selector_count == 1 && selector_name(finder->selectors)[0] != '\0';
    bool is_fresh = finder->lookup->is_fresh;
    enum err err;

    if (!finder->lookup->has_started || (!is_named && !is_fresh))
        return start_lookup(finder, env, !is_named, next);
    err = find_policy(finder, env->schema);
    if (err != ERR_OK)
        return is_fresh ? err : start_lookup(finder, env, true, next);
    err = metric_list_fill(&finder->list, env, &finder->scope, finder->selectors,
                           finder->selector_count);
    if (err != ERR_END)
        return err == ERR_OK ? end_step(JOB_MORE, next) : err;
    if (finder->list.count == 0 && !is_fresh)
        return start_lookup(finder, env, true, next);
    finder->listed = true;
    finder->is_unknown = finder->list.count == 0 && is_named && is_unknown(finder, env);
    return check_database(env->schema, finder->scope.database);
}

/* A selector without a name, such as {job="a"}, can match every field of the database. If there are
 * many, first query the indexes for the tables that have such a tag, and drop the other fields.
 * This is only an optimization, so a failed query is ignored. */
static enum err narrow(struct metric_finder *finder, struct job_env *env, enum job_next *next)
{
    const struct selector *selector = &finder->selectors[finder->narrowed];
    enum err err = ERR_OK;

    if (!finder->is_requesting && finder->list.count > METRIC_BATCH_MAX &&
        metric_list_tables_query(&finder->scope, selector, &finder->request.query)) {
        finder->is_requesting = true;
        env->requests = &finder->request;
        env->request_count = 1;
        return end_step(JOB_REQUEST, next);
    }
    if (finder->is_requesting && finder->request.outcome.code == ERR_OK)
        err = metric_list_narrow(&finder->list, env, selector, &finder->request);
    job_request_clear(env, &finder->request);
    finder->request.outcome.code = ERR_OK;
    finder->is_requesting = false;
    finder->narrowed++;
    return err;
}

enum err metric_finder_step(struct metric_finder *finder, struct job_env *env, enum job_next *next)
{
    enum err err = finder->lookup != NULL ? ERR_OK : use_own_lookup(finder, &env->memory);

    if (err == ERR_OK && !finder->listed)
        err = find_fields(finder, env, next);
    while (err == ERR_OK && finder->narrowed < finder->selector_count)
        err = narrow(finder, env, next);
    finder->done = err == ERR_OK;
    return err;
}

/* ---- Tags ---------------------------------------------------------------------------------- */

bool metric_finder_needs_tags(const struct metric_finder *finder, const struct metric_entry *entry)
{
    for (uint32_t i = 0; entry->converts && i < entry->selector->count; i++) {
        const struct query_match *matcher = &entry->selector->matchers[i];

        if (!metric_list_decides(matcher) && strchr(matcher->name, '_') != NULL)
            return true;
    }
    for (uint32_t i = 0; entry->converts && i < finder->ambiguity.listed_count; i++) {
        struct slice label = finder->ambiguity.listed[i];

        if (slice_equal(label, slice_from_text("_")) ||
            (memmem(label.data, label.size, "__", 2) != NULL &&
             !slice_equal(label, slice_from_text(SELECTOR_NAME))))
            return true;
    }
    return false;
}

/* Return the tag that a label means. If no tag has exactly that name and several are converted to
 * it, *ret_other is a second one of them. Otherwise it is empty. */
static struct slice find_tag(const struct columns *tags, struct slice label,
                             struct slice *ret_other)
{
    struct slice found = label;
    char name[RANGE_NAME_CAPACITY];

    *ret_other = (struct slice){0};
    for (uint32_t row = 0; tags->count > 0 && tags->columns->text.size > 0 && row < tags->rows;
         row++) {
        uint64_t place = tags->columns->present[row] ? tags->columns->values[row] : 0;
        struct slice tag = {(const char *)tags->columns->text.data + column_string_offset(place),
                            column_string_size(place)};
        bool is_first = found.data == label.data, wins;

        if (slice_equal(tag, label)) {
            *ret_other = (struct slice){0};
            return label;
        }
        if (!slice_equal((struct slice){name, range_labels_put_classic(name, 0, tag, false)},
                         label) ||
            slice_equal(tag, found))
            continue;
        wins = is_first || slice_compare(tag, found) < 0;
        if (!is_first)
            *ret_other = wins ? found : tag;
        if (wins)
            found = tag;
    }
    return found;
}

struct slice metric_finder_tag(const struct columns *tags, const char *label)
{
    return find_tag(tags, slice_from_text(label), &(struct slice){0});
}

static enum err check_label(const struct metric_entry *entry, const struct columns *tags,
                            struct slice label)
{
    struct slice other, tag = find_tag(tags, label, &other);

    if (other.size == 0)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "several tags have one converted name, so use their own names: %s is \"%s\" and "
                   "\"%s\" of \"%s\"",
                   quote(label).text, quote(tag).text, quote(other).text,
                   quote(slice_from_text(entry->table)).text);
}

enum err metric_finder_check_tags(const struct metric_finder *finder,
                                  const struct metric_entry *entry, const struct columns *tags)
{
    const struct metric_ambiguity *ambiguity = &finder->ambiguity;
    enum err err = ERR_OK;

    if (tags->rows < 2)
        return ERR_OK;
    for (uint32_t i = 0; err == ERR_OK && i < entry->selector->count; i++)
        err = check_label(entry, tags, slice_from_text(entry->selector->matchers[i].name));
    for (uint32_t i = 0; err == ERR_OK && i < ambiguity->listed_count && i < LISTED_CHECKS_MAX; i++)
        err = check_label(entry, tags, ambiguity->listed[i]);
    return err;
}
