#include "client/common/net/browser_names.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "client/common/net/name_list.h"
#include "storage/text/quote.h"

enum { BITS = 128, V4_BITS = 32, V4_AT = 12 };

static bool is_v4(const struct network *network)
{
    return IN6_IS_ADDR_V4MAPPED(&network->address);
}

/* ---- Parsing ------------------------------------------------------------------------------- */

static enum err add_network(struct browser_names *names, struct slice entry)
{
    char text[NAME_LIST_NAME_MAX + 1];
    struct networks one;

    (void)snprintf(text, sizeof text, "%.*s", (int)entry.size, entry.data);
    if (!networks_parse(text, &one) || one.count != 1)
        return err_set(ERR_INVALID,
                       "\"%s\" is not a network such as 10.0.0.0/24, an IP address, or a DNS name "
                       "without a wildcard",
                       quote(entry).text);
    if (one.network[0].bits <
        (is_v4(&one.network[0]) ? BITS - V4_BITS : 0u) + BROWSER_NAMES_PREFIX_BITS_MIN)
        return err_set(ERR_INVALID, "%s is too wide; name only the networks of the site",
                       quote(entry).text);
    names->networks.network[names->networks.count++] = one.network[0];
    return ERR_OK;
}

/* A browser takes a name that ends in a number for an address, so this is a mistyped address. */
static bool ends_in_number(struct slice name)
{
    size_t at = name.size;

    while (at > 0 && name.data[at - 1] >= '0' && name.data[at - 1] <= '9')
        at--;
    return at == 0 || name.data[at - 1] == '.';
}

static bool has_subdomains(struct slice domain)
{
    return memchr(domain.data, '.', domain.size) != NULL;
}

static bool is_below(struct slice name, struct slice domain)
{
    return name.size > domain.size && name.data[name.size - domain.size - 1] == '.' &&
           strncasecmp(name.data + name.size - domain.size, domain.data, domain.size) == 0;
}

/* An exclusion overrides every permission, so the entry "lan" would cancel "edge-1.lan". */
static enum err check_exclusions(const struct browser_names *names)
{
    for (uint32_t i = 0; i < names->domain_count; i++)
        for (uint32_t k = 0; k < names->domain_count; k++)
            if (!has_subdomains(names->domains[i]) &&
                is_below(names->domains[k], names->domains[i]))
                return err_set(ERR_INVALID,
                               "%s has no dot, so it excludes its subdomain %s; remove one of them",
                               quote(names->domains[i]).text, quote(names->domains[k]).text);
    return ERR_OK;
}

enum err browser_names_parse(const char *text, struct browser_names *ret_names)
{
    struct browser_names names = {0};
    struct slice entry;

    while (name_list_next(&text, &entry)) {
        if (names.networks.count + names.domain_count == BROWSER_NAMES_MAX)
            return err_set(ERR_INVALID, "there are more than %d entries", BROWSER_NAMES_MAX);
        if (name_list_is_dns(entry) && entry.data[0] != '*' && !ends_in_number(entry))
            names.domains[names.domain_count++] = entry;
        else if (add_network(&names, entry) != ERR_OK)
            return ERR_INVALID;
    }
    if (check_exclusions(&names) != ERR_OK)
        return ERR_INVALID;
    *ret_names = names;
    return ERR_OK;
}

/* ---- Matching ------------------------------------------------------------------------------ */

static bool is_in_domain(struct slice name, struct slice domain)
{
    return name.size == domain.size ? strncasecmp(name.data, domain.data, name.size) == 0
                                    : has_subdomains(domain) && is_below(name, domain);
}

bool browser_names_permit(const struct browser_names *names, struct slice name)
{
    struct in6_addr address;

    if (name_list_address(name, &address))
        return networks_have(&names->networks, &address);
    for (uint32_t i = 0; i < names->domain_count; i++)
        if (is_in_domain(name, names->domains[i]))
            return name_list_is_dns(name);
    return false;
}

/* ---- Constraints --------------------------------------------------------------------------- */

static void put_address(const struct in6_addr *address, bool as_v4, struct bytes *out)
{
    char text[INET6_ADDRSTRLEN] = "";

    (void)inet_ntop(as_v4 ? AF_INET : AF_INET6, address->s6_addr + (as_v4 ? V4_AT : 0), text,
                    sizeof text);
    bytes_put_text(out, text);
}

static void put_network(const struct network *network, struct bytes *out)
{
    struct in6_addr mask = {0}, first = {0};

    for (uint32_t bit = 0; bit < network->bits; bit++)
        mask.s6_addr[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
    for (size_t i = 0; i < sizeof first.s6_addr; i++)
        first.s6_addr[i] = network->address.s6_addr[i] & mask.s6_addr[i];
    bytes_put_text(out, ",permitted;IP:");
    put_address(&first, is_v4(network), out);
    bytes_put_u8(out, '/');
    put_address(&mask, is_v4(network), out);
}

void browser_names_put_constraints(const struct browser_names *names, struct bytes *out)
{
    /* RFC 2606 reserves "invalid", so permitting it permits nothing. */
    bytes_put_text(out, "critical,permitted;email:invalid");
    if (names->domain_count == 0)
        bytes_put_text(out, ",permitted;DNS:invalid");
    if (names->networks.count == 0)
        bytes_put_text(out, ",excluded;IP:0.0.0.0/0.0.0.0,excluded;IP:::/::");
    for (uint32_t i = 0; i < names->networks.count; i++)
        put_network(&names->networks.network[i], out);
    for (uint32_t i = 0; i < names->domain_count; i++) {
        struct slice domain = names->domains[i];

        bytes_put_text(out, ",permitted;DNS:");
        bytes_put(out, domain.data, domain.size);
        if (!has_subdomains(domain)) {
            bytes_put_text(out, ",excluded;DNS:.");
            bytes_put(out, domain.data, domain.size);
        }
    }
    bytes_put_u8(out, '\0');
}
