/*
 * leader_hint.h - decides when the devices of one writer move to the node that leads.
 *
 * Every node takes their messages, so a leader that they cannot reach must not stop them. One
 * device therefore tries a leader first, and the others follow only once it has connected. After a
 * failure, no further device moves there for LEADER_HINT_RETRY_NS.
 *
 * Thread   That of one writer. It reads no clock.
 */
#ifndef LOADGEN_LEADER_HINT_H
#define LOADGEN_LEADER_HINT_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/clk.h"

/* This outlasts a handshake that gets no response, so only one device tries at a time. */
#define LEADER_HINT_RETRY_NS (15 * NS_PER_S)

/** A zeroed hint knows no leader. */
struct leader_hint {
    uint64_t leader;   /* The node to which the other members refer, or 0. */
    bool is_reached;   /* The last device that tried it has connected. */
    uint64_t retry_ns; /* Otherwise, when the next device may try. */
};

/** Report which node leads now, or 0 if no single one does. */
static inline void leader_hint_set(struct leader_hint *hint, uint64_t leader)
{
    if (hint->leader != leader)
        *hint = (struct leader_hint){.leader = leader};
}

/** Whether a device that is connected to `node` should move to the leader now. It must then try. */
static inline bool leader_hint_moves(struct leader_hint *hint, uint64_t node, uint64_t now_ns)
{
    if (hint->leader == 0 || hint->leader == node || (!hint->is_reached && now_ns < hint->retry_ns))
        return false;
    hint->retry_ns = now_ns + LEADER_HINT_RETRY_NS;
    return true;
}

/** Report that a device has connected to `node`, or that it has failed there. */
static inline void leader_hint_note(struct leader_hint *hint, uint64_t node, bool is_connected,
                                    uint64_t now_ns)
{
    if (node != hint->leader)
        return;
    hint->is_reached = is_connected;
    hint->retry_ns = now_ns + LEADER_HINT_RETRY_NS;
}

#endif
