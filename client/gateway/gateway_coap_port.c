#include "client/gateway/gateway_coap_port.h"

#include <arpa/inet.h>
#include <errno.h>
#include <unistd.h>

#include "client/common/net/networks.h"
#include "storage/base/log_line.h"

enum {
    IDLE_PEERS_MAX = 256, /* libcoap visits all peers for each datagram. */
    LOG_EVERY_MS = 10000,
};

/* Any datagram can cause one of these. */
static void log_library(coap_log_t level, const char *text)
{
    (void)level;
    log_every(LOG_EVERY_MS, LOG_DEBUG, "libcoap: %.*s", (int)strcspn(text, "\n"), text);
}

/* libcoap sets SO_REUSEADDR, so it would share a port that is in use, and it keeps no errno. */
static enum err check_port(const struct gateway_coap_config *config, const coap_address_t *address)
{
    int fd = socket(address->addr.sa.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    enum err err = ERR_OK;

    if (fd < 0 || bind(fd, &address->addr.sa, address->size) != 0)
        err = err_set(ERR_IO, "cannot bind UDP port %u of %s: %s; check coap.host and coap.port",
                      config->port, config->host, strerror(errno));
    if (fd >= 0)
        (void)close(fd);
    return err;
}

enum err gateway_coap_port_open(const struct gateway_coap_config *config,
                                coap_method_handler_t handle, void *ctx,
                                coap_context_t **ret_context)
{
    coap_context_t *context;
    coap_resource_t *resource;
    coap_address_t address;
    enum err err;

    coap_set_log_handler(log_library);
    coap_address_init(&address);
    if (inet_pton(AF_INET, config->host, &address.addr.sin.sin_addr) == 1) {
        address.addr.sa.sa_family = AF_INET;
        address.size = sizeof address.addr.sin;
    } else if (inet_pton(AF_INET6, config->host, &address.addr.sin6.sin6_addr) == 1) {
        address.addr.sa.sa_family = AF_INET6;
        address.size = sizeof address.addr.sin6;
    }
    coap_address_set_port(&address, config->port);
    if ((err = check_port(config, &address)) != ERR_OK)
        return err;
    context = *ret_context = coap_new_context(NULL);
    if (context == NULL || coap_new_endpoint(context, &address, COAP_PROTO_UDP) == NULL)
        return err_set(ERR_IO, "libcoap cannot open UDP port %u of %s", config->port, config->host);
    if (coap_context_get_coap_fd(context) < 0)
        return err_set(ERR_UNAVAILABLE, "libcoap was built without epoll");
    coap_context_set_max_idle_sessions(context, IDLE_PEERS_MAX);
    resource = coap_resource_unknown_init(handle);
    if (resource == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to start CoAP");
    coap_register_request_handler(resource, COAP_REQUEST_POST, handle);
    /* Without a handler, libcoap would respond 2.02 to DELETE, and 4.04 to the others. */
    for (coap_request_t method = COAP_REQUEST_DELETE; method <= COAP_REQUEST_IPATCH; method++)
        coap_register_request_handler(resource, method, handle);
    coap_resource_set_userdata(resource, ctx);
    coap_add_resource(context, resource);
    return ERR_OK;
}

struct in6_addr gateway_coap_port_peer(const coap_session_t *session)
{
    const coap_address_t *peer = coap_session_get_addr_remote(session);
    struct sockaddr_storage storage = {0};

    memcpy(&storage, &peer->addr, sizeof peer->addr);
    return networks_address(&storage);
}

void gateway_coap_port_add_number(coap_pdu_t *pdu, coap_option_num_t option, unsigned value)
{
    uint8_t bytes[4];

    (void)coap_add_option(pdu, option, coap_encode_var_safe(bytes, sizeof bytes, value), bytes);
}
