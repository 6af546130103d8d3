#include "client/cli/offline/cli_carry.h"

#include <stdlib.h>

#include "client/cli/site/cli_config_settings.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/access_revoked.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/invitation.h"
#include "client/common/protocol/level.h"
#include "client/common/uplink/uplink_document.h"

void cli_carry_add_name(struct cli_carry_names *names, const char *name)
{
    if (names->count++ >= CLI_CARRY_NAMES_MAX)
        return;
    bytes_put_text(&names->text, names->count > 1 ? ", " : "");
    bytes_put_text(&names->text, name);
}

void cli_carry_fini(struct cli_carry *carry)
{
    bytes_fini(&carry->entries);
    for (size_t i = 0; i < CLI_CARRY_EFFECTS; i++)
        bytes_fini(&carry->names[i].text);
}

/* This frees the body. */
static enum err add_entry(struct cli_carry *carry, struct cli_state *state, enum entry_kind kind,
                          struct bytes *body)
{
    enum err err;

    bytes_put_u8(&carry->entries, (uint8_t)kind);
    bytes_put_slice(&carry->entries, bytes_text(body));
    err = body->failed || carry->entries.failed ? err_set(ERR_NO_MEMORY, "the later revocations")
                                                : cli_state_apply(state, kind, bytes_text(body));
    bytes_fini(body);
    return err;
}

/* ---- Clients --------------------------------------------------------------------------------- */

static enum err add_order(struct cli_carry *carry, struct cli_state *state,
                          const struct access_order *order)
{
    struct bytes body = {0};

    access_put_order(order, &body);
    return add_entry(carry, state, ENTRY_ACCESS, &body);
}

static uint8_t common_roles(uint8_t own, uint8_t later)
{
    if ((later & ACCESS_ADMIN) != 0)
        return own;
    if ((own & ACCESS_ADMIN) != 0)
        return later;
    if ((own & later & ACCESS_EDITOR) != 0)
        return own & (later | ACCESS_READER);
    return access_roles_without_editor(own) & access_roles_without_editor(later);
}

/* An empty list stands for all databases. Returns false if the two have none in common. */
static bool put_common_databases(const struct access_client *own, const struct access_client *later,
                                 struct bytes *out)
{
    struct reader names = reader_on(own->databases.data, own->databases.size);

    if (own->databases.size == 0)
        bytes_put(out, later->databases.data, later->databases.size);
    while (reader_left(&names) > 0) {
        struct slice name = reader_slice(&names, NAME_SIZE_MAX);

        if (access_allows(later, ACCESS_ANY, name))
            bytes_put_slice(out, name);
    }
    return own->databases.size == 0 || out->size > 0;
}

/* The order borrows from both clients and from `databases`. It is a drop if nothing is left. */
static struct access_order intersect(const struct access_client *own,
                                     const struct access_client *later, struct bytes *databases)
{
    const struct access_order drop = {.op = ACCESS_DROP, .name = slice_from_text(own->name)};
    struct access_order set = {.op = ACCESS_SET, .name = drop.name};

    if (later == NULL || !put_common_databases(own, later, databases) ||
        (own->tag[0] != '\0' && later->tag[0] != '\0' && strcmp(own->tag, later->tag) != 0))
        return drop;
    set.roles = common_roles(own->roles, later->roles);
    set.databases = bytes_text(databases);
    set.tag = slice_from_text(own->tag[0] != '\0' ? own->tag : later->tag);
    for (size_t i = 0; i < ACCESS_LIMITS; i++) {
        uint64_t a = own->limits[i], b = later->limits[i];

        set.limits[i] = a == 0 || (b != 0 && b < a) ? b : a;
    }
    return set.roles != 0 ? set : drop;
}

static bool changes(const struct access_order *order, const struct access_client *client)
{
    return order->roles != client->roles || !slice_equal(order->databases, client->databases) ||
           !slice_is(order->tag, client->tag) ||
           memcmp(order->limits, client->limits, sizeof order->limits) != 0;
}

