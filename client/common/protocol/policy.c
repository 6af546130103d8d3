#include "client/common/protocol/policy.h"

#include <string.h>

#include "storage/base/audit_key.h"
#include "storage/base/bytes.h"
#include "storage/base/dead_letter_key.h"
#include "storage/text/quote.h"

enum { MOVED = 1, FIRST_DROPPED = 2 }; /* These flags are stored. */

static const struct slice no_policy = {"", 0};

/* ---- Resolving ----------------------------------------------------------------------------- */

bool policy_join(struct slice database, struct slice policy, struct policy_storage *ret_storage)
{
    size_t size = database.size + (policy.size > 0 ? 1 + policy.size : 0);

    if (size > NAME_SIZE_MAX)
        return false;
    memcpy(ret_storage->text, database.data, database.size);
    if (policy.size > 0) {
        ret_storage->text[database.size] = '/';
        memcpy(ret_storage->text + database.size + 1, policy.data, policy.size);
    }
    ret_storage->text[size] = '\0';
    ret_storage->size = size;
    return true;
}

struct slice policy_unalias(struct policy_list list, struct slice name)
{
    struct slice alias = slice_from_text(AUDIT_KEY_ALIAS);
    struct slice storage = slice_from_text(AUDIT_KEY_STORAGE);
    bool is_refusals = slice_is(name, AUDIT_KEY_ALIAS AUDIT_KEY_REFUSALS);
    struct policy_state state;

    if ((!is_refusals && !slice_equal(name, alias)) || list.find(&list, alias, &state) ||
        list.find(&list, name, &state) || !list.find(&list, storage, &state))
        return name;
    return is_refusals ? slice_from_text(AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS) : storage;
}

static bool is_first(struct policy_list list, struct slice database, struct slice policy)
{
    struct policy_state state;

    return list.find(&list, database, &state) && !state.first_dropped &&
           slice_equal(policy_first(&state), policy);
}

bool policy_find(struct policy_list list, struct slice database, struct slice policy,
                 struct policy_storage *ret_storage)
{
    struct policy_storage whole;
    struct policy_state state;

    database = policy_unalias(list, database);
    if (is_first(list, database, policy))
        return policy_join(database, no_policy, ret_storage);
    if (policy.size == 0 || !policy_join(database, policy, &whole) ||
        !list.find(&list, policy_storage_name(&whole), &state) || state.first_dropped)
        return false;
    *ret_storage = whole;
    return true;
}

bool policy_means_default(struct policy_list list, struct slice database, struct slice policy)
{
    struct policy_state state;

    if (policy.size == 0)
        return true;
    if (!slice_is(policy, POLICY_AUTOGEN) && !slice_is(policy, POLICY_DEFAULT))
        return false;
    return !list.find(&list, database, &state) || !slice_equal(policy_first(&state), policy);
}

bool policy_is_missing(struct policy_list list, struct slice name)
{
    struct slice owner = policy_owner(name);
    struct policy_state state;

    return owner.size > 0 && !list.find(&list, name, &state) && list.find(&list, owner, &state) &&
           !is_first(list, owner, policy_suffix(name)) && !dead_letter_key_is_policy(name) &&
           !audit_key_is_storage(name);
}

enum err policy_resolve(struct policy_list list, struct slice name,
                        struct policy_storage *ret_storage)
{
    struct policy_state state = {0};
    struct slice owner;

    name = policy_unalias(list, name);
    owner = policy_owner(name);
    if (!list.find(&list, name, &state) && owner.size > 0 &&
        is_first(list, owner, policy_suffix(name)))
        name = owner;
    if (state.moved && state.default_name.size == 0)
        return err_set(ERR_NOT_FOUND,
                       "database \"%s\" has no default retention policy: name a policy, or set "
                       "one with ALTER RETENTION POLICY ... DEFAULT",
                       quote(name).text);
    if (!policy_join(name, state.default_name, ret_storage))
        return err_set(ERR_INVALID, "a database name must not exceed %d bytes", (int)NAME_SIZE_MAX);
    return ERR_OK;
}

/* ---- Encoding ------------------------------------------------------------------------------ */

void policy_copy_names(struct policy_state *state, char *buffer)
{
    struct slice *names[] = {&state->first, &state->default_name};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (names[i]->size > 0)
            memcpy(buffer, names[i]->data, names[i]->size);
        names[i]->data = buffer;
        buffer += names[i]->size;
    }
}

bool policy_is_name(struct slice name)
{
    return name.size == 0 ||
           (memchr(name.data, '/', name.size) == NULL && memchr(name.data, 0, name.size) == NULL);
}

static void put_name(struct slice name, struct bytes *out)
{
    bytes_put_string(out, name.size > 0 ? name.data : "", name.size);
}

void policy_put(const struct policy_state *state, struct bytes *out)
{
    bytes_put_u8(
        out, (uint8_t)((state->moved ? MOVED : 0) | (state->first_dropped ? FIRST_DROPPED : 0)));
    put_name(state->first, out);
    put_name(state->default_name, out);
}

void policy_get(struct reader *reader, struct policy_state *ret_state)
{
    uint8_t flags = reader_u8(reader);
    struct policy_state state = {.moved = (flags & MOVED) != 0,
                                 .first_dropped = (flags & FIRST_DROPPED) != 0};

    state.first = reader_slice(reader, NAME_SIZE_MAX);
    state.default_name = reader_slice(reader, NAME_SIZE_MAX);
    if (reader->bad || flags > (MOVED | FIRST_DROPPED) || !policy_is_name(state.first) ||
        !policy_is_name(state.default_name) ||
        (!state.moved && (state.first_dropped || state.default_name.size > 0)))
        reader->bad = true;
    else
        *ret_state = state;
}
