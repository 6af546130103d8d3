/*
 * access.h - who may do what: clients, their roles, databases, tokens and limits.
 *
 *    client "press-7"   roles writer | databases plant, shop | tokens (net/token.h), hashed
 *
 * A client is named by its certificate (client/common/net/identity.h) or found by its token.
 * Operators change it by orders, which go through the log of the meta group, so every node has the
 * same book.
 *
 * TOKENS   Only their SHA-256 is sent and stored. A client has up to two, the older one first, so
 *          that a new one can be given out before the old one ends.
 * DATES    From level 10 on, a token has dates. They are in *token time*, seconds since 1970 that a
 *          wrong clock does not move (node/site/tokens/token_clock.h). An expired token stays in
 *          the book until it is dropped, so that its holder can be told why it is refused.
 * REVOKED  From level 12 on, the tokens that were revoked last are remembered (access_revoked.h).
 * BOUND    From level 6 on, a writer may be bound to a tag, as the uplink of a site is. It then has
 *          ACCESS_BOUND in place of its role, so only code that checks the tag lets it in.
 * EDITOR   From level 11 on, an editor is a reader that may also change the dashboards and alarms
 *          of its databases.
 * LIMITS   ACCESS_CLIENTS_MAX clients, ACCESS_DATABASES_BYTES of names of databases for each, and
 *          ACCESS_TEXT_BYTES in all. The meta group adds the limits of the level and of memory.
 * SHARING  Clients are immutable and indexed by tries (storage/base/trie.h). Workers hold snapshots
 *          that share their memory, and neither a lookup nor a change visits other clients.
 * Owner    A client that a lookup returns is borrowed until its struct access changes. trie_ref()
 *          keeps it longer.
 * Thread   One for each struct access.
 */
#ifndef CLIENT_COMMON_PROTOCOL_ACCESS_H
#define CLIENT_COMMON_PROTOCOL_ACCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/trie.h"
#include "storage/base/types.h"

enum {
    ACCESS_CLIENTS_MAX = 1 << 20,
    ACCESS_CLIENTS_FEW = 1024, /* The limit below LEVEL_MANY_CLIENTS. */
    /* A slot is reused only when so many are free, since connections leave it with a delay. */
    ACCESS_SLOTS_SPARE = 1024,
    ACCESS_SLOTS = ACCESS_CLIENTS_MAX + ACCESS_SLOTS_SPARE,
    ACCESS_TEXT_BYTES = 128 << 20, /* It keeps the saved clients well below META_FILE_MAX. */
    ACCESS_PAGE_MAX = 1024,        /* So many of the largest clients fit into a frame. */
    ACCESS_BATCH_MAX = 4096,       /* So many clients are created in a few milliseconds. */
    ACCESS_NAME_MAX = 63,          /* Bytes of a client's name, as in certificates. */
    ACCESS_DATABASES_BYTES = 8192,
    ACCESS_TOKENS_MAX = 2,
    ACCESS_HASH_SIZE = 32,
    ACCESS_TAG_MAX = 255, /* Bytes of the name of a bound tag, and of its value. */
    ACCESS_TAG_TEXT_MAX = 2 * ACCESS_TAG_MAX + 1,
};

/* Bits: a client may have several roles. docs/operate/security.md has their permissions. */
enum access_role {
    ACCESS_READER = 1,
    ACCESS_WRITER = 2,
    ACCESS_ADMIN = 4,
    ACCESS_EDITOR = 8,
    ACCESS_ROLES = 15,
};
/* Bits only for access_judge() and access_allows(). */
enum { ACCESS_BOUND = 16, ACCESS_ANY = ACCESS_ROLES | ACCESS_BOUND };

/** The name of one role, such as "reader". Static memory. */
const char *access_role_name(enum access_role role);

/** Add the roles that these imply: an editor is also a reader. */
static inline unsigned access_implied_roles(unsigned roles)
{
    return (roles & ACCESS_EDITOR) != 0 ? roles | ACCESS_READER : roles;
}

/** The roles as a site below LEVEL_EDITORS stores them. */
static inline uint8_t access_roles_without_editor(unsigned roles)
{
    return (uint8_t)(access_implied_roles(roles) & ~(unsigned)ACCESS_EDITOR);
}

