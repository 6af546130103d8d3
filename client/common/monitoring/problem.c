#include "client/common/monitoring/problem.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/types.h"
#include "storage/text/quoted_text.h"

enum { TEXT_SIZE = 768, SUBJECT_SIZE = 320 };

static const char *const kind_names[PROBLEM_KINDS] = {
    [PROBLEM_NODE_DOWN] = "node_down",
    [PROBLEM_NO_LEADER] = "no_leader",
    [PROBLEM_WRITES_STOPPED] = "writes_stopped",
    [PROBLEM_NOT_READY] = "not_ready",
    [PROBLEM_DISK] = "disk",
    [PROBLEM_CLOCK] = "clock",
    [PROBLEM_CERTIFICATE] = "certificate",
    [PROBLEM_SETTINGS] = "settings",
    [PROBLEM_LIMIT] = "limit",
    [PROBLEM_CORRUPT_FILE] = "corrupt_file",
    [PROBLEM_RECOVERY] = "recovery",
    [PROBLEM_FLOW_STOPPED] = "flow_stopped",
    [PROBLEM_FLOW_LOSS] = "flow_loss",
    [PROBLEM_FLOW_WARNING] = "flow_warning",
    [PROBLEM_BACKUP] = "backup",
    [PROBLEM_TOKEN] = "token",
    [PROBLEM_SITE_SILENT] = "site_silent",
    [PROBLEM_LINK] = "link",
    [PROBLEM_STALLS] = "stalls",
    [PROBLEM_METADATA] = "metadata",
};

json_t *problem_text(const char *text)
{
    struct bytes quoted = {0};
    json_t *json = json_string(text);

    if (json != NULL)
        return json;
    quoted_text_json(&quoted, slice_from_text(text));
    json = json_loadb((const char *)quoted.data, quoted.size, JSON_DECODE_ANY, NULL);
    bytes_fini(&quoted);
    return json;
}

/* A device chooses some of these texts, and must not be able to forge a line of the status. */
static json_t *line_json(const char *text)
{
    char line[TEXT_SIZE];

    (void)snprintf(line, sizeof line, "%s", text != NULL ? text : "");
    for (char *at = line; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == '\x7f')
            *at = ' ';
    }
    return problem_text(line);
}

static uint32_t hash_identity(const struct problem *problem, const char *subject)
{
    const char *const texts[] = {kind_names[problem->kind], subject, problem->part,
                                 problem->database, problem->key};
    uint32_t hash = 0;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        const char *text = texts[i] != NULL ? texts[i] : "";

        hash = hash * 31 + (uint32_t)key_hash(text, strlen(text));
    }
    return hash;
}

json_t *problem_add(json_t *list, struct problem problem, const char *format, ...)
{
    char id[PROBLEM_ID_DIGITS + 1], subject[SUBJECT_SIZE], cause[TEXT_SIZE];
    const char *what = problem.subject != NULL ? problem.subject : "";
    va_list arguments;
    json_t *json;

    CHECK(problem.kind < PROBLEM_KINDS);
    CHECK(problem.remedy != NULL);
    va_start(arguments, format);
    (void)vsnprintf(cause, sizeof cause, format, arguments);
    va_end(arguments);
    if (problem.server == 0)
        (void)snprintf(subject, sizeof subject, "%s", what);
    else
        (void)snprintf(subject, sizeof subject, "node %" PRId64 "%s%s", problem.server,
                       what[0] != '\0' ? " " : "", what);
    (void)snprintf(id, sizeof id, "%08" PRIx32, hash_identity(&problem, subject));
    json = json_pack(
        "{s:s, s:s, s:s, s:o, s:o, s:o, s:I, s:i, s:I, s:o, s:o, s:b, s:b}", "id", id, "kind",
        kind_names[problem.kind], "severity", problem.is_critical ? "critical" : "warning",
        "subject", line_json(subject), "part", line_json(problem.part), "database",
        line_json(problem.database), "server", (json_int_t)problem.server, "since_unix_s", 0,
        "count", (json_int_t)(problem.count > 0 ? problem.count : 1), "cause", line_json(cause),
        "remedy", line_json(problem.remedy), "acknowledged", false, "private", problem.is_private);
    return json_array_append_new(list, json) == 0 ? json : NULL;
}

void problem_id_of_whole(const json_t *problem, enum problem_kind kind,
                         char ret_id[PROBLEM_ID_DIGITS + 1])
{
    struct problem whole = {.kind = kind, .database = problem_string(problem, "database")};

    CHECK(kind < PROBLEM_KINDS);
    (void)snprintf(ret_id, PROBLEM_ID_DIGITS + 1, "%08" PRIx32,
                   hash_identity(&whole, problem_string(problem, "subject")));
}

json_t *problem_find(const json_t *list, const char *id)
{
    for (size_t at = 0; at < json_array_size(list); at++) {
        if (strcmp(problem_string(json_array_get(list, at), "id"), id) == 0)
            return json_array_get(list, at);
    }
    return NULL;
}

bool problem_is(const json_t *problem, enum problem_kind kind)
{
    CHECK(kind < PROBLEM_KINDS);
    return strcmp(problem_string(problem, "kind"), kind_names[kind]) == 0;
}

bool problem_is_of_flow(const json_t *problem)
{
    return text_starts_with(problem_string(problem, "kind"), "flow_");
}

/* A severity that a later release adds must not pass for success. */
bool problem_fails(const json_t *problem)
{
    return strcmp(problem_string(problem, "severity"), "warning") != 0 &&
           !problem_flag(problem, "acknowledged");
}

void problem_strip(json_t *finding)
{
    static const char *const members[] = {"private", "grace_s", "process", "age_s", "held", "host"};

    for (size_t i = 0; i < sizeof members / sizeof *members; i++)
        (void)json_object_del(finding, members[i]);
}

static int rank_of(const json_t *problem)
{
    return problem_flag(problem, "acknowledged") ? 2 : !problem_fails(problem);
}

static bool goes_before(const json_t *a, const json_t *b)
{
    if (rank_of(a) != rank_of(b))
        return rank_of(a) < rank_of(b);
    return problem_integer(a, "since_unix_s") < problem_integer(b, "since_unix_s");
}

/* An insertion sort keeps equal ones in their order, and jansson has no sort of its own. */
void problem_sort(json_t *list)
{
    for (size_t next = 1; next < json_array_size(list); next++) {
        json_t *problem = json_incref(json_array_get(list, next));
        size_t at = next;

        for (; at > 0 && goes_before(problem, json_array_get(list, at - 1)); at--)
            (void)json_array_set(list, at, json_array_get(list, at - 1));
        (void)json_array_set_new(list, at, problem);
    }
}
