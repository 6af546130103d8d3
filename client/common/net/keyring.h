/*
 * keyring.h - the folder keys/ in the data directory of a managed node. Backups leave it out.
 *
 *    node.key    this node's private key (key_pair.h), which never leaves the machine
 *    site.key    the key of the site's secrets (site_key.h), which all nodes share
 *    founder     permission to found the site, until the node has done so. It holds the record of
 *                a new CA (site_ca.h), or nothing if a restored site is to keep its own
 *    first.map   the site map with which a node joins, which tells it whom to trust at first
 *
 * The folder also has the record of the machine (hardware.h), which is erased with the keys.
 *
 * Each of those four is one line: its contents and their CRC-32C in hexadecimal. Each has a second
 * copy, and loading repairs one from the other (storage/disk/twin.h).
 *
 * ORDER    site.key is written last, so it marks a complete folder. Every function can be repeated
 *          after a crash.
 * Errors   Those of the disk; ERR_CORRUPT: both copies of a file are.
 * Thread   Any, one at a time for a directory. Blocks on the disk. Only keyring_load() may run
 *          while another thread or process removes a file: both lock the folder.
 */
#ifndef CLIENT_COMMON_NET_KEYRING_H
#define CLIENT_COMMON_NET_KEYRING_H

#include "client/common/net/key_pair.h"
#include "client/common/net/site_key.h"

#define KEYRING_FOLDER "keys"

enum keyring_state {
    KEYRING_NONE,    /* There is no site.key. */
    KEYRING_FOUNDER, /* The node is to found a site, or has only just done so. */
    KEYRING_MEMBER,
};

struct keyring {
    struct site_key site_key;
    struct bytes node_key;
    uint8_t node_hash[KEY_PAIR_HASH_SIZE];
    bool founds;
    struct bytes founder, first_map; /* Empty if there is no such file. */
};

/** See which files exist, without reading them. */
enum keyring_state keyring_state(const char *data_dir);

/** Read all files. On success the result needs keyring_fini(). ERR_NOT_FOUND: a key is missing. */
MUST_CHECK enum err keyring_load(const char *data_dir, struct keyring *ret_keyring);
void keyring_fini(struct keyring *keyring);

/** Load node.key, or create it and the folder if it is missing. Returns its hash. */
MUST_CHECK enum err keyring_node_key(const char *data_dir, uint8_t ret_hash[KEY_PAIR_HASH_SIZE]);

/** Prepare to found a site. `restored` is the key of a restored site, which then keeps its CA and
 * its secrets. With NULL there is a new key and a new CA, with `name` in its subject, unless an
 * earlier call has made them. ERR_INVALID: the node is a member already. */
MUST_CHECK enum err keyring_found(const char *data_dir, const char *name,
                                  const struct site_key *restored);
/** Remove the permission to found the site. */
MUST_CHECK enum err keyring_end_founding(const char *data_dir);

/** Prepare to join a site, after keyring_node_key(). `map` is encoded (site_map.h). */
MUST_CHECK enum err keyring_join(const char *data_dir, const struct site_key *key,
                                 struct slice map);

/** Remove first.map, if it exists. */
MUST_CHECK enum err keyring_drop_first_map(const char *data_dir);

/** Read an operator's copy of site.key. */
MUST_CHECK enum err keyring_read_site_key(const char *path, struct site_key *ret_key);

/** Remove all files, and the folder. */
MUST_CHECK enum err keyring_erase(const char *data_dir);

#endif
