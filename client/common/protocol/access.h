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
 * BOUND    From level 6 on, a writer may be bound to a tag, as the uplink of a site is. It then has
 *          ACCESS_BOUND in place of its role, so only code that checks the tag lets it in.
 * LIMITS   ACCESS_CLIENTS_MAX clients, ACCESS_DATABASES_BYTES of names of databases for each.
 * Thread   One.
 */
#ifndef CLIENT_COMMON_PROTOCOL_ACCESS_H
#define CLIENT_COMMON_PROTOCOL_ACCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

enum {
    ACCESS_CLIENTS_MAX = 1024,
    ACCESS_NAME_MAX = 63, /* Bytes of a client's name, as in certificates. */
    ACCESS_DATABASES_BYTES = 8192,
    ACCESS_TOKENS_MAX = 2,
    ACCESS_HASH_SIZE = 32,
    ACCESS_TAG_MAX = 255, /* Bytes of the name of a bound tag, and of its value. */
};

/* Bits: a client may have several roles. docs/operate/authentication.md has their permissions. */
enum access_role { ACCESS_READER = 1, ACCESS_WRITER = 2, ACCESS_ADMIN = 4, ACCESS_ROLES = 7 };
/* Bits only for access_judge() and access_allows(). */
enum { ACCESS_BOUND = 8, ACCESS_ANY = ACCESS_ROLES | ACCESS_BOUND };

/* What a client may use of each node (node/worker/allowance.h). The numbers are sent. */
enum access_limit { ACCESS_ROWS, ACCESS_BYTES, ACCESS_SERIES, ACCESS_CONNECTIONS, ACCESS_LIMITS };
#define ACCESS_LIMIT_MAX UINT64_C(1000000000000)

/** The name of a limit in JSON and in refusals, such as "rows_per_second". Static memory. */
const char *access_limit_name(enum access_limit limit);

struct access_client {
    char name[ACCESS_NAME_MAX + 1];
    uint8_t roles; /* Bits of enum access_role. */
    uint8_t token_count;
    uint8_t tokens[ACCESS_TOKENS_MAX][ACCESS_HASH_SIZE]; /* The older one first. */
    /* Owned. Names of databases, each a string (bytes_put_string()); none: all databases. */
    struct bytes databases;
    uint64_t limits[ACCESS_LIMITS];   /* By enum access_limit; 0: none. */
    char tag[2 * ACCESS_TAG_MAX + 2]; /* The bound tag as "NAME=VALUE"; "": there is none. */
    /* Below ACCESS_CLIENTS_MAX, and this client's alone while it exists. Copied, but not stored. */
    uint32_t slot;
};

#define ACCESS_TAG_RULE                                                                  \
    "expected NAME=VALUE, each of 1 to 255 bytes without control characters or a final " \
    "backslash, "                                                                        \
    "and a NAME other than time"
/** Split "NAME=VALUE" at its first '='. The result borrows. False: it is no valid bound tag. */
bool access_split_tag(struct slice text, struct tag *ret_tag);

/** All clients. A zeroed struct is empty and valid. */
struct access {
    struct access_client *clients; /* Owned. */
    uint32_t count;
    uint32_t next_slot; /* Slots are given in turn, so that a freed one rests before its reuse. */
};
void access_fini(struct access *access);
/** ERR_NO_MEMORY. */
MUST_CHECK enum err access_copy(const struct access *access, struct access *ret_copy);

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

/** Find the client that a key belongs to now. NULL: none. */
const struct access_client *access_find(const struct access *access, const struct access_key *key);
/** The tag that the client of a key is bound to, borrowed from the book. False: it has none. */
bool access_bound_tag(const struct access *access, const struct access_key *key,
                      struct tag *ret_tag);
/** Whether this key may do what needs one of these roles, for this database. An admin may
 * do everything. ERR_DENIED says why not. */
MUST_CHECK enum err access_judge(const struct access *access, const struct access_key *key,
                                 unsigned roles, struct slice database);

/** Find a client by the hash of one of its tokens. NULL: there is none. */
const struct access_client *access_by_token(const struct access *access,
                                            const uint8_t hash[ACCESS_HASH_SIZE]);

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
    ACCESS_LIST = 5,       /* Changes nothing. */
};

struct access_order {
    uint8_t op;                     /* enum access_op */
    struct slice name;              /* Empty for ACCESS_LIST. */
    uint8_t roles;                  /* For ACCESS_SET; else 0. */
    struct slice databases;         /* For ACCESS_SET, as in struct access_client; else empty. */
    struct slice token;             /* For ACCESS_ADD_TOKEN, its hash; else empty. */
    uint64_t limits[ACCESS_LIMITS]; /* For ACCESS_SET; else 0. */
    struct slice tag;               /* For ACCESS_SET of a writer, "NAME=VALUE" or empty. */
};
void access_put_order(const struct access_order *order, struct bytes *out);
/** ERR_INVALID names the field. Strings are borrowed from the payload. */
MUST_CHECK enum err access_get_order(const void *bytes, size_t size, struct access_order *ret);

/** Whether the order is possible now. ERR_NOT_FOUND: there is no such client; ERR_LIMIT. */
MUST_CHECK enum err access_check(const struct access *access, const struct access_order *order);
/** Carry the order out. The errors of access_check(); ERR_NO_MEMORY. Nothing is changed then. */
MUST_CHECK enum err access_apply(struct access *access, const struct access_order *order);

/* ---- The whole book ------------------------------------------------------------------------ */

/** Append all clients: with the hashes of their tokens for the disk, without for people. */
void access_put(const struct access *access, bool hashes, struct bytes *out);
/** Read what access_put() has written with hashes. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err access_get(struct reader *reader, struct access *ret_access);

/** One client in a list for people. */
struct access_info {
    struct slice name;
    uint8_t roles, token_count;
    struct slice databases;
    uint64_t limits[ACCESS_LIMITS];
};
/** Read the next client of a list without hashes, after its count. ERR_INVALID. */
MUST_CHECK enum err access_get_info(struct reader *reader, struct access_info *ret_info);
/** The bound tag of a client in such a list, borrowed; empty: none. Tags follow the last client,
 * where older programs do not look. */
struct slice access_listed_tag(struct slice list, struct slice name);

#endif
