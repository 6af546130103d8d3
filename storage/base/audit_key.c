#include "storage/base/audit_key.h"

#include "storage/base/bytes.h"

bool audit_key_is_trail(struct slice key)
{
    struct reader reader;

    /* Every block passes here. The name follows a length of one or two bytes. */
    if (key.size < sizeof AUDIT_KEY_STORAGE || (key.data[1] != '_' && key.data[2] != '_'))
        return false;
    reader = reader_on(key.data, key.size);
    return audit_key_is_storage(reader_slice(&reader, NAME_SIZE_MAX));
}

bool audit_key_has_field(struct slice table_key, struct slice field, unsigned type)
{
    static const char *const of_events[] = {"action", "client", "detail",  "error", "object",
                                            "port",   "source", "outcome", NULL};
    static const char *const of_logins[] = {"client", "port", "source", NULL};
    struct reader reader = reader_on(table_key.data, table_key.size);
    struct slice database = reader_slice(&reader, NAME_SIZE_MAX);
    struct slice table = reader_slice(&reader, NAME_SIZE_MAX);

    if (slice_is(database, AUDIT_KEY_STORAGE) && slice_is(table, AUDIT_KEY_EVENTS))
        return type == FIELD_STRING && slice_is_one_of(field, of_events);
    if (!slice_is(database, AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS) ||
        !slice_is(table, AUDIT_KEY_LOGINS))
        return false;
    return type == FIELD_STRING ? slice_is_one_of(field, of_logins)
                                : type == FIELD_INT && slice_is(field, "refused");
}

enum err audit_key_refuse(enum err code)
{
    return err_set(code, "the database " AUDIT_KEY_ALIAS " is the site's audit trail, which no "
                         "client can change; use another database");
}
