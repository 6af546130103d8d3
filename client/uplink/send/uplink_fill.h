/*
 * uplink_fill.h - how a site that has lost history sends only the values that its center lacks.
 *
 * After a restore, the site may have a value that has since been corrected. After a reinstall, it
 * may compute a rollup from a fraction of the rows. In both cases the center has the only good
 * copy, so rows with guarded timestamps (uplink_record.h) must not overwrite anything there.
 * Neither must the rows for a center that has lost some, but has no receipt that says which.
 *
 * For each series of a page, the sender requests the center's digest of the guarded rows. Fields
 * that the center lacks are sent, and fields with equal digests are left out. For any other field,
 * it requests a digest of each timestamp. If the center has too many values for that, it halves the
 * rows and starts again.
 *
 * Only digests cross the network, so this needs no permission beyond that of a verification. A
 * query cannot exclude series that have more tags than the page knows of. Their values make the
 * site's values look different, so those are reported and not sent.
 *
 * Errors   Those of the target, which end its claim; ERR_NO_MEMORY and ERR_INVALID, which do not.
 * Thread   The sender's.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_FILL_H
#define CLIENT_UPLINK_SEND_UPLINK_FILL_H

#include "client/uplink/uplink_config.h"
#include "client/uplink/uplink_record.h"

/** Find out whether the center has no series with the uplink's tag. */
MUST_CHECK enum err uplink_fill_is_empty(struct target *target, bool *ret_empty);

/** Find the exclusive end of the timestamps that the center has with the uplink's tag and tables,
 * or INT64_MIN if it has none. Timestamps more than a day after `now_ns` are ignored, because they
 * come from a wrong clock and would keep new rows guarded. */
MUST_CHECK enum err uplink_fill_find_end(struct target *target, const struct uplink_config *config,
                                         int64_t now_ns, int64_t *ret_end_ns);

/** Like target_write(), but leave out the guarded values that the center has. Those that differ are
 * refused as TARGET_DIFFERENT. If `may_compare` is false, all guarded values are refused. */
MUST_CHECK enum err uplink_fill_write(struct target *target, const struct uplink_guard *guard,
                                      bool may_compare, const struct target_page *page);

#endif
