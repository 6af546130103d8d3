#include "client/common/net/tls.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "storage/base/clk.h"

enum { FILES = 4 };

/* What tells one version of a file from the next. */
struct stamp {
    uint64_t inode;
    int64_t size;
    struct timespec changed;
};

struct tls {
    struct tls_options options; /* Its texts are owned. */
    _Atomic uint64_t looked_ms; /* When somebody last looked (clk_coarse_ms()). */
    pthread_mutex_t reading;    /* Held while files are read: one thread at a time. */
    struct stamp stamps[FILES]; /* Of the files that `keys` came from. Under `reading`. */
    pthread_mutex_t lock;       /* Held for a few instructions: guards what follows. */
    struct tls_keys *keys;
    struct err_note rejected; /* Why the files as they are now are not in use; ERR_OK: they are. */
};

/* ---- Files --------------------------------------------------------------------------------- */

/* A file that is not there has a zeroed stamp. */
static void stamp_all(const struct tls_files *files, struct stamp *ret_stamps)
{
    const char *paths[FILES] = {files->cert, files->key, files->ca, files->deny};

    memset(ret_stamps, 0, FILES * sizeof *ret_stamps);
    for (unsigned i = 0; i < FILES; i++) {
        struct stat status;

        if (paths[i] != NULL && stat(paths[i], &status) == 0)
            ret_stamps[i] = (struct stamp){status.st_ino, status.st_size, status.st_ctim};
    }
}

static enum err check_owner(const struct tls_options *options, const struct tls_keys *keys)
{
    struct slice site = identity_site(&keys->own);

    if (options->site == NULL ||
        (keys->own.node == options->node && strlen(options->site) == site.size &&
         memcmp(options->site, site.data, site.size) == 0))
        return ERR_OK;
    return err_set(ERR_INVALID, "%s is for %s; this is node %llu of site %s", options->files.cert,
                   keys->own.uri, (unsigned long long)options->node, options->site);
}

/* With `reading` held. A certificate that works is not given up for one that does not. */
static enum err check_replacement(const struct tls *tls, const struct tls_keys *keys)
{
    if (tls->keys == NULL || tls->options.files.cert == NULL || !tls_time_now().known ||
        tls_time_check(tls->keys->period) != TLS_VALID || tls_time_check(keys->period) == TLS_VALID)
        return ERR_OK;
    return err_set(ERR_INVALID, "the new certificate %s", err_detail());
}

/* With `reading` held. The stamps are from before the files were read: what changes meanwhile is
 * seen by the next look. */
static enum err read_files(struct tls *tls, const struct stamp *stamps)
{
    struct tls_keys *keys = NULL, *unused;
    enum err err = tls_keys_load(&tls->options.files, &keys);

    if (err == ERR_OK)
        err = check_owner(&tls->options, keys);
    if (err == ERR_OK)
        err = check_replacement(tls, keys);
    if (err == ERR_OK)
        memcpy(tls->stamps, stamps, sizeof tls->stamps);
    else /* The next look tries again, even if no file has changed. */
        memset(tls->stamps, 0, sizeof tls->stamps);
    (void)pthread_mutex_lock(&tls->lock);
    unused = err == ERR_OK ? tls->keys : keys;
    if (err == ERR_OK)
        tls->keys = keys;
    err_save(&tls->rejected, err);
    (void)pthread_mutex_unlock(&tls->lock);
    tls_keys_unref(unused);
    return err;
}

enum err tls_reload(struct tls *tls)
{
    struct stamp stamps[FILES];
    enum err err;

    (void)pthread_mutex_lock(&tls->reading);
    stamp_all(&tls->options.files, stamps);
    err = read_files(tls, stamps);
    (void)pthread_mutex_unlock(&tls->reading);
    return err;
}

static void look(struct tls *tls)
{
    struct stamp stamps[FILES];
    struct tls_keys *keys;
    enum err err;

    stamp_all(&tls->options.files, stamps);
    if (memcmp(stamps, tls->stamps, sizeof stamps) == 0)
        return;
    err = read_files(tls, stamps);
    if (tls->options.report == NULL)
        return;
    keys = tls_take(tls);
    tls->options.report(err, keys);
    tls_keys_unref(keys);
}

