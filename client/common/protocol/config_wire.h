/*
 * config_wire.h - the payloads of FRAME_CONFIG, with which clients read and change the site's
 * documents (documents.h).
 *
 *    CONFIG_READ     a prefix --> a listing: the documents whose names begin with it
 *    CONFIG_CHANGE   edits    --> an outcome
 *    CONFIG_UPLINKS           --> for a gateway, a listing: the uplinks, and their tokens
 *    CONFIG_GATEWAY           --> a u8: 1 if a gateway has recently requested that
 *    CONFIG_TEST_*   a name   --> the error of a test alert to that webhook, and its response
 *    CONFIG_DISMISS  a name   --> the number of lost notifications that the webhook has forgotten
 *    CONFIG_FLOWS    records  --> for a gateway, the plan for monitoring (gateway_flows.h)
 *    CONFIG_ACKNOWLEDGE  an ID --> nothing, once that problem of the site is acknowledged
 *    CONFIG_BACKUP   a report --> whether a node's scheduled backup is due (backup_wire.h)
 *    CONFIG_CENTER   a name and a directory --> nothing, once the site has saved it for that uplink
 *    CONFIG_SAVE_FILES  a gateway's files --> a u8: 1 if it lacks the files that the site has
 *    CONFIG_GET_FILES   --> for a gateway, the files that its client has saved last
 *    CONFIG_REWRITE  edits    --> an outcome; without edits, a listing of records or of rule files
 *
 * RETRIES  An edit names the version of the document that it replaces. If the document has another
 *          version, the whole change is a conflict, so neither a concurrent editor nor a delayed
 *          retry overwrites what it has not seen. An edit whose result is already stored is no
 *          conflict, since it may be the retry of one whose response was lost.
 * BYTES    See "CONFIG" in docs/internals/protocol.md.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_CONFIG_WIRE_H
#define CLIENT_COMMON_PROTOCOL_CONFIG_WIRE_H

#include "client/common/protocol/documents.h"

#define CONFIG_WEBHOOKS "webhooks/"
/* What the uplink NAME has learned of its center is in the document site/center-NAME. A node of
 * 0.14.0 lists those for CONFIG_UPLINKS only if the request has this prefix. */
#define CONFIG_CENTERS DOCUMENT_SITE "center-"
/* The files of the gateway with the client NAME are in the document site/files-NAME. */
#define CONFIG_FILES DOCUMENT_SITE "files-"
/* `millrace rewrite` keeps the progress of an unfinished rewrite, and the list of earlier ones. */
#define CONFIG_REWRITE_PROGRESS DOCUMENT_SITE "rewrite"
#define CONFIG_REWRITE_HISTORY  DOCUMENT_SITE "rewrites"

/* The numbers of all enums here are sent. */
enum config_op {
    CONFIG_READ = 1,
    CONFIG_CHANGE = 2,
    CONFIG_UPLINKS = 3,
    CONFIG_GATEWAY = 4,
    CONFIG_TEST_FIRING = 5,
    CONFIG_TEST_RESOLVED = 6,
    CONFIG_DISMISS = 7,
    CONFIG_RETIRED = 8, /* It is refused. */
    CONFIG_FLOWS = 9,
    CONFIG_ACKNOWLEDGE = 10,
    CONFIG_BACKUP = 11,
    CONFIG_CENTER = 12,
    CONFIG_SAVE_FILES = 13,
    CONFIG_GET_FILES = 14,
    CONFIG_REWRITE = 15,
};

enum { CONFIG_GATEWAY_SEEN_MS = 5000 }; /* A gateway counts as running for this long. */

enum config_flag {
    CONFIG_HISTORY = 1, /* CONFIG_READ: add the revisions of those documents. */
    CONFIG_DRY_RUN = 2, /* Check the change, but do not commit it. */
    CONFIG_FORCE = 4,   /* It may weaken access or TLS, and drop a secret that is in use. */
    CONFIG_UNDO = 8,    /* It reverts an earlier change, or an acknowledgment. */
    CONFIG_FLAGS = 15,
};

/** As the base of an edit: it replaces whatever is stored. */
#define CONFIG_ANY_BASE UINT64_MAX

struct config_edit {
    struct document_edit edit; /* A secret's body is in clear text; the leader encrypts it. */
    uint64_t base;             /* The document's version; 0: it does not exist. */
};

struct config_request {
    uint8_t op, flags;
    struct slice prefix;       /* For CONFIG_READ; or a webhook's name, or a problem's ID. */
    struct config_edit *edits; /* For CONFIG_CHANGE. Their names differ. */
    uint32_t count;
    struct slice report; /* What a gateway or a backup sends, or a rewrite's audit text. */
};

enum config_result { CONFIG_UNCHANGED, CONFIG_CHANGED, CONFIG_CONFLICT };

enum config_demand { CONFIG_DEMANDS_ACCESS = 1, CONFIG_DEMANDS_TLS = 2 };

struct config_outcome {
    uint8_t result;   /* enum config_result; after a dry run, what it would be. */
    uint64_t version; /* Of all documents, after the request. */

    /* A dry run also tells what a client needs to compare the change with each node's status. */
    uint8_t demands; /* Bits of enum config_demand: what the site begins to demand. */
    /* Borrowed. If the change stores the settings: those as YAML, each as a status has it. */
    struct slice settings;
};

struct config_listing {
    struct documents documents; /* Owned. Only CONFIG_UPLINKS has the bodies of secrets. */
    /* The last change that `undo` does not pick or pass unasked: an undo, or a change of secrets,
     * which have no history. 0: there is none, or the history was not requested. */
    uint64_t barrier;
    bool barrier_is_undo;
};

void config_wire_put_request(const struct config_request *request, struct bytes *out);
/** Decode untrusted bytes, from which the texts are borrowed. On success, the caller frees
 * `ret->edits`. ERR_INVALID, ERR_TOO_LARGE, ERR_NO_MEMORY. */
MUST_CHECK enum err config_wire_get_request(struct slice bytes, struct config_request *ret);

void config_wire_put_outcome(const struct config_outcome *outcome, struct bytes *out);
/** The result borrows from `bytes`. ERR_INVALID. */
MUST_CHECK enum err config_wire_get_outcome(struct slice bytes, struct config_outcome *ret);

void config_wire_put_listing(const struct config_listing *listing, struct bytes *out);
/** On success, the caller frees `ret->documents`. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err config_wire_get_listing(struct slice bytes, struct config_listing *ret);
/** Overwrite the secrets of a listing, and free its documents. */
void config_wire_erase_listing(struct config_listing *listing);

#endif
