/*
 * fetch.h - how nodes mend each other: pieces of good files, which shards have damaged ones, and
 * the state from which a group rejoins.
 *
 *     FETCH      u32 shard | u8 kind | u64 number, size, hash | u64 offset | u32 length
 *     FETCH_OK   the bytes; of kind 4: u64 term, first, last, snapshot size, snapshot hash
 *                | u8 leads | u8 lost log | u16 standing by | u8 has map | 3 zeros;
 *                of kind 6: u64 start | u8 knows | u8 begins | 6 zeros
 *     DAMAGED    u32 count | u32 shard, ascending, for each
 *                u32 count | u32 group, ascending, u64 log index, for each
 *
 *     VERIFY     u32 shard | u64 round | u64 age in milliseconds; VERIFY_OK repeats it
 *
 * A file is named by its number, size and hash, so an answer is from that very file, or an error.
 * docs/internals/protocol.md is the specification.
 *
 * Errors     ERR_INVALID, naming the field. Thread: any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_FETCH_H
#define CLIENT_COMMON_PROTOCOL_FETCH_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/protocol/frame.h"
#include "storage/base/bytes.h"
#include "storage/base/types.h"

enum {
    FETCH_PIECE_MAX = 256 * 1024, /* Limit for the bytes of one answer. */
    FETCH_SHARDS_MAX = 1024,      /* Limit for the shards in one DAMAGED. */
    FETCH_KIND_SEGMENT = 1,       /* number: that of the segment; hash: that of its contents */
    /* number: how many series there are at its end; hash: the checksum of its header */
    FETCH_KIND_CATALOG = 2,
    /* number: that of a segment; size and length: FETCH_FACTS_SIZE; hash: 0. Answered with what the
     * manifest says of the segment. A segment with 0 rows has no file. */
    FETCH_KIND_FACTS = 3,
    FETCH_FACTS_SIZE = 112,
    /* Answered with what the node's group knows. number: an enum fetch_wants;
     * size and length: FETCH_STATE_SIZE; hash: 0. */
    FETCH_KIND_STATE = 4,
    FETCH_STATE_SIZE = 48,
    /* size and hash: as the answer to FETCH_KIND_STATE had them; number: 0 */
    FETCH_KIND_SNAPSHOT = 5,
    /* For the meta group alone. Answered with whether it has heard of the asker before. number: the
     * asker's start; size and length: FETCH_KNOWN_SIZE; hash: 0. */
    FETCH_KIND_KNOWN = 6,
    FETCH_KNOWN_SIZE = 16,
    /* For a backup. As FETCH_KIND_STATE with a snapshot that covers the log index in `number`. The
     * leader seals if necessary, and responds with ERR_BUSY meanwhile. */
    FETCH_KIND_SEALED = 7,
    FETCH_CONFIGURATION_MAX = 64 * 1024, /* Limit for the bytes of a configuration in a snapshot. */
};

/** What a request of FETCH_KIND_STATE wants of a leader. */
enum fetch_wants {
    FETCH_WANTS_STATE = 0,
    FETCH_WANTS_SNAPSHOT = 1, /* It also prepares a snapshot. */
    /* In a site with a map: the asker has no log of the group. It gets a snapshot once it is a new
     * learner, and until then ERR_BUSY. */
    FETCH_WANTS_ADMISSION = 2,
};

/* Stands for the meta group instead of a shard. It has only states and snapshots. */
#define FETCH_META UINT32_MAX

struct fetch_piece {
    uint32_t shard;
    uint8_t kind;
    uint64_t number, size, hash;
    /* Where the piece begins. It lies inside of the file, and `length` is 1 to FETCH_PIECE_MAX. */
    uint64_t offset;
    uint32_t length;
};
void fetch_put_piece(const struct fetch_piece *piece, struct bytes *out);
MUST_CHECK enum err fetch_get_piece(const void *bytes, size_t size, struct fetch_piece *ret);

/** What a node answers about one of its groups. */
struct fetch_state {
    uint64_t term;
    uint64_t first, last; /* The entries that the node can give to others. */
    /* The snapshot can be fetched for some seconds; 0: there is none. */
    uint64_t snapshot_size, snapshot_hash;
    bool leads;
    bool lost_log;        /* The group has lost its log, so it does not know what it promised. */
    uint16_t standing_by; /* Of a leader: a bit for each node that is no voter, by ascending id. */
    bool has_map;         /* The site has a map, which `standing_by` is not used with. */
};
void fetch_put_state(const struct fetch_state *state, struct bytes *out);
MUST_CHECK enum err fetch_get_state(const void *bytes, size_t size, struct fetch_state *ret);

/** The answer to a node whose log is empty. */
struct fetch_known {
    /* The random number of the answering node's own start. 0: it abstains, which
     * fetch_get_known() of every release reports as an error, as if there were no response. */
    uint64_t start;
    bool knows; /* The answering node may rely on something that the asker promised earlier. */
    /* The answering node's log is empty too, or was when it found the asker's empty. */
    bool begins;
};
void fetch_put_known(const struct fetch_known *known, struct bytes *out);
MUST_CHECK enum err fetch_get_known(const void *bytes, size_t size, struct fetch_known *ret);

/** What a group on a node holds durably, up to a log index: u64 index, term, configuration index |
 * u32 size of the configuration | configuration | state. The slices are borrowed. */
struct fetch_snapshot {
    /* The index and term of the last entry that the state covers. Neither is 0. */
    uint64_t index, term;
    uint64_t configuration_index;
    struct slice configuration; /* Encoded as in the log. */
    struct slice state;         /* The manifest of a shard, or the saved state of the meta group. */
};
void fetch_put_snapshot(const struct fetch_snapshot *snapshot, struct bytes *out);
MUST_CHECK enum err fetch_get_snapshot(const void *bytes, size_t size, struct fetch_snapshot *ret);

/** A request to seal a group up to an index, because these entries are in a damaged file of the
 * asker's log. */
struct fetch_ask {
    uint32_t group; /* At most FETCH_SHARDS_MAX. */
    uint64_t index; /* The group is to be sealed up to this entry. Not 0. */
};

/** What is damaged on the sending node: shards with damaged files, and groups that it asks to have
 * sealed. */
struct fetch_damaged {
    uint32_t count;
    uint32_t shards[FETCH_SHARDS_MAX];
    uint32_t ask_count;
    struct fetch_ask asks[FETCH_SHARDS_MAX + 1];
};
void fetch_put_damaged(const struct fetch_damaged *damaged, struct bytes *out);
MUST_CHECK enum err fetch_get_damaged(const void *bytes, size_t size, struct fetch_damaged *ret);

/** A request to read all files of a replica, unless that began within the last `age_ms`. */
struct fetch_verify {
    uint32_t shard;
    uint64_t round; /* Identifies the response, which only an intact replica sends. 0: none is. */
    uint64_t age_ms;
};
void fetch_put_verify(const struct fetch_verify *verify, struct bytes *out);
MUST_CHECK enum err fetch_get_verify(const void *bytes, size_t size, uint32_t shards,
                                     struct fetch_verify *ret);

#endif
