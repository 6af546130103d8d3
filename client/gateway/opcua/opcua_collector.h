/*
 * opcua_collector.h - collects the variables of one server, in steps of about a second.
 *
 *     connect --> browse --> monitor --> history
 *                    '----------'-----------'-- between them: Publish, and confirmed repeats
 *
 * Live samples come first: the other work pauses until they have caught up. The server is browsed
 * for each session, because node IDs change, and again after pauses that grow to an hour.
 *
 * It only ever browses, reads and subscribes. No code here writes a value or calls a method.
 *
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_COLLECTOR_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_COLLECTOR_H

#include "client/gateway/opcua/opcua_history.h"
#include "client/gateway/opcua/opcua_items.h"

#define OPCUA_NO_VARIABLES \
    "no variable can be collected; compare paths with what millrace-gateway browse NAME lists"
#define OPCUA_NO_MATCH \
    "it matches no variable; compare it with what millrace-gateway browse NAME lists"
#define OPCUA_UNREADABLE \
    "reading it fails, so its value does not repeat; see the server's log, or raise timeout"

struct opcua_collector {
    struct opcua_session session;
    struct opcua_series series;
    struct opcua_publish publish;
    struct opcua_history history;
    struct opcua_tree tree; /* The one that is being browsed. */

    bool is_active; /* For the caller to set. If it is false, this is a standby. */
    /* All samples before this time have been put, by any gateway, or are in `history`'s gap. It is
     * 0 if none ever was. */
    int64_t collected_ns;
    int64_t began_ns; /* When this session had monitored all variables, or 0. */

    struct opcua_confirmation confirmation;
    int64_t confirmed_ns; /* The slot of the last one, or 0 before the first. */

    bool has_tree, is_monitoring;
    struct opcua_problem {
        char *path;         /* Owned. */
        const char *reason; /* Constant. */
    } * problems;           /* Owned: those of the last tree. */
    uint32_t problem_count, problem_capacity;
    uint64_t browse_ms, browse_pause_ms; /* When to browse next, and the pause before that. */
    uint64_t connected_ms;               /* When a request last succeeded. */
    int64_t paused_ns;                   /* When the other work last gave way to live samples. */
    uint32_t publish_failures;           /* Those in a row, also across sessions. */
    uint32_t excuses; /* The failures that a variable that was just left out may still cause. */
};

/** `server` is borrowed. Returns NULL if memory is short. */
struct opcua_collector *opcua_collector_new(const struct opcua_server *server,
                                            struct opcua_host host);
/** Close the session, and free. NULL is allowed. */
void opcua_collector_free(struct opcua_collector *collector);
/** Close the session. The next step opens another. */
void opcua_collector_close(struct opcua_collector *collector);

/** Connect if necessary, and do some work. The errors are those of opcua_session.h, and the next
 * step recovers from any of them. ERR_END: there is nothing to do for now. */
MUST_CHECK enum err opcua_collector_step(struct opcua_collector *collector);

/** Learn until when another gateway has collected, and with what offset of the server's clock. */
void opcua_collector_succeed(struct opcua_collector *collector, int64_t collected_ns,
                             int64_t offset_s);
/** The time from which a successor has to read the history, or 0. */
int64_t opcua_collector_collected(const struct opcua_collector *collector);

/** Take something that is left out. Both texts are borrowed for the call. */
typedef void (*opcua_problem_fn)(void *ctx, const char *path, const char *reason);
/** Call `take` for each variable or folder that is left out, wholly or in part, and for each
 * pattern that selects nothing. Returns the number of monitored variables. */
uint32_t opcua_collector_survey(const struct opcua_collector *collector, opcua_problem_fn take,
                                void *ctx);

/** Some of the variables, and the first of them. */
struct opcua_tally {
    uint32_t count;
    uint64_t digest;                    /* That of their paths, in any order. */
    const struct opcua_variable *first; /* Borrowed until the next step. */
};

/** What is wrong with the values of monitored variables. A variable counts as failed once it has
 * had no measured value for 20 s. */
struct opcua_health {
    /* Those that have failed, if they have had a value before, if the server says that it cannot
     * reach their source, or if no variable has a value. */
    struct opcua_tally stopped;
    struct opcua_tally unused; /* The others that have failed, such as the spare inputs of a PLC. */
    struct opcua_tally mistimed; /* Those whose two timestamps disagree. */
    struct opcua_tally removed;  /* Those that have had a value, and that the last tree lacks. */
};

struct opcua_health opcua_collector_health(const struct opcua_collector *collector);

#endif
