/*
 * uplink_stored.h - turns the site's stored uplinks (uplink_document.h) into configurations.
 *
 * Memory   A configuration belongs to the YAML document that it is read with, and borrows nothing
 *          from the listing. Only uplink_stored_erase() frees the directory of its center.
 * Thread   That of the YAML document.
 */
#ifndef CLIENT_UPLINK_UPLINK_STORED_H
#define CLIENT_UPLINK_UPLINK_STORED_H

#include "client/common/uplink/uplink_document.h"
#include "client/uplink/uplink_config.h"

/** Read one uplink of a gateway's listing. If its token is missing, it fails when it connects.
 * Errors: those of uplink_document_parse(); ERR_INVALID if the secret of its proxy is missing. */
MUST_CHECK enum err uplink_stored_read(struct yaml_config *yaml, const struct documents *listing,
                                       const struct document *uplink,
                                       struct uplink_config *ret_config);

/** Bring the directory of its center up to date with a later listing. */
void uplink_stored_restore(const struct uplink_config *config, const struct documents *listing);

/** Get an uplink from its site, with the credentials of the gateway whose configuration is `path`.
 * Errors: ERR_NOT_FOUND if that gateway has not joined a site, or the site lacks the uplink; those
 * of the files and of the site. */
MUST_CHECK enum err uplink_stored_fetch(struct yaml_config *yaml, const char *path,
                                        const char *name, struct uplink_config *ret_config);

/** Overwrite the secrets of a configuration from these functions, and free the directory of its
 * center. Call it once, after its targets are freed and before its memory is. */
void uplink_stored_erase(const struct uplink_config *config);

#endif