static bool is_revoked(const struct access_client *own, uint32_t at, const struct access *later)
{
    const struct access_client *holder = access_by_token(later, own->tokens[at]);

    return holder == NULL || strcmp(holder->name, own->name) != 0;
}

/* Below LEVEL_REVOKED, the newer token cannot be dropped without the older one. */
static enum err carry_tokens(struct cli_carry *carry, struct cli_state *state,
                             const struct access_client *own, const struct access *later)
{
    struct access_order drop = {.name = slice_from_text(own->name)};
    bool drops_newer = own->token_count > 1 && is_revoked(own, 1, later);
    bool drops_older = own->token_count > 0 &&
                       (is_revoked(own, 0, later) || (drops_newer && state->level < LEVEL_REVOKED));
    enum err err = ERR_OK;

    drop.op = drops_older ? ACCESS_DROP_TOKEN : ACCESS_DROP_NEWER;
    if (drops_older || drops_newer)
        cli_carry_add_name(&carry->names[CLI_CARRY_REVOKED], own->name);
    for (int left = drops_older + drops_newer; left > 0 && err == ERR_OK; left--)
        err = add_order(carry, state, &drop);
    return err;
}

static enum err carry_client(struct cli_carry *carry, struct cli_state *state,
                             const struct access_client *own, const struct access *later)
{
    struct bytes databases = {0};
    struct access_order order =
        intersect(own, access_by_name(later, slice_from_text(own->name)), &databases);
    enum err err = databases.failed ? err_set(ERR_NO_MEMORY, "a list of databases") : ERR_OK;

    if (state->level < LEVEL_EDITORS) /* An admin of the backup may have become an editor. */
        order.roles = access_roles_without_editor(order.roles);
    if (err == ERR_OK && changes(&order, own)) {
        cli_carry_add_name(
            &carry->names[order.op == ACCESS_DROP ? CLI_CARRY_DROPPED : CLI_CARRY_RESTRICTED],
            own->name);
        err = add_order(carry, state, &order);
    }
    if (err == ERR_OK && order.op != ACCESS_DROP)
        err = carry_tokens(carry, state, own, later);
    bytes_fini(&databases);
    return err;
}

/* Append the tokens of `access` that `later` has revoked, or has seen expire. */
static void put_ended(const struct access *access, const struct access *later, struct bytes *list)
{
    for (const struct access_client *client = access_next(access, NULL); client != NULL;
         client = access_next(access, client)) {
        for (uint32_t at = 0; at < client->token_count; at++)
            if (is_revoked(client, at, later) ||
                access_has_expired(&client->dates[at], access_now_s(later)))
                bytes_put(list, client->tokens[at], ACCESS_REVOKED_SIZE);
    }
}

/* The list is replaced, because a client whose two states have no permission in common was just
 * dropped. Its token is remembered as revoked, although the device still depends on it. */
static enum err carry_revoked(struct cli_carry *carry, struct cli_state *state,
                              const struct access *before, const struct access *later)
{
    const size_t size_max = (size_t)ACCESS_REVOKED_MAX * ACCESS_REVOKED_SIZE;
    struct access_order request = {.op = ACCESS_SET_REVOKED};
    struct bytes list = {0};
    enum err err = ERR_OK;

    access_revoked_put(before, &list);
    access_revoked_put(later, &list);
    put_ended(before, later, &list);
    put_ended(later, later, &list);
    request.batch = bytes_text(&list);
    if (list.size > size_max)
        request.batch = (struct slice){request.batch.data + list.size - size_max, size_max};
    if (list.failed)
        err = err_set(ERR_NO_MEMORY, "the revoked tokens");
    else if (list.size > 0 || state->access.revoked_count > 0)
        err = add_order(carry, state, &request);
    bytes_fini(&list);
    return err;
}

/* A backup from before an upgrade cannot remember revoked tokens, so the file of an enrollment
 * would admit them again. Raising its level ends a rollback to the older release, but there is none
 * if the site had finalized the upgrade, or if it is managed, since `init` finalizes it. */
