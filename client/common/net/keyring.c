#include "client/common/net/keyring.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <openssl/crypto.h>

#include "client/common/net/hardware.h"
#include "client/common/net/site_ca.h"
#include "storage/base/crc32c.h"
#include "storage/disk/twin.h"
#include "storage/text/hex.h"

#define NODE_KEY  "node.key"
#define SITE_KEY  "site.key"
#define FOUNDER   "founder"
#define FIRST_MAP "first.map"

enum { FILE_MAX = 128 * 1024, SUM_SIZE = 4 };

struct path {
    char text[PATH_MAX];
};

static struct path folder_of(const char *data_dir)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s/" KEYRING_FOLDER, data_dir);
    return path;
}

static struct path path_of(const char *data_dir, const char *name, const char *suffix)
{
    struct path path;

    (void)snprintf(path.text, sizeof path.text, "%s/" KEYRING_FOLDER "/%s%s", data_dir, name,
                   suffix);
    return path;
}

/* init and join read the folder while the node removes files from it. A load between the removal of
 * the two copies would fail, or repair the first one and so bring the file back. Closing the
 * descriptor releases the lock. */
static enum err lock_folder(const char *data_dir, int *ret_fd)
{
    struct path folder = folder_of(data_dir);
    int fd = open(folder.text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    *ret_fd = -1;
    if (fd < 0 || TEMP_FAILURE_RETRY(flock(fd, LOCK_EX)) != 0) {
        int cause = errno;

        if (fd >= 0)
            (void)close(fd);
        return err_set(cause == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s: %s", folder.text,
                       strerror(cause));
    }
    *ret_fd = fd;
    return ERR_OK;
}

/* ---- One file ------------------------------------------------------------------------------ */

static enum err save(const char *data_dir, const char *name, struct slice contents)
{
    uint32_t sum = crc32c(0, contents.data, contents.size);
    struct bytes line = {0};
    char *at = (char *)bytes_add(&line, 2 * (contents.size + SUM_SIZE) + 1);
    enum err err;

    if (at == NULL)
        return err_set(ERR_NO_MEMORY, "%s", name);
    *hex_encode(&sum, SUM_SIZE, hex_encode(contents.data, contents.size, at)) = '\n';
    err = twin_save(disk_system(), folder_of(data_dir).text, name, line.data, line.size);
    bytes_wipe(&line);
    return err;
}

/* An operator's copy may have lost or changed its line end. `contents` needs wiping in any case. */
static enum err decode(const uint8_t *line, size_t size, struct bytes *contents)
{
    uint32_t sum;

    while (size > 0 && isspace(line[size - 1]))
        size--;
    for (size_t i = 0; i < size; i++)
        if (!isxdigit(line[i]))
            return err_set(ERR_CORRUPT, "it is not a line of hexadecimal digits");
    if (size % 2 != 0 || size / 2 < SUM_SIZE)
        return err_set(ERR_CORRUPT, "it is cut off");
    if (bytes_add(contents, size / 2) == NULL)
        return err_set(ERR_NO_MEMORY, "a key");
    for (size_t i = 0; i < size; i += 2)
        contents->data[i / 2] = (uint8_t)hex_byte((const char *)line + i);
    contents->size -= SUM_SIZE;
    memcpy(&sum, contents->data + contents->size, SUM_SIZE);
    return sum == crc32c(0, contents->data, contents->size)
               ? ERR_OK
               : err_set(ERR_CORRUPT, "its checksum does not match");
}

static enum err check_line(const void *line, size_t size)
{
    struct bytes contents = {0};
    enum err err = decode(line, size, &contents);

    bytes_wipe(&contents);
    return err;
}

/* Decode a file's bytes, and free them. */
static enum err take_line(uint8_t *line, size_t size, struct bytes *contents)
{
    enum err err = decode(line, size, contents);

