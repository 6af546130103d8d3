/*
 * local_site.h - how the gateway reaches the site: the section `site` of its configuration.
 *
 * What the section leaves out comes from the environment or client.conf, as for every program
 * (client/lib/login.h).
 *
 * Thread   Any, once it is read.
 */
#ifndef CLIENT_UPLINK_LOCAL_SITE_H
#define CLIENT_UPLINK_LOCAL_SITE_H

#include "client/common/yaml/yaml_config.h"
#include "client/millrace.h"

struct known_site;

/** The texts are borrowed from the configuration. */
struct local_site {
    const char *nodes;           /* For millrace_options; NULL: the library's default. */
    struct millrace_login login; /* For millrace_open_as(). */
    size_t buffer_bytes;         /* For the rows of one database that are not stored yet. */
    int64_t drain_ns;            /* For how long those are retried at shutdown. */
    bool has_joined; /* It has gateway-site.yaml, so its client may get the stored uplinks. */
    /* If `millrace init` or `join` has written that file: its first line, and the path of the file
     * with what the gateway has learned since (client/lib/known_site.h). Otherwise NULL. */
    const char *invitation, *learned;
    const char *loopback; /* The address of the machine's own node; NULL: it has none. */
};

/** Read the section, which may be absent. Errors are kept in its yaml_config. */
void local_site_read(struct yaml_value section, struct local_site *ret_site);

/** Replace the addresses and credentials by those in gateway-site.yaml, if the folder of the file
 * `beside` has one. Only that file, which others cannot read, may have the token itself. */
void local_site_load_joined(struct yaml_config *yaml, const char *beside, struct local_site *site);

/** A copy with its own texts, which free() releases. NULL: there is no memory. */
struct local_site *local_site_copy(const struct local_site *site);

/** As known_site_load(). The result is NULL if the gateway learns nothing. */
MUST_CHECK enum err local_site_load_known(const struct local_site *site,
                                          struct known_site **ret_known);

/** Open a client, with what the gateway has learned. `options->nodes` is ignored. Errors: those of
 * millrace_open_as(). */
MUST_CHECK enum err local_site_open(const struct local_site *site,
                                    const struct millrace_options *options, struct millrace **ret);

/** Check that the certificates and the key are usable, without connecting. */
MUST_CHECK enum err local_site_check(const struct local_site *site);

/** Read "HOST:PORT,..." or a list of addresses, and join them by commas. NULL: there are none. */
const char *local_site_nodes(struct yaml_value value);

/** Read the first word of the file that the value names. NULL: the value is absent. */
const char *local_site_token(struct yaml_value value);

/** The name of a database, or "default" if the value is absent. */
const char *local_site_database(struct yaml_value value);

#endif