static enum err carry_level(struct cli_carry *carry, struct cli_state *state,
                            const struct cli_state *later)
{
    bool is_managed = documents_find(&state->documents, slice_from_text(SITE_CA_DOCUMENT)) != NULL;
    struct bytes body = {0};

    if (state->level >= LEVEL_REVOKED || (later->level < LEVEL_REVOKED && !is_managed))
        return ERR_OK;
    bytes_put_u32(&body, LEVEL_REVOKED);
    return add_entry(carry, state, ENTRY_LEVEL, &body);
}

enum err cli_carry_clients(struct cli_carry *carry, struct cli_state *state,
                           const struct cli_state *later)
{
    struct access before = access_share(&state->access);
    enum err err = carry_level(carry, state, later);

    for (const struct access_client *own = access_next(&before, NULL); own != NULL && err == ERR_OK;
         own = access_next(&before, own))
        err = carry_client(carry, state, own, &later->access);
    if (err == ERR_OK && state->level >= LEVEL_REVOKED)
        err = carry_revoked(carry, state, &before, &later->access);
    access_fini(&before);
    return err;
}

static bool lacks_token(const struct access *access, const struct access_client *client,
                        uint32_t now_s)
{
    for (uint32_t at = 0; at < client->token_count; at++)
        if (access_by_token(access, client->tokens[at]) == NULL &&
            !access_has_expired(&client->dates[at], now_s))
            return true;
    return false;
}

void cli_carry_name_missing(struct cli_carry *carry, const struct cli_state *state,
                            const struct cli_state *later)
{
    for (const struct access_client *client = access_next(&later->access, NULL); client != NULL;
         client = access_next(&later->access, client)) {
        if (access_by_name(&state->access, slice_from_text(client->name)) == NULL)
            cli_carry_add_name(&carry->names[CLI_CARRY_MISSING], client->name);
        else if (lacks_token(&state->access, client, access_now_s(&later->access)))
            cli_carry_add_name(&carry->names[CLI_CARRY_MISSING_TOKEN], client->name);
    }
}

/* ---- Documents ------------------------------------------------------------------------------- */

static const struct rule {
    const char *prefix;
    bool puts, drops; /* What the later state has changed or added; what it lacks. */
} rules[] = {
    {SITE_CA_DOCUMENT, true, true}, /* With the note that it is exposed. */
    {UPLINK_DOCUMENT_PREFIX, true, true},
    {CONFIG_CENTERS, true, true},    /* The CA that an uplink has learned. */
    {DOCUMENT_SECRETS, true, false}, /* The backup's settings may need a dropped one. */
    {CONFIG_FILES, true, false}, /* They have secrets too, and only an operator puts them back. */
    {CONFIG_WEBHOOKS, false, true},
};

struct draft {
    struct cli_carry *carry;
    const struct documents *own, *later;
    struct document_edit *edits; /* Owned. It has space for every document of both states. */
    uint32_t count;
    struct bytes settings, record; /* Owned bodies. */
};

static const struct document *find(const struct documents *documents, const char *name)
{
    return documents_find(documents, slice_from_text(name));
}

static void add_edit(struct draft *draft, const char *name, struct slice body, bool drop)
{
    draft->edits[draft->count++] = (struct document_edit){slice_from_text(name), body, drop};
    if (!text_starts_with(name, DOCUMENT_SITE) || strcmp(name, SITE_CA_DOCUMENT) == 0)
        cli_carry_add_name(&draft->carry->names[CLI_CARRY_DOCUMENT], name);
}

static void follow_rule(struct draft *draft, const struct rule *rule)
{
    uint32_t count;
    const struct document *all = documents_with_prefix(draft->later, rule->prefix, &count);

    for (uint32_t i = 0; rule->puts && i < count; i++) {
        const struct document *own = find(draft->own, all[i].name);

        if (own == NULL || !slice_equal(document_body(own), document_body(&all[i])))
            add_edit(draft, all[i].name, document_body(&all[i]), false);
    }
    all = documents_with_prefix(draft->own, rule->prefix, &count);
    for (uint32_t i = 0; rule->drops && i < count; i++)
        if (find(draft->later, all[i].name) == NULL)
            add_edit(draft, all[i].name, (struct slice){0}, true);
}

