/*
 * mqtt_will.h - the wills of the port's clients, each of which is stored like a message.
 *
 *     CONNECT --> held by its connection --mqtt_will_schedule()--> waiting <--> storing --> done
 *                   '--> mqtt_will_free()                            '--the client is back--> done
 *
 * TIME     A will is dated when its client was last heard, after all of that client's messages. A
 *          node does not know that a client has moved to another one, but what the client writes
 *          there is newer than its will.
 * DELAY    A will waits for its Will Delay Interval, but not longer than the session that the
 *          client has requested, or MQTT_WILL_DELAY_S_MAX. Shutdown ends the wait.
 * ERRORS   A will has its client's permissions and limits. It is retried after a transient failure.
 *          One that cannot be stored is counted and logged. A crash loses all wills.
 * Memory   The wills of the process take at most 512 bytes for each of limits.connections, plus a
 *          quarter of limits.inflight_bytes. A worker stores MQTT_WILL_STORING_MAX at a time.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_WILL_H
#define NODE_WRITE_MQTT_MQTT_WILL_H

#include "node/write/mqtt/mqtt_inbox.h"
#include "node/write/mqtt/mqtt_roster.h"

enum { MQTT_WILL_DELAY_S_MAX = 3600, MQTT_WILL_STORING_MAX = 256 };

struct mqtt_will;

/** The wills of one worker whose connections have ended. A zeroed struct is empty. */
struct mqtt_wills {
    struct mqtt_will *first; /* NULL: there are none. */
    uint32_t storing;
    struct mqtt_inbox_context context;
};

/** Copy the will of a CONNECT, or give NULL if it has none. ERR_LIMIT: no memory is left for it. */
MUST_CHECK enum err mqtt_will_new(const struct node *node, const struct mqtt_connect *connect,
                                  struct mqtt_will **ret_will);
/** Discard a will that is not scheduled. NULL is allowed. */
void mqtt_will_free(struct mqtt_will *will);

/**
 * The connection has ended, so `wills` takes over its will.
 *
 * inbox     that of the connection, which gives up its Sparkplug births
 * entry     that of the connection, which leaves the roster
 * heard_ms  when the client was last heard (worker_now_ms())
 */
void mqtt_will_schedule(struct mqtt_wills *wills, struct mqtt_will *will, struct mqtt_inbox *inbox,
                        struct mqtt_roster_entry *entry, uint64_t heard_ms);

/** Store the wills that are due. Call this every 100 ms. */
void mqtt_will_tick(struct mqtt_wills *wills, uint64_t now_ms);
/** The worker closes: drop the remaining wills. */
void mqtt_will_close(struct mqtt_wills *wills);

#endif