/* What a client may use of each node (node/worker/allowance.h). The numbers are sent. */
enum access_limit { ACCESS_ROWS, ACCESS_BYTES, ACCESS_SERIES, ACCESS_CONNECTIONS, ACCESS_LIMITS };
#define ACCESS_LIMIT_MAX UINT64_C(1000000000000)

/** The name of a limit in JSON and in refusals, such as "rows_per_second". Static memory. */
const char *access_limit_name(enum access_limit limit);

/** The dates of a token, in token time. */
struct access_dates {
    uint32_t created_s; /* 0: it was made below level 10, or while the time was unknown. */
    uint32_t expires_s; /* The first second in which it is refused; 0: it does not expire. */
    uint32_t used_s;    /* Its last recorded use; 0: there is none. */
    bool has_ended;     /* The site has seen it expire, so no correction of a clock revives it. */
};
#define ACCESS_LIFETIME_MAX_S (20u * 366 * 86400)

struct access_client {
    struct trie_node node;
    uint8_t tokens[ACCESS_TOKENS_MAX][ACCESS_HASH_SIZE]; /* The older one first. */
    struct access_dates dates[ACCESS_TOKENS_MAX];        /* In the same order. */
    uint8_t token_count;
    uint8_t roles; /* Bits of enum access_role. */
    /* Below ACCESS_SLOTS, and this client's alone while it exists. It is not stored. */
    uint32_t slot;
    /* Names of databases, each a string (bytes_put_string()); none: all databases. Like the tag,
     * they follow this struct in its allocation. */
    struct slice databases;
    const char *tag;                /* The bound tag as "NAME=VALUE"; "": there is none. */
    uint64_t limits[ACCESS_LIMITS]; /* By enum access_limit; 0: none. */
    uint64_t serial; /* Big-endian, and higher for a client that was created later. Not stored. */
    char name[ACCESS_NAME_MAX + 1];
};

#define ACCESS_NAME_RULE \
    "a client name must consist of 1 to 63 letters, digits, dots, hyphens and underscores"
/** Whether a name follows that rule, so that it can stand in a certificate and in a log. */
bool access_is_name(struct slice name);

#define ACCESS_TAG_RULE                                                                  \
    "expected NAME=VALUE, each of 1 to 255 bytes without control characters or a final " \
    "backslash, "                                                                        \
    "and a NAME other than time"
/** Split "NAME=VALUE" at its first '='. The result borrows. False: it is no valid bound tag. */
bool access_split_tag(struct slice text, struct tag *ret_tag);

/** All clients. A zeroed struct is empty and valid. */
struct access {
    uint32_t count;
    uint32_t text_bytes; /* The size of all clients' names, databases and tags. */
    uint32_t time_s;     /* The token time of the last change that had one; 0: there was none. */
    uint32_t now_s;      /* In a worker's snapshot, the present token time; else 0. Not stored. */
    bool keeps_revoked; /* The site has LEVEL_REVOKED. It is set before a change, and not stored. */

    /* The remaining members are private. */
    struct trie by_name, by_serial;
    struct trie by_token[ACCESS_TOKENS_MAX]; /* By the position of the token in its client. */
    struct trie free_slots;                  /* The slots of dropped clients, oldest first. */
    uint32_t slot_count;                     /* The slots that are in use or free. */
    uint64_t next_serial;
    struct trie revoked_by_hash, revoked_by_serial;
    uint32_t revoked_count;
};
void access_fini(struct access *access);
/** Take a snapshot in constant time. It needs access_fini(), and may go to another thread. */
struct access access_share(const struct access *access);

/** The client that was created after this one; with NULL, the first. NULL: there is none. */
const struct access_client *access_next(const struct access *access,
                                        const struct access_client *client);
/** The client with this name, or NULL. */
const struct access_client *access_by_name(const struct access *access, struct slice name);
/** The client whose name sorts next after this one, which is valid or empty. NULL: none. */
const struct access_client *access_after_name(const struct access *access, struct slice name);
/** Visit each struct access_client that was created or changed since the snapshot `older`. */
void access_each_changed(const struct access *access, const struct access *older, trie_visit visit,
                         void *ctx);

