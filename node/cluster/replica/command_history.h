/*
 * command_history.h - the IDs of the commands that a group has executed lately
 * (client/common/protocol/command.h).
 *
 * Every replica records the ID in each entry that it applies, so any of them can lead next. A
 * leader also records those that it has proposed. Nothing is saved. Instead, the history knows from
 * when on it is complete: since the replica has loaded its state, and since the last record that
 * another has replaced.
 *
 * Limits   COMMAND_HISTORY_MAX records, which are searched one by one.
 * Errors   Nothing fails. A record for which there is no memory counts as forgotten.
 * Thread   The replica's worker.
 */
#ifndef NODE_CLUSTER_REPLICA_COMMAND_HISTORY_H
#define NODE_CLUSTER_REPLICA_COMMAND_HISTORY_H

#include "client/common/protocol/command.h"

enum { COMMAND_HISTORY_MAX = 1024 };

struct command_record {
    uint64_t id;         /* 0: the record is unused. */
    uint64_t applied_ms; /* 0: it is only proposed. */
};

struct command_history {
    struct command_record *records; /* Owned: a ring, which is allocated for the first record. */
    uint32_t next;                  /* The oldest record, which the next one replaces. */
    uint64_t complete_ms;           /* No command that was first sent later is forgotten. */
};

enum command_fate {
    COMMAND_FATE_NEW,     /* It has not taken effect, and no copy is in the log. */
    COMMAND_FATE_PENDING, /* It is proposed, or so fresh that other nodes may not know of it yet. */
    COMMAND_FATE_APPLIED,
    COMMAND_FATE_FORGOTTEN, /* The history does not reach back to its first copy. */
};

/** Forget everything, and free the memory. Call it whenever the replica's state is loaded. */
void command_history_reset(struct command_history *history, uint64_t now_ms);

/** On a leader that has applied all earlier terms: what has become of a command with an ID. */
enum command_fate command_history_find(const struct command_history *history,
                                       const struct command *command, uint64_t now_ms);

/** This node has proposed a new command. */
void command_history_propose(struct command_history *history, uint64_t id, uint64_t now_ms);
/** Leadership is lost. Forget the commands that are not applied, whose entries may be lost too. */
void command_history_step_down(struct command_history *history);
/** An entry with an ID was applied. If it had no effect, the command may be executed again. */
void command_history_apply(struct command_history *history, uint64_t id, bool had_effect,
                           uint64_t now_ms);

#endif
