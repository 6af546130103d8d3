#include "node/site/config/config_ledger.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/gateway_flows.h"

/* A flow has more entries than this only while that many processes report it. */
enum { PROCESSES_KEPT = 8 };
/* A fault may alternate between a few causes, which the operator acknowledges one by one. */
enum { CAUSES_KEPT = 8 };
enum { WEEK_S = 7 * 86400 };

json_t *config_ledger_new(void)
{
    return json_pack("{s:i, s:{}, s:{}}", "version", LEDGER_VERSION, "losses", "acknowledged");
}

static bool has_only_objects(json_t *entries, const char *member)
{
    bool is_valid = json_is_object(entries) && json_object_size(entries) <= LEDGER_ENTRIES_MAX;

    for (void *at = json_object_iter(entries); at != NULL;
         at = json_object_iter_next(entries, at)) {
        const json_t *entry = json_object_iter_value(at);

        is_valid &= json_is_object(member != NULL ? json_object_get(entry, member) : entry);
    }
    return is_valid;
}

enum err config_ledger_get(struct slice bytes, json_t **ret_ledger)
{
    json_t *ledger = json_loadb(bytes.data, bytes.size, 0, NULL);
    int64_t version = problem_integer(ledger, "version");

    if (version == LEDGER_VERSION && has_only_objects(json_object_get(ledger, "losses"), "seen") &&
        has_only_objects(json_object_get(ledger, "acknowledged"), NULL)) {
        *ret_ledger = ledger;
        return ERR_OK;
    }
    json_decref(ledger);
    if (version > LEDGER_VERSION)
        return err_set(ERR_VERSION, "a later release has stored the site's losses; upgrade");
    return err_set(ERR_CORRUPT, "the site's record of losses is malformed");
}

/* ---- Causes -------------------------------------------------------------------------------- */

struct cause {
    char key[sizeof "12345678"];
};

static bool is_unreachable(const json_t *finding)
{
    return text_starts_with(problem_string(finding, "cause"), GATEWAY_FLOWS_UNREACHABLE);
}

/* The size of the detail with which a text begins, or 0. The word after a number changes with it,
 * as in "1 row" or "2 min". */
static size_t detail_size(const char *text)
{
    size_t size = strcspn(text, " ");

    if (*text == '"' || *text == '(') {
        const char *end = strchr(text + 1, *text == '(' ? ')' : '"');

        return end != NULL ? (size_t)(end + 1 - text) : strlen(text);
    }
    if (strcspn(text, "0123456789") >= size)
        return 0;
    if (isdigit((unsigned char)text[size - 1]) && text[size] == ' ')
        size += 1 + strspn(text + size + 1, "abcdefghijklmnopqrstuvwxyz");
    return size;
}

static struct cause hash_cause(const char *text)
{
    uint32_t hash = 0;
    struct cause cause;

    for (text += strspn(text, " "); *text != '\0'; text += strspn(text, " ")) {
        size_t size = detail_size(text);

        if (size == 0) {
            size = strcspn(text, " \"(");
            hash = hash * 31 + (uint32_t)key_hash(text, size);
        }
        text += size;
    }
    (void)snprintf(cause.key, sizeof cause.key, "%08" PRIx32, hash);
    return cause;
}

static struct cause cause_of(const json_t *finding)
{
    if (!problem_is_of_flow(finding)) /* Its ID already tells its causes apart. */
        return hash_cause("");
    return hash_cause(is_unreachable(finding) ? GATEWAY_FLOWS_UNREACHABLE
                                              : problem_string(finding, "cause"));
}

static bool covers_cause(const json_t *acknowledgment, struct cause cause)
{
    const json_t *causes = json_object_get(acknowledgment, "causes");

    return acknowledgment != NULL && (causes == NULL || json_object_get(causes, cause.key) != NULL);
}

static bool covers(const json_t *acknowledgment, const json_t *finding)
{
    return acknowledgment != NULL && covers_cause(acknowledgment, cause_of(finding)) &&
           problem_integer(finding, "count") <= problem_integer(acknowledgment, "count");
}

static bool is_gap_of_acknowledged(const json_t *ledger, const json_t *loss)
{
    char id[PROBLEM_ID_DIGITS + 1];

    if (strcmp(problem_string(loss, "part"), GATEWAY_FLOWS_OUTAGE) != 0)
        return false;
    problem_id_of_whole(loss, PROBLEM_FLOW_STOPPED, id);
    return covers_cause(json_object_get(json_object_get(ledger, "acknowledged"), id),
                        hash_cause(GATEWAY_FLOWS_UNREACHABLE));
}

/* ---- Updates ------------------------------------------------------------------------------- */

static bool is_counter(const json_t *finding)
{
    return json_is_string(json_object_get(finding, "process"));
}

