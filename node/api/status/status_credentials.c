#include "node/api/status/status_credentials.h"

#include <time.h>

#include "client/common/monitoring/problem.h"
#include "client/common/protocol/restore_record.h"
#include "node/cluster/meta/meta.h"
#include "node/cluster/replica/replica.h"
#include "node/site/authority/authority.h"

enum { DATE_SIZE = 32 };

static void format_date(uint64_t unix_s, char ret_date[DATE_SIZE])
{
    const time_t at = (time_t)unix_s;
    struct tm parts;

    if (gmtime_r(&at, &parts) == NULL ||
        strftime(ret_date, DATE_SIZE, "%Y-%m-%dT%H:%M:%SZ", &parts) == 0)
        (void)snprintf(ret_date, DATE_SIZE, "an unknown time");
}

static void add_restore(const struct document *document, int64_t now_s, json_t *list)
{
    struct restore_record record = restore_record_get(document_body(document));
    char backup[DATE_SIZE], known[DATE_SIZE], key[DATE_SIZE];

    if (now_s > 0 && (uint64_t)now_s > record.restored_s + PROBLEM_LOSS_SHOWN_S)
        return;
    format_date(record.backup_s, backup);
    format_date(record.known_s, known);
    format_date(record.restored_s, key);
    (void)problem_add(list,
                      (struct problem){.kind = PROBLEM_RECOVERY,
                                       .subject = "restore",
                                       .key = key,
                                       .is_private = true,
                                       .remedy = "check millrace role list, revoke or rotate again "
                                                 "what is needed, and acknowledge this"},
                      "the site comes from a backup of %s, so any token, role or CA that was "
                      "revoked after %s is valid again",
                      backup, known);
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
