/*
 * Certificates from anybody: an identity is a whole URI of ours, or there is none. The
 * input also goes to the decoders of a managed site's CA, its secrets and the requests about them,
 * and to those of what an operator or a browser gives it.
 */
#include <stdio.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/x509.h>

#include "client/common/net/identity.h"
#include "client/common/net/server_cert.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/ca_wire.h"
#include "node/api/http/http_redirect.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct identity *identity)
{
    struct identity again;
    struct slice site = identity_site(identity);

    CHECK(identity_parse(identity->uri, strlen(identity->uri), &again) == ERR_OK);
    CHECK(again.node == identity->node);
    CHECK(identity_same_site(&again, identity));
    CHECK(site.size > 0);
    CHECK(site.size <= IDENTITY_NAME_MAX);
    CHECK(identity->uri[identity->name_at - 1] == '/');
}

static void check_managed(struct slice input)
{
    static const struct site_key key;
    struct ca_request request;
    struct ca_response response;
    struct site_ca_info info;
    struct bytes out = {0};

    if (site_key_decrypt(&key, slice_from_text(SITE_CA_DOCUMENT), input, &out) == ERR_OK)
        CHECK(out.size + SITE_KEY_OVERHEAD == input.size);
    bytes_clear(&out);
    if (ca_wire_get_request(input, &request) == ERR_OK) {
        ca_wire_put_request(&request, &out);
        CHECK(slice_equal(bytes_slice(&out), input));
    }
    if (ca_wire_get_response(input, &response) == ERR_OK)
        CHECK(response.pem.size < input.size);
    if (site_ca_describe(input, &info) == ERR_OK)
        CHECK(info.cross_count <= SITE_CA_CROSS_MAX);
    bytes_fini(&out);
}

static void check_browsers(struct slice input)
{
    char text[1024], response[HTTP_REDIRECT_MAX];
    size_t size = http_redirect_format(input, response), lines = 0;
    struct server_cert *cert = NULL;
    struct browser_names names;

    for (size_t at = 0; at < size; at++)
        lines += response[at] == '\n' || response[at] == '\r';
    CHECK(size == 0 || lines == 12); /* The request has added no line. */
    if (server_cert_new(input, &cert) == ERR_OK)
        server_cert_free(cert);
    (void)snprintf(text, sizeof text, "%.*s", (int)input.size, input.size > 0 ? input.data : "");
    if (browser_names_parse(text, &names) != ERR_OK)
        return;
    for (uint32_t i = 0; i < names.domain_count; i++)
        CHECK(browser_names_permit(&names, names.domains[i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct identity identity;
    X509 *certificate;

    check_managed((struct slice){(const char *)data, size});
    check_browsers((struct slice){(const char *)data, size});
    certificate = d2i_X509(NULL, &data, (long)size);
    if (certificate != NULL && identity_of(certificate, &identity) == ERR_OK)
        check(&identity);
    if (certificate == NULL && identity_parse((const char *)data, size, &identity) == ERR_OK)
        check(&identity);
    X509_free(certificate);
    ERR_clear_error();
    return 0;
}
