/*
 * level.h - feature levels, which let a site run two releases during a rolling upgrade.
 *
 *    program   supports a level, and reports it at the end of its agent string in HELLO and
 *              HELLO_OK: "millrace 0.5.0 level 5". A program that reports none supports level 1.
 *    site      has the level that its nodes have agreed on in the meta group. It never decreases.
 *
 * A feature is not written to a log, a file or a response until the site has reached its level, so
 * a node can be rolled back to the previous release. A peer or client is sent only what it
 * supports.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_LEVEL_H
#define CLIENT_COMMON_PROTOCOL_LEVEL_H

#include <stdint.h>

#include "storage/base/types.h"

struct query;

/* The level that introduced each feature. Code tests `level >= LEVEL_POLICIES`, never a number. */
enum {
    LEVEL_FIRST = 1, /* Release 0.1.0. */

    /* Release 0.2.0. */
    LEVEL_SAVED = 2,         /* The level can be raised, and meta.mrc records it. */
    LEVEL_ACCESS = 2,        /* Roles, tokens and ERR_DENIED. */
    LEVEL_ERROR_REASONS = 2, /* An error can have a reason code. */
    LEVEL_PEER_HEALTH = 2,   /* Peers exchange status, clocks, disk state and restart history. */
    LEVEL_FORGET_TYPES = 2,  /* A drop frees the field types of a table or database. */
    LEVEL_SEAL_FLAGS = 2,    /* A seal can retire series, or move a cutoff back. */

    /* Release 0.3.0. */
    LEVEL_MESSAGES = 3, /* USE and ROW frames. */

    /* Release 0.4.0. */
    LEVEL_INFLUXQL = 4,     /* INFLUXQL frames, and queries that have a tail (query.h). */
    LEVEL_FENCING = 4,      /* Forwarded orders carry a fencing token. */
    LEVEL_WIDE_DELETES = 4, /* Wide tombstones, and backpressure instead of a limit on deletes. */

    /* Release 0.5.0. */
    LEVEL_POLICIES = 5,        /* Any retention policy can be named, dropped or the default. */
    LEVEL_PARTIAL_DELETES = 5, /* Deletes of single fields, or of rows chosen by their values. */
    LEVEL_LONG_TAGS = 5,       /* Tag values over NAME_SIZE_MAX bytes. */
    LEVEL_LARGE_QUERIES = 5,   /* Long filters and patterns, filters on time, and row sets. */
    LEVEL_RETIRE_SERIES = 5,   /* Series without rows are retired. */
    LEVEL_SERIES_ROOM = 5,     /* A series limit error says how many keys fit. */
    LEVEL_PEER_WORKERS = 5,    /* Peers report their number of workers. */
    LEVEL_LEADERS_BY_ID = 5,   /* Preferred leaders do not depend on the order of cluster.nodes. */
    LEVEL_REPORTED = 5,        /* A node reports the site's level to clients. */

    /* Release 0.6.0. */
    LEVEL_SITE_MAP = 6, /* Nodes can be added and removed, and need not store every shard. */
    LEVEL_TYPED = 6,    /* INFLUXQL frames that name a language: typed columns, and PromQL. */
    LEVEL_ROLLUPS = 6,  /* Continuous queries. */
    LEVEL_CHANGES = 6,  /* Queries for the changes after a log index, and digests. */
    LEVEL_UPLINKS = 6,  /* Claims, fenced deletes, and clients that are bound to a tag. */
    LEVEL_RANGES = 6,   /* Shards evaluate the range functions and aggregations of PromQL. */
    LEVEL_RULES = 6,    /* Recording and alerting rules. */
    LEVEL_MARKS = 6,    /* Shards keep the positions of readers, and seal orders list cuts. */

    /* Release 0.7.0. */
    LEVEL_REMOVALS = 7,      /* Marks and uplinks get what a delete removed; local deletes. */
    LEVEL_REGISTRY = 7,      /* The meta group remembers the identities of uplinks. */
    LEVEL_SNAPSHOTS = 7,     /* A shard can be read as of a log index. */
    LEVEL_RELAY = 7,         /* A node relays any client's writes, status requests and scrubs. */
    LEVEL_VERIFY = 7,        /* Peers verify a replica on request, and respond to probes. */
    LEVEL_COPIES = 7,        /* A backup can fetch the shards that its node lacks. */
    LEVEL_SETTINGS = 7,      /* Peers report their access, TLS and other shared settings. */
    LEVEL_QUOTAS = 7,        /* Quotas for names and series, and errors that name one. */
    LEVEL_ROLLUPS_FIRST = 7, /* Retention and pruning wait for continuous queries. */
    LEVEL_LEASE_SCOPES = 7,  /* A lease belongs to a database, and perhaps to a machine. */
    LEVEL_TYPE_LOOKUPS = 7,  /* DECLARE can read the type of a field without deciding it. */
    LEVEL_DEAD_LETTERS = 7,  /* Rejected messages of devices are kept in a retention policy. */
    LEVEL_GRIDS = 7,         /* Segments of version 4, and merges of small days. */
    LEVEL_LOOKBACK = 7,      /* A PromQL query in an INFLUXQL frame can set its lookback. */
    LEVEL_SUMMARIES = 7,     /* Shards compute parts of percentiles and the other functions. */
    LEVEL_SORTED_LISTS = 7,  /* Shards return lists in sorted pages, and find ranges of values. */
    LEVEL_MANY_TABLES = 7,   /* One query finds the matching tables, or aggregates several. */
    LEVEL_RANGE_FIELDS = 7,  /* A range query can read several fields, or list series. */
    LEVEL_COMPUTED = 7,      /* Shards aggregate columns that they compute from stored fields. */

