/*
 * exposure.h - where a node listens if its settings do not give listen.host.
 *
 *     its own settings require authentication                         0.0.0.0
 *     they list a node on the network, and decline authentication     0.0.0.0
 *     only releases up to 0.14.0 have decided on its data directory   0.0.0.0, as a listed problem
 *     otherwise                                                       loopback
 *
 * Those releases listened on all addresses by default, and an upgrade must not cut off their peers
 * and clients. So a node puts EXPOSURE_FILE into its directory at every start but those of the
 * third row, and that row applies to a directory that has a start counter but not this file.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_EXPOSURE_H
#define NODE_SETTINGS_EXPOSURE_H

#include "node/settings/options.h"
#include "storage/disk/file.h"

#define EXPOSURE_FILE "loopback-default"

/** Whether a data directory has run with the default of releases up to 0.14.0. */
bool exposure_is_inherited(const char *data_dir);

/** Set listen.host and listen.exposure, from all other settings. `own` is this node's entry. */
void exposure_choose(struct options *options, const struct options_node *own, bool declines_access,
                     bool is_inherited);

/** ERR_INVALID: the node would listen on loopback, although its site is on the network. */
MUST_CHECK enum err exposure_check(const struct options *options);

/** Create EXPOSURE_FILE if it is due. Call it before the start counter is saved. Errors of the
 * disk. */
MUST_CHECK enum err exposure_save(const struct disk *disk, const struct options *options);

#endif
