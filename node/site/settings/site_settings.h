/*
 * site_settings.h - puts the site's stored settings, rule files and secrets into force on a node.
 *
 *     the meta group's documents --.                      .--> a snapshot (live_settings.h)
 *     the node's own options ------+--> stored_settings.h +--> mqtt_rules.h
 *     the policy of a peer --------'                      '--> ruler_load(), in the pool
 *
 * SKIPPING  No document stops a node, so that it can still be corrected. A node that cannot apply
 *           `settings` keeps its ports as the last usable document has them, if there was one, and
 *           enforces the site's access.required and tls.mode. It is not ready, refuses whatever
 *           depends on a stored setting (live_settings_check_applied()), and keeps trying.
 * LAGGING   A node that was away does not know that the site has become stricter. So peers send
 *           FRAME_POLICY first on each link, and after each change, if their documents demand
 *           anything. A node with older documents enforces that policy until it has caught up. If
 *           that newly requires authentication, it may lack the tokens, and responds with
 *           ERR_UNAVAILABLE.
 * Owner     The node, from site_settings_open() until site_settings_close().
 * Thread    The main thread, or the worker that is passed.
 */
#ifndef NODE_SITE_SETTINGS_SITE_SETTINGS_H
#define NODE_SITE_SETTINGS_SITE_SETTINGS_H

#include "node/worker/worker.h"

/** Apply the saved documents and load the rules, after the meta group is opened and before the
 * workers start. ERR_NO_MEMORY. */
MUST_CHECK enum err site_settings_open(struct node *node);
/** After the workers are freed. */
void site_settings_close(struct node *node);

/** Take over those of the node's own settings that a reload can change, and log the errors.
 * Returns whether rules.* is valid; otherwise the rule files must stay as they are. */
bool site_settings_reload(struct node *node, const struct options *options);
/** Read the rule files again, and log the errors. */
void site_settings_reload_rules(struct node *node);

void site_settings_link_up(struct worker *worker, uint64_t peer);
/** Handle a FRAME_POLICY. It has no response, and one that is cut off is ignored. */
void site_settings_receive(struct worker *worker, const struct buf *payload);

#endif
