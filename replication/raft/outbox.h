/*
 * outbox.h - private to replication/raft: the messages that a group sends, and when they may leave.
 *
 *     core --> outbox (gate: are term and vote durable?) --> all entries in memory? --> io.send
 *                                                               | no: some were evicted
 *                                                               '--> waits, by peer --io.load-->
 *
 * ORDER   To each peer entries leave in the order of the log. A heartbeat may overtake them. So
 *         while entries are queued, it is built on what the peer is known to have, and not on the
 *         entries that are still on their way: the peer would refuse it. Entries that
 *         guard_learner() holds back wait in the same queue as evicted ones.
 */
#ifndef REPLICATION_RAFT_OUTBOX_H
#define REPLICATION_RAFT_OUTBOX_H

#include "replication/raft/group_internal.h"

/* Bytes of entries in one message. A larger entry goes alone. */
enum { OUTBOX_PIECE_MAX = 256 * 1024 };

/** Queue a message of the core, as several if it is long. Its entries come from the mirror. */
void outbox_add_raft(struct group *group, const struct raft_message *message);
/** As leader: ask whether that server has our entry `prev`, by an AppendEntries without entries. */
void outbox_probe(struct group *group, uint64_t to, uint64_t prev);
/** Queue a message that the core does not know of. Takes it over. */
void outbox_add(struct group *group, uint64_t to, struct group_message *message);
/** Send the messages that may leave. */
void outbox_flush(struct group *group);
/** The answer to io.load; payload NULL: it cannot be read. Borrowed. */
void outbox_loaded(struct group *group, uint64_t index, uint64_t term, struct buf *payload);
/** The term has changed: drop messages that wait for entries, and what only a leader knows. */
void outbox_reset(struct group *group);
/** Free the messages that wait for their entries to be read back. */
void outbox_drop_waiting(struct group_peer *peer);
void outbox_fini(struct group *group);

#endif
