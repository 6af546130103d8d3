#include "client/common/net/name_list.h"

#include <stdio.h>
#include <string.h>

#include "client/common/net/networks.h"

#define BETWEEN        ", "
#define DNS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

bool name_list_next(const char **list, struct slice *ret_name)
{
    const char *at = *list + strspn(*list, BETWEEN);
    size_t size = strcspn(at, BETWEEN);

    if (size == 0)
        return false;
    *list = at + size;
    *ret_name = (struct slice){at, size};
    return true;
}

void name_list_put(struct bytes *list, struct slice name)
{
    bytes_put(list, name.data, name.size);
    bytes_put_u8(list, ',');
}

bool name_list_has(const char *list, struct slice name)
{
    struct slice next;

    while (name_list_next(&list, &next))
        if (slice_equal(next, name))
            return true;
    return false;
}

bool name_list_is_dns(struct slice name)
{
    char last = '.';

    for (size_t at = slice_starts_with(name, "*.") ? 2 : 0; at < name.size; at++) {
        char next = name.data[at];

        if (next == '\0' || strchr(DNS_CHARACTERS, next) == NULL || (next == '.' && last == '.'))
            return false;
        last = next;
    }
    return last != '.' && name.size <= NAME_LIST_NAME_MAX;
}

bool name_list_address(struct slice name, struct in6_addr *ret_address)
{
    char text[INET6_ADDRSTRLEN];
    struct networks one;

    if (name.size >= sizeof text)
        return false;
    (void)snprintf(text, sizeof text, "%.*s", (int)name.size, name.data);
    if (strpbrk(text, "/[]") != NULL || !networks_parse(text, &one) || one.count != 1)
        return false;
    *ret_address = one.network[0].address;
    return true;
}
