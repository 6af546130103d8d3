#include "node/site/config/config_change.h"

#include <stdlib.h>

#include "node/site/config/config_kind.h"
#include "node/worker/node.h"

/* The version of this record is the barrier of config_wire.h. It is empty after a change of
 * secrets. */
#define BARRIER      DOCUMENT_SITE "undo-barrier"
#define BARRIER_UNDO "undo"

/* The edits that have an effect. */
struct draft {
    struct node *node;
    const struct documents *stored;
    struct document_edit *edits; /* Owned. It has space for the barrier too. */
    uint32_t count;
    bool has_conflict, has_history;
};

void config_change_barrier(const struct documents *documents, struct config_listing *listing)
{
    const struct document *barrier = documents_find(documents, slice_from_text(BARRIER));

    listing->barrier = barrier == NULL ? 0 : barrier->version;
    listing->barrier_is_undo = barrier != NULL && slice_is(document_body(barrier), BARRIER_UNDO);
}

static bool is_secret(struct slice name)
{
    return slice_starts_with(name, DOCUMENT_SECRETS);
}

static bool is_stored(const struct document *old, const struct document_edit *edit)
{
    if (old == NULL || edit->drop)
        return old == NULL && edit->drop;
    return slice_equal(document_body(old), edit->body);
}

static enum err add_edit(struct draft *draft, const struct config_edit *item)
{
    struct document_edit edit = item->edit;
    const struct document *old = documents_find(draft->stored, edit.name);
    enum err err = ERR_OK;

    /* A document that a newer release has stored can be dropped, whatever its kind is. */
    if ((old == NULL || slice_starts_with(edit.name, DOCUMENT_SITE)) &&
        config_kind_check_name(edit.name) != ERR_OK)
        return ERR_INVALID;
    if (is_stored(old, &edit))
        return ERR_OK;
    if (item->base != CONFIG_ANY_BASE && item->base != (old == NULL ? 0 : old->version)) {
        draft->has_conflict = true;
        return ERR_OK;
    }
    if (!edit.drop)
        err = config_kind_check(draft->node, edit.name, edit.body);
    draft->has_history |= !is_secret(edit.name);
    draft->edits[draft->count++] = edit;
    return err;
}

static enum err decide(struct draft *draft, const struct config_request *change,
                       struct config_outcome *ret_outcome)
{
    bool is_undo = (change->flags & CONFIG_UNDO) != 0;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < change->count && err == ERR_OK; i++)
        err = add_edit(draft, &change->edits[i]);
    *ret_outcome = (struct config_outcome){.result = draft->has_conflict ? CONFIG_CONFLICT
                                                     : draft->count > 0  ? CONFIG_CHANGED
                                                                         : CONFIG_UNCHANGED,
                                           .version = draft->stored->version};
    if (err != ERR_OK || ret_outcome->result != CONFIG_CHANGED)
        return err;
    if (is_undo || !draft->has_history)
        draft->edits[draft->count++] = (struct document_edit){
            .name = slice_from_text(BARRIER), .body = slice_from_text(is_undo ? BARRIER_UNDO : "")};
    /* The commit checks the budget too, but a dry run has none. */
    return documents_check(draft->stored, &(struct documents_change){.base = draft->stored->version,
                                                                     .edits = draft->edits,
                                                                     .count = draft->count});
}

enum err config_change_serve(struct node *node, struct slice client,
                             const struct config_request *change, struct order_request *request)
{
    struct draft draft = {.node = node,
                          .stored = &meta_state(node->meta)->documents,
                          .edits = calloc(change->count + 1, sizeof *draft.edits)};
    struct config_outcome outcome;
    enum err err;

    if (draft.edits == NULL)
        return err_set(ERR_NO_MEMORY, "a change to the site's documents");
    err = decide(&draft, change, &outcome);
    if (err == ERR_OK) {
        bool commits = outcome.result == CONFIG_CHANGED && (change->flags & CONFIG_DRY_RUN) == 0;
        struct meta_change entry = {
            .client = client, .edits = draft.edits, .edit_count = draft.count};

        outcome.version += commits;
        bytes_clear(&request->answer);
        config_wire_put_outcome(&outcome, &request->answer);
        err = commits ? meta_service_commit(node->meta, &entry, request)
                      : meta_service_confirm(node->meta, request);
    }
    free(draft.edits);
    return err;
}
