#include "client/uplink/target/center_directory.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/types.h"

struct center_directory {
    pthread_mutex_t mutex; /* Guards the rest. */
    struct site_directory present;
    struct site_directory saved; /* The site's copy, or else the invitation. */
    uint64_t restored;           /* A hash of the last text that was restored. */
};

enum err center_directory_new(const char *invitation, const char *to, const char *ca,
                              struct center_directory **ret_center)
{
    struct center_directory *center = calloc(1, sizeof *center);

    if (center == NULL)
        return err_set(ERR_NO_MEMORY, "the members of a center");
    if (site_directory_init(&center->saved, invitation, to, slice_from_text(ca)) == ERR_OK) {
        center->present = center->saved;
        pthread_mutex_init(&center->mutex, NULL);
    } else {
        free(center);
        center = NULL;
    }
    *ret_center = center;
    return ERR_OK;
}

void center_directory_free(struct center_directory *center)
{
    if (center != NULL)
        pthread_mutex_destroy(&center->mutex);
    free(center);
}

void center_directory_get(struct center_directory *center, struct site_directory *ret_directory)
{
    pthread_mutex_lock(&center->mutex);
    *ret_directory = center->present;
    pthread_mutex_unlock(&center->mutex);
}

enum err center_directory_learn(struct center_directory *center, struct site_directory *trusted,
                                struct slice text)
{
    struct site_directory offered;
    enum err err = site_directory_get(text, &offered);

    if (err != ERR_OK)
        return err;
    pthread_mutex_lock(&center->mutex);
    if (strcmp(trusted->ca, center->present.ca) == 0) {
        (void)site_directory_learn(&center->present, &offered);
        *trusted = center->present;
    } else {
        err = err_set(ERR_UNAVAILABLE, "the center has a new CA, which needs a new connection");
    }
    pthread_mutex_unlock(&center->mutex);
    return err;
}

static bool is_saved(const struct center_directory *center)
{
    return site_directory_digest(&center->present) == site_directory_digest(&center->saved);
}

/* If neither is known to be behind, what this gateway has just learned takes precedence. */
void center_directory_restore(struct center_directory *center, struct slice text)
{
    uint64_t hash = key_hash(text.data, text.size);
    struct site_directory stored;

    pthread_mutex_lock(&center->mutex);
    if (hash != center->restored && site_directory_get(text, &stored) == ERR_OK &&
        site_directory_adopt(&stored, &center->present)) {
        if (!site_directory_is_behind(&stored, &center->present) &&
            (is_saved(center) || site_directory_is_behind(&center->present, &stored)))
            center->present = stored;
        center->saved = stored;
    }
    center->restored = hash;
    pthread_mutex_unlock(&center->mutex);
}

enum center_unsaved center_directory_unsaved(struct center_directory *center, struct bytes *out)
{
    enum center_unsaved unsaved = CENTER_SAVED;

    pthread_mutex_lock(&center->mutex);
    if (!is_saved(center)) {
        unsaved = strcmp(center->present.ca, center->saved.ca) != 0 ? CENTER_UNSAVED_CA
                                                                    : CENTER_UNSAVED_MEMBERS;
        site_directory_put(&center->present, out);
    }
    pthread_mutex_unlock(&center->mutex);
    return unsaved;
}
