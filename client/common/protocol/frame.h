/*
 * frame.h - the frames of the native protocol, which clients and peers use.
 *
 *     0 | magic "MRF1" | crc | size | type | flags | request | 24 | payload (size bytes)
 *
 * Little-endian. The CRC-32C covers bytes 8 to 23 and the payload. A receiver that finds a wrong
 * magic, size or checksum closes the connection: there is no way to find the next frame.
 * `request` is chosen by the asker and comes back in every answer. Requests on one connection are
 * answered in any order. docs/internals/protocol.md is the specification.
 */
#ifndef CLIENT_COMMON_PROTOCOL_FRAME_H
#define CLIENT_COMMON_PROTOCOL_FRAME_H

#include <assert.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/block/entry.h"

#define FRAME_MAGIC 0x3146524du /* "MRF1" */

enum {
    PROTOCOL_VERSION = 1,
    FRAME_PAYLOAD_MAX = ENTRY_SIZE_MAX + 64 * 1024,
    FRAME_MORE = 1, /* flags: the payload goes on in the next frame of this type */
};

/* These numbers are sent, so new ones come last. */
enum { FRAME_DRAIN_PERSIST = 2 }; /* In FRAME_DRAIN: lead nothing, also after a restart. */

enum frame_type {
    FRAME_HELLO = 1,
    FRAME_HELLO_OK = 2,
    FRAME_ERROR = 3, /* answers any request: struct message_error */
    FRAME_PING = 4,
    FRAME_PONG = 5,
    FRAME_TOPOLOGY = 6, /* empty */
    FRAME_TOPOLOGY_OK = 7,
    FRAME_DECLARE = 8, /* a table's fields and their types */
    FRAME_DECLARE_OK = 9,
    FRAME_WRITE = 10, /* the payload is an entry (entry.h) with a block */
    FRAME_WRITE_OK = 11,
    FRAME_QUERY = 12,
    FRAME_QUERY_BATCH = 13, /* rows as columns (columns.h) */
    FRAME_QUERY_END = 14,
    FRAME_STATUS = 15,      /* empty, or "all" for the whole site */
    FRAME_STATUS_OK = 16,   /* JSON */
    FRAME_CANCEL = 17,      /* a query of this connection or peer, by `request` */
    FRAME_DATABASE = 18,    /* to make, alter, drop or list databases */
    FRAME_DATABASE_OK = 19, /* the databases that were asked for */
    FRAME_DELETE = 20,      /* to delete rows of one shard */
    FRAME_DELETE_OK = 21,   /* empty */
    FRAME_SCRUB = 22,       /* to verify all files now; empty */
    FRAME_SCRUB_OK = 23,    /* u64: the number of complete passes at which this one is done */
    FRAME_FINALIZE = 24,    /* to raise the level of the site (level.h); empty */
    FRAME_FINALIZE_OK = 25, /* u32: the level of the site */
    FRAME_DRAIN = 26,       /* admin socket: u8, 1: lead nothing; 0: lead again; or below */
    FRAME_DRAIN_OK = 27,    /* empty */
    FRAME_ACCESS = 28,      /* to change or list clients and their rights (access.h) */
    FRAME_ACCESS_OK = 29,   /* all clients after a list, otherwise empty */
    FRAME_AUTH = 30,        /* the text of a token (client/common/net/token.h) */
    FRAME_AUTH_OK = 31,     /* empty */
    FRAME_RAFT = 32,        /* Peers: raft messages (raft_wire.h) */
    FRAME_SHARD_QUERY = 33, /* Peers: shard, then a query */
    FRAME_SHARD_ROWS = 34,  /* rows as columns (columns.h) */
    FRAME_SHARD_PART = 35,  /* a part of an aggregate, encoded */
    FRAME_SHARD_END = 36,
    FRAME_FETCH = 37,      /* Peers: a piece of a file (fetch.h) */
    FRAME_FETCH_OK = 38,   /* the bytes of the piece */
    FRAME_DAMAGED = 39,    /* Peers: shards with damaged files; has no answer */
    FRAME_CLOCK = 40,      /* Peers: what time it is; empty */
    FRAME_CLOCK_OK = 41,   /* i64: nanoseconds since 1970; u8, 1: that is plausible */
    FRAME_DISK = 43,       /* Peers: how the disk is (disk_health.h); has no answer */
    FRAME_ALIVE = 45,      /* Peers: asks whether a process lives, and answers; empty */
    FRAME_TWIN = 46,       /* Peers: answers HELLO: where another process with that id runs */
    FRAME_WITNESS = 47,    /* Peers: a testimony (restart_report.h); has no answer */
    FRAME_RECOVER = 48,    /* admin socket; u32: its era; u8, 1: by force; u64 each: lost nodes */
    FRAME_RECOVER_OK = 49, /* empty */
    FRAME_MEMORY = 53,     /* Peers: u64 memory.limit, u32 workers; has no answer */
    FRAME_CONFIRM = 54,    /* the operator vouches for the clocks; empty */
    FRAME_CONFIRM_OK = 55, /* empty; not between peers */
    FRAME_FORGET = 56,     /* to free the types of a table: its key */
    FRAME_FORGET_OK = 57,  /* empty */
    FRAME_USE = 58,        /* the database and unit of time of the rows that follow (message.h) */
    FRAME_USE_OK = 59,     /* empty */
    FRAME_ROW = 60,        /* a message: one line of line protocol */
    FRAME_ROW_OK = 61,     /* u32: so many rows, from this request on, are stored */
    FRAME_ROWS = 62,       /* messages with the same fields, in binary (binary_rows.h) */

