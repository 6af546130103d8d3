/*
 * center_directory.h - what a stored uplink knows of its center's members and CA
 * (client/common/net/site_directory.h).
 *
 * Its connections learn that from the center. Another gateway may send next, so the site stores it
 * too, and all gateways follow that copy:
 *
 *    the center --learn--> this --unsaved--> the document site/center-NAME --restore--> this
 *
 * INVARIANT  Only a connection that was verified with the present CA can change it.
 * Thread     Any, between the creation and the free.
 */
#ifndef CLIENT_UPLINK_TARGET_CENTER_DIRECTORY_H
#define CLIENT_UPLINK_TARGET_CENTER_DIRECTORY_H

#include "client/common/net/site_directory.h"

struct center_directory;

/** Begin with the uplink's invitation, addresses and CA. The result is NULL if the center has a CA
 * of its own. ERR_NO_MEMORY. */
MUST_CHECK enum err center_directory_new(const char *invitation, const char *to, const char *ca,
                                         struct center_directory **ret_center);
void center_directory_free(struct center_directory *center); /* NULL is allowed. */

void center_directory_get(struct center_directory *center, struct site_directory *ret_directory);

/**
 * Take a node's response.
 *
 * trusted   The directory with whose CA the connection was verified. A node vouches for the CA that
 *           it has sent, so this is brought up to date.
 * Errors    ERR_INVALID: the text is malformed; ERR_UNAVAILABLE: that CA is no longer trusted.
 */
MUST_CHECK enum err center_directory_learn(struct center_directory *center,
                                           struct site_directory *trusted, struct slice text);

/** Take the site's copy, unless it is malformed, behind, or from another invitation. */
void center_directory_restore(struct center_directory *center, struct slice text);

/** What the site's copy lacks. */
enum center_unsaved { CENTER_SAVED, CENTER_UNSAVED_MEMBERS, CENTER_UNSAVED_CA };

/** Unless the site has it, append the text to save. */
enum center_unsaved center_directory_unsaved(struct center_directory *center, struct bytes *out);

#endif