/* How a program is known that asks for something. */
enum access_kind {
    ACCESS_NOBODY = 0,
    ACCESS_TRUSTED,     /* It may do everything: nobody asks who it is, or it is on the machine. */
    ACCESS_CERTIFICATE, /* By `name`. */
    ACCESS_TOKEN,       /* By `hash`. */
};
struct access_key {
    uint8_t kind; /* enum access_kind */
    char name[ACCESS_NAME_MAX + 1];
    uint8_t hash[ACCESS_HASH_SIZE];
};

/** Find the client that a key belongs to now. NULL: none, or the key is an expired token. */
const struct access_client *access_find(const struct access *access, const struct access_key *key);
/** The tag that the client of a key is bound to, borrowed from the book. False: it has none. */
bool access_bound_tag(const struct access *access, const struct access_key *key,
                      struct tag *ret_tag);
/** Whether this key may do what needs one of these roles, for this database. An admin may
 * do everything. ERR_DENIED says why not. */
MUST_CHECK enum err access_judge(const struct access *access, const struct access_key *key,
                                 unsigned roles, struct slice database);

/** Find a client by the hash of one of its tokens, even an expired one. NULL: there is none. */
const struct access_client *access_by_token(const struct access *access,
                                            const uint8_t hash[ACCESS_HASH_SIZE]);
/** The position of a token in its client, which must have it. */
uint32_t access_token_at(const struct access_client *client, const uint8_t hash[ACCESS_HASH_SIZE]);

static inline uint32_t access_now_s(const struct access *access)
{
    return access->now_s != 0 ? access->now_s : access->time_s;
}

static inline bool access_has_expired(const struct access_dates *dates, uint32_t now_s)
{
    return dates->has_ended || (dates->expires_s != 0 && dates->expires_s <= now_s);
}

/** Whether a client has only one valid token, and that is the older one of two. */
static inline bool access_newer_ends_first(const struct access_dates *dates, uint32_t count,
                                           uint32_t now_s)
{
    return count > 1 && access_has_expired(&dates[1], now_s) && !access_has_expired(dates, now_s);
}

/** Whether the client has one of these roles, for this database. An empty name stands for what
 * concerns no database. */
bool access_allows(const struct access_client *client, unsigned roles, struct slice database);

/* ---- Orders -------------------------------------------------------------------------------- */

/* What a frame ACCESS asks for; the numbers are sent. */
enum access_op {
    ACCESS_SET = 1,        /* Make the client, or replace its roles, databases, limits and tag. */
    ACCESS_DROP = 2,       /* Remove the client and its tokens. */
    ACCESS_ADD_TOKEN = 3,  /* Give it another token, unless it has that one. */
    ACCESS_DROP_TOKEN = 4, /* End its older token. */
    ACCESS_RETIRED = 5,    /* It is refused. */

    /* From LEVEL_MANY_CLIENTS. */
    ACCESS_PAGE = 6,
    /* List a page of the clients after `name` (access_list.h). */ ACCESS_FIND =
        7, /* List those clients of the batch that exist. */
    /* Give each client of the batch its first token, and create those that are missing. If one has
     * other permissions or only other tokens, nothing changes. Neither does a repeat. */
    ACCESS_ENROLL = 8,
    ACCESS_REENROLL = 9, /* The same, but other tokens are revoked. */

    /* From LEVEL_TOKEN_DATES. */
    ACCESS_DATES = 10, /* List the dates of the tokens of a page of the clients after `name`. */
    /* Only from a node: record the token time, and a batch of struct access_note. A listed token
     * that was created after that time begins its lifetime anew, since the clock was ahead. */
    ACCESS_NOTE = 11,

    /* From LEVEL_REVOKED. */
    ACCESS_DROP_NEWER = 12, /* End the second of two tokens. */
    /* As ACCESS_ENROLL, for tokens that were made earlier (access_register.h). */
    ACCESS_REGISTER = 13,
    ACCESS_REGISTER_NEXT = 14, /* The same, but a token may also be the second of its client. */
    ACCESS_SET_REVOKED = 15,   /* Only from a restore: the batch replaces the revoked tokens. */
};