    FRAME_INFLUXQL = 64,      /* statements (statement.h) */
    FRAME_INFLUXQL_PART = 65, /* of their answer */
    FRAME_INFLUXQL_MORE = 66, /* for the next part; empty */
    FRAME_APPLIED = 70,       /* Peers: how far a replica is; u32: the group */
    FRAME_APPLIED_OK = 71,    /* u64: the applied index; u8, 1: seals wait there */
    FRAME_ORDER = 72,         /* Peers of 0.14.0: a ticket, u16: an order's type, its payload */
    FRAME_TICKET = 73,        /* u64 term, u64 number: send the order again with this */
    FRAME_RESOLVE = 74,       /* the name of a database, or "database/policy" (policy.h) */
    FRAME_RESOLVE_OK = 75,    /* its storage name */

    FRAME_CHANGE = 76, /* to add or remove nodes, or change the site's settings (site_change.h) */
    FRAME_CHANGE_OK = 77,  /* the moves that follow from it */
    FRAME_MAP = 78,        /* Peers, in the handshake: the site map (site_map.h) */
    FRAME_MAP_WANTED = 79, /* Peers: answers HELLO: send MAP, then HELLO again; empty */

    FRAME_REPORT = 82,     /* Peers: free space, and led groups (reports_wire.h); no response */
    FRAME_CUTOFFS = 83,    /* Peers: u32: a shard */
    FRAME_CUTOFFS_OK = 84, /* its cutoffs, by database */

    FRAME_LEASE = 98,    /* to acquire, renew or release leases (lease_wire.h) */
    FRAME_LEASE_OK = 99, /* the site's time, and which of them are granted */

    FRAME_CLAIM = 106,     /* for an epoch that is higher than all earlier ones; empty */
    FRAME_CLAIM_OK = 107,  /* u64: that epoch */
    FRAME_UPLINK = 108,    /* the connection is an uplink's, so forward its writes; empty */
    FRAME_UPLINK_OK = 109, /* the client's bound tag as NAME=VALUE, or empty */

    FRAME_ROLLUP = 112,    /* Peers: to create or drop a continuous query (rollup_list.h) */
    FRAME_ROLLUP_OK = 113, /* empty */

    FRAME_RULES = 118,    /* Peers: for the state of rules and alerts (rule_json.h) */
    FRAME_RULES_OK = 119, /* that state as JSON */

