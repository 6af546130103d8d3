#include "client/common/protocol/access_list.h"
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

/* ---- Permissions ----------------------------------------------------------------------------- */

/* A machine that is installed again must not lose the restrictions that its invitation does not
 * mention. `replaced` may be NULL, and `tag` keeps the text of an uplink's tag. */
static struct access_order choose_permissions(const struct invitation *invitation,
                                              const struct access_client *replaced,
                                              char tag[sizeof "site=" + ACCESS_NAME_MAX])
{
    struct access_order set = {.op = ACCESS_SET,
                               .roles = admit_client_roles(invitation),
                               .databases = invitation_databases(invitation),
                               .tag = {"", 0}};

    if (invitation->kind == INVITATION_UPLINK) {
        (void)snprintf(tag, sizeof "site=" + ACCESS_NAME_MAX, "site=%s", invitation->client);
        set.tag = slice_from_text(tag);
    }
    if (replaced == NULL)
        return set;
    memcpy(set.limits, replaced->limits, sizeof set.limits);
    if (invitation->kind == INVITATION_GATEWAY &&
        (access_implied_roles(replaced->roles) & GATEWAY_ROLES) != 0)
        set.roles &= (uint8_t)access_implied_roles(replaced->roles);
    if (set.databases.size == 0 && (set.roles & ACCESS_ADMIN) == 0)
        set.databases = replaced->databases;
    if (set.tag.size == 0 && set.roles == ACCESS_WRITER)
        set.tag = slice_from_text(replaced->tag);
    return set;
}

static uint64_t digest_of(uint8_t roles, struct slice databases, struct slice tag)
{
    const uint64_t parts[] = {roles, key_hash(databases.data, databases.size),
                              key_hash(tag.data, tag.size)};

    return key_hash(parts, sizeof parts) | 1;
}

static uint64_t digest_of_none(void)
{
    return digest_of(0, slice_from_text(""), slice_from_text(""));
}

uint64_t admit_client_permissions(const struct invitations *invitations,
                                  const struct invitation *invitation)
{
    const struct access_client *client = find_client(invitations, invitation->client);

    return client == NULL
               ? digest_of_none()
               : digest_of(client->roles, client->databases, slice_from_text(client->tag));
}

bool admit_client_is_overtaken(const struct invitations *invitations,
                               const struct invitation *invitation)
{
    bool is_for_new = !invitation->replaces || invitation->premises.permissions == digest_of_none();

    return is_for_new && invitation->client[0] != '\0' &&
           find_client(invitations, invitation->client) != NULL;
}

/* An invitation that is older than a restriction or a drop of its client would undo that. */
static bool is_outdated(const struct invitations *invitations, const struct invitation *invitation,
                        const struct access_client *existing)
{
    char tag[sizeof "site=" + ACCESS_NAME_MAX];
    struct access_order set = choose_permissions(invitation, existing, tag);
    uint64_t present = admit_client_permissions(invitations, invitation);

    return invitation->premises.permissions != 0 && invitation->premises.permissions != present &&
           digest_of(set.roles, set.databases, set.tag) != present;
}

static bool lifts_restriction(const struct invitation *invitation,
                              const struct access_client *existing)
{
    char tag[sizeof "site=" + ACCESS_NAME_MAX];
    struct access_order set = choose_permissions(invitation, existing, tag);

    return (existing->databases.size > 0 && set.databases.size == 0) ||
           (existing->tag[0] != '\0' && set.tag.size == 0);
}

/* ---- Admission ------------------------------------------------------------------------------- */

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
    if (invitation->replaces && existing != NULL && lifts_restriction(invitation, existing))
        return err_set(ERR_INVALID,
                       "these roles would lift the tag or the databases of the client %s; first "
                       "lift them with millrace role set --no-tag or --all-databases",
                       name);
    if (!invitation->replaces && existing != NULL)
        return err_set(ERR_INVALID,
                       "the client %s exists; invite it with --replace, which ends its tokens, or "
                       "choose another name",
                       name);
    if (is_outdated(invitations, invitation, existing))
        return err_set(ERR_INVALID,
                       "the client %s was changed or dropped after this invitation was made; "
                       "invite it again",
                       name);
    (void)documents_with_prefix(documents, GATEWAY_MARK_PREFIX, &marks);
    if (invitation->kind == INVITATION_GATEWAY && marks >= GATEWAY_MARKS_MAX &&
        !gateway_mark_exists(documents, slice_from_text(name)))
        return err_set(ERR_LIMIT, "a site has at most %d gateways; see millrace role drop",
                       (int)GATEWAY_MARKS_MAX);
    return ERR_OK;
}

static void add_order(struct invitation_change *change, struct access_order order)
{
    CHECK(change->order_count < INVITATION_CHANGE_ORDERS);
    change->orders[change->order_count++] = order;
}

/* `client` may be NULL. */
static void drop_tokens(const struct access_client *client, struct invitation_change *change)
{
    for (uint32_t i = 0; client != NULL && i < client->token_count; i++)
        add_order(change, (struct access_order){.op = ACCESS_DROP_TOKEN,
                                                .name = slice_from_text(client->name)});
}

void admit_client_add(const struct invitations *invitations, const struct invitation *invitation,
                      uint64_t node, struct invitation_use *use, struct invitation_change *change)
{
    const struct access_client *replaced;
    struct access_order set;
    char mark[DOCUMENT_NAME_MAX + 1];

    name_client(invitation, use->client);
    replaced = find_client(invitations, use->client);
    set = choose_permissions(invitation, replaced, change->tag);
    set.name = slice_from_text(use->client);
    add_order(change, set);
    drop_tokens(replaced, change);
    add_order(change,
              (struct access_order){
                  .op = ACCESS_ADD_TOKEN,
                  .name = set.name,
                  .token = {(const char *)use->token_hash, sizeof use->token_hash},
                  .lifetime_s = replaced == NULL ? 0
                                                 : access_list_lifetime_s(replaced->dates,
                                                                          replaced->token_count)});
    (void)gateway_mark_name(set.name, mark);
    if (invitation->kind == INVITATION_GATEWAY)
        bytes_put_u64(invitation_store_put(change, mark), node);
    else
        invitation_store_drop(change, mark);
}

void admit_client_end_gateway(const struct invitations *invitations, uint64_t node,
                              struct invitation_change *change)
{
    char client[ACCESS_NAME_MAX + 1], name[DOCUMENT_NAME_MAX + 1];
    const struct document *mark =
        documents_find(&invitations_state(invitations)->documents,
                       gateway_mark_name(gateway_mark_own_client(node, client), name));

    if (mark != NULL && gateway_mark_node(mark) == node)
        drop_tokens(find_client(invitations, client), change);
}
