/*
 * The problems of a site that may be a copy: a restore, and a disk that is in another machine.
 */
#include <inttypes.h>
#include <stdio.h>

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

/* Without the site's first name, a broker that has no client_id would begin a new session. */
static const char *find_unknown_id(const struct worker *worker, const struct documents *documents)
{
    const struct options_mqtt *options = &worker_options(worker)->mqtt;

    if (documents_find(documents, slice_from_text(RESTORE_RECORD_CLIENT_IDS)) != NULL)
        return NULL;
    for (uint32_t at = 0; at < options->broker_count; at++) {
        if (options->brokers[at].client_id[0] == '\0')
            return options->brokers[at].name;
    }
    return NULL;
}

/* The version is in the ID, so an acknowledgment that came with the backup does not cover it. */
static void add_unconfirmed(const struct worker *worker, const struct documents *documents,
                            json_t *list)
{
    const struct document *document =
        documents_find(documents, slice_from_text(RESTORE_RECORD_UNCONFIRMED));
    const char *broker;
    char key[24], first[300] = "";
    json_t *problem;

    if (document == NULL)
        return;
    (void)snprintf(key, sizeof key, "%" PRIu64, document->version);
    problem = problem_add(list,
                          (struct problem){.kind = PROBLEM_RECOVERY,
                                           .subject = RESTORE_RECORD_SUBJECT,
                                           .key = key,
                                           .remedy = "", /* It needs the ID. */
                                           .is_critical = true},
                          "it contacts no broker, webhook, Alertmanager, center or device, since "
                          "the original site may still run");
    broker = find_unknown_id(worker, documents);
    if (broker != NULL)
        (void)snprintf(first, sizeof first,
                       "set the client_id of broker %s to millrace-OLD_SITE-%s, which the backup "
                       "lacks, and then ",
                       broker, broker);
    (void)json_object_set_new(problem, "remedy",
                              json_sprintf("if this site replaces the original, %srun millrace "
                                           "acknowledge %s; in a rehearsal, never do that",
                                           first, problem_string(problem, "id")));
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

void status_credentials_add(const struct worker *worker, int64_t now_s, json_t *list)
{
    struct node *node = worker->node;
    const struct documents *documents = &meta_state(node->meta)->documents;
    const struct document *restored =
        documents_find(documents, slice_from_text(RESTORE_RECORD_DOCUMENT));

    add_unconfirmed(worker, documents, list);
    if (restored != NULL && replica_leads(replica_of(node, META_GROUP)))
        add_restore(restored, now_s, list);
    if (authority_has_moved(node))
        add_move(node, list);
}
