/*
 * Certificates in a node's status, readiness and metrics.
 *
 * The problems, most urgent first: our own certificate is outside its validity period; a connection
 * to a peer fails over a validity period (client/common/net/tls_peers.h); changed files are not in
 * use. A managed node has none of those, but may lack the site's CA or that of its clients.
 *
 * The *warnings* concern only some clients of a managed node, so they leave it ready.
 *
 * Thread   Any, between keys_open() and keys_close().
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/net/tls.h"
#include "client/common/net/tls_peers.h"
#include "node/api/status/status_internal.h"
#include "node/site/authority/authority.h"
#include "node/site/authority/authority_choice.h"
#include "replication/link/link_book.h"
#include "storage/base/metric.h"
#include "storage/text/encoding.h"

#define RELOAD_FAILED "reload_failed"
#define MANAGED       "managed"

struct problems {
    uint32_t count;
    struct tls_problem {
        uint64_t node; /* The owner of the certificate, or the node that rejects ours. */
        const char *reason;
        char detail[ERR_DETAIL_MAX];
    } list[MEMBERS_MAX + 3];
};

static void add(struct problems *problems, uint64_t node, const char *reason, const char *start,
                const char *rest)
{
    struct tls_problem *problem = &problems->list[problems->count++];

    *problem = (struct tls_problem){.node = node, .reason = reason};
    (void)snprintf(problem->detail, sizeof problem->detail, "%s%s", start, rest);
}

/* Connections check the files for changes, but an idle single node has none. */
static struct tls_keys *take_newest(const struct node *node)
{
    tls_look(node->tls);
    return tls_take(node->tls);
}

static void find_problems(const struct node *node, struct problems *problems)
{
    static const char *const reasons[] = {[TLS_PEER_EXPIRED] = "expired",
                                          [TLS_PEER_NOT_YET_VALID] = "not_yet_valid",
                                          [TLS_PEER_REJECTS_OURS] = "rejects_ours"};
    struct tls_keys *keys = take_newest(node);
    enum tls_verdict own = keys->is_managed ? TLS_VALID : tls_time_check(keys->period);

    tls_keys_unref(keys);
    problems->count = 0;
    if (authority_check(node) != ERR_OK)
        add(problems, node->server, MANAGED, "", err_detail());
    if (own != TLS_VALID)
        add(problems, node->server,
            reasons[own == TLS_EXPIRED ? TLS_PEER_EXPIRED : TLS_PEER_NOT_YET_VALID],
            "this node's certificate ", err_detail());
    MEMBERS_EACH (slot, peer, &node->members) {
        struct tls_peer_note note;

        if (tls_peers_note(peer, &note))
            add(problems, peer, reasons[note.problem], "", note.text);
    }
    if (tls_rejected(node->tls) != ERR_OK)
        add(problems, node->server, RELOAD_FAILED,
            "the changed TLS files are not in use: ", err_detail());
}

bool status_tls_has_problem(const struct node *node)
{
    struct problems problems;

    if (node->tls == NULL)
        return false;
    find_problems(node, &problems);
    if (problems.count > 0)
        (void)err_set(ERR_UNAVAILABLE, "%s", problems.list[0].detail);
    return problems.count > 0;
}

static const char *action_for(const char *reason)
{
    if (strcmp(reason, MANAGED) == 0)
        return "a node gets the site's CA from its peers, and those of clients from stored secrets";
    if (strcmp(reason, RELOAD_FAILED) == 0)
        return "correct the files, or the clocks; the old certificate stays in use";
    return "if the clocks are right, renew the certificate; otherwise set them and run millrace "
           "cluster confirm-clock";
}

static json_t *problem_json(const struct tls_problem *problem)
{
    struct slice detail = {problem->detail, strlen(problem->detail)};

    return json_pack("{s:I, s:s, s:s%, s:s}", "server", (json_int_t)problem->node, "reason",
                     problem->reason, "detail", detail.data, encoding_valid(detail), "action",
                     action_for(problem->reason));
}

