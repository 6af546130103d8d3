/*
 * clone_probe.h - finds out whether another process is running with this node's key.
 *
 * Peers stop a copy of a member, but a copy of a site's only node has no peers. It does know where
 * the original was, and a TLS handshake there proves who has the key. No frame is sent.
 *
 * LIMITS   CLONE_PROBE_MS for TCP to each address, and for TLS, apart from resolving a name.
 * Thread   Any. Blocks on the network.
 */
#ifndef CLIENT_COMMON_NET_CLONE_PROBE_H
#define CLIENT_COMMON_NET_CLONE_PROBE_H

#include "client/common/net/key_pair.h"
#include "client/common/protocol/invitation.h"

enum { CLONE_PROBE_MS = 2000 };

struct clone_probe {
    uint8_t key[KEY_PAIR_HASH_SIZE]; /* The hash of this node's key. */
    const char *listen_host;         /* Borrowed: its listen.host, which may be empty. */
    uint16_t native_port;
};

/** Whether a process with the key responds at an address on which this node does not listen. While
 * this node runs, that may also be itself, behind NAT. */
bool clone_probe_finds(const struct clone_probe *probe, const char *host, uint16_t port);

#endif
