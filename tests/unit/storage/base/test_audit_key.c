#include <criterion/criterion.h>

#include "storage/base/audit_key.h"

static char buffer[KEY_SIZE_MAX];

static struct slice table_key(const char *database, const char *table)
{
    return (struct slice){buffer, key_write_table(slice_from_text(database), slice_from_text(table),
                                                  buffer, sizeof buffer)};
}

Test(audit_key, only_the_storage_name_and_its_policies_are_reserved)
{
    char long_policy[NAME_SIZE_MAX + 1] = AUDIT_KEY_STORAGE "/";

    memset(long_policy + strlen(long_policy), 'p', NAME_SIZE_MAX - strlen(long_policy));
    cr_assert(audit_key_is_trail(table_key(AUDIT_KEY_STORAGE, "any")));
    cr_assert(audit_key_is_trail(table_key(AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS, "any")));
    cr_assert(audit_key_is_trail(table_key(long_policy, "any")));
    cr_assert(!audit_key_is_trail(table_key(AUDIT_KEY_ALIAS, "a_table_with_a_long_name")));
    cr_assert(!audit_key_is_trail(table_key(AUDIT_KEY_STORAGE "s", "any")));
    cr_assert(!audit_key_is_trail(table_key("plant", AUDIT_KEY_STORAGE)));
    cr_assert(!audit_key_is_trail((struct slice){"", 0}));
}

Test(audit_key, each_table_has_fixed_fields)
{
    const struct slice action = slice_from_text("action"), refused = slice_from_text("refused");
    const char *refusals = AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS;

    cr_assert(audit_key_has_field(table_key(AUDIT_KEY_STORAGE, "events"), action, FIELD_STRING));
    cr_assert(audit_key_has_field(table_key(refusals, "logins"), refused, FIELD_INT));
    cr_assert(!audit_key_has_field(table_key(AUDIT_KEY_STORAGE, "events"), action, FIELD_INT));
    cr_assert(!audit_key_has_field(table_key(AUDIT_KEY_STORAGE, "logins"), refused, FIELD_INT));
    cr_assert(!audit_key_has_field(table_key(refusals, "logins"), action, FIELD_STRING));
    cr_assert(!audit_key_has_field(table_key(AUDIT_KEY_ALIAS, "events"), action, FIELD_STRING));
}
