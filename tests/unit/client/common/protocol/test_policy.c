/*
 * Names of retention policies: what they resolve to, and how their state is encoded.
 */
#include <criterion/criterion.h>

#include "client/common/protocol/policy.h"
#include "storage/base/bytes.h"

#define TEXT(literal)                \
    {                                \
        literal, sizeof(literal) - 1 \
    }

static const struct {
    const char *name;
    struct policy_state state;
} records[] = {
    {.name = "old"},
    {.name = "old/r"},
    {"moved", {TEXT("keep"), TEXT("month"), .moved = true}},
    {.name = "moved/month"},
    {"bare", {.moved = true, .first_dropped = true}},
    {.name = "shadowed"},
    {.name = "shadowed/autogen"},
};

static struct slice text(const char *name)
{
    return (struct slice){name, strlen(name)};
}

static bool find(const struct policy_list *list, struct slice name, struct policy_state *ret_state)
{
    for (size_t i = 0; i < list->count; i++) {
        if (slice_equal(text(records[i].name), name)) {
            *ret_state = records[i].state;
            return true;
        }
    }
    return false;
}

static const struct policy_list list = {.find = find, .count = sizeof records / sizeof *records};

Test(policy, a_name_resolves_to_the_default_or_to_the_policy_that_it_names)
{
    static const char *const cases[][2] = {
        {"old", "old"},
        {"old/autogen", "old"},
        {"old/r", "old/r"},
        {"moved", "moved/month"},
        {"moved/keep", "moved"},
        {"moved/month", "moved/month"},
        {"moved/autogen", "moved/autogen"},
        {"bare/autogen", "bare/autogen"},
        {"shadowed/autogen", "shadowed/autogen"},
        {"new", "new"},
        {"/autogen", "/autogen"},
    };
    struct policy_storage storage;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(policy_resolve(list, text(cases[i][0]), &storage), ERR_OK);
        cr_assert_str_eq(storage.text, cases[i][1]);
    }
    cr_assert_eq(policy_resolve(list, text("bare"), &storage), ERR_NOT_FOUND);
}

Test(policy, only_policies_that_exist_are_found)
{
    struct policy_storage storage;

    cr_assert(policy_find(list, text("shadowed"), text("autogen"), &storage));
    cr_assert_str_eq(storage.text, "shadowed");
    cr_assert(policy_find(list, text("moved"), text("month"), &storage));
    cr_assert_str_eq(storage.text, "moved/month");
    cr_assert_not(policy_find(list, text("moved"), text("autogen"), &storage));
    cr_assert_not(policy_find(list, text("bare"), text("autogen"), &storage));
    cr_assert_not(policy_find(list, text("old"), text(""), &storage));
}

Test(policy, only_the_names_that_agents_send_stand_for_the_default)
{
    cr_assert(policy_means_default(list, text("moved"), text("")));
    cr_assert(policy_means_default(list, text("moved"), text("autogen")));
    cr_assert(policy_means_default(list, text("old"), text("default")));
    cr_assert(policy_means_default(list, text("new"), text("autogen")));
    cr_assert_not(policy_means_default(list, text("moved"), text("year")));
    cr_assert_not(policy_means_default(list, text("new"), text("year")));
    cr_assert_not(policy_means_default(list, text("bare"), text("autogen")), "it was dropped");
}

Test(policy, a_storage_name_is_no_longer_than_any_other)
{
    static char name[NAME_SIZE_MAX];
    struct policy_storage storage;

    memset(name, 'a', sizeof name);
    cr_assert(policy_join((struct slice){name, sizeof name - 2}, text("r"), &storage));
    cr_assert_eq(strlen(storage.text), NAME_SIZE_MAX);
    cr_assert_not(policy_join((struct slice){name, sizeof name - 1}, text("r"), &storage));
}

Test(policy, a_state_is_read_back_unless_it_contradicts_itself)
{
    static const struct slice bad[] = {TEXT("\4\0\0"),  TEXT("\2\0\0"),   TEXT("\0\0\1r"),
                                       TEXT("\1\1/\0"), TEXT("\1\0\1\0"), TEXT("\1\0")};
    struct policy_state state;
    struct bytes bytes = {0};
    struct reader reader;

    policy_put(&records[2].state, &bytes);
    reader = reader_on(bytes.data, bytes.size);
    policy_get(&reader, &state);
    cr_assert(reader_done(&reader) && state.moved && !state.first_dropped);
    cr_assert(slice_equal(state.first, text("keep")));
    cr_assert(slice_equal(state.default_name, text("month")));
    bytes_fini(&bytes);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        reader = reader_on(bad[i].data, bad[i].size);
        policy_get(&reader, &state);
        cr_assert(reader.bad, "%zu", i);
    }
}
