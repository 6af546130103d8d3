/*
 * uplink_source.h - what a sender needs from its own site: marks, rows and the time.
 *
 * uplink_site.h implements this interface with the client library, and the simulator with a model.
 *
 * Errors   Every call blocks for a bounded time, and no error is permanent.
 * Thread   The sender's.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_SOURCE_H
#define CLIENT_UPLINK_SEND_UPLINK_SOURCE_H

#include "client/common/protocol/registry_wire.h"
#include "client/lib/changes/changes_reader.h"
#include "client/lib/mark_call.h"

struct uplink_clock {
    uint64_t now_ns; /* Monotonic, on the same scale as the target's times. */
    int64_t site_ns; /* The site's time since 1970; never negative. */
};

struct uplink_source {
    const struct uplink_source_ops *ops;
    const char *storage; /* The storage name of the database. */
    uint32_t shards;
    uint64_t history;  /* Never 0. It changes when the site is restored or recovered. */
    const char *host;  /* The name of this machine. */
    bool has_journals; /* The site has LEVEL_RECEIPTS, so no gateway is rolled back. */
};

struct uplink_source_ops {
    struct uplink_clock (*clock)(struct uplink_source *source);
    /* These three behave like mark_call(), changes_reader_tables() and changes_reader_page(). */
    enum err (*mark)(struct uplink_source *source, const struct mark_request *request,
                     struct mark_reply *reply);
    enum err (*tables)(struct uplink_source *source, const struct changes_range *range,
                       struct changes_tables *tables);
    enum err (*page)(struct uplink_source *source, const struct changes_range *range,
                     const struct changes_page *page, struct query_place *place);
    /* Behaves like uplink_record_call().  */
    enum err (*registry)(struct uplink_source *source, const struct registry_request *request,
                         struct bytes *response);
};

#endif
