#include "client/common/net/site_directory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/net/ca_chain.h"
#include "storage/base/types.h"

#define HEADING         "# Millrace directory 1\n"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:"

enum { HEX_DIGITS = 16 };

static_assert((int)SITE_DIRECTORY_NODES_MAX == (int)SITE_NODES_MAX, "it holds a whole site");

static uint64_t hash_text(const char *text)
{
    return key_hash(text, strlen(text));
}

static uint64_t hash_pair(uint64_t first, uint64_t second)
{
    const uint64_t words[] = {first, second};

    return key_hash(words, sizeof words) | 1;
}

static enum err set_ca(struct site_directory *directory, struct slice pem)
{
    return ca_chain_read_ca(pem, directory->ca, sizeof directory->ca, &directory->ca_id);
}

enum err site_directory_init(struct site_directory *directory, const char *invitation,
                             const char *addresses, struct slice ca)
{
    enum err err;

    *directory = (struct site_directory){0};
    err = set_ca(directory, ca);
    if (err != ERR_OK)
        return err;
    directory->invitation = hash_pair(hash_text(invitation), hash_text(directory->ca));
    directory->addresses = hash_text(addresses);
    return ERR_OK;
}

bool site_directory_adopt(struct site_directory *saved, const struct site_directory *known)
{
    if (saved->addresses != known->addresses) {
        saved->addresses = known->addresses;
        saved->origin = saved->version = 0;
        saved->nodes[0] = '\0';
    }
    return saved->invitation == known->invitation;
}

/* ---- The node ------------------------------------------------------------------------------ */

enum err site_directory_describe(struct site_directory *directory, struct slice record)
{
    struct bytes pem = {0};
    enum err err = site_ca_put_pem(record, &pem);

    *directory = (struct site_directory){0};
    if (err == ERR_OK)
        err = set_ca(directory, bytes_text(&pem));
    bytes_fini(&pem);
    return err == ERR_OK ? site_ca_list_formers(record, &directory->formers) : err;
}

/* A node without a key was revoked, and its address may be the thief's. */
static bool serves_clients(const struct site_node *node)
{
    return !node->arbiter && site_map_node_has_key(node) && node->native_port != 0 &&
           node->host[0] != '\0' && node->host[strspn(node->host, HOST_CHARACTERS)] == '\0';
}

void site_directory_set_members(struct site_directory *directory, const struct site_map *map,
                                uint32_t recovery_generation)
{
    size_t size = 0;

    directory->origin = hash_pair(map->site, recovery_generation);
    directory->version = map->version;
    directory->nodes[0] = '\0';
    for (const struct site_node *node = map->nodes; node < map->nodes + map->node_count; node++) {
        bool is_ipv6 = strchr(node->host, ':') != NULL;

        if (serves_clients(node))
            size += (size_t)snprintf(directory->nodes + size, sizeof directory->nodes - size,
                                     "%s%s%s%s:%u", size > 0 ? "," : "", is_ipv6 ? "[" : "",
                                     node->host, is_ipv6 ? "]" : "", node->native_port);
    }
}

/* ---- Learning ------------------------------------------------------------------------------ */

uint64_t site_directory_digest(const struct site_directory *directory)
{
    return hash_pair(directory->origin,
                     hash_pair(hash_text(directory->nodes), hash_text(directory->ca)));
}

static bool has_former(const struct site_directory *directory, uint64_t ca_id)
{
    for (uint32_t i = 0; i < directory->formers.count; i++)
        if (directory->formers.ids[i] == ca_id)
            return true;
    return false;
}

bool site_directory_is_behind(const struct site_directory *directory,
                              const struct site_directory *other)
{
    if (strcmp(directory->ca, other->ca) != 0)
        return has_former(other, directory->ca_id);
    return directory->origin == other->origin && directory->version < other->version;
}

static bool has_address(const char *list, const char *address, size_t size, uint32_t *ret_count)
{
    bool is_listed = false;

    for (*ret_count = 0; *list != '\0'; ++*ret_count) {
        size_t own_size = strcspn(list, ",");

        is_listed |= own_size == size && memcmp(list, address, size) == 0;
        list += own_size + (list[own_size] == ',');
    }
    return is_listed;
}

/* A lower version comes from a node that lags, or from a site whose disks went back, and which has
 * had other members since. A client cannot tell which, so it keeps the members of both. No revoked
 * node returns that way, because a revocation replaces the CA. */
static bool add_members(struct site_directory *known, const char *list)
{
    bool has_grown = false;

    while (*list != '\0') {
        size_t size = strcspn(list, ","), end = strlen(known->nodes);
        uint32_t count;

        if (!has_address(known->nodes, list, size, &count) && count < SITE_DIRECTORY_NODES_MAX) {
            (void)snprintf(known->nodes + end, sizeof known->nodes - end, "%s%.*s",
                           count > 0 ? "," : "", (int)size, list);
            has_grown = true;
        }
        list += size + (list[size] == ',');
    }
    return has_grown;
}

