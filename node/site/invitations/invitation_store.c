#include "node/site/invitations/invitations_internal.h"
#include "storage/base/check.h"

struct record_name {
    char text[sizeof INVITATION_PREFIX + INVITATION_ID_SIZE];
};

static struct record_name name_of(struct invitation_id id)
{
    struct record_name name;

    (void)snprintf(name.text, sizeof name.text, INVITATION_PREFIX "%s", id.text);
    return name;
}

/* ---- Reading --------------------------------------------------------------------------------- */

const struct document *invitation_store_find(const struct invitations *invitations,
                                             struct invitation_id id, struct invitation *ret)
{
    struct record_name name = name_of(id);
    const struct document *document =
        documents_find(&invitations_state(invitations)->documents, slice_from_text(name.text));

    return document != NULL && invitation_get(document_body(document), ret) == ERR_OK ? document
                                                                                      : NULL;
}

enum err invitation_store_now(const struct invitations *invitations, int64_t *ret_ns)
{
    int64_t now_ns = site_time_now(&invitations->node->time);

    if (now_ns < 0 || now_ns > SITE_CLOCK_LAST_NS)
        return err_set(ERR_UNAVAILABLE,
                       "the site does not know the time, by which invitations expire; set the "
                       "clocks of its nodes, then run millrace cluster confirm-clock");
    *ret_ns = now_ns;
    return ERR_OK;
}

/* Otherwise an admin who is about to be removed, or a token's thief, could keep a way back in. */
static bool inviter_is_admin(const struct invitations *invitations,
                             const struct invitation *invitation)
{
    struct access_key key = {.kind = ACCESS_CERTIFICATE};
    const struct access_client *inviter;

    memcpy(key.name, invitation->inviter, sizeof key.name);
    inviter = access_find(&invitations_state(invitations)->access, &key);
    for (uint32_t i = 0; i < invitation->premises.token_count; i++)
        if (!invitations_has_token(invitations, inviter, invitation->premises.tokens[i]))
            return false;
    return key.name[0] == '\0' || (inviter != NULL && (inviter->roles & ACCESS_ADMIN) != 0);
}

enum invitation_state invitation_store_state(const struct invitations *invitations,
                                             const struct document *document,
                                             const struct invitation *invitation)
{
    int64_t now_ns = 0;

    if (invitation->state != INVITATION_OPEN)
        return invitation->state;
    /* After a drop, the site looks as if the client had never existed, and a spare invitation would
     * bring it back. So that invitation ends while the client is there. */
    if (!inviter_is_admin(invitations, invitation) ||
        admit_client_is_overtaken(invitations, invitation))
        return INVITATION_CANCELED;
    if (document->version <= invitations->set_back_version)
        return INVITATION_EXPIRED;
    /* The clock of an earlier leader may have been a little ahead of this one's. */
    if (invitation_store_now(invitations, &now_ns) == ERR_OK &&
        (now_ns >= invitation->created_ns + invitation->period_ns ||
         now_ns < invitation->created_ns - SITE_CLOCK_NEAR_NS))
        return INVITATION_EXPIRED;
    return INVITATION_OPEN;
}

/* ---- Changing -------------------------------------------------------------------------------- */

struct bytes *invitation_store_put(struct invitation_change *change, const char *name)
{
    uint32_t at = change->edit_count++;

    CHECK(at < INVITATION_CHANGE_EDITS);
    (void)snprintf(change->names[at], sizeof change->names[at], "%s", name);
    change->edits[at].name = slice_from_text(change->names[at]);
    return &change->bodies[at];
}

void invitation_store_put_record(struct invitation_change *change,
                                 const struct invitation *invitation)
{
    struct record_name name = name_of(invitation_id(invitation->secret_hash));

    invitation_put(invitation, invitation_store_put(change, name.text));
}

void invitation_store_drop(struct invitation_change *change, const char *name)
{
    (void)invitation_store_put(change, name);
    change->edits[change->edit_count - 1].drop = true;
}

void invitation_store_discard(struct invitation_change *change)
{
    for (uint32_t at = 0; at < change->edit_count; at++)
        bytes_fini(&change->bodies[at]);
}

enum err invitation_store_commit(struct invitations *invitations, struct invitation_change *change,
                                 struct order_request *request)
{
    const struct meta_change entry = {.client = {"", 0},
                                      .edits = change->edits,
                                      .edit_count = change->edit_count,
                                      .map = change->map,
                                      .orders = change->orders,
                                      .order_count = change->order_count};
    bool failed = request != NULL && request->answer.failed;
    enum err err;

    for (uint32_t at = 0; at < change->edit_count; at++) {
        change->edits[at].body = bytes_text(&change->bodies[at]);
        failed |= change->bodies[at].failed;
    }
    err = failed ? err_set(ERR_NO_MEMORY, "an invitation")
                 : meta_service_commit(invitations->node->meta, &entry, request);
    invitation_store_discard(change);
    return err;
}
