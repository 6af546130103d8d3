#include "node/site/authority/authority_directory.h"

#include "node/cluster/health/trust.h"
#include "node/site/authority/authority_internal.h"

static enum err follow_ca(struct authority_directory *directory, struct authority *authority)
{
    struct buf *ca;
    enum err err;

    (void)pthread_mutex_lock(&authority->lock);
    ca = authority->ca == NULL ? NULL : buf_ref(authority->ca);
    (void)pthread_mutex_unlock(&authority->lock);
    if (ca == NULL)
        return err_set(ERR_UNAVAILABLE, "this node has not received the site's CA yet");
    if (ca == directory->ca) {
        buf_unref(ca);
        return ERR_OK;
    }
    authority_directory_fini(directory);
    err = site_directory_describe(&directory->content,
                                  (struct slice){(const char *)ca->bytes, ca->size});
    if (err == ERR_OK)
        directory->ca = ca;
    else
        buf_unref(ca);
    return err;
}

enum err authority_directory_refresh(struct authority_directory *directory, const struct node *node)
{
    struct site_directory *content = &directory->content;
    uint32_t generation = trust_generation(node);
    struct bytes text = {0};
    enum err err;

    if (node->authority == NULL)
        return err_set(ERR_NOT_FOUND, "the site is not managed");
    if (members_version(&node->members) == 0)
        return err_set(ERR_UNAVAILABLE, "this node has not received the site map yet");
    err = follow_ca(directory, node->authority);
    if (err != ERR_OK ||
        (directory->text != NULL && content->version == members_version(&node->members)))
        return err;
    site_directory_set_members(content, members_lock(&node->members), generation);
    members_unlock(&node->members);
    site_directory_put(content, &text);
    buf_unref(directory->text);
    directory->text = buf_from(&text);
    directory->digest = site_directory_digest(content);
    bytes_fini(&text);
    return directory->text != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "the site's members");
}

void authority_directory_fini(struct authority_directory *directory)
{
    buf_unref(directory->text);
    buf_unref(directory->ca);
    directory->text = directory->ca = NULL;
}