void tls_look(struct tls *tls)
{
    uint64_t now_ms = clk_coarse_ms();
    uint64_t looked_ms = atomic_load_explicit(&tls->looked_ms, memory_order_relaxed);

    if (now_ms - looked_ms < TLS_LOOK_MS ||
        !atomic_compare_exchange_strong(&tls->looked_ms, &looked_ms, now_ms) ||
        pthread_mutex_trylock(&tls->reading) != 0)
        return;
    look(tls);
    (void)pthread_mutex_unlock(&tls->reading);
}

/* ---- Keys ---------------------------------------------------------------------------------- */

struct tls_keys *tls_take(struct tls *tls)
{
    struct tls_keys *keys;

    (void)pthread_mutex_lock(&tls->lock);
    keys = tls_keys_ref(tls->keys);
    (void)pthread_mutex_unlock(&tls->lock);
    return keys;
}

void tls_replace(struct tls *tls, struct tls_keys *keys)
{
    struct tls_keys *old;

    (void)pthread_mutex_lock(&tls->lock);
    old = tls->keys;
    tls->keys = keys;
    (void)pthread_mutex_unlock(&tls->lock);
    tls_keys_unref(old);
}

enum err tls_rejected(struct tls *tls)
{
    struct err_note rejected;

    (void)pthread_mutex_lock(&tls->lock);
    rejected = tls->rejected;
    (void)pthread_mutex_unlock(&tls->lock);
    return rejected.code == ERR_OK ? ERR_OK : err_restore(&rejected);
}

/* ---- Life ---------------------------------------------------------------------------------- */

/* Copy a text that may be NULL. */
static const char *copy(const char *text, bool *failed)
{
    char *copied = text == NULL ? NULL : strdup(text);

    *failed = *failed || (text != NULL && copied == NULL);
    return copied;
}

enum err tls_new_with(struct tls_keys *keys, struct tls **ret_tls)
{
    struct tls *tls = calloc(1, sizeof *tls);

    if (tls == NULL) {
        tls_keys_unref(keys);
        return err_set(ERR_NO_MEMORY, "TLS");
    }
    (void)pthread_mutex_init(&tls->reading, NULL);
    (void)pthread_mutex_init(&tls->lock, NULL);
    tls->keys = keys;
    *ret_tls = tls;
    return ERR_OK;
}

enum err tls_new(const struct tls_options *options, struct tls **ret_tls)
{
    struct tls *tls = NULL;
    bool failed = false;
    enum err err = tls_new_with(NULL, &tls);

    if (tls == NULL)
        return err;
    tls->options = *options;
    tls->options.site = copy(options->site, &failed);
    tls->options.files =
        (struct tls_files){copy(options->files.cert, &failed), copy(options->files.key, &failed),
                           copy(options->files.ca, &failed), copy(options->files.deny, &failed),
                           copy(options->files.host, &failed)};
    tls->looked_ms = clk_coarse_ms();
    err = failed ? err_set(ERR_NO_MEMORY, "TLS") : tls_reload(tls);
    if (err == ERR_OK)
        *ret_tls = tls;
    else
        tls_free(tls);
    return err;
}

void tls_free(struct tls *tls)
{
    if (tls == NULL)
        return;
    tls_keys_unref(tls->keys);
    (void)pthread_mutex_destroy(&tls->reading);
    (void)pthread_mutex_destroy(&tls->lock);
    free((char *)(uintptr_t)tls->options.site);
    free((char *)(uintptr_t)tls->options.files.cert);
    free((char *)(uintptr_t)tls->options.files.key);
    free((char *)(uintptr_t)tls->options.files.ca);
    free((char *)(uintptr_t)tls->options.files.deny);
    free((char *)(uintptr_t)tls->options.files.host);
    free(tls);
}
