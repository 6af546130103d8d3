/*
 * Certificates in a node's facts, readiness, status and metrics.
 *
 * The problems, most urgent first: our own certificate is outside its validity period; a connection
 * to a peer fails over a validity period (client/common/net/tls_peers.h); changed files are not in
 * use. A managed node has none of those, but may lack the site's CA or that of its clients.
 *
 * Thread   Any, between keys_open() and keys_close().
 */
#include <inttypes.h>
#include <stdio.h>

#include "client/common/net/tls.h"
#include "client/common/net/tls_peers.h"
#include "node/api/status/status_internal.h"
#include "node/site/authority/authority.h"
#include "node/site/authority/authority_choice.h"

#define CHECK_CLOCKS                                                                       \
    "if the clocks are right, renew the certificate; otherwise set them and run millrace " \
    "cluster confirm-clock"

/* ---- Facts ----------------------------------------------------------------------------------- */

static void add(struct status_tls *tls, struct status_tls_problem problem, const char *start,
                const char *rest)
{
    (void)snprintf(problem.detail, sizeof problem.detail, "%s%s", start, rest);
    tls->problems.items[tls->problems.count++] = problem;
}

/* A problem is critical if the node's own certificate is unusable, since it then serves no client
 * over TLS. `tls` is zeroed. */
static void inspect(const struct node *node, struct status_tls *tls)
{
    static const char *const reasons[] = {[TLS_PEER_EXPIRED] = "expired",
                                          [TLS_PEER_NOT_YET_VALID] = "not_yet_valid",
                                          [TLS_PEER_REJECTS_OURS] = "rejects_ours"};
    struct tls_keys *keys;
    enum tls_verdict own;

    tls_look(node->tls); /* Connections check the files too, but an idle single node has none. */
    keys = tls_take(node->tls);
    tls->is_managed = keys->is_managed;
    STATUS_SET_TEXT(tls->identity, keys->own.uri);
    STATUS_SET_TEXT(tls->serial, keys->serial);
    tls->begins_s = keys->period.begins_s;
    tls->expires_s = keys->expires_s;
    tls->now_s = tls_time_now().unix_s;
    if (authority_check(node) != ERR_OK)
        add(tls,
            (struct status_tls_problem){node->server, "managed",
                                        "a node gets the site's CA from its peers, and those of "
                                        "clients from stored secrets",
                                        .is_critical = true},
            "", err_detail());
    own = keys->is_managed ? TLS_VALID : tls_time_check(keys->period);
    if (own != TLS_VALID)
        add(tls,
            (struct status_tls_problem){
                node->server,
                reasons[own == TLS_EXPIRED ? TLS_PEER_EXPIRED : TLS_PEER_NOT_YET_VALID],
                CHECK_CLOCKS, .is_critical = true},
            "this node's certificate ", err_detail());
    tls_keys_unref(keys);
    MEMBERS_EACH (slot, peer, &node->members) {
        struct tls_peer_note note;

        if (tls_peers_note(peer, &note))
            add(tls,
                (struct status_tls_problem){peer, reasons[note.problem], .action = CHECK_CLOCKS},
                "", note.text);
    }
    if (tls_rejected(node->tls) != ERR_OK)
        add(tls,
            (struct status_tls_problem){
                node->server, "reload_failed",
                .action = "correct the files, or the clocks; the old certificate stays in use"},
            "the changed TLS files are not in use: ", err_detail());
}

bool status_tls_has_problem(const struct node *node)
{
    struct status_tls tls = {0};

    if (node->tls != NULL)
        inspect(node, &tls);
    if (tls.problems.count > 0)
        (void)err_set(ERR_UNAVAILABLE, "%s", tls.problems.items[0].detail);
    return tls.problems.count > 0;
}

static void add_warning(void *ctx, const struct authority_choice_warning *found)
{
    struct status_tls_warning warning = {.reason = found->reason,
                                         .is_critical = found->is_critical};
    struct status_facts *facts = ctx;

    STATUS_SET_TEXT(warning.about, found->about);
    STATUS_SET_TEXT(warning.detail, found->detail);
    STATUS_SET_TEXT(warning.action, found->action);
    STATUS_ADD(facts, tls.warnings, warning);
}

void status_tls_gather(const struct worker *worker, struct status_facts *facts)
{
    const struct options *options = worker_options(worker);
    struct status_tls_warning ignored = {
        .reason = "ignored",
        .action = "remove that from the file, and reload the node; " OPTIONS_OWN_CERTIFICATE};

    facts->tls.is_on = worker->node->tls != NULL;
    if (!facts->tls.is_on)
        return;
    facts->tls.mode = options->tls.demand ? "demand" : "accept";
    inspect(worker->node, &facts->tls);
    if (!facts->tls.is_managed)
        return;
    authority_choice_warnings(worker->node, add_warning, facts);
    (void)snprintf(ignored.detail, sizeof ignored.detail,
                   "a managed node ignores %s in its configuration file", options->tls.ignored);
    if (options->tls.ignored[0] != '\0')
        STATUS_ADD(facts, tls.warnings, ignored);
}

/* ---- Status and metrics ---------------------------------------------------------------------- */

static const struct figure tls_figures[] = {
    {FIGURE(struct status_tls, mode), "mode"},
    {FIGURE(struct status_tls, identity), "identity"},
    {FIGURE(struct status_tls, serial), "serial"},
    {FIGURE(struct status_tls, begins_s), "begins_unix_s",
     "millrace_tls_certificate_begins_seconds",
     "Unix time at which the node's certificate becomes valid"},
    {FIGURE(struct status_tls, expires_s), "expires_unix_s",
     "millrace_tls_certificate_expires_seconds",
     "Unix time at which the node's certificate expires"},
    {FIGURE(struct status_tls, now_s), "time_unix_s", "millrace_tls_time_seconds",
     "Unix time against which certificates are validated"},
    {0},
};

static const struct figure problem_figures[] = {
    {FIGURE(struct status_tls_problem, server), "server", .label = "server"},
    {FIGURE(struct status_tls_problem, reason), "reason", "millrace_tls_problem",
     "1 for each current problem with a certificate", .label = "reason"},
    {FIGURE(struct status_tls_problem, detail), "detail"},
    {FIGURE(struct status_tls_problem, action), "action"},
    {0},
};

static const struct figure warning_figures[] = {
    {FIGURE(struct status_tls_warning, reason), "reason"},
    {FIGURE(struct status_tls_warning, about), "about"},
    {FIGURE(struct status_tls_warning, detail), "detail"},
    {FIGURE(struct status_tls_warning, action), "action"},
    {FIGURE(struct status_tls_warning, is_critical), "critical"},
    {0},
};

json_t *status_tls_json(const struct status_tls *tls)
{
    json_t *json;

    if (!tls->is_on)
        return json_pack("{s:s}", "mode", "off");
    json = figure_json(tls_figures, tls);
    figure_set(json, "problems", figure_list_json(problem_figures, STATUS_ITEMS(tls->problems)));
    if (tls->is_managed) {
        figure_set(json, "managed", json_true());
        figure_set(json, "warnings",
                   figure_list_json(warning_figures, STATUS_ITEMS(tls->warnings)));
    }
    return json;
}

void status_tls_metrics(const struct status_tls *tls, struct bytes *out)
{
    if (!tls->is_on)
        return;
    figure_metrics(tls_figures, tls, out);
    figure_list_metrics(problem_figures, STATUS_ITEMS(tls->problems), out);
}
