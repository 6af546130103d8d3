/*
 * tls_time.h - the time at which this process checks certificates.
 *
 * That is the machine's clock, unless a node says what time its site has. A node with a wrong clock
 * learns that only over its links. So while it does not know the time, and its clock is outside the
 * dates of its own certificate, the certificate of another node has to be valid at the earliest
 * time that it can be: when both were issued, and not before what the node has written down.
 *
 * Thread   Any. Times are seconds since 1970.
 */
#ifndef CLIENT_NET_TLS_TIME_H
#define CLIENT_NET_TLS_TIME_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

struct x509_st;

/** For a node: the time of its site (0: unknown), and the time that it has written down. */
void tls_time_set(int64_t site_s, int64_t written_s);

/** The time to check `theirs` at. `ours` may be NULL. `of_node`: `theirs` names a node. */
time_t tls_time_for(const struct x509_st *ours, const struct x509_st *theirs, bool of_node);

#endif
