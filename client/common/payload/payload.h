/*
 * payload.h - how the topic and the payload of a device's message become rows.
 *
 *     rules, topic, bytes --payload_decode()--> result --payload_row(0 .. row_count - 1)--> line
 *
 * A message is decoded whole, so it is either rejected or gives all of its rows.
 *
 * VALUES    Each value is in a row, is ignored by its rule or format, or counts as `left_out`
 *           (payload_account.h). The caller keeps a message that has such values, or a `doubt`.
 * TIME      Rows without a plausible timestamp (payload_time.h) count from the arrival time. They
 *           use `stamps` consecutive nanoseconds, so the next message of their series should arrive
 *           at least that much later.
 * RESUMING  The same rules and message give the same rows in the same order. A caller that has to
 *           wait at a row keeps the rules, the message, the arrival time and the row's index. It
 *           then decodes the message again, so one `struct payload` serves all its connections.
 * HEADS     Equal heads mean equal series. They begin with a NUL, unlike those of line protocol.
 * TYPES     payload_retype() fits a row to the types that its table already has.
 * Memory    Buffers are reused, so small messages allocate nothing. What a large one has needed,
 *           at most about 30 MiB, is freed by the next call or by payload_rest(). The caller limits
 *           the size of a message, and may limit that memory with payload_limit().
 * Thread    One at a time for a `struct payload`, and for a source.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_H

#include "client/common/formats/line_protocol.h"
#include "client/common/payload/payload_rules.h"

enum {
    PAYLOAD_VALUES_MAX = 128 * 1024,    /* Values in one message, and so rows as well. */
    PAYLOAD_TEXT_MAX = 8 * 1024 * 1024, /* Bytes of the names and heads made for one message. */
    PAYLOAD_TIE_UNIT_NS = 1000, /* Timestamps that are multiples of this can tie by chance. */
};

enum payload_verdict {
    PAYLOAD_ROWS,     /* There is at least one. */
    PAYLOAD_NOTHING,  /* The message is valid, but has no value. */
    PAYLOAD_IGNORED,  /* Its rule says so. */
    PAYLOAD_REJECTED, /* It can never be stored. */
};

/** Whether rows, although they have all values, may lack an identity or their time. */
enum payload_doubt {
    PAYLOAD_DOUBT_NONE,
    PAYLOAD_DOUBT_POSSIBLE, /* Ordinary devices cause this too, now and then. */
    PAYLOAD_DOUBT_LIKELY,   /* The user should be warned. */
};

struct payload;
struct payload_memo;
struct sparkplug; /* What a connection or a subscription remembers between its messages. */

/** What the sender declares a payload to be. The `format` of a rule wins. */
enum payload_content { PAYLOAD_CONTENT_UNKNOWN, PAYLOAD_CONTENT_JSON, PAYLOAD_CONTENT_SENML };

struct payload_message {
    struct slice topic, bytes;   /* Borrowed while the rows are in use. */
    struct sparkplug *sparkplug; /* NULL: nothing is remembered. */
    struct slice client; /* The sender's identifier, borrowed like the topic. It may be empty. */
    enum payload_content content;
    bool is_will; /* It was written before its connection began, so its timestamps are not used. */
    int64_t arrival_ns; /* By the site's clock, as for payload_row(). 0: that time is unknown. */
    int64_t passed_ns;  /* If positive, a time that has passed even if that clock is ahead. */
    uint32_t sequence;  /* It orders messages that are given one arrival time. */
};

/** Valid until the next payload_decode() or payload_rest(). */
struct payload_result {
    enum payload_verdict verdict;
    const struct payload_rule *rule; /* Never NULL. It has the database. */
    uint32_t row_count;              /* 0 unless the verdict is PAYLOAD_ROWS. */
    uint32_t stamps;                 /* See TIME. 0: every row has a timestamp of its own. */
    uint32_t left_out;               /* Values that could not be stored, although others may. */
    uint32_t bad_quality;            /* Values that are marked as bad or stale. */
    uint32_t implausible_times;      /* Rows that got the arrival time instead of their own. */
    bool keeps_ties;       /* Rows that have their own time are to pass through payload_ties.h. */
    bool has_known_layout; /* It was decoded by payload_cache.h. */
    const char *reason;    /* Why it is rejected: one line of UTF-8. Otherwise "". */
    const char *left_out_reason; /* The same for the first value that was left out. */
    enum payload_doubt doubt;
    const char *doubt_reason;  /* The same for the strongest doubt, with the rule to write. */
    struct payload_memo *memo; /* That of the series of its only row (payload_cache.h), or NULL. */
};

/** NULL: there is no memory. */
struct payload *payload_new(void);
void payload_free(struct payload *payload);
/** Forget the last message, and free the memory that only a large one needs. */
void payload_rest(struct payload *payload);

/**
 * The message is about to need `bytes` in all, beyond the buffers of small messages. 0 cannot fail.
 *
 * Errors  ERR_NO_MEMORY: retry later. ERR_LIMIT: the message can never fit, and is rejected.
 */
typedef enum err (*payload_hold_fn)(void *ctx, size_t bytes);
/** Call `hold` whenever that memory changes. Set it before the first message. */
void payload_limit(struct payload *payload, payload_hold_fn hold, void *ctx);

/** From now on, describe each part of a message that is not stored, in one line. This is slow. */
void payload_explain(struct payload *payload, void (*note)(void *ctx, const char *text), void *ctx);

/**
 * Decode a message by the first rule that matches its topic.
 *
 * rules   NULL: only the built-in rules and the default rule. Borrowed while the rows are in use.
 * Errors  ERR_NO_MEMORY, which is no fault of the message.
 */
MUST_CHECK enum err payload_decode(struct payload *payload, const struct payload_rules *rules,
                                   const struct payload_message *message,
                                   struct payload_result *ret_result);

/** Whether the rule of a message is to ignore it. The payload is not decoded, so on EdgeX's bus,
 * any that mentions readings counts as an event, and one in base64 does not. */
bool payload_is_ignored(const struct payload_rules *rules, struct slice topic, struct slice bytes);

/** Whether a row has a timestamp of its own, which does not depend on the arrival time. */
bool payload_row_has_time(const struct payload *payload, uint32_t at);

/** Get a row with its table, tags, head and timestamp. Its field names are distinct. It borrows
 * from the message, the rules and `payload`. */
void payload_row(const struct payload *payload, uint32_t at, int64_t arrival_ns,
                 struct line *ret_row);

/** The `enum field_type` of a field in the row's table. 0: it has none yet. */
typedef unsigned (*payload_type_fn)(void *ctx, struct slice field);

/** The value of `name` goes to the field `split`, which has no type yet. */
typedef void (*payload_split_fn)(void *ctx, struct slice name, struct slice split);

/**
 * Fit a row to its table by the rules of payload_type.h, after a type conflict or if it has
 * tentative values. Values are converted, or move to the field NAME_TYPE, such as temp_string.
 * An empty text may be removed, which can leave the row without fields. `split` may be NULL.
 *
 * The new names are valid until the next call. Errors: ERR_TYPE_CONFLICT if nothing could be
 * changed, which leaves the detail as it is; ERR_NO_MEMORY.
 */
MUST_CHECK enum err payload_retype(struct payload *payload, struct line *row,
                                   payload_type_fn type_of, payload_split_fn split, void *ctx);

#endif
