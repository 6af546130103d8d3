/*
 * fleet_patience.h - the setting fleet.patience_by_site: the sites that may be silent for another
 * time than fleet.patience.
 *
 *     ship-*=14d, lab=0
 *
 * An entry is NAME=DURATION. A name may have the wildcards of a shell, and the first entry that
 * matches applies. With a duration of 0, the site's silence is never a problem.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_FLEET_PATIENCE_H
#define NODE_SETTINGS_FLEET_PATIENCE_H

#include "node/settings/options.h"

/** Check the text of the setting. Fails with ERR_INVALID. */
MUST_CHECK enum err fleet_patience_check(const char *setting);
/** The patience with a site in milliseconds, by settings that were checked. */
uint64_t fleet_patience_of(const struct options_fleet *fleet, const char *site);

#endif