/** What a node has observed of a token. One that has been dropped since is skipped. */
struct access_note {
    const uint8_t *hash; /* Borrowed. */
    uint32_t used_s;     /* 0: there is no use to record. */
    bool has_ended;      /* The node has seen its expiry pass. */
};
void access_put_note(const struct access_note *note, struct bytes *batch);

static inline bool access_op_reads(uint8_t op)
{
    return op == ACCESS_PAGE || op == ACCESS_FIND || op == ACCESS_DATES;
}

static inline bool access_op_registers(uint8_t op)
{
    return op == ACCESS_REGISTER || op == ACCESS_REGISTER_NEXT;
}

static inline bool access_op_enrolls(uint8_t op)
{
    return op == ACCESS_ENROLL || op == ACCESS_REENROLL || access_op_registers(op);
}

static inline bool access_op_is_dated(uint8_t op)
{
    return op == ACCESS_ADD_TOKEN || op == ACCESS_NOTE || access_op_enrolls(op);
}

struct access_order {
    uint8_t op;                     /* enum access_op */
    struct slice name;              /* Empty for the first page, and with a batch. */
    uint8_t roles;                  /* To set or enroll; else 0. */
    struct slice databases;         /* To set or enroll, as in struct access_client; else empty. */
    struct slice token;             /* For ACCESS_ADD_TOKEN, its hash; else empty. */
    uint64_t limits[ACCESS_LIMITS]; /* To set or enroll; else 0. */
    struct slice tag;               /* For ACCESS_SET of a writer, "NAME=VALUE" or empty. */
    /* For ACCESS_FIND, 1 to ACCESS_PAGE_MAX names as strings. To enroll, 1 to ACCESS_BATCH_MAX,
     * each followed by the hash of a token. For ACCESS_NOTE, up to ACCESS_PAGE_MAX notes. For
     * ACCESS_SET_REVOKED, a list of access_revoked.h. */
    struct slice batch;
    uint32_t lifetime_s; /* To add a token or enroll: it expires after this long; 0: never. */
    uint32_t time_s;     /* The meta leader sets its token time, if access_op_is_dated(). */
};
void access_put_order(const struct access_order *order, struct bytes *out);
/** ERR_INVALID names the field. Strings are borrowed from the payload. */
MUST_CHECK enum err access_get_order(const void *bytes, size_t size, struct access_order *ret);

/** The members `count` and `text_bytes` of a struct access. */
struct access_totals {
    uint32_t count, text_bytes;
};
/** Upper bounds for the totals after an order. It allocates nothing. */
struct access_totals access_totals_after(const struct access *access,
                                         const struct access_order *order);

/** Whether the order is possible now. ERR_NOT_FOUND: there is no such client; ERR_LIMIT;
 * ERR_INVALID. Only access_apply() checks the single clients of a batch. */
MUST_CHECK enum err access_check(const struct access *access, const struct access_order *order);
/** Carry the order out. The errors of access_check(); ERR_NO_MEMORY. Nothing is changed then. */
MUST_CHECK enum err access_apply(struct access *access, const struct access_order *order);

/* ---- The whole book ------------------------------------------------------------------------ */

/** Append all clients, with the hashes and dates of their tokens, in the order of their creation.
 * Without dates and revoked tokens, these are the bytes that older releases read. */
void access_put(const struct access *access, struct bytes *out);
/** Read what access_put() has written. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err access_get(struct reader *reader, struct access *ret_access);

/** Append the dates of a token, and read them back. Invalid ones set reader->bad. */
void access_put_dates(const struct access_dates *dates, struct bytes *out);
struct access_dates access_get_dates(struct reader *reader);

/** One client in a list for people. */
struct access_info {
    struct slice name;
    uint8_t roles, token_count;
    struct slice databases;
    uint64_t limits[ACCESS_LIMITS];
    struct slice tag; /* The bound tag; empty: there is none. */
};
/** Append a client without its tokens and its tag, and read it back. ERR_INVALID. */
void access_put_info(const struct access_client *client, struct bytes *out);
MUST_CHECK enum err access_get_info(struct reader *reader, struct access_info *ret_info);
/** ERR_INVALID unless a client has exactly the roles, databases, limits and tag of an order. */
MUST_CHECK enum err access_check_same(const struct access_info *client,
                                      const struct access_order *order);

#endif