    /* Release 0.8.0. */
    LEVEL_DOCUMENTS = 8, /* The meta group stores settings, documents, a CA and invitations. */
    LEVEL_SQL = 8,       /* Shards count rows, and keep those whose selected fields are null. */

    /* Release 0.10.0. */
    LEVEL_MANY_CLIENTS = 9, /* Over 1,024 clients, and many changes of them in one entry. */

    /* Release 0.11.0. */
    LEVEL_ADDRESSES = 10,   /* A node reports its new address, and the leader updates the map. */
    LEVEL_DIRECTORY = 10,   /* A client can fetch the site's present members and CA. */
    LEVEL_CREDENTIALS = 10, /* A node's clients and an admin's invitations end with their owner. */
    LEVEL_TOKEN_DATES = 10, /* A token has a creation time, a last use and an optional expiry. */
    LEVEL_AUDIT = 10,       /* The site keeps an audit trail. */
    LEVEL_BACKUPS = 10,     /* Backups can be scheduled, and the site records their results. */
    LEVEL_FLEET = 10,       /* An uplink reports its site's version and problems to the center. */
    LEVEL_BROWSERS = 10,    /* Certificates that a browser may trust, and a company's own. */
    LEVEL_FORGETTING = 10,  /* The catalog forgets series, tables and databases without rows. */
    LEVEL_SPANS = 10,       /* Small days are merged under a retention, too. */

    /* Release 0.12.0. */
    LEVEL_EDITORS = 11, /* The role "editor", whose rules stay within its databases. */
    LEVEL_ALARMS = 11,  /* Alarms that read text, and keep firing while their sensor is silent. */
    LEVEL_MARKERS = 11, /* A query can ask for staleness markers. */

    /* Release 0.13.0. */
    LEVEL_BINARY_ROWS = 12,   /* ROWS frames. */
    LEVEL_ONE_LEADER = 12,    /* Where every node has every shard, one node leads them all. */
    LEVEL_REPLICA_SCANS = 12, /* A follower that is up to date scans for a query. */
    LEVEL_MIXED = 12,         /* A block may have one section for rows of many tables. */
    LEVEL_SPARSE = 12,        /* A chunk of a segment has columns only for its frequent fields. */
    LEVEL_BROKERS = 12,       /* The site stores the filters of its session at an MQTT broker. */
    LEVEL_REVOKED = 12,       /* Revoked tokens are remembered, and existing ones registered. */
    LEVEL_GATEWAY_FILES = 12, /* The site keeps a copy of each gateway's configuration. */
    LEVEL_DEADBANDS = 12,     /* A stored alarm may have a deadband. */

    /* Release 0.14.0. */
    LEVEL_WRITE_DEADLINES = 13, /* A block has a deadline, after which no leader admits it. */
    LEVEL_CONVERTED = 13,       /* A block whose values were converted declares no field. */
    LEVEL_CONNECTION_IDS = 13,  /* The library drops its series IDs with their connection. */
    LEVEL_ROUND_TRIPS = 13,     /* DISK frames tell which nodes are well enough to lead. */
    LEVEL_CONNECTION_MEMORY =
        13, /* MEMORY frames tell of connections, and the memory that they leave. */

    LEVEL = 13, /* The highest level that this program supports. */
};

/* The words of an agent string. The recovery generation and the site's level precede the end. */
#define AGENT_ERA    " era="
#define AGENT_SITE   " site="
#define AGENT_ID     " id="
#define AGENT_LEADER " leader="
#define LEVEL_SAID   " level 13"

/** The level that an agent string reports; LEVEL_FIRST if it reports none. */
uint32_t level_of(struct slice agent);
/** The recovery generation that an agent string reports; 0 if it reports none. */
uint32_t level_era_of(struct slice agent);
/** The level of the site that an agent string reports; 0 if it reports none. */
uint32_t level_site_of(struct slice agent);
/** A node reports nine digits of its site's ID, which tell sites of the same name apart. */
enum { AGENT_ID_MAX = 999999999 };
/** Those digits, 1 to AGENT_ID_MAX; 0 if the agent string reports none. */
uint32_t level_id_of(struct slice agent);
/** The node that an agent string names as the leader of all shards; 0 if it names none. */
uint64_t level_leader_of(struct slice agent);

/** The level that introduced a frame type. Nodes below that level do not respond to it. */
uint32_t level_of_frame(uint16_t type);
/** The level that a node must support to execute a query. */
uint32_t level_of_query(const struct query *query);
/** ERR_LIMIT: a tag value is too long for a site at this level. */
MUST_CHECK enum err level_check_tags(const struct tag *tags, size_t tag_count, uint32_t level);

#endif
