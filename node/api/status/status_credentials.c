/*
 * The problems that may have given access back: a restore, and a disk that is in another machine.
 */
#include "client/common/protocol/restore_record.h"
#include "node/api/status/status_internal.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/replica/replica.h"
#include "node/site/authority/authority.h"
#include "storage/text/quote.h"

enum { SHOWN_S = 7 * 86400 };

static void add_restore(const struct document *document, int64_t now_s, json_t *list)
{
    struct restore_record record = restore_record_get(document_body(document));

    if (now_s > 0 && (uint64_t)now_s > record.restored_s + SHOWN_S)
        return;
    (void)problem_add(list,
                      (struct problem){.kind = PROBLEM_RECOVERY,
                                       .subject = "restore",
                                       .key = quote_time_s((int64_t)record.restored_s).text,
                                       .is_private = true,
                                       .remedy = "check millrace role list, revoke or rotate again "
                                                 "what is needed, and acknowledge this"},
                      "the site comes from a backup of %s, so any token, role or CA that was "
                      "revoked after %s is valid again",
                      quote_time_s((int64_t)record.backup_s).text,
                      quote_time_s((int64_t)record.known_s).text);
}

/* Peers stop a copy that they meet, so only a site of one node can be doubled unnoticed. */
static void add_move(const struct node *node, json_t *list)
{
    (void)problem_add(list,
                      (struct problem){.kind = PROBLEM_RECOVERY,
                                       .server = (int64_t)node->server,
                                       .subject = "hardware",
                                       .is_critical = meta_state(node->meta)->site.node_count <= 1,
                                       .remedy = "if the disk has moved, run sudo millrace join "
                                                 "there; if it is a copy, run millrace init or "
                                                 "millrace join TOKEN with --set-aside"},
                      "its disk was set up on another machine, and may be a copy");
}

void status_credentials_add(struct node *node, int64_t now_s, json_t *list)
{
    const struct document *restored = documents_find(&meta_state(node->meta)->documents,
                                                     slice_from_text(RESTORE_RECORD_DOCUMENT));

    if (restored != NULL && replica_leads(replica_of(node, META_GROUP)))
        add_restore(restored, now_s, list);
    if (authority_has_moved(node))
        add_move(node, list);
}
