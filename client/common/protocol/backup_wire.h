/*
 * backup_wire.h - the words of CONFIG_BACKUP, with which `millrace backup --scheduled` learns from
 * the meta leader whether its node should take a backup, and reports the result.
 *
 *    poll, force, lost --> a plan: idle, or a backup to take
 *    good, failed      --> an empty object, once the site has stored the result
 *
 * Both directions are JSON objects. "CONFIG" in docs/internals/protocol.md has their members.
 *
 * RETRIES  Each request carries a random number for its run. A repeated request of the same run
 *          gets the same plan. A request of another run proves that the earlier one has ended,
 *          since only one at a time can lock the node's data directory.
 */
#ifndef CLIENT_COMMON_PROTOCOL_BACKUP_WIRE_H
#define CLIENT_COMMON_PROTOCOL_BACKUP_WIRE_H

/* The member "op" of a request. */
#define BACKUP_POLL   "poll"   /* Begin a backup if one is due. */
#define BACKUP_FORCE  "force"  /* Begin one in any case. */
#define BACKUP_LOST   "lost"   /* The last good one no longer exists. Otherwise like a poll. */
#define BACKUP_GOOD   "good"   /* The run has made a backup and verified it. */
#define BACKUP_FAILED "failed" /* The run has failed. */

/* The member "plan" of a response. */
#define BACKUP_IDLE    "idle"
#define BACKUP_REGULAR "regular" /* It counts toward backup.keep. */
#define BACKUP_EXTRA   "extra"   /* It is out of turn, and is kept only until the next one. */

enum {
    BACKUP_REQUEST_MAX = 8192, /* Bytes of a request. */
    BACKUP_PATH_MAX = 1280,    /* Bytes of a backup's path, with the NUL. */
    BACKUP_ERROR_MAX = 512,    /* Bytes of an error that the site keeps, with the NUL. */
};

#endif