bool site_directory_learn(struct site_directory *known, const struct site_directory *offered)
{
    uint64_t invitation = known->invitation, addresses = known->addresses;
    bool is_news;

    if (strcmp(known->ca, offered->ca) != 0)
        is_news = has_former(offered, known->ca_id) && !has_former(known, offered->ca_id);
    else if (site_directory_is_behind(offered, known))
        return add_members(known, offered->nodes);
    else
        is_news = site_directory_digest(offered) != site_directory_digest(known);
    if (is_news) {
        *known = *offered;
        known->invitation = invitation;
        known->addresses = addresses;
    }
    return is_news;
}

/* ---- Text ---------------------------------------------------------------------------------- */

static void put_numbers(const char *name, const uint64_t *numbers, uint32_t count,
                        struct bytes *out)
{
    char text[HEX_DIGITS + 2];

    bytes_put_text(out, name);
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(text, sizeof text, " %016" PRIx64, numbers[i]);
        bytes_put_text(out, text);
    }
    bytes_put_u8(out, '\n');
}

void site_directory_put(const struct site_directory *directory, struct bytes *out)
{
    bytes_put_text(out, HEADING);
    put_numbers("# invitation", (const uint64_t[]){directory->invitation, directory->addresses}, 2,
                out);
    put_numbers("# map", (const uint64_t[]){directory->origin, directory->version}, 2, out);
    put_numbers("# former-cas", directory->formers.ids, directory->formers.count, out);
    bytes_put_text(out, "# nodes ");
    bytes_put_text(out, directory->nodes);
    bytes_put_u8(out, '\n');
    bytes_put_text(out, directory->ca);
}

static bool skip(const char **at, const char *text)
{
    if (!text_starts_with(*at, text))
        return false;
    *at += strlen(text);
    return true;
}

/* Returns the count, or -1 if the line is malformed. */
static int get_numbers(const char **at, const char *name, uint64_t *ret_numbers, int count_max)
{
    int count = 0;

    if (!skip(at, name))
        return -1;
    for (; skip(at, " "); *at += HEX_DIGITS) {
        if (count == count_max || strspn(*at, "0123456789abcdef") != HEX_DIGITS)
            return -1;
        ret_numbers[count++] = strtoull(*at, NULL, 16);
    }
    return skip(at, "\n") ? count : -1;
}

static bool skip_address(const char **at)
{
    bool is_ipv6 = skip(at, "[");
    size_t size = strspn(*at, HOST_CHARACTERS);
    unsigned long port;

    if (!is_ipv6 && strcspn(*at, ":") < size)
        size = strcspn(*at, ":");
    *at += size;
    if (size == 0 || size >= SITE_HOST_MAX || !skip(at, is_ipv6 ? "]:" : ":"))
        return false;
    size = strspn(*at, "0123456789");
    port = size > 0 && size <= strlen("65535") ? strtoul(*at, NULL, 10) : 0;
    *at += size;
    return port > 0 && port <= UINT16_MAX;
}

static bool get_nodes(const char **at, struct site_directory *directory)
{
    const char *first;

    if (!skip(at, "# nodes "))
        return false;
    first = *at;
    for (int count = 0; **at != '\n'; count++)
        if (count == SITE_DIRECTORY_NODES_MAX || (count > 0 && !skip(at, ",")) || !skip_address(at))
            return false;
    (void)snprintf(directory->nodes, sizeof directory->nodes, "%.*s", (int)(*at - first), first);
    return skip(at, "\n");
}

static bool get_text(const char *at, struct site_directory *directory)
{
    uint64_t invitation[2], map[2];
    int count;

    if (!skip(&at, HEADING) || get_numbers(&at, "# invitation", invitation, 2) != 2 ||
        get_numbers(&at, "# map", map, 2) != 2)
        return false;
    directory->invitation = invitation[0];
    directory->addresses = invitation[1];
    directory->origin = map[0];
    directory->version = map[1];
    count = get_numbers(&at, "# former-cas", directory->formers.ids, SITE_CA_CROSS_KEPT);
    directory->formers.count = (uint32_t)count;
    /* TLS reads a saved text as it is, so nothing else may follow the certificate. */
    return count >= 0 && get_nodes(&at, directory) &&
           set_ca(directory, slice_from_text(at)) == ERR_OK && strcmp(at, directory->ca) == 0;
}

enum err site_directory_get(struct slice text, struct site_directory *ret_directory)
{
    char copy[SITE_DIRECTORY_TEXT_MAX + 1] = "";

    *ret_directory = (struct site_directory){0};
    if (text.size > 0 && text.size < sizeof copy)
        memcpy(copy, text.data, text.size);
    return strlen(copy) == text.size && get_text(copy, ret_directory)
               ? ERR_OK
               : err_set(ERR_INVALID, "the list of the site's members and its CA is malformed");
}
