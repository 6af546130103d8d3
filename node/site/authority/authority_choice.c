#include "node/site/authority/authority_choice.h"

#include <stdio.h>
#include <string.h>

#include "client/common/net/name_list.h"
#include "node/site/authority/authority_internal.h"

/* A company takes weeks to issue a certificate. */
enum { DAY_S = 24 * 60 * 60, NOTICE_S = 30 * DAY_S };

static void name_document(struct slice secret, char name[DOCUMENT_NAME_MAX + 1])
{
    (void)snprintf(name, DOCUMENT_NAME_MAX + 1, DOCUMENT_SECRETS "%.*s", (int)secret.size,
                   secret.data);
}

/* A secret counts by its version, so that its key is not kept with the inputs. */
void authority_choice_put_inputs(const struct authority *authority, struct bytes *out)
{
    const struct documents *documents = &meta_state(authority->node->meta)->documents;
    struct slice secret;

    bytes_put_slice(out, slice_from_text(authority->browser_names));
    bytes_put_slice(out, slice_from_text(authority->server_cert));
    for (const char *list = authority->server_cert; name_list_next(&list, &secret);) {
        char name[DOCUMENT_NAME_MAX + 1];
        const struct document *found;

        name_document(secret, name);
        found = documents_find(documents, slice_from_text(name));
        bytes_put_u64(out, found != NULL ? found->version : 0);
    }
}

/* ---- Narrow certificates ------------------------------------------------------------------- */

struct narrowing {
    const struct authority *authority;
    const struct authority_choice_request *request;
    struct browser_names permitted;
    struct tls_choice *choice;
    bool has_address; /* A certificate has been signed for an IP address. */
};

static bool is_foreign_address(const struct narrowing *narrowing, struct slice name,
                               struct in6_addr *ret_address)
{
    return name_list_address(name, ret_address) &&
           !name_list_has(narrowing->request->local_names, name);
}

/* A client of an address that is not the machine's arrives at one that is, and sends no name. */
static void put_forwarded(const struct narrowing *narrowing, const char *list, struct bytes *names)
{
    struct in6_addr address;
    struct slice name;

    while (name_list_next(&list, &name))
        if (is_foreign_address(narrowing, name, &address) &&
            browser_names_permit(&narrowing->permitted, name))
            name_list_put(names, name);
}

static enum err add_narrow(struct narrowing *narrowing, struct slice name)
{
    const struct authority *authority = narrowing->authority;
    struct site_ca_request request = narrowing->request->own;
    struct bytes names = {0}, pem = {0};
    struct in6_addr address;
    enum err err;

    name_list_put(&names, name);
    if (name_list_address(name, &address)) {
        narrowing->has_address = true;
        put_forwarded(narrowing, narrowing->request->host, &names);
        put_forwarded(narrowing, authority->names, &names);
    }
    bytes_put_u8(&names, '\0');
    request.names = (const char *)names.data;
    request.is_narrow = true;
    err = names.failed ? err_set(ERR_NO_MEMORY, "a certificate for browsers")
                       : site_ca_issue(&authority->keyring.site_key, authority_stored_ca(authority),
                                       &request, &pem);
    if (err == ERR_OK)
        err = tls_choice_add_narrow(narrowing->choice, name, bytes_slice(&pem));
    bytes_fini(&pem);
    bytes_fini(&names);
    return err;
}

/* A name that the list repeats counts at its last place. */
static enum err add_permitted(struct narrowing *narrowing, const char *list)
{
    enum err err = ERR_OK;
    struct slice name;

    while (err == ERR_OK && name_list_next(&list, &name))
        if (browser_names_permit(&narrowing->permitted, name) && !name_list_has(list, name))
            err = add_narrow(narrowing, name);
    return err;
}

/* The addresses of IPv6 interfaces are not known, so only an IPv4 address can seem forwarded. */
static enum err check_addresses(const struct narrowing *narrowing)
{
    struct slice host = slice_from_text(narrowing->request->host);
    struct in6_addr address;

    if (narrowing->permitted.networks.count > 0 && !narrowing->has_address)
        return err_set(ERR_INVALID,
                       "browsers do not trust this node at %s, since tls.browser_names has none of "
                       "its addresses",
                       narrowing->request->host);
    if (narrowing->has_address && is_foreign_address(narrowing, host, &address) &&
        IN6_IS_ADDR_V4MAPPED(&address) && !browser_names_permit(&narrowing->permitted, host))
        return err_set(ERR_INVALID,
                       "HTTP clients that are forwarded from %s cannot verify this node, since "
                       "tls.browser_names lacks that address",
                       narrowing->request->host);
    return ERR_OK;
}

static enum err add_all_narrow(struct narrowing *narrowing, struct err_note *ret_problem)
{
    enum err err = browser_names_parse(narrowing->authority->browser_names, &narrowing->permitted);