static enum err read_settings(const struct documents *documents, json_t *map)
{
    const struct document *stored = find(documents, DOCUMENT_SETTINGS);

    if (map == NULL)
        return err_set(ERR_NO_MEMORY, "the stored settings");
    return stored == NULL ? ERR_OK
                          : cli_config_settings_read(map, DOCUMENT_SETTINGS, document_body(stored));
}

/* Copy the settings that decide who is admitted, or else all the others. */
static bool copy_settings(json_t *from, bool of_admission, json_t *to)
{
    const char *path;
    json_t *value;
    bool is_complete = true;

    json_object_foreach(from, path, value)
    {
        if ((cli_config_settings_selects("access", path) ||
             cli_config_settings_selects("tls", path)) == of_admission)
            is_complete &= json_object_set(to, path, value) == 0;
    }
    return is_complete;
}

static enum err merge_settings(struct draft *draft)
{
    json_t *own = json_object(), *later = json_object(), *merged = json_object();
    enum err err = read_settings(draft->own, own);

    if (err == ERR_OK)
        err = read_settings(draft->later, later);
    if (err == ERR_OK && (merged == NULL || !copy_settings(own, false, merged) ||
                          !copy_settings(later, true, merged)))
        err = err_set(ERR_NO_MEMORY, "the stored settings");
    if (err == ERR_OK && !json_equal(own, merged)) {
        cli_config_settings_write(merged, &draft->settings);
        add_edit(draft, DOCUMENT_SETTINGS, bytes_text(&draft->settings), false);
    }
    json_decref(own);
    json_decref(later);
    json_decref(merged);
    return err;
}

static enum err fill_draft(struct draft *draft, const struct restore_record *record)
{
    uint32_t count;
    const struct document *invitations =
        documents_with_prefix(draft->own, INVITATION_PREFIX, &count);

    for (uint32_t i = 0; i < count; i++)
        add_edit(draft, invitations[i].name, (struct slice){0}, true);
    restore_record_put(record, &draft->record);
    add_edit(draft, RESTORE_RECORD_DOCUMENT, bytes_text(&draft->record), false);
    /* The documents of a site that has since become managed would not work without its keys. */
    if (draft->own == draft->later || (find(draft->own, SITE_CA_DOCUMENT) == NULL) !=
                                          (find(draft->later, SITE_CA_DOCUMENT) == NULL))
        return ERR_OK;
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        follow_rule(draft, &rules[i]);
    return merge_settings(draft);
}

static enum err finish_draft(const struct draft *draft, struct cli_state *state, int64_t time_ns)
{
    const struct documents_change change = {state->documents.version, time_ns, slice_from_text(""),
                                            draft->edits, draft->count};
    struct bytes body = {0};
    enum err err = documents_check(&state->documents, &change);

    if (err != ERR_OK)
        return err;
    documents_put_change(&change, &body);
    bytes_put_slice(&body, slice_from_text("")); /* The site map stays. */
    body.failed |= draft->settings.failed || draft->record.failed;
    return add_entry(draft->carry, state, ENTRY_DOCUMENTS, &body);
}

enum err cli_carry_documents(struct cli_carry *carry, struct cli_state *state,
                             const struct cli_state *later, const struct restore_record *record)
{
    struct draft draft = {carry, &state->documents, .later = &later->documents};
    enum err err;

    if (state->level < LEVEL_DOCUMENTS)
        return ERR_OK;
    draft.edits = calloc((size_t)draft.own->count + draft.later->count + 2, sizeof *draft.edits);
    if (draft.edits == NULL)
        return err_set(ERR_NO_MEMORY, "the later documents");
    err = fill_draft(&draft, record);
    if (err == ERR_OK)
        err = finish_draft(&draft, state, (int64_t)record->restored_s * NS_PER_S);
    free(draft.edits);
    bytes_fini(&draft.settings);
    bytes_fini(&draft.record);
    return err;
}
