/*
 * client_config.h - reads and changes the site's documents, for the CLI and the gateway. It is not
 * part of libmillrace's interface.
 *
 * Errors   Those of the meta leader: ERR_DENIED; ERR_INVALID, ERR_TOO_LARGE and ERR_LIMIT for a
 *          document. After ERR_TIMEOUT, a change may or may not have been committed, and it is safe
 *          to send it again.
 * Thread   The client's.
 */
#ifndef CLIENT_LIB_CLIENT_CONFIG_H
#define CLIENT_LIB_CLIENT_CONFIG_H

#include "client/common/protocol/config_wire.h"
#include "client/millrace.h"

/** Get the documents whose names begin with `prefix`, which may be a whole name or "". On success,
 * the caller frees `ret_listing->documents` with documents_fini(). */
MUST_CHECK enum err client_config_read(struct millrace *m, const char *prefix, bool with_history,
                                       struct config_listing *ret_listing);

/** For a gateway: get the stored uplinks, their tokens and their centers. On success, the caller
 * frees the listing with config_wire_erase_listing(). */
MUST_CHECK enum err client_config_uplinks(struct millrace *m, struct config_listing *ret_listing);

/** For a gateway: save the directory of an uplink's center. */
MUST_CHECK enum err client_config_center(struct millrace *m, const char *uplink,
                                         const struct bytes *directory);

/** Find out whether a gateway is polling for stored uplinks. */
MUST_CHECK enum err client_config_has_gateway(struct millrace *m, bool *ret_runs);

/** For a gateway: send CONFIG_FLOWS or CONFIG_SAVE_FILES, and append the response to `plan`. */
MUST_CHECK enum err client_config_report(struct millrace *m, enum config_op op, struct slice report,
                                         struct bytes *plan);

/** For a gateway: append the files that a client has saved; with "", its own. */
MUST_CHECK enum err client_config_get_files(struct millrace *m, const char *client,
                                            struct bytes *files);

/** Put and drop documents, all or none. `flags` are of enum config_flag. A conflict is an outcome,
 * not an error. */
MUST_CHECK enum err client_config_change(struct millrace *m, struct config_edit *edits,
                                         uint32_t count, unsigned flags,
                                         struct config_outcome *ret_outcome);

/** The same as a dry run. `ret_outcome->settings` borrows from `response`, which is empty at first
 * and needs bytes_fini(). */
MUST_CHECK enum err client_config_try(struct millrace *m, struct config_edit *edits, uint32_t count,
                                      unsigned flags, struct bytes *response,
                                      struct config_outcome *ret_outcome);

/** Send CONFIG_TEST_* or CONFIG_DISMISS for a webhook, and append the response's payload. */
MUST_CHECK enum err client_config_webhook(struct millrace *m, enum config_op op, const char *name,
                                          struct bytes *response);

/** Acknowledge a problem of the site, or withdraw that. ERR_NOT_FOUND: the leader does not know it
 * yet. */
MUST_CHECK enum err client_config_acknowledge(struct millrace *m, const char *id, bool undo);

#endif