/* The highest count among the findings with this ID and, unless it is NULL, of this process.
 * Several nodes may report one problem. 0: there is none. */
static int64_t reported(const json_t *findings, const char *id, const char *process)
{
    int64_t count = 0;

    for (size_t at = 0; at < json_array_size(findings); at++) {
        const json_t *finding = json_array_get(findings, at);

        if (strcmp(problem_string(finding, "id"), id) == 0 &&
            (process == NULL || strcmp(problem_string(finding, "process"), process) == 0) &&
            problem_integer(finding, "count") > count)
            count = problem_integer(finding, "count");
    }
    return count;
}

/* Drop the oldest process that has ended. */
static void forget_process(json_t *seen, const json_t *findings, const char *id)
{
    for (void *at = json_object_iter(seen); at != NULL; at = json_object_iter_next(seen, at)) {
        const char *process = json_object_iter_key(at);

        if (strcmp(process, "0") != 0 && reported(findings, id, process) == 0) {
            (void)json_object_del(seen, process);
            return;
        }
    }
}

static json_t *copy_loss(const json_t *from)
{
    json_t *copy = json_deep_copy(from);

    (void)json_object_del(copy, "seen");
    (void)json_object_del(copy, "last_s");
    return copy;
}

static void add_loss(json_t *ledger, const json_t *findings, const json_t *finding, int64_t now_s)
{
    json_t *losses = json_object_get(ledger, "losses");
    const char *id = problem_string(finding, "id"), *process = problem_string(finding, "process");
    const json_t *old = json_object_get(losses, id);
    json_t *seen = json_object_get(old, "seen"), *entry;
    int64_t total = problem_integer(finding, "count"), before = problem_integer(seen, process);
    int64_t count = problem_integer(old, "count"), age_s = problem_integer(finding, "age_s");

    /* The report of a former meta leader can be older than the ledger. Only a counter that
     * outlives its process can begin again, as it does when an uplink is created anew. */
    if (total <= 0 || total == before || before < 0 ||
        (total < before && strcmp(process, "0") != 0))
        return;
    if (total < reported(findings, id, process) ||
        (old == NULL && json_object_size(losses) >= LEDGER_ENTRIES_MAX))
        return;
    seen = old != NULL ? json_incref(seen) : json_object();
    if (before == 0 && json_object_size(seen) >= PROCESSES_KEPT)
        forget_process(seen, findings, id);
    problem_set(seen, process, total);
    entry = json_deep_copy(finding);
    (void)json_object_del(entry, "process");
    (void)json_object_del(entry, "age_s");
    if (count > 0)
        problem_set(entry, "since_unix_s", problem_integer(old, "since_unix_s"));
    if (!is_gap_of_acknowledged(ledger, finding) &&
        __builtin_add_overflow(count, total > before ? total - before : total, &count))
        count = INT64_MAX;
    problem_set(entry, "count", count);
    problem_set(entry, "last_s", age_s >= 0 && now_s > age_s ? now_s - age_s : 0);
    if (json_object_set_new(entry, "seen", seen) == 0)
        (void)json_object_set(losses, id, entry);
    json_decref(entry);
}

/* How long ago the time in a member was. One that is unknown or in the future becomes now. */
static int64_t age_of(json_t *entry, const char *member, int64_t now_s)
{
    if (problem_integer(entry, member) <= 0 || problem_integer(entry, member) > now_s)
        problem_set(entry, member, now_s);
    return now_s - problem_integer(entry, member);
}

/* An entry outlives its acknowledgment while the counter is reported, or that would count as new. A
 * counter of the site is also missing for a while after each restart, so it gets another week. */
static void expire_losses(json_t *losses, const json_t *findings, int64_t now_s)
{
    const char *id;
    json_t *entry;
    void *next;

    json_object_foreach_safe(losses, next, id, entry)
    {
        int64_t age_s = age_of(entry, "last_s", now_s);

        if (age_s > WEEK_S && reported(findings, id, NULL) > 0)
            problem_set(entry, "last_s", now_s);
        else if (age_s > 2 * (int64_t)WEEK_S && problem_integer(entry, "count") == 0)
            (void)json_object_del(losses, id);
    }
}

/* A finding with this ID whose cause an acknowledgment covers, or NULL. */
static const json_t *find_covered(const json_t *findings, const char *id,
                                  const json_t *acknowledgment)
{
    for (size_t at = 0; at < json_array_size(findings); at++) {
        const json_t *finding = json_array_get(findings, at);

        if (strcmp(problem_string(finding, "id"), id) == 0 &&
            covers_cause(acknowledgment, cause_of(finding)))
            return finding;
    }
    return NULL;
}

