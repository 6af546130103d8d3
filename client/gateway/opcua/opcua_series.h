/*
 * opcua_series.h - the variables of a server, the series that they feed, and the rows of samples.
 *
 *     opcua,server=line-1,machine=Press7,path=Plant/Press7/Temp value=21.3,quality=0i
 *
 * OWNER    A scalar variable feeds the series of its path. An array or a structure feeds one for
 *          each leaf, except where another variable has that path.
 * NO VALUE If a sample is bad, null or cannot be converted, each series that the variable fed last
 *          gets PromQL's staleness marker. So does one that a sample no longer has a leaf for.
 * REPEATS  A value that stays is written again at each slot, while the server has its source. The
 *          repeats of a variable whose changes arrive late wait as long.
 * Limits   `max_series` paths since the start, and OPCUA_TEXTS_BYTES_MAX of current texts.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_SERIES_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_SERIES_H

#include "client/gateway/opcua/opcua_stored.h"
#include "client/gateway/opcua/opcua_value.h"
#include "storage/base/key_index.h"
#include "storage/base/log_line.h"

#define OPCUA_SERIES_FULL "the server has reached max_series; narrow paths, or raise it"

enum { OPCUA_TEXTS_BYTES_MAX = 32 * 1024 * 1024, OPCUA_LOSS_MAX = 400 };

enum opcua_variable_state {
    OPCUA_ABSENT,    /* The server does not list it, or it is covered by its members. */
    OPCUA_PENDING,   /* It is about to be monitored. */
    OPCUA_MONITORED, /* Its index is the handle of its samples. */
    OPCUA_REFUSED,   /* It is tried again after the next browse. */
};

struct opcua_variable {
    uint32_t series; /* The series of its own path. */
    enum opcua_variable_state state;
    const char *problem; /* A constant text that says why it is refused or loses values, or NULL. */
    bool has_sample;     /* One has arrived since it was monitored. */
    bool was_measured;   /* A sample has had a measured value since the start. */
    int64_t failed_ns;   /* Since when it has had none, or since it was monitored; or 0. */
    struct opcua_stamps last;
    int64_t changed_ns; /* The time of its value. That of its row is later if it is a repeat. */
    bool is_recalled;   /* It has been looked up in `stored`. */
    uint64_t digest;    /* That of its last value. */
    uint32_t size;      /* The bytes of its largest value in a message, roughly. */
    uint32_t *fed, fed_count, fed_capacity; /* Owned: the series of its last value. */

    /* These are for opcua_items.h. */
    UA_NodeId id; /* Owned. */
    uint32_t members, elements, subscription, item;
    bool is_listed, is_array, may_be_array, has_history, refuses_deadband;
    bool is_in_doubt;          /* A lost message may have had a newer value. */
    bool has_vanished;         /* Its last sample said that the node no longer exists. */
    uint32_t sampling_ms;      /* The interval that the server has granted. */
    bool may_be_large;         /* Its type has no fixed size. */
    bool is_suspect;           /* opcua_items_probe() has to find out whether it is too large. */
    bool has_broken_read;      /* The last probe, which read only this variable, got no response. */
    bool is_oversize;          /* A probe has found it too large, and the next one leaves it out. */
    int64_t oversize_ns;       /* When it was last left out as too large, or 0. */
    int64_t oversize_pause_ns; /* How long after that it is tried again. */

    /* These are for opcua_publish.h. */
    uint32_t queue_size; /* The one that the server has granted. */
    uint32_t backlog;    /* Its samples that were queued during the last interruption. */

    /* These are for opcua_history.h. */
    bool is_unchanged;     /* Its first value after the takeover equals its last row. */
    bool has_gap;          /* A gap that does not affect all variables affects this one. */
    int64_t settled_ns;    /* The time of its last row before the gap, or 0 if it has none. */
    int64_t live_ns;       /* The time of its value when the history began to be read, or 0. */
    uint64_t live_digest;  /* The digest of that value. */
    int64_t unverified_ns; /* The start of a gap that was filled by a clock that is not proven. */

    /* opcua_items_confirm() sets these, and a sample clears them. */
    bool is_withheld;   /* The server has not confirmed its value, which must not repeat. */
    bool is_unreadable; /* The server has failed to respond to the Read. */
    int64_t differs_ns; /* Since when each Read has returned another value, or 0. */
};

enum opcua_counter {
    OPCUA_SAMPLES,
    OPCUA_LEFT_OUT, /* Samples of which the value, or a part of it, is not stored. */
    OPCUA_OVERFLOWS,
    OPCUA_GAPS,
    OPCUA_REPUBLISHED,
    OPCUA_HISTORY_SAMPLES,
    OPCUA_FAILURES,
    OPCUA_BAD_SAMPLES, /* Those that opcua_series_is_measured() rejects. */
    OPCUA_COUNTERS
};