static void add_warning(void *list, const struct authority_choice_warning *warning)
{
    struct slice detail = slice_from_text(warning->detail);

    (void)json_array_append_new(list, json_pack("{s:s, s:s, s:s%, s:s, s:b}", "reason",
                                                warning->reason, "about", warning->about, "detail",
                                                detail.data, encoding_valid(detail), "action",
                                                warning->action, "critical", warning->is_critical));
}

static json_t *warnings_json(const struct worker *worker)
{
    const char *ignored = worker_options(worker)->tls.ignored;
    json_t *list = json_array();
    char detail[ERR_DETAIL_MAX];

    authority_choice_warnings(worker->node, add_warning, list);
    (void)snprintf(detail, sizeof detail, "a managed node ignores %s in its configuration file",
                   ignored);
    if (ignored[0] != '\0')
        add_warning(
            list,
            &(struct authority_choice_warning){
                .reason = "ignored",
                .about = "",
                .detail = detail,
                .action =
                    "remove that from the file, and reload the node; " OPTIONS_OWN_CERTIFICATE});
    return list;
}

json_t *status_tls_json(const struct worker *worker)
{
    const struct node *node = worker->node;
    struct problems problems;
    struct tls_keys *keys;
    json_t *list, *json;

    if (node->tls == NULL)
        return json_pack("{s:s}", "mode", "off");
    find_problems(node, &problems);
    list = json_array();
    for (uint32_t i = 0; i < problems.count; i++)
        (void)json_array_append_new(list, problem_json(&problems.list[i]));
    keys = tls_take(node->tls);
    json =
        json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:o}", "mode",
                  worker_options(worker)->tls.demand ? "demand" : "accept", "identity",
                  keys->own.uri, "serial", keys->serial, "begins_unix_s",
                  (json_int_t)keys->period.begins_s, "expires_unix_s", (json_int_t)keys->expires_s,
                  "time_unix_s", (json_int_t)tls_time_now().unix_s, "problems", list);
    if (keys->is_managed) {
        (void)json_object_set_new(json, MANAGED, json_true());
        (void)json_object_set_new(json, "warnings", warnings_json(worker));
    }
    tls_keys_unref(keys);
    return json;
}

json_t *status_tls_peer_failures(const struct node *node)
{
    json_t *list = json_array();

    MEMBERS_EACH (slot, peer, &node->members) {
        char text[ERR_DETAIL_MAX];

        if (link_book_failure(node->book, peer, text))
            (void)json_array_append_new(list, json_pack("{s:I, s:s%}", "server", (json_int_t)peer,
                                                        "detail", text,
                                                        encoding_valid(slice_from_text(text))));
    }
    return list;
}

void status_tls_metrics(const struct node *node, struct bytes *out)
{
    struct problems problems;
    struct tls_keys *keys;

    if (node->tls == NULL)
        return;
    keys = take_newest(node);
    metric_put_gauge(out, "millrace_tls_certificate_begins_seconds",
                     "Unix time at which the node's certificate becomes valid",
                     (uint64_t)keys->period.begins_s);
    metric_put_gauge(out, "millrace_tls_certificate_expires_seconds",
                     "Unix time at which the node's certificate expires",
                     (uint64_t)keys->expires_s);
    tls_keys_unref(keys);
    metric_put_gauge(out, "millrace_tls_time_seconds",
                     "Unix time against which certificates are validated",
                     (uint64_t)tls_time_now().unix_s);
    find_problems(node, &problems);
    metric_put_header(out, "millrace_tls_problem", "gauge",
                      "1 for each current problem with a certificate");
    for (uint32_t i = 0; i < problems.count; i++)
        metric_put_sample(out, "millrace_tls_problem{server=\"%" PRIu64 "\",reason=\"%s\"} 1\n",
                          problems.list[i].node, problems.list[i].reason);
}
