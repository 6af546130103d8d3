/*
 * cli_uplink_stored.c - stored uplinks, for `millrace uplink status` and `remove`.
 */
#include <stdlib.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_uplink.h"
#include "client/cli/common/cli.h"
#include "client/common/monitoring/mark_status.h"
#include "client/common/protocol/lease_wire.h"
#include "client/common/uplink/uplink_document.h"
#include "client/lib/client_config.h"
#include "client/lib/client_policy.h"
#include "client/lib/mark_call.h"
#include "storage/base/rand.h"

enum { STOP_WAIT_MS = 20000, PAUSE_MS = 100 };

enum err cli_uplink_stored_site(struct millrace *m, json_t **ret_status)
{
    enum millrace_code code = client_status(m, false, ret_status);

    return code == MILLRACE_OK ? ERR_OK : err_set((enum err)code, "%s", millrace_last_error(m));
}

enum err cli_uplink_stored_has_database(struct millrace *m, const char *storage, bool *ret_exists)
{
    struct millrace_database *all;
    size_t count;
    enum millrace_code code = millrace_databases(m, &all, &count);

    if (code != MILLRACE_OK)
        return err_set((enum err)code, "%s", millrace_last_error(m));
    *ret_exists = false;
    for (size_t i = 0; i < count; i++)
        *ret_exists |= strcmp(client_policy_storage(&all[i]), storage) == 0;
    free(all);
    return ERR_OK;
}

json_t *cli_uplink_stored_find(const json_t *uplinks, const char *name, const char *storage)
{
    for (size_t i = 0; i < json_array_size(uplinks); i++) {
        json_t *uplink = json_array_get(uplinks, i);

        if (strcmp(cli_json_string(uplink, "name"), name) == 0 &&
            strcmp(cli_json_string(uplink, "database"), storage) == 0)
            return uplink;
    }
    return NULL;
}

/* The database of a stored uplink, as its document names it and as it is stored. Both are empty if
 * this release cannot parse the document. */
struct source {
    char database[NAME_SIZE_MAX + 1];
    struct policy_storage storage;
};

static enum err find_source(struct millrace *m, const struct document *document,
                            struct source *ret_source)
{
    struct yaml_config *yaml = yaml_config_new();
    struct uplink_document uplink;
    enum err err = ERR_OK;

    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "out of memory");
    *ret_source = (struct source){0};
    if (uplink_document_parse(yaml, document->name, document_body(document), &uplink) == ERR_OK) {
        (void)snprintf(ret_source->database, sizeof ret_source->database, "%s",
                       uplink.keys.database);
        err = client_policy_resolve(m, ret_source->database, &ret_source->storage);
    }
    yaml_config_free(yaml);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* ---- status -------------------------------------------------------------------------------- */

static enum err add_one(struct millrace *m, const struct document *document, struct slice storage,
                        json_t *uplinks)
{
    const char *name = document->name + strlen(UPLINK_DOCUMENT_PREFIX);
    struct source source = {0};
    enum err err = find_source(m, document, &source);
    struct mark_key key = {.kind = MARK_UPLINK, .name = slice_from_text(name)};
    json_t *uplink;

    if (err != ERR_OK)
        return err;
    key.database = policy_storage_name(&source.storage);
    if (storage.size > 0 && !slice_equal(storage, key.database))
        return ERR_OK;
    uplink = cli_uplink_stored_find(uplinks, name, source.storage.text);
    if (uplink == NULL) {
        uplink = mark_status_unstarted(key, io_shards(m->io));
        if (json_array_append_new(uplinks, uplink) != 0)
            return err_set(ERR_NO_MEMORY, "the list of uplinks");
    }
    return json_object_set_new(uplink, "stored", json_true()) == 0
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "the list of uplinks");
}

/* Only an admin of a managed site can tell that an uplink is not stored. */
static enum err list_stored(struct millrace *m, json_t *uplinks, struct config_listing *listing)
{
    enum err err = client_config_read(m, UPLINK_DOCUMENT_PREFIX, false, listing);

    for (size_t i = 0; err == ERR_OK && i < json_array_size(uplinks); i++)
        if (json_object_set_new(json_array_get(uplinks, i), "stored", json_false()) != 0)
            err = err_set(ERR_NO_MEMORY, "the list of uplinks");
    return err;
}

enum err cli_uplink_stored_add(struct millrace *m, struct slice storage, json_t *uplinks)
{
    struct config_listing listing = {0};
    json_t *status = NULL;
    enum err err = cli_uplink_stored_site(m, &status);

    if (err == ERR_OK && cli_json_flag(json_object_get(status, "tls"), "managed"))
        err = list_stored(m, uplinks, &listing);
    for (uint32_t i = 0; err == ERR_OK && i < listing.documents.count; i++)
        err = add_one(m, &listing.documents.items[i], storage, uplinks);
    documents_fini(&listing.documents);
    json_decref(status);
    return err == ERR_DENIED ? ERR_OK : err;
}

