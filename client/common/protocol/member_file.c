#include "client/common/protocol/member_file.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/disk/twin.h"

#define MEMBER_FILE "member.json"

enum { MEMBER_FORMAT = 1, MEMBER_FILE_MAX = 4096 };

static bool is_name(const char *text, size_t size)
{
    return memchr(text, '\0', size) != NULL && (text[0] == '\0' || invitation_is_name(text));
}

bool member_file_is_valid(const struct member_file *member)
{
    return is_name(member->cluster, sizeof member->cluster) && member->cluster[0] != '\0' &&
           is_name(member->name, sizeof member->name) &&
           is_name(member->invitation.text, sizeof member->invitation.text) &&
           memchr(member->node.host, '\0', sizeof member->node.host) != NULL &&
           invitation_is_host(member->node.host) && member->node.id != 0 && member->shards != 0;
}

enum err member_file_save(const char *keys_dir, const struct member_file *member)
{
    const struct site_node *node = &member->node;
    json_t *json = json_pack(
        "{s:i, s:s, s:s, s:s, s:I, s:I, s:I, s:s, s:i, s:i, s:i}", "format", MEMBER_FORMAT,
        "cluster", member->cluster, "name", member->name, "invitation", member->invitation.text,
        "shards", (json_int_t)member->shards, "producers_max", (json_int_t)member->producers_max,
        "id", (json_int_t)node->id, "host", node->host, "native_port", node->native_port,
        "http_port", node->http_port, "peer_port", node->peer_port);
    char *text = json_dumps(json, 0);
    enum err err = text == NULL
                       ? err_set(ERR_NO_MEMORY, "no memory for " MEMBER_FILE)
                       : twin_save(disk_system(), keys_dir, MEMBER_FILE, text, strlen(text));

    free(text);
    json_decref(json);
    return err;
}

static int64_t take_integer(const json_t *json, const char *key)
{
    return json_integer_value(json_object_get(json, key));
}

static bool take_text(const json_t *json, const char *key, char *ret_text, size_t size)
{
    const char *text = json_string_value(json_object_get(json, key));

    return snprintf(ret_text, size, "%s", text != NULL ? text : "") < (int)size;
}

enum err member_file_parse(struct slice text, struct member_file *ret_member)
{
    json_t *json = json_loadb(text.data, text.size, 0, NULL);
    struct member_file member = {
        .node = {.id = (uint16_t)take_integer(json, "id"),
                 .native_port = (uint16_t)take_integer(json, "native_port"),
                 .http_port = (uint16_t)take_integer(json, "http_port"),
                 .peer_port = (uint16_t)take_integer(json, "peer_port")},
        .shards = (uint32_t)take_integer(json, "shards"),
        .producers_max = (uint32_t)take_integer(json, "producers_max")};
    bool is_valid =
        take_integer(json, "format") == MEMBER_FORMAT &&
        take_text(json, "cluster", member.cluster, sizeof member.cluster) &&
        take_text(json, "name", member.name, sizeof member.name) &&
        take_text(json, "invitation", member.invitation.text, sizeof member.invitation.text) &&
        take_text(json, "host", member.node.host, sizeof member.node.host) &&
        member_file_is_valid(&member);

    json_decref(json);
    if (!is_valid)
        return err_set(ERR_CORRUPT, "it does not describe a member");
    *ret_member = member;
    return ERR_OK;
}

static enum err check_member(const void *bytes, size_t size)
{
    return member_file_parse((struct slice){bytes, size}, &(struct member_file){0});
}

enum err member_file_load(const char *keys_dir, struct member_file *ret_member)
{
    uint8_t *bytes;
    size_t size;
    enum err err = twin_load(disk_system(), keys_dir, MEMBER_FILE, MEMBER_FILE_MAX, check_member,
                             &bytes, &size);

    if (err != ERR_OK)
        return err;
    err = member_file_parse((struct slice){(const char *)bytes, size}, ret_member);
    free(bytes);
    return err;
}

/* The packaged node listens on loopback, and a managed node's default covers only IPv4. */
static const char *listen_host_for(const char *configured, const char *host)
{
    bool is_loopback = text_starts_with(host, "127.") || strcmp(host, "localhost") == 0;
    bool is_packaged = strcmp(configured, "127.0.0.1") == 0;

    if (strchr(host, ':') != NULL && (is_packaged || configured[0] == '\0'))
        return "::";
    return is_packaged && !is_loopback ? "0.0.0.0" : NULL;
}

enum err member_file_put_settings(const struct member_file *member, const char *listen_host,
                                  struct bytes *out)
{
    const struct site_node *node = &member->node;
    char text[2 * SITE_HOST_MAX + 256];

    if (!member_file_is_valid(member))
        return err_set(ERR_INVALID, "the site's name or the node's address is malformed");
    (void)snprintf(text, sizeof text,
                   "node: {id: %" PRIu64 "}\n"
                   "cluster:\n  id: \"%s\"\n  shards: %" PRIu32 "\n  nodes:\n"
                   "    - {id: %" PRIu64 ", host: \"%s\", native_port: %u, "
                   "http_port: %u, peer_port: %u}\n"
                   "tls: {managed: true}\n",
                   node->id, member->cluster, member->shards, node->id, node->host,
                   node->native_port, node->http_port, node->peer_port);
    bytes_put_text(out, text);
    (void)snprintf(text, sizeof text, "storage: {producers_max: %" PRIu32 "}\n",
                   member->producers_max);
    if (member->producers_max != 0)
        bytes_put_text(out, text);
    listen_host = listen_host_for(listen_host, node->host);
    if (listen_host != NULL) {
        (void)snprintf(text, sizeof text, "listen: {host: \"%s\"}\n", listen_host);
        bytes_put_text(out, text);
    }
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory for a member's settings") : ERR_OK;
}
