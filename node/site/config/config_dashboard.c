#include "node/site/config/config_dashboard.h"

#include <jansson.h>
#include <string.h>

#include "node/query/influxql/parse/influxql_statement.h"
#include "node/query/influxql/plan/influxql_from.h"
#include "storage/text/quote.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_"
#define DIGITS  "0123456789"

enum {
    TITLE_MAX = 400,
    UNIT_MAX = 40,
    VARIABLE_MAX = 32,
    PANEL_QUERY_MAX = 8192,
    DURATION_DIGITS = 4
};

/* A member of an object. A list of them ends with a row that has no key. */
struct member {
    const char *key;
    enum { TEXT, CHOICE, DURATION, INTEGER, LIST } type;
    bool is_required;
    int least, most;     /* The bytes of a text, the value of an integer, or a list's length. */
    const char *choices; /* They are separated by a comma and a space. */
};

static const struct member dashboard_members[] = {
    {.key = "title", .type = TEXT, .most = TITLE_MAX},
    {.key = "range", .type = CHOICE, .choices = "5m, 15m, 1h, 6h, 24h, 7d, 30d, 365d, today"},
    {.key = "refresh", .type = CHOICE, .choices = "2s, 10s, 1m"},
    {.key = "variables", .type = LIST, .most = DASHBOARD_VARIABLES_MAX},
    {.key = "panels", .type = LIST, .most = DASHBOARD_PANELS_MAX},
    {.key = NULL},
};

static const struct member variable_members[] = {
    {.key = "name", .type = TEXT, .is_required = true, .least = 1, .most = VARIABLE_MAX},
    {.key = "db", .type = TEXT, .is_required = true, .least = 1, .most = NAME_SIZE_MAX},
    {.key = "tag", .type = TEXT, .is_required = true, .least = 1, .most = NAME_SIZE_MAX},
    {.key = NULL},
};

static const struct member panel_members[] = {
    {.key = "kind", .type = CHOICE, .is_required = true, .choices = "chart, value, table"},
    {.key = "db", .type = TEXT, .is_required = true, .least = 1, .most = NAME_SIZE_MAX},
    {.key = "query", .type = TEXT, .is_required = true, .least = 1, .most = PANEL_QUERY_MAX},
    {.key = "language", .type = CHOICE, .choices = "influxql, promql, instant"},
    {.key = "policy", .type = TEXT, .most = NAME_SIZE_MAX},
    {.key = "title", .type = TEXT, .most = TITLE_MAX},
    {.key = "unit", .type = TEXT, .most = UNIT_MAX},
    {.key = "width", .type = INTEGER, .least = 1, .most = 4},
    {.key = "decimals", .type = INTEGER, .most = 10},
    {.key = "stale_after", .type = DURATION},
    {.key = NULL},
};

/* ---- Members ------------------------------------------------------------------------------- */

static bool is_listed(const char *text, const char *list)
{
    while (*list != '\0') {
        size_t size = strcspn(list, ",");

        if (slice_is((struct slice){list, size}, text))
            return true;
        list += size + strspn(list + size, ", ");
    }
    return false;
}

static bool is_duration(const char *text)
{
    size_t digits = strspn(text, DIGITS);

    return digits > 0 && digits <= DURATION_DIGITS && text[0] != '0' &&
           is_listed(text + digits, "s, m, h, d");
}

static bool is_within(const struct member *member, json_int_t number)
{
    return member->least <= number && number <= member->most;
}

static enum err check_value(const struct member *member, const json_t *value)
{
    const char *text = json_string_value(value);

    switch (member->type) {
    case TEXT:
        if (text != NULL && is_within(member, (json_int_t)strlen(text)))
            return ERR_OK;
        return err_set(ERR_INVALID, "expected a string of %d to %d bytes", member->least,
                       member->most);
    case CHOICE:
        if (text != NULL && is_listed(text, member->choices))
            return ERR_OK;
        return err_set(ERR_INVALID, "expected one of %s", member->choices);
    case DURATION:
        if (text != NULL && is_duration(text))
            return ERR_OK;
        return err_set(ERR_INVALID, "expected a duration such as 90s, 5m, 2h or 7d");
    case INTEGER:
        if (json_is_integer(value) && is_within(member, json_integer_value(value)))
            return ERR_OK;
        return err_set(ERR_INVALID, "expected an integer from %d to %d", member->least,
                       member->most);
    case LIST:
        break;
    }
    if (json_is_array(value) && is_within(member, (json_int_t)json_array_size(value)))
        return ERR_OK;
    return err_set(ERR_INVALID, "expected a list of at most %d", member->most);
}

