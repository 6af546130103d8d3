#include <criterion/criterion.h>

#include "node/api/status/status_private.h"
#include "node/worker/gate.h"

#define HIDDEN     "\"" STATUS_PRIVATE_TEXT "\""
#define FOR_ADMINS "\"" STATUS_PRIVATE_ADMIN_TEXT "\""

static bool is_admin;

/* The client reads the database "own". */
bool gate_allows(const struct worker *worker, const struct access_key *key, unsigned roles,
                 struct slice database)
{
    (void)worker, (void)key;
    if (is_admin || roles == ACCESS_ADMIN)
        return is_admin;
    return database.size == 0 || slice_equal(database, slice_from_text("own"));
}

static void expect(const char *text, const char *shown)
{
    json_t *json = json_loads(text, 0, NULL), *expected = json_loads(shown, 0, NULL);

    cr_assert(status_private_hide(NULL, NULL, json));
    cr_expect(json_equal(json, expected), "%s", text);
    json_decref(json);
    json_decref(expected);
}

Test(status_private, only_admins_and_readers_of_the_database_see_texts)
{
    static const char other[] = "{\"database\":\"other\",\"name\":\"n\",\"error\":\"\",\"rows\":1,"
                                "\"more\":[{\"url\":\"u\",\"new\":\"secret\"}]}";

    expect(other, "{\"database\":\"other\",\"name\":\"n\",\"error\":\"\",\"rows\":1,"
                  "\"more\":[{\"url\":\"u\",\"new\":" HIDDEN "}]}");
    expect("[{\"database\":\"own\",\"error\":\"e\"},{\"database\":\"\",\"error\":\"e\"}]",
           "[{\"database\":\"own\",\"error\":\"e\"},{\"database\":\"\",\"error\":" FOR_ADMINS "}]");
    is_admin = true;
    expect(other, other);
}
