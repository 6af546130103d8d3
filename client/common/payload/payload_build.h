/*
 * payload_build.h - how the decoder of a format builds the rows of a message.
 *
 *     payload_build_series() --> payload_build_row() or payload_build_shared_row()
 *                                                    --> payload_build_value() ...
 *
 * Before a decoder runs, `table` and `tags` hold what the rule and the topic give. It may change
 * them before each payload_build_series(). Rows that get no value are dropped.
 *
 * Errors   ERR_NO_MEMORY; any other error of a decoder rejects the message, with its detail.
 * Memory   Slices are borrowed until the next message: from the message, the rule, memory of
 *          payload_build_alloc(), or anything else that lasts as long.
 * Thread   That of the `struct payload`.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_BUILD_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_BUILD_H

#include "client/common/payload/json_tree.h"
#include "client/common/payload/payload_cache.h"
#include "client/common/payload/payload_rule.h"
#include "client/common/payload/payload_tables.h"

enum { PAYLOAD_SCRATCH_SIZE = 32 * 1024, PAYLOAD_BUCKET_BITS = 14, PAYLOAD_UPTIMES = 4096 };
enum { PAYLOAD_TRAILS = 4096, PAYLOAD_TEXTS = 16384, PAYLOAD_COLUMNS = 3 };

#define PAYLOAD_IMPLAUSIBLE \
    "it is not plausible at the arrival time; to use it, set trust_time in a rule"

struct payload_time {
    int64_t ns;
    bool is_own; /* Otherwise `ns` counts from the arrival. */
    /* A local time that occurs twice may also be this much later. The arrival decides. */
    int32_t repeat_s;
};

/* The last implausible timestamp of a topic. */
struct payload_uptime {
    uint64_t topic; /* Its hash. */
    int64_t read_ns, arrival_ns;
    int64_t rate; /* How many times faster than the site's clock it advances; 0: it is no uptime. */
};

/* The history of one field of a series (payload_doubt.h). */
struct payload_trail {
    uint64_t key;
    int64_t order; /* The message that had it last, */
    uint32_t row;  /* and its row there. */
    uint8_t score; /* For a text, how often it returns. For a time, how lately it has repeated. */
    uint8_t doubt; /* The `enum payload_doubt` of its last time. */
    bool was_off;  /* That time was far from the arrival. */
    bool has_pace; /* It has kept pace with the site; as a local time, at `offset_ns`. */
    /* For a text, and each of the first numbers of its row: */
    uint8_t splits[PAYLOAD_COLUMNS]; /* How regularly the number returns with the text. */
    uint8_t drifts;                  /* A bit: it has differed between two rows with one text. */
    int64_t value;                   /* The last time, or the hash of the last text. */
    int64_t offset_ns;
    int64_t probed_ns, probe_ns; /* An earlier arrival, and the offset at that time. */
};

/* A text that a field has had, and the first numbers of its last row. */
struct payload_text {
    uint32_t hash;
    float numbers[PAYLOAD_COLUMNS];
};

struct payload_series {
    struct slice table, head;
    const struct tag *tags;
    uint32_t tag_count;
};

struct payload_draft {
    const struct payload_series *series;
    struct payload_time time;
    uint32_t first, last, count; /* Its list of values. */
    uint32_t next;               /* 1 + the next shared row in its bucket; 0: there is none. */
    bool is_shared;              /* It is from payload_build_shared_row(). */
};

/* The place of a value in its record (payload_build_record()). */
enum payload_place { PAYLOAD_ALONE, PAYLOAD_LEADS, PAYLOAD_FOLLOWS };

struct payload_value {
    struct line_field field;
    uint32_t next; /* The next value of its row. */
    enum payload_place place;
};

/* The first is the default. The others promise payload_layout.h that the names and kinds of the
 * scalars, and not their values, have decided where each goes. Code that looks at a value to decide
 * that must set the first again. */
enum payload_form { PAYLOAD_FORM_OTHER, PAYLOAD_FORM_BARE, PAYLOAD_FORM_OBJECT };

struct payload {
    /* Decoders use these: */
    const struct payload_message *message;
    const struct payload_mapping *rule;
    struct slice table; /* Empty: neither the rule nor the topic gives one. */
    struct slice field; /* The level that {_field} matched; empty: there is none. */
    bool has_table;     /* The rule names the table, itself or by {_table}. */
    uint32_t tag_count;
    struct tag tags[TAG_COUNT_MAX];
    bool is_verbatim;       /* Values are neither skipped nor renamed, as in line protocol. */
    bool has_shapes;        /* payload_json.h offers each object and array to payload_shape.h. */
    bool has_hints;         /* Then: some member has a name that marks an envelope or a quality. */
    bool has_members;       /* The rows are from the free members of payload->json. */
    const char *local_time; /* The text of a timestamp that is a field for lack of a zone, */
    int64_t local_ns;       /* and its value, read as UTC. */
    enum payload_form form;
    /* For PAYLOAD_FORM_OBJECT: the only member that was tried as the timestamp, or NULL. */
    const struct json_node *time_member;
    struct payload_result result;
    struct json_tree json, inner; /* The payload, and JSON inside one of its strings. */
    struct payload_memory memory;
    struct line *line; /* Owned: a buffer for one line; NULL until it is needed. */

