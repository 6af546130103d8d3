/*
 * name_list.h - the lists of names in the tls settings: words with commas or spaces between them.
 *
 * Thread   Any. No name server is consulted.
 */
#ifndef CLIENT_COMMON_NET_NAME_LIST_H
#define CLIENT_COMMON_NET_NAME_LIST_H

#include <netinet/in.h>

#include "storage/base/bytes.h"

enum { NAME_LIST_NAME_MAX = 253 /* The longest DNS name. */ };

/** Take the next name off a list, from which it is borrowed. False: there is none. */
bool name_list_next(const char **list, struct slice *ret_name);
/** Append a name and a comma. */
void name_list_put(struct bytes *list, struct slice name);
/** Whether a list has this name, with the same spelling. */
bool name_list_has(const char *list, struct slice name);

/** Whether a certificate can have this as a DNS name. It may begin with a wildcard. */
bool name_list_is_dns(struct slice name);
/** Whether a name is an IP address. The result has the form of networks.h. */
bool name_list_address(struct slice name, struct in6_addr *ret_address);

#endif
