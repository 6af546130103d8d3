/*
 * access_permission.c - decides what a client may do, and words the denials (access.h).
 */
#include <string.h>
#include <time.h>

#include "client/common/protocol/access.h"
#include "storage/text/quote.h"

bool access_allows(const struct access_client *client, unsigned roles, struct slice database)
{
    struct reader reader = reader_on(client->databases.data, client->databases.size);
    unsigned held = client->tag[0] != '\0' ? ACCESS_BOUND : access_implied_roles(client->roles);

    if ((held & roles) == 0)
        return false;
    if (database.size == 0 || client->databases.size == 0)
        return true;
    while (reader_left(&reader) > 0) {
        struct slice name = reader_slice(&reader, NAME_SIZE_MAX);

        if (name.size == database.size && memcmp(name.data, database.data, name.size) == 0)
            return true;
    }
    return false;
}

/* The least of several roles, of which any would do. */
static const char *role_name(unsigned roles)
{
    return access_role_name((roles & ACCESS_READER) != 0   ? ACCESS_READER
                            : (roles & ACCESS_WRITER) != 0 ? ACCESS_WRITER
                            : (roles & ACCESS_EDITOR) != 0 ? ACCESS_EDITOR
                                                           : ACCESS_ADMIN);
}

static enum err refuse_expired(const struct access_client *client, const uint8_t *hash)
{
    int64_t expires_s = client->dates[access_token_at(client, hash)].expires_s;

    return err_set(ERR_DENIED,
                   "authentication failed: this token of client %s expired at %s; an admin can "
                   "issue a new one with millrace token add",
                   client->name, quote_time_s(expires_s).text);
}

enum err access_judge(const struct access *access, const struct access_key *key, unsigned roles,
                      struct slice database)
{
    const struct access_client *client = access_find(access, key);

    if (key->kind == ACCESS_TRUSTED)
        return ERR_OK;
    if (key->kind == ACCESS_NOBODY)
        return err_set(ERR_DENIED,
                       "authentication required: provide a token or a client certificate");
    if (client == NULL && key->kind == ACCESS_TOKEN && access_by_token(access, key->hash) != NULL)
        return refuse_expired(access_by_token(access, key->hash), key->hash);
    if (client == NULL)
        return err_set(ERR_DENIED, "authentication failed: the site does not recognize %s%s",
                       key->kind == ACCESS_TOKEN ? "this token" : "client ", key->name);
    if (access_allows(client, roles | ACCESS_ADMIN, database))
        return ERR_OK;
    if (client->tag[0] != '\0' && (roles & ACCESS_BOUND) == 0)
        return err_set(ERR_DENIED, "client %s is bound to a tag, so it may only run an uplink",
                       client->name);
    if (!access_allows(client, roles | ACCESS_ADMIN, (struct slice){"", 0}))
        return err_set(ERR_DENIED, "client %s does not have the %s role", client->name,
                       role_name(roles));
    return err_set(ERR_DENIED, "client %s has no permission for database \"%.*s\"", client->name,
                   (int)database.size, database.data);
}
