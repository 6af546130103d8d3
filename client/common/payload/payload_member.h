/*
 * payload_member.h - what the members of a JSON record mean, going by their names.
 *
 *     {"id":"Press.Force", "v":4.5, "q":true, "t":1769860800000}
 *       owner               value    quality   time
 *
 * Names are compared without regard to case and underscores. Members that are marked as used, for
 * example by a rule's `tags`, have no meaning here.
 *
 * Memory   Results borrow the nodes.
 * Thread   The caller's.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_MEMBER_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_MEMBER_H

#include "client/common/payload/json_tree.h"

enum payload_role {
    PAYLOAD_ROLE_NAME,    /* The name of a quantity: name, tag. */
    PAYLOAD_ROLE_KIND,    /* The kind of a quantity that has no name: "type": "temperature". */
    PAYLOAD_ROLE_OWNER,   /* What identifies a quantity or its device: id, sensor. */
    PAYLOAD_ROLE_VALUE,   /* It may be null, an object or an array. */
    PAYLOAD_ROLE_TIME,    /* It may turn out not to be a time, like the temperature `t`. */
    PAYLOAD_ROLE_QUALITY, /* It may turn out not to be a quality, like the reactive power `q`. */
    PAYLOAD_ROLE_ERROR,
    PAYLOAD_ROLE_UNIT,
    PAYLOAD_ROLE_SYNTAX, /* It only describes the encoding, like a data type. */
    PAYLOAD_ROLES
};

enum payload_quality {
    PAYLOAD_QUALITY_GOOD,
    PAYLOAD_QUALITY_BAD,     /* Or stale, or uncertain. */
    PAYLOAD_QUALITY_ZERO,    /* 0 is bad in OPC DA, and good elsewhere. */
    PAYLOAD_QUALITY_UNKNOWN, /* The member may be a measurement of its own. */
};

struct payload_members {
    struct json_node *record;
    struct json_node *of[PAYLOAD_ROLES]; /* The best one of each role; NULL: there is none. */
    uint32_t others;                     /* Members without a role. */
    bool is_name_used;                   /* A rule has taken a name for a tag. */
    bool is_time_used;                   /* The record has been given its timestamp. */
};

struct payload_members payload_member_scan(struct json_node *record);

/** The role of a member. PAYLOAD_ROLES: it has none. */
enum payload_role payload_member_role(const struct json_node *member);

/** Return the index of a name in `words`, or -1. The list is in lower case, and ends with NULL. */
int payload_member_among(struct slice name, const char *const *words);
bool payload_member_is(const struct json_node *member, const char *word);

/** Whether a node is a string that is neither empty nor a number. NULL is none. */
bool payload_member_is_word(const struct json_node *node);

/** A UUID is usually that of an event, and would give each message new fields or series. */
bool payload_member_is_uuid(const struct json_node *node);

/** Whether `error` has a message or a code other than 0, and no measurement is beside it. */
bool payload_member_has_error(const struct payload_members *members);

/** Interpret a member that has the role of a quality, or that a rule names as one. Outside a format
 * or a rule, that is a guess, which may only choose the field of a value. */
enum payload_quality payload_member_quality(struct json_node *member);

/** The value of any object, if a member that is probably its quality says that it is bad. */
struct json_node *payload_member_bad_value(const struct payload_members *members);

/** Interpret an OPC UA StatusCode: a number, a symbol, or an object with either. */
enum payload_quality payload_member_status(struct json_node *status);

#endif
