#include "loadgen/reach.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"

enum { PROBE_MS = 2000 };

static const char *site_id_of(const json_t *status)
{
    const char *id = json_string_value(json_object_get(json_object_get(status, "site"), "site_id"));

    return id != NULL ? id : "";
}

/* Whether a node of the same site as in `known` responds at an address. */
static bool responds(const char *host, uint16_t port, const json_t *known)
{
    char address[SESSION_HOST_MAX + sizeof "[]:65535"];
    struct millrace_options options = {.nodes = address, .timeout_ms = PROBE_MS};
    struct millrace *probe = NULL;
    json_t *status = NULL;
    bool is_same;

    (void)snprintf(address, sizeof address, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
    if (millrace_open(&options, &probe) == MILLRACE_OK)
        (void)client_status(probe, false, &status);
    is_same = status != NULL && strcmp(site_id_of(status), site_id_of(known)) == 0;
    json_decref(status);
    (void)millrace_close(probe);
    return is_same;
}

/* Find an address from --nodes that responds, or return NULL. */
static const struct session_address *find_seed(const struct millrace *client, const json_t *status)
{
    const struct io_options *options = &client->io->options;

    for (uint32_t i = 0; i < options->seed_count && !io_is_local(options); i++) {
        const struct session_address *seed = &options->seeds[i];

        if (strlen(seed->host) < PLAN_HOST_MAX && responds(seed->host, seed->port, status))
            return seed;
    }
    return NULL;
}

void reach_check(struct roster *roster, const struct millrace *client, const json_t *status)
{
    const struct session_address *seed = NULL;
    const json_t *listed;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, listed)
    {
        json_int_t server = json_integer_value(json_object_get(listed, "server"));
        int at = roster_find(roster, (uint64_t)server);
        struct roster_node *node = at < 0 ? NULL : &roster->nodes[at];

        if (node == NULL || !json_is_true(json_object_get(listed, "up")) ||
            responds(node->host, node->native_port, status))
            continue;
        seed = seed != NULL ? seed : find_seed(client, status);
        if (seed == NULL)
            return;
        fprintf(stderr, "millrace-loadgen: node %lld cannot be reached at %s:%u; using %s:%u\n",
                (long long)server, node->host, node->native_port, seed->host, seed->port);
        node->http_port = (uint16_t)(node->http_port - node->native_port + seed->port);
        node->native_port = seed->port;
        node->is_substituted = true;
        memcpy(node->host, seed->host, strlen(seed->host) + 1);
    }
}