    for (uint32_t i = 0; err == ERR_OK && i < narrowing->permitted.domain_count; i++)
        err = add_narrow(narrowing, narrowing->permitted.domains[i]);
    if (err == ERR_OK)
        err = add_permitted(narrowing, narrowing->request->own.names);
    if (err == ERR_OK)
        err = check_addresses(narrowing);
    if (err != ERR_OK && err != ERR_INVALID && err != ERR_LIMIT)
        return err;
    err_save(ret_problem, err);
    return ERR_OK;
}

enum err authority_choice_browser_ca(const struct authority *authority, struct bytes *pem)
{
    struct browser_names permitted;

    if (browser_names_parse(authority->browser_names, &permitted) != ERR_OK)
        return ERR_INVALID;
    if (permitted.networks.count + permitted.domain_count == 0)
        return err_set(
            ERR_INVALID,
            "first store the networks or DNS names at which browsers reach the nodes, as "
            "in: millrace config set tls.browser_names=10.0.0.0/24");
    return site_ca_put_browser_pem(&authority->keyring.site_key, authority_stored_ca(authority),
                                   &permitted, pem);
}

/* ---- The choice ---------------------------------------------------------------------------- */

static enum err add_server(const struct authority *authority, struct slice secret,
                           struct tls_choice *choice, struct authority_choice_server *report)
{
    struct server_cert *cert = NULL;
    struct bytes pem = {0};
    enum err err = authority_secret(authority->node, secret, &pem);

    if (err == ERR_OK)
        err = server_cert_new(bytes_slice(&pem), &cert);
    bytes_wipe(&pem);
    name_document(secret, report->secret);
    err_save(&report->unusable, err);
    if (err == ERR_OK) {
        report->period = server_cert_period(cert);
        tls_choice_add_server(choice, cert);
    }
    return err == ERR_NO_MEMORY ? err : ERR_OK;
}

enum err authority_choice_make(const struct authority *authority,
                               const struct authority_choice_request *request,
                               struct authority_choice_report *report,
                               struct tls_choice **ret_choice)
{
    struct narrowing narrowing = {.authority = authority, .request = request};
    const char *list = authority->server_cert;
    struct slice secret;
    enum err err;

    if (authority->browser_names[0] == '\0' && authority->server_cert[0] == '\0') {
        *ret_choice = NULL;
        return ERR_OK;
    }
    narrowing.choice = tls_choice_new();
    if (narrowing.choice == NULL)
        return err_set(ERR_NO_MEMORY, "the node's certificates");
    err = add_all_narrow(&narrowing, &report->browsers);
    while (err == ERR_OK && report->server_count < SERVER_CERT_MAX &&
           name_list_next(&list, &secret))
        err = add_server(authority, secret, narrowing.choice,
                         &report->servers[report->server_count++]);
    if (err == ERR_OK)
        *ret_choice = narrowing.choice;
    else
        tls_choice_free(narrowing.choice);
    return err;
}

/* ---- Warnings ------------------------------------------------------------------------------ */

/* The reason of a warning, with its text as the error detail. NULL: there is none. */
static const char *check_server(const struct authority_choice_server *server)
{
    int64_t left_s = server->period.ends_s - tls_time_now().unix_s;
    enum tls_verdict verdict;

    if (server->unusable.code != ERR_OK) {
        (void)err_set(ERR_INVALID, "tls.server_cert cannot use %s: %s", server->secret,
                      server->unusable.detail);
        return "unusable";
    }
    verdict = tls_time_check(server->period);
    if (verdict != TLS_VALID) {
        (void)err_set(ERR_INVALID, "the certificate in %s %s", server->secret, err_detail());
        return verdict == TLS_EXPIRED ? "expired" : "not_yet_valid";
    }
    /* One with a short lifetime is always near its end, and is renewed with a third of it left. */
    if (left_s >= NOTICE_S || left_s >= (server->period.ends_s - server->period.begins_s) / 4)
        return NULL;
    (void)err_set(ERR_INVALID, "the certificate in %s%s expires in %.1f days", server->secret,
                  server->period.limited_by_ca ? ", or a CA in it," : "",
                  (double)left_s / (double)DAY_S);
    return "expires";
}

void authority_choice_warnings(const struct node *node,
                               void (*visit)(void *arg,
                                             const struct authority_choice_warning *warning),
                               void *arg)
{
    struct authority_choice_report report;

    if (node->authority == NULL)
        return;
    (void)pthread_mutex_lock(&node->authority->lock);
    report = node->authority->report;
    (void)pthread_mutex_unlock(&node->authority->lock);
    if (report.browsers.code != ERR_OK)
        visit(arg, &(struct authority_choice_warning){
                       .reason = "browser_names",
                       .about = "",
                       .detail = report.browsers.detail,
                       .action = "correct tls.browser_names, and give browsers the output of "
                                 "millrace ca show --browser again"});
    for (uint32_t i = 0; i < report.server_count; i++) {
        const char *reason = check_server(&report.servers[i]);

        if (reason != NULL)
            visit(arg, &(struct authority_choice_warning){
                           .reason = reason,
                           .about = report.servers[i].secret,
                           .detail = err_detail(),
                           .action = "store a valid certificate with its key in that secret, with "
                                     "millrace config put",
                           .is_critical = strcmp(reason, "expires") != 0});
    }
}