static enum err unknown_member(const char *key, const struct member *members)
{
    struct bytes known = {0};
    enum err err;

    for (const struct member *member = members; member->key != NULL; member++) {
        bytes_put_text(&known, member == members ? "" : ", ");
        bytes_put_text(&known, member->key);
    }
    err = err_set(ERR_INVALID, "unknown member \"%s\"; expected %.*s",
                  quote(slice_from_text(key)).text, (int)known.size, bytes_text(&known).data);
    bytes_fini(&known);
    return err;
}

static enum err check_object(json_t *object, const struct member *members)
{
    if (!json_is_object(object))
        return err_set(ERR_INVALID, "expected a JSON object");
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        const char *key = json_object_iter_key(at);
        const struct member *member = members;

        while (member->key != NULL && strcmp(member->key, key) != 0)
            member++;
        if (member->key == NULL)
            return unknown_member(key, members);
        if (check_value(member, json_object_iter_value(at)) != ERR_OK)
            return err_wrap(ERR_INVALID, "%s", key);
    }
    for (const struct member *member = members; member->key != NULL; member++)
        if (member->is_required && json_object_get(object, member->key) == NULL)
            return err_set(ERR_INVALID, "the member \"%s\" is missing", member->key);
    return ERR_OK;
}

static const char *text_of(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* ---- Variables and queries ----------------------------------------------------------------- */

static enum err check_variable(const json_t *variables, size_t at)
{
    json_t *variable = json_array_get(variables, at);
    const char *name = text_of(variable, "name");

    if (check_object(variable, variable_members) != ERR_OK)
        return ERR_INVALID;
    if (strspn(name, LETTERS) == 0 || name[strspn(name, LETTERS DIGITS)] != '\0' ||
        is_listed(name, "from, to, interval"))
        return err_set(ERR_INVALID, "name: expected ASCII letters, digits and '_', without a digit "
                                    "first, and other than from, to and interval");
    for (size_t i = 0; i < at; i++)
        if (strcmp(text_of(json_array_get(variables, i), "name"), name) == 0)
            return err_set(ERR_INVALID, "name: %s is also that of variable %zu", name, i + 1);
    return ERR_OK;
}

/* Make parameters of the types that the web UI binds. `variables` may be NULL. */
static enum err bind_variables(const json_t *variables, struct influxql_params **ret_params)
{
    struct bytes json = {0};
    enum err err = ERR_OK;

    bytes_put_text(&json, "{\"from\":\"2000-01-01T00:00:00Z\",\"to\":\"2000-01-02T00:00:00Z\","
                          "\"interval\":{\"duration\":\"1m\"}");
    for (size_t i = 0; i < json_array_size(variables); i++) {
        if (check_variable(variables, i) != ERR_OK) {
            err = err_wrap(ERR_INVALID, "variable %zu", i + 1);
            break;
        }
        bytes_put_text(&json, ",\"");
        bytes_put_text(&json, text_of(json_array_get(variables, i), "name"));
        bytes_put_text(&json, "\":{\"regex\":\".*\"}");
    }
    bytes_put_u8(&json, '}');
    if (err == ERR_OK)
        err = json.failed ? err_set(ERR_NO_MEMORY, "no memory for the variables")
                          : influxql_params_new(bytes_text(&json), ret_params);
    bytes_fini(&json);
    return err;
}

struct visitor {
    config_dashboard_visit visit;
    void *ctx;
    const char *database, *policy; /* Those of the variable or panel that is being checked. */
};

static enum err visit_source(void *ctx, const char *database, const char *policy, const char *table)
{
    const struct visitor *visitor = ctx;

    (void)table;
    return visitor->visit(visitor->ctx,
                          slice_from_text(database[0] != '\0' ? database : visitor->database),
                          slice_from_text(policy[0] != '\0' ? policy : visitor->policy));
}

static enum err visit_defaults(struct visitor *visitor, const json_t *object)
{
    const char *policy = text_of(object, "policy");

    visitor->database = text_of(object, "db");
    visitor->policy = policy != NULL ? policy : "";
    return visit_source(visitor, "", "", NULL);
}

static enum err check_influxql(const char *query, const struct influxql_params *params,
                               struct visitor *visitor)
{
    struct token token = token_first(slice_from_text(query));
    struct influxql_statement statement;
    uint32_t count = 0;
    enum err err;

    while ((err = influxql_statement_read(&token, params, &statement)) == ERR_OK) {
        bool reads = statement.kind != INFLUXQL_REFUSED && !influxql_statement_changes(&statement);

        err = reads ? influxql_from_each(&statement, visit_source, visitor)
                    : err_set(ERR_INVALID, "a dashboard can only read, with SHOW or a SELECT "
                                           "without INTO");
        influxql_statement_fini(&statement);
        if (err != ERR_OK)
            return err;
        count++;
    }
    if (err != ERR_END)
        return err == ERR_NO_MEMORY ? err : ERR_INVALID;
    return count == 1 ? ERR_OK : err_set(ERR_INVALID, "expected one statement for each panel");
}

static enum err check_panel(json_t *panel, const struct influxql_params *params,
                            struct visitor *visitor)
{
    const char *language = text_of(panel, "language");
    enum err err = check_object(panel, panel_members);

    if (err == ERR_OK)
        err = visit_defaults(visitor, panel);
    if (err != ERR_OK || (language != NULL && strcmp(language, "influxql") != 0))
        return err;
    err = check_influxql(text_of(panel, "query"), params, visitor);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "query");
}

