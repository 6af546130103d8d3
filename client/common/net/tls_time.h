/*
 * tls_time.h - whether the validity period of a certificate is acceptable, given clocks that may
 * be wrong.
 *
 * A client program uses the machine's clock. A node uses the site's time, unless no majority backs
 * that time and NTP or the operator has confirmed the machine's clock.
 *
 * A node learns the time from its peers, over TLS. So while no majority agrees on the time, the
 * certificate of a peer gets the benefit of the doubt:
 *
 *    start   is not checked, since every clock may be behind
 *    end     must have passed by both the machine's clock and the last known time of the site; an
 *            unconfirmed clock from before our own certificate is ignored
 *
 * If both of those times are ahead, our own certificate seems to have expired. A majority of the
 * site that still accepts it outvotes them, until a majority agrees on the time again.
 *
 * INVARIANT  While a majority agrees on the time, no expired certificate is accepted.
 * Thread     Any. The state belongs to the process. Times are seconds since 1970.
 */
#ifndef CLIENT_COMMON_NET_TLS_TIME_H
#define CLIENT_COMMON_NET_TLS_TIME_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/err.h"

/** The period in which a certificate and all CAs above it are valid; both ends are inclusive. */
struct tls_period {
    int64_t begins_s, ends_s;
    bool limited_by_ca; /* The certificate's own period is longer. */
};

/** What a node knows about the time. */
struct tls_site_time {
    int64_t site_s;    /* 0: unknown. */
    int64_t written_s; /* The site's time as last saved; 0: the node is new. */
    bool agreed;       /* A majority backs `site_s` right now. */
    bool confirmed;    /* NTP or the operator has confirmed the machine's clock. */
    uint32_t majority; /* The number of nodes that form one. */
};

/** Called by a node whenever it has compared clocks; never by a client program. */
void tls_time_set(const struct tls_site_time *site);

/** The best estimate of the time. */
struct tls_now {
    int64_t unix_s;
    const char *source; /* Static, for messages: "the site's time". */
    bool known;         /* False: a guess of a node that has not reached its peers. */
};
struct tls_now tls_time_now(void);

/** Whether NTP or the operator has confirmed the clock of this node's machine. */
bool tls_time_is_confirmed(void);

enum tls_verdict { TLS_VALID, TLS_EXPIRED, TLS_NOT_YET_VALID };

/** Check a period at tls_time_now(). Unless it is valid, err_detail() has the period and the time
 * used, as the end of a sentence: "has expired: ...". */
enum tls_verdict tls_time_check(struct tls_period period);

/** Like tls_time_check(), for the certificate of a peer. `ours`: the period of our own. */
enum tls_verdict tls_time_check_peer(struct tls_period ours, struct tls_period theirs);

/** `count` peers have just accepted our certificate, although it has expired by our time. */
void tls_time_contradicted(uint32_t count);

#endif
