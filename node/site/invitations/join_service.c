#include <inttypes.h>
#include <stdlib.h>

#include "client/common/net/ca_pin.h"
#include "client/common/net/tls.h"
#include "client/common/net/token.h"
#include "node/site/authority/authority.h"
#include "node/site/invitations/invitations_internal.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

#define GET_ANOTHER "; get a new one with millrace cluster invite, or uplink invite"

/* A request, and what the site knows of it. It is erased after use. */
struct attempt {
    struct join_request request;
    uint8_t token_hash[TOKEN_HASH_SIZE];
    struct invitation_id id;
    const struct document *document;
    struct invitation invitation;
    const struct invitation_use *repeated; /* In `invitation`; NULL: it is a new joiner. */
};

/* The time that this takes does not depend on where the hashes differ. */
static bool is_same_hash(const uint8_t *a, const uint8_t *b)
{
    volatile uint8_t difference = 0;

    for (size_t i = 0; i < INVITATION_HASH_SIZE; i++)
        difference |= a[i] ^ b[i];
    return difference == 0;
}

static enum err look_up(const struct invitations *invitations, struct slice payload,
                        struct attempt *attempt)
{
    struct join_request *request = &attempt->request;
    const struct invitation *invitation = &attempt->invitation;
    uint8_t hash[TOKEN_HASH_SIZE];
    enum err err = join_wire_get_request(payload, request);

    if (err == ERR_OK)
        err = token_hash((const char *)request->secret, sizeof request->secret, hash);
    if (err == ERR_OK)
        err = token_hash(request->token, strlen(request->token), attempt->token_hash);
    if (err != ERR_OK)
        return err;
    attempt->id = invitation_id(hash);
    attempt->document = invitation_store_find(invitations, attempt->id, &attempt->invitation);
    if (attempt->document == NULL || !is_same_hash(hash, invitation->secret_hash))
        return err_set(ERR_NOT_FOUND, "the site does not know this invitation: it ended long ago, "
                                      "or before a revocation or a restore" GET_ANOTHER);
    if (request->kind != invitation->kind)
        return err_set(ERR_INVALID, "invitation %s is of the kind %s, not %s", attempt->id.text,
                       invitation_kind_name(invitation->kind), invitation_kind_name(request->kind));
    attempt->repeated = NULL;
    for (uint32_t i = 0; i < invitation->use_count; i++)
        if (is_same_hash(attempt->token_hash, invitation->uses[i].token_hash))
            attempt->repeated = &invitation->uses[i];
    return ERR_OK;
}

/* A repeat outlasts the invitation's period, so that a joiner that was killed can always finish. */
static enum err check_state(const struct attempt *attempt, enum invitation_state state)
{
    if (state == INVITATION_CANCELED)
        return err_set(ERR_DENIED, "invitation %s was canceled" GET_ANOTHER, attempt->id.text);
    if (state == INVITATION_OPEN || attempt->repeated != NULL)
        return ERR_OK;
    return err_set(ERR_DENIED, "invitation %s %s" GET_ANOTHER, attempt->id.text,
                   state == INVITATION_EXPIRED ? "has expired" : "is used up");
}

enum err join_service_screen(const struct invitations *invitations, struct slice payload)
{
    struct attempt attempt;
    enum err err = look_up(invitations, payload, &attempt);

    if (err == ERR_OK)
        err = check_state(&attempt, attempt.invitation.state);
    explicit_bzero(&attempt.request, sizeof attempt.request);
    return err;
}

/* ---- The response ---------------------------------------------------------------------------- */

static enum err write_own_ca(const struct node *node, struct join_response *response)
{
    struct site_ca_info ca;
    struct bytes pem = {0};
    enum err err = authority_ca(node, &ca, &pem);

    (void)snprintf(response->ca, sizeof response->ca, "%.*s", (int)pem.size, bytes_text(&pem).data);
    bytes_fini(&pem);
    return err;
}

static enum err write_ca(const struct node *node, struct join_response *response)
{
    struct tls_keys *keys;
    enum err err;

    if (node->options.tls.managed)
        return write_own_ca(node, response);
    if (node->tls == NULL)
        return err_set(ERR_UNAVAILABLE, "the meta leader has no certificate");
    keys = tls_take(node->tls);
    err = ca_pin_write_ca(keys, response->ca, sizeof response->ca);
    tls_keys_unref(keys);
    return err;
}

/* `response` has the map already. */
static enum err respond(const struct invitations *invitations, const struct invitation *invitation,
                        const struct invitation_use *use, struct join_response *response,
                        struct bytes *out)
{
    struct reader databases = reader_on(invitation->databases, invitation->databases_size);
    enum err err = write_ca(invitations->node, response);

    response->kind = invitation->kind;
    response->node = use->node;
    response->roles = admit_client_roles(invitation);
    memcpy(response->client, use->client, sizeof response->client);
    memcpy(response->cluster_id, invitations->node->options.cluster.id,
           sizeof response->cluster_id);
    if (invitation->kind == INVITATION_UPLINK)
        site_map_get_text(&databases, response->database, sizeof response->database);
    if (err == ERR_OK && invitation_is_for_node(invitation->kind))
        admit_node_describe_site(invitations, response);
    if (err == ERR_OK)
        join_wire_put_response(response, out);
    return err;
}

/* ---- Repeats --------------------------------------------------------------------------------- */

static enum err check_repeat(const struct invitations *invitations, const struct attempt *attempt)
{
    const struct meta_state *state = invitations_state(invitations);
    const struct invitation_use *use = attempt->repeated;
    const struct access_client *client = access_by_token(&state->access, use->token_hash);

