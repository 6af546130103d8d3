/*
 * line_source.h - counters and warnings for each sender of line protocol over UDP and TCP.
 *
 * These senders receive no responses, so they believe that their lines are stored. Whatever is not
 * stored is therefore counted, logged, and reported as a loss (node/worker/port_flows.h). Only
 * input that is no line protocol at all, and a refused connection, are warnings.
 *
 * LIMITS   The first LINE_SOURCES_MAX addresses of each port have their own counters; later ones
 *          share those of "other". Addresses that are not allowed to send take no slot.
 * LOG      At most one line per second is logged, and one per ten seconds for each source, so that
 *          a noisy sender does not hide the others.
 * Owner    The process, as with all metrics. A source stays valid until the process exits.
 * Thread   Any.
 */
#ifndef NODE_API_STATUS_LINE_SOURCE_H
#define NODE_API_STATUS_LINE_SOURCE_H

#include <netinet/in.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"

enum { LINE_SOURCES_MAX = 256 };

enum line_transport { LINE_UDP, LINE_TCP, LINE_TRANSPORTS };
enum line_count { LINE_BYTES, LINE_ROWS, LINE_REJECTED, LINE_DROPPED_BYTES, LINE_COUNTS };

struct line_source {
    enum line_transport transport;
    uint32_t at; /* The index of its counters. */
    struct in6_addr address;
    const char *database; /* Borrowed for as long as the process runs. */
};

/** Return the static string "udp" or "tcp", which also names the section of its settings. */
const char *line_source_transport(enum line_transport transport);
/** Find the counters of an address that is allowed to send, and assign some if it is new. */
struct line_source line_source_of(enum line_transport transport, const struct in6_addr *address,
                                  const char *database);
void line_source_add(const struct line_source *source, enum line_count count, uint64_t amount);
/** Report that rows of a source are stored (node/deliveries/deliveries.h). */
void line_source_deliver(const struct line_source *source);
/** Log and report a loss of `lost_count` lines or pieces of text, or a warning if that is 0. */
void line_source_report(const struct line_source *source, uint64_t lost_count, const char *format,
                        ...) PRINTF_LIKE(3, 4);
/** Count text that was dropped, in whole or in part, and report it as one loss. */
void line_source_drop(const struct line_source *source, size_t size, const char *why);
/** Count, log and report a datagram or connection from an address that may not send. */
void line_source_forbid(enum line_transport transport, const struct in6_addr *address);
/** Count and report datagrams that the kernel has dropped. */
void line_source_lose(const char *database, uint32_t datagrams);
/** Append all counters, in Prometheus' format. */
void line_source_metrics(struct bytes *out);

#endif
