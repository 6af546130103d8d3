/*
 * command.h - makes a request that changes state take effect at most once, and never after its
 * caller has a result.
 *
 * A *command* is such a request, other than a block of rows. Each time that it is sent, that is a
 * *copy*. A copy that has got no response may have taken effect, so the command is then *in doubt*.
 * The copy may also still wait in a socket or on a frozen node, so it is *live* until its deadline.
 *
 *     library --FRAME_COMMAND--> a node --FRAME_COMMAND--> the leader --the ID--> its log
 *
 * DEADLINE  Each copy has one on its receiver's clock, as in write_deadline.h. A node passes on no
 *           later one than it got. A copy without a valid deadline is rejected with a reading.
 * ID        All copies have the same. The leader puts it into the command's entry, and each replica
 *           remembers it (node/cluster/replica/command_history.h). So a copy of a command that has
 *           taken effect changes nothing, even under another leader.
 * SINCE     Replicas forget IDs. So a copy tells when the first copy in doubt was sent, and a
 *           leader that does not remember that far back refuses it.
 * RESULTS   While a copy is live, only a success that the group remembers ends a command. After any
 *           other result, that copy could still take effect, so the sender retries.
 *
 * client/lib/call.c is the library's sender, and node/cluster/routing/router_command.c the node's.
 *
 * Times    Milliseconds on the clock of the process that has the struct.
 * BYTES    See "COMMAND" in docs/internals/protocol.md.
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_PROTOCOL_COMMAND_H
#define CLIENT_COMMON_PROTOCOL_COMMAND_H

#include "client/common/protocol/write_deadline.h"
#include "storage/base/bytes.h"

/* The start of the error of a command that ends in doubt. */
#define COMMAND_IN_DOUBT_TEXT \
    "the change may or may not have been applied, so check before repeating it"

enum command_kind {
    COMMAND_NONE, /* It only reads, or does no harm if it is executed late or twice. */
    /* A second copy changes nothing, as when it names the version that it replaces. So it needs a
     * deadline, but no ID. */
    COMMAND_IDEMPOTENT,
    COMMAND_ONCE,
};

/** A zeroed struct stands for a request that is no command. */
struct command {
    uint64_t id;            /* 0: it is not COMMAND_ONCE. */
    uint64_t deadline_ms;   /* No copy takes effect from then on. */
    uint64_t since_ms;      /* No copy that may have taken effect was sent earlier; 0: now. */
    uint64_t live_until_ms; /* The last deadline of this process's copies without a response. */
    bool is_in_doubt;
    bool has_live_copy; /* The process from which it came had one. */
};

/** When a copy was sent, and when it expires. Zeros: it cannot take effect. */
struct command_copy {
    uint64_t sent_ms, expires_ms;
};

/** The payload of a FRAME_COMMAND. */
struct command_frame {
    uint64_t clock; /* The ID of the receiver's clock, for which the times are meant. */
    struct command command;
    uint16_t type;        /* That of the request's own frame. */
    struct slice payload; /* Borrowed. */
};

/** Classify a request by its frame, as a client sends it. A malformed one may be of any kind. */
enum command_kind command_kind_of(uint16_t type, struct slice payload);

/** A new command, with a random ID if its kind needs one. */
struct command command_new(enum command_kind kind, uint64_t deadline_ms);

static inline bool command_is_set(const struct command *command)
{
    return command->deadline_ms != 0;
}

/** Whether a copy that this process has sent may still take effect. */
static inline bool command_is_live(const struct command *command, uint64_t now_ms)
{
    return now_ms < command->live_until_ms;
}

/** Record that a copy may have taken effect, or may do so until it expires. */
void command_doubt(struct command *command, struct command_copy copy);

/**
 * Append the payload of a FRAME_COMMAND for one copy.
 *
 * clock     the last reading of the receiver's clock. If it is missing or old, the copy only
 *           requests a new one
 * Returns   `copy`, or zeros in that case
 */
struct command_copy command_put(const struct command *command, const struct write_deadline *clock,
                                struct command_copy copy, uint16_t type, struct slice payload,
                                struct bytes *out);

/** The result borrows from `bytes`, and is undefined on failure. ERR_INVALID. */
MUST_CHECK enum err command_get(struct slice bytes, struct command_frame *ret_frame);

#endif
