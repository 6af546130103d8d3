#include "client/common/protocol/gateway_mark.h"
#include "node/site/invitations/invitations_internal.h"
#include "storage/base/check.h"

static const struct access_client *find_client(const struct invitations *invitations,
                                               const char name[ACCESS_NAME_MAX + 1])
{
    return access_by_name(&invitations_state(invitations)->access, slice_from_text(name));
}

static void name_client(const struct invitation *invitation, char ret_name[ACCESS_NAME_MAX + 1])
{
    if (invitation->client[0] != '\0')
        memcpy(ret_name, invitation->client, ACCESS_NAME_MAX + 1);
    else
        (void)snprintf(ret_name, ACCESS_NAME_MAX + 1, "gateway-%s-%u",
                       invitation_id(invitation->secret_hash).text, invitation->use_count + 1);
}

uint8_t admit_client_roles(const struct invitation *invitation)
{
    if (invitation->kind == INVITATION_GATEWAY)
        return GATEWAY_ROLES;
    return invitation->kind == INVITATION_UPLINK ? ACCESS_WRITER : invitation->roles;
}

/* A mistyped name would end the tokens of an unrelated client, perhaps of the only admin. */
static bool is_own_uplink(const struct access_client *client)
{
    char tag[sizeof "site=" + ACCESS_NAME_MAX];

    (void)snprintf(tag, sizeof tag, "site=%s", client->name);
    return (client->roles & ACCESS_ADMIN) == 0 && strcmp(client->tag, tag) == 0;
}

enum err admit_client_check(const struct invitations *invitations,
                            const struct invitation *invitation)
{
    const struct documents *documents = &invitations_state(invitations)->documents;
    char name[ACCESS_NAME_MAX + 1];
    const struct access_client *existing;
    uint32_t marks;

    name_client(invitation, name);
    existing = find_client(invitations, name);
    if (invitation->kind == INVITATION_UPLINK &&
        !worker_options(invitations->worker)->access.required)
        return err_set(ERR_INVALID, "a center needs authentication to tell its sites apart; set "
                                    "access.required to true");
    if (invitation->kind == INVITATION_UPLINK && existing != NULL && !is_own_uplink(existing))
        return err_set(ERR_INVALID,
                       "the client %s exists, but is no uplink with the tag site=%s; choose "
                       "another name, or first remove it with millrace role drop",
                       name, name);
    if (!invitation->replaces && existing != NULL)
        return err_set(ERR_INVALID,
                       "the client %s exists; invite it with --replace, which ends its tokens, or "
                       "choose another name",
                       name);
    (void)documents_with_prefix(documents, GATEWAY_MARK_PREFIX, &marks);
    if (invitation->kind == INVITATION_GATEWAY && marks >= GATEWAY_MARKS_MAX &&
        !gateway_mark_exists(documents, slice_from_text(name)))
        return err_set(ERR_LIMIT, "a site has at most %d gateways; see millrace role drop",
                       (int)GATEWAY_MARKS_MAX);
    return ERR_OK;
}

static struct access_order *add_order(struct invitation_change *change, enum access_op op,
                                      struct slice name)
{
    CHECK(change->order_count < INVITATION_CHANGE_ORDERS);
    change->orders[change->order_count] = (struct access_order){.op = (uint8_t)op, .name = name};
    return &change->orders[change->order_count++];
}

void admit_client_add(const struct invitations *invitations, const struct invitation *invitation,
                      struct invitation_use *use, struct invitation_change *change)
{
    const struct access_client *replaced;
    struct access_order *set;
    char mark[DOCUMENT_NAME_MAX + 1];
    struct slice name;

    name_client(invitation, use->client);
    name = slice_from_text(use->client);
    set = add_order(change, ACCESS_SET, name);
    set->roles = admit_client_roles(invitation);
    set->databases = invitation_databases(invitation);
    if (invitation->kind == INVITATION_UPLINK) {
        (void)snprintf(change->tag, sizeof change->tag, "site=%s", use->client);
        set->tag = slice_from_text(change->tag);
    }
    replaced = find_client(invitations, use->client);
    if (replaced != NULL) {
        /* An invitation has no rate limits, so it must not lift those of a reinstalled machine. */
        memcpy(set->limits, replaced->limits, sizeof set->limits);
        for (uint32_t i = 0; i < replaced->token_count; i++)
            (void)add_order(change, ACCESS_DROP_TOKEN, name);
    }
    add_order(change, ACCESS_ADD_TOKEN, name)->token =
        (struct slice){(const char *)use->token_hash, sizeof use->token_hash};
    (void)gateway_mark_name(name, mark);
    if (invitation->kind == INVITATION_GATEWAY)
        (void)invitation_store_put(change, mark);
    else
        invitation_store_drop(change, mark);
}