    if (use->node == 0 && (client == NULL || strcmp(client->name, use->client) != 0))
        return err_set(ERR_DENIED,
                       "invitation %s was used for the client %s, whose token has since been "
                       "revoked" GET_ANOTHER,
                       attempt->id.text, use->client);
    if (use->node == 0)
        return ERR_OK;
    if (!is_same_hash(use->key, attempt->request.key))
        return err_set(ERR_DENIED, "invitation %s was used with another key" GET_ANOTHER,
                       attempt->id.text);
    if (!admit_node_is_member(&state->site, use))
        return err_set(ERR_DENIED,
                       "invitation %s was used for node %" PRIu64
                       ", which has since been removed or replaced" GET_ANOTHER,
                       attempt->id.text, use->node);
    if (!use->is_pending)
        return err_set(ERR_DENIED,
                       "invitation %s is used up, since node %" PRIu64 " has connected" GET_ANOTHER
                       " --replace %" PRIu64,
                       attempt->id.text, use->node, use->node);
    return ERR_OK;
}

static enum err repeat(struct invitations *invitations, const struct attempt *attempt,
                       struct join_response *response, struct order_request *order)
{
    enum err err = check_repeat(invitations, attempt);

    response->is_repeat = true;
    if (err == ERR_OK)
        err =
            respond(invitations, &attempt->invitation, attempt->repeated, response, &order->answer);
    return err == ERR_OK ? meta_service_confirm(invitations->node->meta, order) : err;
}

/* ---- New joiners ----------------------------------------------------------------------------- */

static enum err check_joiner(const struct invitations *invitations, const struct attempt *attempt)
{
    const struct meta_state *state = invitations_state(invitations);
    int64_t now_ns;

    if (invitation_store_now(invitations, &now_ns) != ERR_OK)
        return ERR_UNAVAILABLE;
    if (!invitation_is_for_node(attempt->invitation.kind))
        return admit_client_check(invitations, &attempt->invitation);
    if (attempt->request.level < state->level)
        return err_set(ERR_VERSION,
                       "the release on this machine is too old: it supports feature level %" PRIu32
                       ", but the site is at level %" PRIu32 "; upgrade it, and join again",
                       attempt->request.level, state->level);
    return admit_node_check(invitations, &attempt->invitation);
}

/* On the leader, the map of the response is the one that is proposed. */
static enum err admit(struct invitations *invitations, struct attempt *attempt,
                      struct join_response *response, struct order_request *order)
{
    struct invitation *invitation = &attempt->invitation;
    struct invitation_use *use = &invitation->uses[invitation->use_count];
    struct invitation_change change = {0};
    bool is_node = invitation_is_for_node(invitation->kind);
    enum err err = check_joiner(invitations, attempt);

    *use = (struct invitation_use){0};
    memcpy(use->token_hash, attempt->token_hash, sizeof use->token_hash);
    if (err == ERR_OK && is_node)
        err = admit_node_add(invitations, invitation, &attempt->request, use, &response->map);
    if (err != ERR_OK)
        return err;
    if (!is_node)
        admit_client_add(invitations, invitation, 0, use, &change);
    else if (invitation->kind == INVITATION_REPLACEMENT)
        admit_client_end_gateway(invitations, invitation->node, &change);
    /* The joiner gets the version that the entry will give the map. */
    response->map.version++;
    err = respond(invitations, invitation, use, response, &order->answer);
    response->map.version--;
    if (err != ERR_OK) {
        invitation_store_discard(&change);
        return err;
    }
    if (++invitation->use_count == invitation->uses_max)
        invitation->state = INVITATION_USED_UP;
    change.map = is_node ? &response->map : NULL;
    invitation_store_put_record(&change, invitation);
    return invitation_store_commit(invitations, &change, order);
}

static void report(const struct attempt *attempt, enum err err)
{
    const struct invitation *invitation = &attempt->invitation;
    const struct invitation_use *use;

    if (err == ERR_BUSY || err == ERR_UNAVAILABLE || (err == ERR_OK && attempt->repeated != NULL))
        return;
    if (err != ERR_OK) {
        metric_add(METRIC_JOIN_REFUSED, 1);
        log_every(1000, LOG_WARN, "refused a request to join: %s", err_detail());
        return;
    }
    use = &invitation->uses[invitation->use_count - 1];
    metric_add(METRIC_JOIN_ADMITTED, 1);
    if (use->node != 0)
        log_info("invitation %s admitted node %" PRIu64 " at %s", attempt->id.text, use->node,
                 attempt->request.node.host);
    else
        log_info("invitation %s admitted the %s %s", attempt->id.text,
                 invitation_kind_name(invitation->kind), use->client);
}

enum err join_service_serve(struct meta_service *service, const struct service_call *call,
                            struct order_request *request)
{
    struct invitations *invitations = CONTAINER_OF(service, struct invitations, join);
    struct join_response *response = calloc(1, sizeof *response);
    struct attempt attempt;
    enum err err;

    if (response == NULL)
        return err_set(ERR_NO_MEMORY, "a request to join");
    response->map = invitations_state(invitations)->site;
    err = look_up(invitations, call->payload, &attempt);
    if (err == ERR_OK)
        err = check_state(
            &attempt, invitation_store_state(invitations, attempt.document, &attempt.invitation));
    if (err == ERR_OK)
        err = attempt.repeated != NULL ? repeat(invitations, &attempt, response, request)
                                       : admit(invitations, &attempt, response, request);
    report(&attempt, err);
    explicit_bzero(&attempt.request, sizeof attempt.request);
    explicit_bzero(response->site_key, sizeof response->site_key);
    free(response);
    return err;
}