    FRAME_REGISTRY = 128,    /* to read or change what a site knows of uplinks (registry_wire.h) */
    FRAME_REGISTRY_OK = 129, /* depends on the request */

    FRAME_MARK = 100,    /* to read or change the marks of one shard (mark_request.h) */
    FRAME_MARK_OK = 101, /* those marks */

    FRAME_VERIFY = 136,    /* Peers: to verify the files of a replica (fetch.h) */
    FRAME_VERIFY_OK = 137, /* the same payload; sent only if they are intact */
    FRAME_PROBE = 138,     /* Peers: whether the node responds now (peer_probe.h); empty */
    FRAME_PROBE_OK = 139,  /* u64: a digest of its configured address */
    FRAME_COPY = 140,      /* for a backup: a FETCH, which the node passes to the leader */
    FRAME_COPY_OK = 141,   /* as FETCH_OK */

    FRAME_SETTINGS = 142, /* Peers: the settings that must be equal (peer_settings.h) */

    FRAME_TASKS = 146, /* Peers: the problems of rules and continuous queries (status_tasks.h) */

    FRAME_SHARD_QUERY_AT = 150, /* Peers: u64 log index (0: the newest), then a SHARD_QUERY */
    FRAME_SHARD_RENEW = 151,    /* Peers: u32 shard, u64 log index that is in use; no response */
    FRAME_WRITE_VIA = 152,      /* a WRITE that the node forwards if it is not the leader */

    /* These reach the meta leader as a service call (service_call.h). */
    FRAME_CONFIG = 170, /* to read or change the site's stored settings and documents */
    FRAME_CONFIG_OK = 171,
    FRAME_CA = 172, /* to show or rotate the site's CA, or to revoke a node */
    FRAME_CA_OK = 173,
    FRAME_INVITE = 174, /* to create, list or cancel invitations */
    FRAME_INVITE_OK = 175,
    FRAME_JOIN = 176, /* to use an invitation */
    FRAME_JOIN_OK = 177,

    FRAME_POLICY = 182, /* Peers: the access and TLS that the site demands (site_settings.h) */

    FRAME_ADDRESSES = 184, /* Peers: where the sender and its peers are */

    FRAME_DIRECTORY = 188,    /* u64: the digest of the client's directory */
    FRAME_DIRECTORY_OK = 189, /* the site's members and CA; empty if the client has them */

    FRAME_BACKUP = 192,    /* for the audit trail: the destination of a backup that begins */
    FRAME_BACKUP_OK = 193, /* empty */

    FRAME_FLEET = 202,       /* a service call: a page of sites, or watermarks (fleet_wire.h) */
    FRAME_FLEET_OK = 203,    /* that page as JSON, or a list of watermarks */
    FRAME_SITE_REPORT = 204, /* an uplink's report on its site (fleet_wire.h); no response */
    FRAME_PROGRESS = 205,    /* an uplink's watermark (fleet_wire.h); no response */
    FRAME_CONTACTS = 206,    /* Peers, a service call: the connected uplinks (fleet_wire.h) */
    FRAME_CONTACTS_OK = 207, /* u64: changes when the leader needs their reports again */

    FRAME_COMMAND = 208, /* a request that changes state (command.h); it gets that one's response */
};

struct frame_header {
    uint32_t magic;
    uint32_t crc;
    uint32_t size; /* Bytes of the payload. */
    uint16_t type;
    uint16_t flags;
    uint64_t request;
};
static_assert(sizeof(struct frame_header) == 24, "sent: the size cannot change");

/** Fill in the header's magic, size and checksum. */
void frame_seal(struct frame_header *header, const void *payload, size_t size);
/** Check the magic and size in a header of 24 bytes, but not its checksum. ERR_INVALID,
 * ERR_TOO_LARGE. */
MUST_CHECK enum err frame_check_header(const void *bytes, struct frame_header *ret_header);
/** Check the checksum. ERR_CORRUPT. */
MUST_CHECK enum err frame_check_payload(const struct frame_header *header, const void *payload);

#endif