/* ---- remove -------------------------------------------------------------------------------- */

/* Drop the uplink, and its secrets unless another uplink uses them too. */
static enum err drop(struct millrace *m, const struct documents *all, const struct document *uplink)
{
    const struct document *secrets[UPLINK_DOCUMENT_SECRETS];
    struct config_edit edits[1 + UPLINK_DOCUMENT_SECRETS] = {
        {{.name = slice_from_text(uplink->name), .drop = true}, uplink->version}};
    struct config_outcome outcome;
    uint32_t count = 1;
    enum err err;

    uplink_document_secrets(all, uplink, secrets);
    for (size_t i = 0; i < UPLINK_DOCUMENT_SECRETS; i++)
        if (secrets[i] != NULL && (i == 0 || secrets[i] != secrets[0]) &&
            !uplink_document_shares(all, uplink, secrets[i]->name))
            edits[count++] = (struct config_edit){
                {.name = slice_from_text(secrets[i]->name), .drop = true}, secrets[i]->version};
    err = client_config_change(m, edits, count, 0, &outcome);
    if (err == ERR_OK && outcome.result == CONFIG_CONFLICT)
        return err_set(ERR_SEQUENCE, "somebody else has just changed it; run the command again");
    return err;
}

/* A gateway that still sends would create the position again. It releases the lease after it has
 * stopped, and those on standby hear of the drop before the lease that this takes expires. */
static enum err take_lease(struct millrace *m, const char *name, const char *database)
{
    static_assert(2 * UPLINK_DOCUMENT_POLL_MS * NS_PER_MS < LEASE_HOLD_NS, "they poll in time");
    uint64_t end_ms = clk_coarse_ms() + STOP_WAIT_MS;
    struct lease_request request = {.count = 1};
    struct lease_response response = {0};
    char lease[LEASE_NAME_MAX + UPLINK_NAME_MAX + NAME_SIZE_MAX];

    (void)snprintf(lease, sizeof lease, LEASE_UPLINK_PREFIX "%s" LEASE_UPLINK_JOINT "%s", name,
                   database);
    request.items[0] = (struct lease_item){LEASE_ACQUIRE,
                                           {lease, strnlen(lease, LEASE_NAME_MAX)},
                                           slice_from_text(""),
                                           slice_from_text(database)};
    rand_entropy(&request.holder, sizeof request.holder);
    request.holder |= 1;
    for (; clk_coarse_ms() < end_ms; cli_sleep_ms(PAUSE_MS)) {
        struct bytes payload = {0}, reply = {0};
        enum err err;

        request.sequence++;
        lease_wire_put_request(&request, &payload);
        err = client_order(m, FRAME_LEASE, &payload, &reply);
        if (err == ERR_OK)
            err = lease_wire_get_response(reply.data, reply.size, &response);
        bytes_fini(&reply);
        if (err != ERR_OK || (response.count == 1 && response.verdicts[0] == LEASE_GRANTED))
            return err;
    }
    return err_set(ERR_BUSY, "a gateway still runs it, perhaps from gateway.yaml");
}

static enum err discard_position(struct millrace *m, const char *name, const struct source *source)
{
    struct mark_key key = {policy_storage_name(&source->storage), MARK_UPLINK,
                           slice_from_text(name)};
    enum err err = take_lease(m, name, source->database);

    if (err == ERR_OK)
        err = mark_call_remove(m, key);
    return err == ERR_OK ? ERR_OK
                         : err_wrap(err, "the uplink is no longer stored, but its position remains "
                                         "until millrace uplink forget");
}

int cli_uplink_stored_remove(struct millrace *m, const char *name, bool json)
{
    char whole[DOCUMENT_NAME_MAX + 1];
    struct config_listing listing = {0};
    const struct document *uplink;
    struct source source = {0};
    enum err err = client_config_read(m, "", false, &listing);

    (void)snprintf(whole, sizeof whole, UPLINK_DOCUMENT_PREFIX "%s", name);
    uplink = documents_find(&listing.documents, slice_from_text(whole));
    if (err == ERR_OK && uplink == NULL)
        err = err_set(ERR_NOT_FOUND, "the site stores no such uplink, or this client is no admin; "
                                     "remove one of gateway.yaml there, and run millrace uplink "
                                     "forget");
    else if (err == ERR_OK)
        err = find_source(m, uplink, &source);
    if (err == ERR_OK && uplink != NULL)
        err = drop(m, &listing.documents, uplink);
    if (err == ERR_OK && source.storage.text[0] != '\0')
        err = discard_position(m, name, &source);
    documents_fini(&listing.documents);
    if (err != ERR_OK)
        return cli_failed("uplink", m, client_fail(m, err));
    printf(json ? "{\"name\": \"%s\", \"result\": \"removed\"}\n"
                : "uplink %s is removed; the center keeps its rows\n",
           name);
    return CLI_OK;
}