    OPENSSL_cleanse(line, size);
    free(line);
    return err;
}

static enum err load(const char *data_dir, const char *name, struct bytes *contents)
{
    uint8_t *line;
    size_t size;
    enum err err = twin_load(disk_system(), folder_of(data_dir).text, name, FILE_MAX, check_line,
                             &line, &size);

    return err == ERR_OK ? take_line(line, size, contents) : err;
}

static bool exists(const char *data_dir, const char *name)
{
    return access(path_of(data_dir, name, "").text, F_OK) == 0 ||
           access(path_of(data_dir, name, TWIN_SUFFIX).text, F_OK) == 0;
}

static enum err erase(const char *data_dir, const char *name)
{
    static const char *const suffixes[] = {".tmp", TWIN_SUFFIX ".tmp", TWIN_SUFFIX, ""};
    const struct disk *disk = disk_system();
    int lock_fd;
    enum err err = lock_folder(data_dir, &lock_fd);

    if (err != ERR_OK)
        return err;
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes && err == ERR_OK; i++) {
        err = disk->remove(disk->ctx, path_of(data_dir, name, suffixes[i]).text);
        err = err == ERR_NOT_FOUND ? ERR_OK : err;
    }
    (void)close(lock_fd);
    return err == ERR_OK ? disk->sync_dir(disk->ctx, folder_of(data_dir).text) : err;
}

/* ---- Reading ------------------------------------------------------------------------------- */

enum keyring_state keyring_state(const char *data_dir)
{
    if (!exists(data_dir, SITE_KEY))
        return KEYRING_NONE;
    return exists(data_dir, FOUNDER) ? KEYRING_FOUNDER : KEYRING_MEMBER;
}

/* Finish reading a site key, which has ended with `err` so far. */
static enum err take_site_key(enum err err, struct bytes *contents, struct site_key *ret_key)
{
    if (err == ERR_OK && contents->size != SITE_KEY_SIZE)
        err = err_set(ERR_CORRUPT, "it is not a " SITE_KEY);
    else if (err == ERR_OK)
        memcpy(ret_key->bytes, contents->data, SITE_KEY_SIZE);
    bytes_wipe(contents);
    return err;
}

enum err keyring_read_site_key(const char *path, struct site_key *ret_key)
{
    struct bytes contents = {0};
    uint8_t *line;
    size_t size;
    enum err err = disk_read_all(disk_system(), path, FILE_MAX, &line, &size);

    if (err != ERR_OK)
        return err;
    err = take_site_key(take_line(line, size, &contents), &contents, ret_key);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s", path);
}

static enum err load_all(const char *data_dir, struct keyring *ret_keyring)
{
    struct keyring keyring = {.founds = exists(data_dir, FOUNDER)};
    struct bytes contents = {0};
    enum err err = take_site_key(load(data_dir, SITE_KEY, &contents), &contents, &keyring.site_key);

    if (err == ERR_OK)
        err = load(data_dir, NODE_KEY, &keyring.node_key);
    if (err == ERR_OK)
        err = key_pair_hash(bytes_slice(&keyring.node_key), keyring.node_hash);
    if (err == ERR_OK && keyring.founds)
        err = load(data_dir, FOUNDER, &keyring.founder);
    if (err == ERR_OK && exists(data_dir, FIRST_MAP))
        err = load(data_dir, FIRST_MAP, &keyring.first_map);
    if (err != ERR_OK) {
        keyring_fini(&keyring);
        return err;
    }
    *ret_keyring = keyring;
    OPENSSL_cleanse(&keyring, sizeof keyring);
    return ERR_OK;
}

enum err keyring_load(const char *data_dir, struct keyring *ret_keyring)
{
    int lock_fd;
    enum err err = lock_folder(data_dir, &lock_fd);

    if (err != ERR_OK)
        return err;
    err = load_all(data_dir, ret_keyring);
    (void)close(lock_fd);
    return err;
}