static void expire_acknowledgments(json_t *acknowledged, const json_t *findings, int64_t now_s)
{
    const char *id;
    json_t *entry;
    void *next;

    json_object_foreach_safe(acknowledged, next, id, entry)
    {
        const json_t *finding = find_covered(findings, id, entry);

        /* Any other text may still change with the upgrade of its gateway. */
        if (is_unreachable(finding) && json_object_get(entry, "causes") == NULL)
            (void)json_object_set_new(entry, "causes",
                                      json_pack("{s:b}", cause_of(finding).key, true));
        if (finding != NULL)
            (void)json_object_del(entry, "absent_s");
        else if (age_of(entry, "absent_s", now_s) >= LEDGER_ABSENT_S)
            (void)json_object_del(acknowledged, id);
    }
}

void config_ledger_update(json_t *ledger, const json_t *findings, int64_t now_s)
{
    json_t *losses = json_object_get(ledger, "losses");

    for (size_t at = 0; at < json_array_size(findings); at++) {
        if (is_counter(json_array_get(findings, at)))
            add_loss(ledger, findings, json_array_get(findings, at), now_s);
    }
    if (now_s <= 0)
        return;
    expire_losses(losses, findings, now_s);
    expire_acknowledgments(json_object_get(ledger, "acknowledged"), findings, now_s);
}

/* The causes of an earlier acknowledgment, and those that are reported now. NULL: no memory. */
static json_t *list_causes(const json_t *earlier, const json_t *findings, const char *id)
{
    const json_t *kept = json_object_get(earlier, "causes");
    json_t *causes = json_is_object(kept) && json_object_size(kept) < CAUSES_KEPT
                         ? json_deep_copy(kept)
                         : json_object();

    for (size_t at = 0; at < json_array_size(findings); at++) {
        const json_t *finding = json_array_get(findings, at);

        if (strcmp(problem_string(finding, "id"), id) == 0)
            (void)json_object_set_new(causes, cause_of(finding).key, json_true());
    }
    return causes;
}

enum err config_ledger_acknowledge(json_t *ledger, const json_t *findings, const char *id,
                                   bool undo)
{
    json_t *loss = json_object_get(json_object_get(ledger, "losses"), id);
    json_t *acknowledged = json_object_get(ledger, "acknowledged");
    int64_t count = reported(findings, id, NULL);
    json_t *entry;

    if (undo) {
        (void)json_object_del(acknowledged, id);
        return ERR_OK;
    }
    if (loss != NULL) {
        problem_set(loss, "count", 0);
        return ERR_OK;
    }
    if (count == 0)
        return err_set(ERR_NOT_FOUND, "the meta leader knows no problem with this ID");
    if (json_object_get(acknowledged, id) == NULL &&
        json_object_size(acknowledged) >= LEDGER_ENTRIES_MAX)
        return err_set(ERR_LIMIT, "%d problems are already acknowledged; solve some of them",
                       LEDGER_ENTRIES_MAX);
    entry = json_pack("{s:I, s:o}", "count", (json_int_t)count, "causes",
                      list_causes(json_object_get(acknowledged, id), findings, id));
    return json_object_set_new(acknowledged, id, entry) == 0
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "no memory for an acknowledgment");
}

bool config_ledger_is_urgent(const json_t *ledger, const json_t *saved)
{
    const json_t *saved_losses = json_object_get(saved, "losses");
    const char *id;
    json_t *entry;

    json_object_foreach(json_object_get(ledger, "losses"), id, entry)
    {
        int64_t count = problem_integer(entry, "count");

        if (count > 0 &&
            (count - 1) / 2 >= problem_integer(json_object_get(saved_losses, id), "count"))
            return true;
    }
    return false;
}

/* ---- The list ------------------------------------------------------------------------------ */

json_t *config_ledger_list(const json_t *ledger, const json_t *findings)
{
    const json_t *acknowledged = json_object_get(ledger, "acknowledged");
    json_t *losses = json_object_get(ledger, "losses"), *list = json_array(), *entry;
    bool failed = list == NULL;
    const char *id;

    json_object_foreach(losses, id, entry)
    {
        if (problem_integer(entry, "count") > 0)
            failed |= json_array_append_new(list, copy_loss(entry)) != 0;
    }
    /* Several gateways may report one problem, and an acknowledged cause must not hide another. */
    for (int pass = 0; pass < 2; pass++) {
        for (size_t at = 0; at < json_array_size(findings); at++) {
            const json_t *finding = json_array_get(findings, at);

            id = problem_string(finding, "id");
            if (json_object_get(losses, id) != NULL || problem_find(list, id) != NULL ||
                covers(json_object_get(acknowledged, id), finding) != (pass == 1))
                continue;
            entry = json_deep_copy(finding);
            (void)json_object_set_new(entry, "acknowledged", json_boolean(pass == 1));
            failed |= json_array_append_new(list, entry) != 0;
        }
    }
    problem_sort(list);
    if (!failed)
        return list;
    json_decref(list);
    return NULL;
}
