/*
 * local_names.h - the names and addresses by which clients may know this machine.
 *
 * Thread   Any. No name server is consulted.
 */
#ifndef CLIENT_COMMON_NET_LOCAL_NAMES_H
#define CLIENT_COMMON_NET_LOCAL_NAMES_H

#include "storage/base/bytes.h"

enum { LOCAL_NAMES_ADDRESSES_MAX = 32 };

/** Append those of loopback, the host name, and the first IPv4 addresses of the interfaces, each
 * with a comma after it. What the system does not reveal is left out. */
void local_names_put(struct bytes *out);

#endif
