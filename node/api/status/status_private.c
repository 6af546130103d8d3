#include "node/api/status/status_private.h"

#include <string.h>

#include "node/worker/gate.h"

/* The public members are listed, so that a new one is private until someone decides otherwise. */
static bool is_public(const char *member)
{
    static const char *const members[] = {"database", "databases", "id",       "kind",
                                          "name",     "sender",    "severity", "state",
                                          "subject",  "target",    "url"};

    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        if (strcmp(member, members[i]) == 0)
            return true;
    }
    return false;
}

static bool hide_texts(json_t *json, const char *text)
{
    bool is_hidden = json_string_length(json) == 0 || json_string_set(json, text) == 0;
    const char *member;
    json_t *value;

    for (size_t i = 0; i < json_array_size(json); i++)
        is_hidden &= hide_texts(json_array_get(json, i), text);
    json_object_foreach(json, member, value)
    {
        is_hidden &= is_public(member) || hide_texts(value, text);
    }
    return is_hidden;
}

bool status_private_hide(const struct worker *worker, const struct access_key *key, json_t *json)
{
    const char *database = json_string_value(json_object_get(json, "database"));
    bool is_hidden = true;

    for (size_t i = 0; i < json_array_size(json); i++)
        is_hidden &= status_private_hide(worker, key, json_array_get(json, i));
    if (!json_is_object(json))
        return is_hidden;
    /* With an empty name, the access check would accept a reader of any database. */
    if (database == NULL || database[0] == '\0')
        return gate_allows(worker, key, ACCESS_ADMIN, (struct slice){"", 0}) ||
               hide_texts(json, STATUS_PRIVATE_ADMIN_TEXT);
    return gate_allows(worker, key, ACCESS_READER, slice_from_text(database)) ||
           hide_texts(json, STATUS_PRIVATE_TEXT);
}