/** The caller sets `session`, which is borrowed, and zeroes the rest. */
struct opcua_series {
    struct opcua_session *session;
    struct opcua_types types;
    struct opcua_variable *variables;
    uint32_t variable_count, variable_capacity;
    uint64_t counters[OPCUA_COUNTERS];
    struct log_line_limit gap_log; /* Servers often have a gap together, and each must be named. */
    uint64_t lost;                 /* Gaps, overflows and samples that were left out. */
    uint64_t unfilled;             /* Those of them that are gaps which no history has filled. */
    uint64_t missed;               /* Those of these gaps in which a value may have changed. */
    char loss[OPCUA_LOSS_MAX];     /* The last loss, with its cause and remedy. */
    uint32_t size_max;             /* The largest `size` that a variable has had, or may have. */
    bool has_suspects;             /* Some variable may have `is_suspect`. */
    uint32_t probe_max;            /* The most suspects for the next Read, or 0 for any number. */
    uint32_t unread;               /* 1 + the suspect whose Read has just failed, or 0. */
    uint32_t control;              /* The variable that was last read to compare with such a one. */
    struct opcua_stored stored;
    bool has_backlog;   /* The first samples were queued on standby, and may precede `stored`. */
    int64_t unknown_ns; /* What was stored before this time could not be read; or 0. */

    struct opcua_series_entry *entries;
    uint32_t count, capacity;
    struct key_index index;
    size_t text_bytes;
    uint64_t round;  /* The number of the sample that is being converted. */
    int64_t slot_ns; /* The last slot for repeats, or 0 to begin with the next. */
    struct line row;
};

/** Whether a sample with this status has a current value. With the two codes of Uncertain, the
 * server only remembers one from before it lost the source (OPC 10000-8, 7.3.2). */
static inline bool opcua_series_is_measured(UA_StatusCode status)
{
    return !UA_StatusCode_isBad(status) &&
           status >> 16 != UA_STATUSCODE_UNCERTAINNOCOMMUNICATIONLASTUSABLEVALUE >> 16 &&
           status >> 16 != UA_STATUSCODE_UNCERTAINLASTUSABLEVALUE >> 16;
}

/** Have opcua_items_probe() check the size of a variable. */
static inline void opcua_series_suspect(struct opcua_series *series,
                                        struct opcua_variable *variable)
{
    series->has_suspects = variable->is_suspect = true;
}

void opcua_series_fini(struct opcua_series *series);

/** Take over the rows of `stored`, which is left empty. See `has_backlog`. */
void opcua_series_recall(struct opcua_series *series, struct opcua_stored *stored,
                         bool has_backlog);

/** Find or add the variable of a path. It moves when another is added. NULL: a limit is reached. */
struct opcua_variable *opcua_series_variable(struct opcua_series *series, struct slice path);
/** Whether the last tree has a variable with this path. */
bool opcua_series_is_listed(const struct opcua_series *series, struct slice path);
const char *opcua_series_path(const struct opcua_series *series,
                              const struct opcua_variable *variable);
/** A constant text that says why a variable has no measured value. */
const char *opcua_series_failure(const struct opcua_variable *variable);
/** Make a variable absent, so that its values no longer repeat. */
void opcua_series_retire(struct opcua_series *series, struct opcua_variable *variable);

/** Write the rows of a sample, and return its time. If the server got the sample before `known_ns`,
 * another gateway has written them, and it is only remembered. The server did not have it yet at
 * `after_ns`. Both may be 0. */
int64_t opcua_series_put(struct opcua_series *series, struct opcua_variable *variable,
                         const UA_DataValue *sample, int64_t known_ns, int64_t after_ns);
/** Write the rows of a sample from the server's history. It does not affect the current values. */
void opcua_series_put_past(struct opcua_series *series, struct opcua_variable *variable,
                           const UA_DataValue *sample, int64_t time_ns);
/** A hash of the value of a sample, or 0 if it has none. */
uint64_t opcua_series_digest(const struct opcua_series *series,
                             const struct opcua_variable *variable, const UA_DataValue *sample);
/** Count and log that samples may be missing since a time. */
void opcua_series_lose(struct opcua_series *series, int64_t since_ns, const char *path,
                       const char *cause, const char *remedy);

/** Whether a value that was read is the variable's current one, apart from the deadband. */
bool opcua_series_agrees(const struct opcua_series *series, const struct opcua_variable *variable,
                         const UA_DataValue *read);
/** The last multiple of `period_ns` whose changes have arrived, if all until `through_ns` have. */
int64_t opcua_series_due(int64_t through_ns, int64_t period_ns);
/** Write the repeats that are due, given that all samples until `through_ns` have been put. */
void opcua_series_repeat(struct opcua_series *series, int64_t through_ns);

#endif