    /* These are remembered between messages: */
    struct payload_cache cache;
    struct payload_uptime uptimes[PAYLOAD_UPTIMES];
    struct payload_tables tables;
    struct payload_trail trails[PAYLOAD_TRAILS];
    struct payload_text texts[PAYLOAD_TEXTS];

    /* The rest belongs to the builder: */
    void (*note)(void *ctx, const char *text);
    void *note_ctx;
    struct payload_draft *rows;   /* Owned. */
    struct payload_value *values; /* Owned. */
    uint32_t row_count, row_capacity, value_count, value_capacity;
    const struct payload_series *series; /* The one that was made last. */
    char *free_at, *free_end;            /* The free part of `scratch`, or of the newest chunk. */
    struct payload_chunk *chunks;        /* Owned. */
    size_t chunk_bytes;
    size_t head_bytes; /* The heads of all series and rows so far, which bound the work. */
    bool has_buckets;  /* The buckets were filled for this message. */
    /* Owned: the names from payload_retype(), and a buffer for the next call. */
    struct bytes renamed, spare;
    char reason[ERR_DETAIL_MAX], left_out_reason[ERR_DETAIL_MAX], doubt_reason[ERR_DETAIL_MAX];
    uint32_t buckets[1 << PAYLOAD_BUCKET_BITS]; /* 1 + a shared row, by series and time. */
    _Alignas(8) char scratch[PAYLOAD_SCRATCH_SIZE];
};

/** Forget the rows and texts of the last message. */
void payload_build_reset(struct payload *payload);

/** Get memory that lasts until the next message, aligned to 8 bytes. Errors: ERR_LIMIT. */
MUST_CHECK enum err payload_build_alloc(struct payload *payload, size_t size, void **ret_memory);
/** Replace a text by a copy in UTF-8 (encoding.h), unless it is UTF-8 already. */
MUST_CHECK enum err payload_build_utf8(struct payload *payload, struct slice *text);
/** Put three texts together in such memory. With two empty ones, this copies. */
MUST_CHECK enum err payload_build_join(struct payload *payload, struct slice first,
                                       struct slice second, struct slice third,
                                       struct slice *ret_text);

/** Return why a text cannot be the name of a tag or a field, such as "is empty", or NULL if it
 * can. */
const char *payload_build_name_fault(struct slice name);

/** Set a tag in `tags`, replacing one of that name. An empty value removes it. */
MUST_CHECK enum err payload_build_tag(struct payload *payload, struct slice name,
                                      struct slice value);
/** Make `table` and `tags`, which must be UTF-8, the series of the rows that follow. */
MUST_CHECK enum err payload_build_series(struct payload *payload);
/** Copy a series, so that it borrows only from `tags` and `head`, which must be large enough. */
struct payload_series payload_build_copy_series(const struct payload_series *series,
                                                struct tag *tags, char *head);

/** Begin a row of that series. */
MUST_CHECK enum err payload_build_row(struct payload *payload, struct payload_time time,
                                      uint32_t *ret_row);
/** The same, but return a row that this function has made for that series and time, unless there is
 * none or it is full. */
MUST_CHECK enum err payload_build_shared_row(struct payload *payload, struct payload_time time,
                                             uint32_t *ret_row);

/**
 * Add a value to a row. Its name and text must be UTF-8. Names may repeat (payload_finish.h).
 *
 * This applies the rule's `types`, and renames a field that has the name of a tag. It skips NaN,
 * infinities and empty strings for numbers, and leaves out a value whose name cannot be stored.
 */
MUST_CHECK enum err payload_build_value(struct payload *payload, uint32_t row,
                                        const struct line_field *field);

/**
 * Declare that the values since `first`, an earlier payload->value_count, are one record of the
 * shared row `row`. If that row already has the name of the first value, they all move to another
 * row, including those that equal an earlier record's.
 */
void payload_build_record(struct payload *payload, uint32_t row, uint32_t first);

/**
 * Count a value that is lost, so that the caller keeps the message for a replay.
 *
 * why  UTF-8. Messages are grouped by it, so it should not contain the value.
 */
void payload_build_leave_out(struct payload *payload, struct slice name, const char *why);
/** Say that a member, although it is stored, may be misread. With PAYLOAD_DOUBT_NONE, that is only
 * a remark. `why` is as above, and names the rule to write. */
void payload_build_doubt(struct payload *payload, enum payload_doubt doubt, struct slice name,
                         const char *why);
/** Count a value that is not stored because its format or its rule marks it as bad or stale. */
void payload_build_bad_quality(struct payload *payload, struct slice name, const char *why);
/** Explain why a part is omitted on purpose, without counting it. */
void payload_build_note(struct payload *payload, struct slice name, const char *why);
/** Add any other remark that a user would want to see about the message. */
void payload_build_remark(struct payload *payload, const char *what, const char *why);

/** Keep only the later of two fields with one name, in the place of the first. */
void payload_build_distinct(struct line *row);

/** The float64 of the shortest decimal that gives this float32: 21.3, not 21.299999237. */
double payload_build_widen(float value);

#endif
