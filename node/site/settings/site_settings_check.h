/*
 * site_settings_check.h - examines documents without putting them into force.
 *
 * Applying an entry cannot refuse it, so the leader runs the parsers of `millraced --check` before
 * it proposes. What depends on one node, such as a port in use or a missing secret, is left to that
 * node's status.
 *
 * Thread   Each function says which.
 */
#ifndef NODE_SITE_SETTINGS_SITE_SETTINGS_CHECK_H
#define NODE_SITE_SETTINGS_SITE_SETTINGS_CHECK_H

#include "node/settings/change.h"
#include "node/worker/node.h"

/** Validate `settings` or `rules/NAME`; any other document passes. On worker 0. ERR_INVALID,
 * ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err site_settings_check(const struct node *node, struct slice name,
                                        struct slice body);

/** As change_print(), but with the settings that the site has stored in the data directory, if that
 * is readable. A value of `to` that they override gets the line "ignored". It writes no file, so
 * the node may be running. Main thread. */
enum change site_settings_check_change(const struct options *from, const struct options *to,
                                       FILE *out);

/** If the counted body of the document `name` is an encrypted webhook, replace it with its text.
 * One that needs another site.key stays as it is. Any thread. ERR_NO_MEMORY. */
MUST_CHECK enum err site_settings_decrypt(const struct node *node, const char *name,
                                          struct buf **body);

#endif
