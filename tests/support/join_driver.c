/*
 * join_driver.c - uses an invitation of any kind without a package or a service, and prints the
 * response as JSON. The caller chooses the joiner's own token, so it can repeat a request.
 *
 *    join_driver TOKEN OWN_TOKEN                  a client, a gateway or an uplink
 *    join_driver TOKEN OWN_TOKEN DATA_DIR PORT    a node, whose three ports begin at PORT
 *    join_driver --own-gateway OWN_TOKEN NODE     the gateway of a node, at $MILLRACE_NODE
 *    join_driver --uplink NAME DATABASE           prints a token for an uplink, with --replace
 */
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/admin/cli_invite.h"
#include "client/cli/site/cli_redeem.h"
#include "client/common/net/keyring.h"

static struct cli_redeemed redeemed;

static enum err save_keys(const char *dir)
{
    struct site_key key;
    struct bytes map = {0};
    enum err err;

    memcpy(key.bytes, redeemed.response.site_key, sizeof key.bytes);
    site_map_encode(&redeemed.response.map, &map);
    err = keyring_join(dir, &key, bytes_text(&map));
    bytes_fini(&map);
    return err;
}

static int join(char *text, const char *own_token, const char *dir, uint16_t port)
{
    const struct join_response *response = &redeemed.response;
    struct join_request request = {.node = {.native_port = port,
                                            .http_port = (uint16_t)(port + 1),
                                            .peer_port = (uint16_t)(port + 2)}};
    struct invitation_token token;
    enum err err = cli_redeem_read_token(text, &token);

    (void)snprintf(request.token, sizeof request.token, "%s", own_token);
    if (err == ERR_OK && dir != NULL)
        err = keyring_node_key(dir, request.key);
    if (err == ERR_OK)
        err = cli_redeem(&token, &request, CLI_REDEEM_TIMEOUT_MS, &redeemed);
    if (err == ERR_OK && dir != NULL)
        err = save_keys(dir);
    if (err != ERR_OK)
        return cli_error("join", CLI_FAILED, "%s", err_detail());
    printf("{\"repeat\": %d, \"cluster\": \"%s\", \"host\": \"%s\", \"client\": \"%s\", "
           "\"database\": \"%s\", \"node\": %" PRIu64 ", \"shards\": %" PRIu32 "}\n",
           response->is_repeat, response->cluster_id, redeemed.local_host, response->client,
           response->database, response->node, response->settings.shards);
    return CLI_OK;
}

static int invite_uplink(struct millrace *m, const char *name, const char *database)
{
    struct invitation invitation = {INVITATION_UPLINK, .period_ns = INVITATION_PERIOD_DEFAULT,
                                    .uses_max = 1, .replaces = true};
    struct cli_invite_made made;

    (void)snprintf(invitation.client, sizeof invitation.client, "%s", name);
    if (invitation_add_database(&invitation, slice_from_text(database)) != ERR_OK ||
        cli_invite_create("invite", m, &invitation, NULL, &made) != CLI_OK)
        return CLI_FAILED;
    puts(made.token);
    return CLI_OK;
}

int main(int argc, char **argv)
{
    struct millrace *m;
    int code;

    if (argc == 3)
        return join(argv[1], argv[2], NULL, 0);
    if (argc == 5)
        return join(argv[1], argv[2], argv[3], (uint16_t)strtoul(argv[4], NULL, 10));
    if (argc != 4 || cli_open("invite", &(struct millrace_options){0}, &m) != CLI_OK)
        return CLI_USAGE;
    code = strcmp(argv[1], "--uplink") == 0
               ? invite_uplink(m, argv[2], argv[3])
               : cli_invite_own_gateway("invite", m, strtoull(argv[3], NULL, 10), argv[2]);
    millrace_close(m);
    return code;
}
