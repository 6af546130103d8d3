#include "client/cli/offline/cli_redact.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/cli/common/cli.h"
#include "client/cli/offline/cli_part.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/webhook_document.h"
#include "client/common/yaml/yaml_credential.h"
#include "storage/block/entry.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"

/* `text` is in writable memory. `is_saved` says that meta.mrc covers the change that stored it.
 * Returns whether it was redacted. */
static bool redact_text(const struct cli_redact *redact, struct slice name, struct slice text,
                        bool is_saved)
{
    const struct document *present = documents_find(&redact->documents, name);
    bool is_present = present != NULL && slice_equal(document_body(present), text);
    char path[DOCUMENT_NAME_MAX + 1];

    if (!slice_starts_with(name, CONFIG_WEBHOOKS) || text.size == 0 ||
        webhook_document_is_encrypted(text))
        return false;
    (void)snprintf(path, sizeof path, "%.*s", (int)name.size, name.data);
    if ((is_present || !is_saved) &&
        (!redact->omits_present || yaml_credential_check(path, text) != ERR_INVALID))
        return false;
    memset((char *)text.data, WEBHOOK_DOCUMENT_REDACTED, text.size);
    return true;
}

/* Returns whether any text was redacted. */
static bool redact_documents(const struct cli_redact *redact)
{
    const struct documents *all = &redact->documents;
    bool has_changed = false;

    for (uint32_t i = 0; i < all->count; i++) {
        const struct document *each = &all->items[i];

        if (redact_text(redact, slice_from_text(each->name), document_body(each), true)) {
            cli_error("backup", CLI_OK, "warning: the backup omits the text of %s", err_detail());
            has_changed = true;
        } else if (text_starts_with(each->name, CONFIG_WEBHOOKS) &&
                   !webhook_document_is_encrypted(document_body(each)) &&
                   yaml_credential_check(each->name, document_body(each)) == ERR_INVALID) {
            cli_error("backup", CLI_OK,
                      "warning: the backup has a credential of %s in plain text, since the upgrade "
                      "is not finalized; see millrace cluster finalize",
                      each->name);
        }
    }
    for (uint32_t i = 0; i < all->history_count; i++) {
        const struct buf *text = all->history[i].before;

        if (text != NULL)
            has_changed |= redact_text(redact, slice_from_text(all->history[i].name),
                                       (struct slice){(const char *)text->bytes, text->size}, true);
    }
    return has_changed;
}

enum err cli_redact_state(struct cli_redact *redact, const char *dir)
{
    struct meta_state state;
    struct bytes file = {0};
    enum err err = cli_part_load_meta(disk_system(), dir, &state);

    if (err != ERR_OK)
        return err;
    *redact = (struct cli_redact){
        .is_active = state.level >= LEVEL_OLDEST,
        .omits_present =
            state.level >= WEBHOOK_DOCUMENT_LEVEL &&
            documents_find(&state.documents, slice_from_text(SITE_CA_DOCUMENT)) == NULL,
        .saved = state.applied,
        .documents = state.documents};
    if (redact->is_active && redact_documents(redact)) {
        meta_encode(&state, &file);
        err = file.failed ? err_set(ERR_NO_MEMORY, "no memory for the site's metadata")
                          : twin_save(disk_system(), dir, META_FILE, file.data, file.size);
    }
    state.documents = (struct documents){0};
    meta_state_fini(&state);
    bytes_fini(&file);
    return err;
}

/* `body` is changed in place. */
static enum err redact_change(const struct cli_redact *redact, bool is_saved, struct bytes *body)
{
    struct reader reader = reader_on(body->data, body->size);
    struct documents_change change;
    struct document_edit *edits;
    enum err err = documents_get_change(&reader, &change, &edits);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < change.count; i++)
        (void)redact_text(redact, edits[i].name, edits[i].body, is_saved);
    free(edits);
    return ERR_OK;
}

enum err cli_redact_entry(const struct cli_redact *redact, uint64_t index, struct buf **command)
{
    struct entry_header header = {0};
    struct bytes body = {0};
    struct buf *entry = NULL;
    enum err err =
        redact->is_active ? entry_check((*command)->bytes, (*command)->size, &header) : ERR_OK;

    if (err != ERR_OK || header.kind != ENTRY_DOCUMENTS)
        return err;
    bytes_put(&body, (*command)->bytes + sizeof header, (*command)->size - sizeof header);
    if (!body.failed)
        err = redact_change(redact, index <= redact->saved, &body);
    if (err == ERR_OK && (entry = entry_new(header, &body)) == NULL)
        err = err_set(ERR_NO_MEMORY, "no memory for the site's metadata");
    bytes_fini(&body);
    if (err == ERR_OK) {
        buf_unref(*command);
        *command = entry;
    }
    return err;
}

void cli_redact_fini(struct cli_redact *redact)
{
    documents_fini(&redact->documents);
    *redact = (struct cli_redact){0};
}