void keyring_fini(struct keyring *keyring)
{
    bytes_wipe(&keyring->node_key);
    bytes_fini(&keyring->founder);
    bytes_fini(&keyring->first_map);
    OPENSSL_cleanse(keyring, sizeof *keyring);
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum err make_folder(const char *data_dir)
{
    struct path folder = folder_of(data_dir);

    if (mkdir(folder.text, 0700) != 0 && errno != EEXIST)
        return err_set(ERR_IO, "%s: %s", folder.text, strerror(errno));
    return disk_system()->sync_dir(disk_system()->ctx, data_dir);
}

enum err keyring_node_key(const char *data_dir, uint8_t ret_hash[KEY_PAIR_HASH_SIZE])
{
    bool is_new = !exists(data_dir, NODE_KEY);
    struct bytes key = {0};
    enum err err = make_folder(data_dir);

    if (err == ERR_OK)
        err = is_new ? key_pair_make(&key) : load(data_dir, NODE_KEY, &key);
    if (err == ERR_OK && is_new)
        err = save(data_dir, NODE_KEY, bytes_slice(&key));
    if (err == ERR_OK)
        err = key_pair_hash(bytes_slice(&key), ret_hash);
    bytes_wipe(&key);
    return err;
}

static enum err save_site_key(const char *data_dir, const struct site_key *key)
{
    return save(data_dir, SITE_KEY, (struct slice){(const char *)key->bytes, sizeof key->bytes});
}

/* The node may have committed that CA already, so it must not be replaced. */
static bool has_new_ca(const char *data_dir)
{
    struct keyring keyring;
    bool has;

    if (keyring_load(data_dir, &keyring) != ERR_OK)
        return false;
    has = site_ca_check_key(&keyring.site_key, bytes_slice(&keyring.founder)) == ERR_OK;
    keyring_fini(&keyring);
    return has;
}

enum err keyring_found(const char *data_dir, const char *name, const struct site_key *restored)
{
    uint8_t hash[KEY_PAIR_HASH_SIZE];
    struct bytes record = {0};
    struct site_key key;
    enum err err;

    if (keyring_state(data_dir) == KEYRING_MEMBER)
        return err_set(ERR_INVALID, "%s belongs to a managed site already", data_dir);
    if (restored == NULL && has_new_ca(data_dir))
        return ERR_OK;
    err = keyring_node_key(data_dir, hash);
    if (err == ERR_OK && restored == NULL && (err = site_key_make(&key)) == ERR_OK)
        err = site_ca_make(&key, name, (struct slice){0}, &record);
    if (err == ERR_OK)
        err = save(data_dir, FOUNDER, bytes_text(&record));
    if (err == ERR_OK)
        err = save_site_key(data_dir, restored != NULL ? restored : &key);
    OPENSSL_cleanse(&key, sizeof key);
    bytes_fini(&record);
    return err;
}

enum err keyring_end_founding(const char *data_dir)
{
    return erase(data_dir, FOUNDER);
}

enum err keyring_join(const char *data_dir, const struct site_key *key, struct slice map)
{
    enum err err = save(data_dir, FIRST_MAP, map);

    if (err == ERR_OK)
        err = erase(data_dir, FOUNDER);
    return err == ERR_OK ? save_site_key(data_dir, key) : err;
}

enum err keyring_drop_first_map(const char *data_dir)
{
    return erase(data_dir, FIRST_MAP);
}

/* site.key goes first: it is the only file that is worth something to whoever finds the disk. */
enum err keyring_erase(const char *data_dir)
{
    static const char *const names[] = {SITE_KEY, FOUNDER, FIRST_MAP, NODE_KEY, HARDWARE_FILE};
    enum err err = ERR_OK;

    for (size_t i = 0; i < sizeof names / sizeof *names && err == ERR_OK; i++)
        err = erase(data_dir, names[i]);
    if (err == ERR_OK)
        (void)rmdir(folder_of(data_dir).text); /* An operator may have put other files there. */
    return err;
}
