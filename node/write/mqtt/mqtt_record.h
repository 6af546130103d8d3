/*
 * mqtt_record.h - what the site stores about its session at a broker, in the document
 * site/broker-HASH: the filters, and when the broker was last heard.
 *
 * The hash is that of the host, the port and the client identifier. So a broker whose address or
 * identifier changes has no record, and has lost nothing. The record of a removed broker is kept,
 * since its session goes on queuing and the broker may be added again.
 *
 * HEARD    `heard_s` is never later than the truth, and may be much earlier. `is_connected` says
 *          that the meta leader has its connection, so its successor knows when that ended.
 * WEAR     Each change rewrites meta.mrc on all nodes. Filters are stored when they change. The
 *          time is stored every MQTT_RECORD_BUSY_MS while messages arrive, and otherwise daily.
 *          Outages and their ends are stored at once, but a broker that keeps coming and going is
 *          held to the same average.
 * BYTES    See "Broker sessions" in docs/internals/formats.md.
 * Thread   That of the meta group's worker.
 */
#ifndef NODE_WRITE_MQTT_MQTT_RECORD_H
#define NODE_WRITE_MQTT_MQTT_RECORD_H

#include "node/worker/worker.h"
#include "node/write/mqtt/mqtt_gap.h"
#include "node/write/mqtt/mqtt_subscriptions.h"

enum {
    MQTT_RECORD_VERSION = 1,
    MQTT_RECORD_BUSY_MS = 15 * 60 * 1000,
    MQTT_RECORD_QUIET_MS = 24 * 60 * 60 * 1000,
    MQTT_RECORD_BURST = 8, /* Outages and their ends that are stored without a pause. */
    MQTT_RECORD_KEPT = 2 * OPTIONS_BROKERS_MAX,
};

/** The part of a record besides the filters. */
struct mqtt_record_contact {
    int64_t heard_s; /* Unix time; 0: unknown. */
    bool is_connected;
    struct mqtt_gap lost; /* The last series of lost sessions (mqtt_gap.h). */
};

/** A zeroed struct is valid. The owner calls mqtt_record_fini(). */
struct mqtt_record {
    bool exists;                       /* The site has had this session. */
    struct mqtt_record_contact stored; /* As it was last loaded or written. */
    uint64_t written_ms;               /* When that was. */
    uint64_t paid_ms;                  /* When the writes so far would end at the average rate. */
    uint64_t retry_ms;                 /* After an error, no commit is tried before this time. */
    struct bytes body;                 /* Owned: what is yet to be committed; empty: nothing. */
};

void mqtt_record_fini(struct mqtt_record *record);

/* ---- Without I/O --------------------------------------------------------------------------- */

void mqtt_record_put(const struct mqtt_held *held, struct mqtt_record_contact contact,
                     struct bytes *out);
/** Decode untrusted bytes. ERR_CORRUPT, ERR_VERSION: the results are then undefined. */
MUST_CHECK enum err mqtt_record_get(struct slice body, struct mqtt_held *ret_held,
                                    struct mqtt_record_contact *ret_contact);

/** Whether the contact should be written. `has_messages`: some have arrived since it last was. */
bool mqtt_record_is_due(const struct mqtt_record *record, bool is_connected, bool has_messages,
                        uint64_t now_ms);

/** Replace what mqtt_record_commit() is to store. */
void mqtt_record_write(struct mqtt_record *record, const struct mqtt_held *held,
                       struct mqtt_record_contact contact, uint64_t now_ms);

/* ---- On the meta leader, with each broker's client_id filled in (mqtt_client_ids.h) -------- */

/** Read the stored record. Without a valid one, `*ret_held` is empty. */
void mqtt_record_load(struct mqtt_record *record, const struct worker *worker,
                      const struct options_broker *broker, struct mqtt_held *ret_held);

/** The broker has a session without a record. Assume that it has the broker's topics, and those
 * that the history of the stored settings has for it. */
void mqtt_record_inherit(const struct worker *worker, const struct options_broker *broker,
                         struct mqtt_held *ret_held);

/** Work toward storing what was written. True: it is stored, or cannot be for now, which is logged.
 * False: call again. */
bool mqtt_record_commit(struct mqtt_record *record, const struct worker *worker,
                        const struct options_broker *broker);

/** Propose the document of mqtt_client_ids_assign(), if any. Call this until that has changed. */
void mqtt_record_store_ids(const struct worker *worker, const struct bytes *ids);

/** With over MQTT_RECORD_KEPT records, drop the oldest one whose broker is not in `options`. */
void mqtt_record_prune(const struct worker *worker, const struct options_mqtt *options);

#endif
