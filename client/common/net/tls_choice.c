#include "client/common/net/tls_choice.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/ssl.h>

#include "client/common/net/name_list.h"
#include "client/common/net/pem_chain.h"
#include "storage/base/check.h"

struct tls_choice {
    uint32_t server_count, narrow_count;
    struct server_cert *servers[SERVER_CERT_MAX];
    struct narrow {
        X509 *certificate;
        bool is_for_address;
        struct in6_addr address;
    } narrow[TLS_CHOICE_NARROW_MAX];
};

struct tls_choice *tls_choice_new(void)
{
    return calloc(1, sizeof(struct tls_choice));
}

void tls_choice_free(struct tls_choice *choice)
{
    if (choice == NULL)
        return;
    for (uint32_t i = 0; i < choice->server_count; i++)
        server_cert_free(choice->servers[i]);
    for (uint32_t i = 0; i < choice->narrow_count; i++)
        X509_free(choice->narrow[i].certificate);
    free(choice);
}

void tls_choice_add_server(struct tls_choice *choice, struct server_cert *cert)
{
    CHECK(choice->server_count < SERVER_CERT_MAX);
    choice->servers[choice->server_count++] = cert;
}

enum err tls_choice_add_narrow(struct tls_choice *choice, struct slice name, struct slice pem)
{
    struct narrow narrow = {0};
    STACK_OF(X509) * chain;

    if (choice->narrow_count == TLS_CHOICE_NARROW_MAX)
        return err_set(ERR_LIMIT, "the node has more than %d names in tls.browser_names",
                       TLS_CHOICE_NARROW_MAX);
    (void)pem_chain_read(pem, &chain);
    narrow.certificate = sk_X509_shift(chain);
    pem_chain_free(chain);
    if (narrow.certificate == NULL)
        return err_set(ERR_NO_MEMORY, "a certificate for browsers");
    narrow.is_for_address = name_list_address(name, &narrow.address);
    choice->narrow[choice->narrow_count++] = narrow;
    return ERR_OK;
}

/* ---- Choosing ------------------------------------------------------------------------------ */

bool tls_choice_by_address(const struct tls_choice *choice, SSL *session,
                           const struct in6_addr *local)
{
    for (uint32_t i = 0; i < choice->narrow_count; i++) {
        const struct narrow *narrow = &choice->narrow[i];

        if (narrow->is_for_address && memcmp(&narrow->address, local, sizeof *local) == 0)
            return SSL_use_certificate(session, narrow->certificate) == 1;
    }
    return true;
}

static const struct server_cert *find_server(const struct tls_choice *choice, struct slice name,
                                             bool by_wildcard)
{
    for (uint32_t i = 0; i < choice->server_count; i++)
        if (server_cert_has_name(choice->servers[i], name, by_wildcard))
            return choice->servers[i];
    return NULL;
}

static X509 *find_narrow(const struct tls_choice *choice, struct slice name)
{
    for (uint32_t i = 0; i < choice->narrow_count; i++)
        if (pem_chain_has_host(choice->narrow[i].certificate, name, true))
            return choice->narrow[i].certificate;
    return NULL;
}

bool tls_choice_by_name(const struct tls_choice *choice, SSL *session, bool is_http, X509 *own)
{
    const char *sent = SSL_get_servername(session, TLSEXT_NAMETYPE_host_name);
    const struct server_cert *server;
    struct slice name;
    X509 *narrow;

    if (sent == NULL)
        return true;
    name = slice_from_text(sent);
    server = find_server(choice, name, false);
    narrow = is_http ? find_narrow(choice, name) : NULL;
    if (server == NULL && narrow == NULL && !pem_chain_has_host(own, name, true))
        server = find_server(choice, name, true);
    return server != NULL ? server_cert_use(server, session)
                          : SSL_use_certificate(session, narrow != NULL ? narrow : own) == 1;
}