/* ---- The document -------------------------------------------------------------------------- */

static enum err check_content(json_t *dashboard, struct visitor *visitor)
{
    const json_t *variables = json_object_get(dashboard, "variables");
    const json_t *panels = json_object_get(dashboard, "panels");
    struct influxql_params *params = NULL;
    enum err err = check_object(dashboard, dashboard_members);

    if (err == ERR_OK)
        err = bind_variables(variables, &params);
    for (size_t i = 0; i < json_array_size(variables) && err == ERR_OK; i++)
        err = visit_defaults(visitor, json_array_get(variables, i));
    for (size_t i = 0; i < json_array_size(panels) && err == ERR_OK; i++) {
        err = check_panel(json_array_get(panels, i), params, visitor);
        if (err != ERR_OK)
            err = err_wrap(err, "panel %zu", i + 1);
    }
    influxql_params_free(params);
    return err;
}

enum err config_dashboard_each_database(const char *name, struct slice body,
                                        config_dashboard_visit visit, void *ctx)
{
    json_error_t error;
    json_t *json;
    enum err err;

    if (body.size > DASHBOARD_SIZE_MAX)
        return err_set(ERR_TOO_LARGE, "%s: a dashboard has at most %d KiB; split it", name,
                       DASHBOARD_SIZE_MAX >> 10);
    /* Of two members with one name, a browser might use the one that was not checked. */
    json = json_loadb(body.data, body.size, JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, &error);
    if (json == NULL)
        return err_set(ERR_INVALID, "%s:%d: invalid JSON: %s", name, error.line, error.text);
    err = check_content(json, &(struct visitor){.visit = visit, .ctx = ctx});
    json_decref(json);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", name);
}

static enum err allow(void *ctx, struct slice database, struct slice policy)
{
    (void)ctx, (void)database, (void)policy;
    return ERR_OK;
}

enum err config_dashboard_check(const char *name, struct slice body)
{
    return config_dashboard_each_database(name, body, allow, NULL);
}

enum err config_dashboard_check_space(const struct documents *stored, const char *name, size_t size)
{
    uint32_t count, others = 0;
    const struct document *first = documents_with_prefix(stored, DASHBOARD_PREFIX, &count);
    size_t total = size;

    for (uint32_t i = 0; i < count; i++) {
        bool is_replaced = strcmp(first[i].name, name) == 0;

        if (is_replaced && size <= first[i].body->size)
            return ERR_OK;
        others += !is_replaced;
        total += is_replaced ? 0 : first[i].body->size;
    }
    if (others < DASHBOARDS_COUNT_MAX && total <= DASHBOARDS_SIZE_MAX)
        return ERR_OK;
    return err_set(ERR_LIMIT, "a site stores at most %d dashboards, of %d MiB in all; delete one",
                   DASHBOARDS_COUNT_MAX, DASHBOARDS_SIZE_MAX >> 20);
}
