/*
 * authority_choice.h - a managed node's certificates for browsers, and those of tls.server_cert.
 *
 * client/common/net/tls_choice.h says which client gets which. The node signs a narrow certificate
 * for each of its names that tls.browser_names permits, and for each DNS name of that setting.
 *
 * INVARIANT  A mistake in these settings never keeps the node from signing its own certificate. It
 *            becomes a warning in the status.
 * Thread     Worker 0, or the main thread while that does not run, unless stated otherwise.
 */
#ifndef NODE_SITE_AUTHORITY_AUTHORITY_CHOICE_H
#define NODE_SITE_AUTHORITY_AUTHORITY_CHOICE_H

#include "client/common/net/site_ca.h"
#include "client/common/net/tls_choice.h"
#include "client/common/protocol/documents.h"

struct authority;
struct node;

/** What the warnings are derived from. */
struct authority_choice_report {
    struct err_note browsers; /* Why they cannot use this node; ERR_OK: they can. */
    uint32_t server_count;
    struct authority_choice_server {
        char secret[DOCUMENT_NAME_MAX + 1];
        struct err_note unusable; /* ERR_OK: it is served, even outside of `period`. */
        struct tls_period period;
    } servers[SERVER_CERT_MAX];
};

/** All is borrowed. */
struct authority_choice_request {
    struct site_ca_request own; /* That of the node's certificate for HTTP. */
    const char *host;           /* The node's address in the site map, or "". */
    const char *local_names;    /* As local_names_put() gives them. */
};

/** Append all that the choice depends on, besides the CA and the request. */
void authority_choice_put_inputs(const struct authority *authority, struct bytes *out);
/** Make the choice, which is NULL if the settings define none, and fill in a zeroed report. The
 * site must have its CA. The errors of site_ca_issue(). */
MUST_CHECK enum err authority_choice_make(const struct authority *authority,
                                          const struct authority_choice_request *request,
                                          struct authority_choice_report *report,
                                          struct tls_choice **ret_choice);

/** Append the CA that browsers may trust, as PEM. ERR_INVALID: tls.browser_names is not set. */
MUST_CHECK enum err authority_choice_browser_ca(const struct authority *authority,
                                                struct bytes *pem);

/** Its texts are borrowed for the call. */
struct authority_choice_warning {
    const char *reason, *about; /* A fixed word, and the name of a secret or "". */
    const char *detail, *action;
    bool is_critical; /* Clients fail now. */
};

/** Call `visit` for each present warning. Any thread, on any node. */
void authority_choice_warnings(const struct node *node,
                               void (*visit)(void *arg,
                                             const struct authority_choice_warning *warning),
                               void *arg);

#endif
