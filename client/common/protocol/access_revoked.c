#include "client/common/protocol/access_revoked.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

struct revoked {
    struct trie_node node;
    uint64_t serial; /* Big-endian, and higher for a token that was revoked later. */
    char hash[ACCESS_REVOKED_SIZE];
};

static struct slice hash_key(const void *item)
{
    const struct revoked *token = item;

    return (struct slice){token->hash, sizeof token->hash};
}

static struct slice serial_key(const void *item)
{
    const struct revoked *token = item;

    return (struct slice){(const char *)&token->serial, sizeof token->serial};
}

bool access_revoked_has(const struct access *access, const uint8_t *hash)
{
    return trie_find(&access->revoked_by_hash, hash_key,
                     (struct slice){(const char *)hash, ACCESS_REVOKED_SIZE}) != NULL;
}

/* ---- Changing ------------------------------------------------------------------------------ */

static enum err remember(struct access *access, const uint8_t *hash)
{
    struct revoked *token;
    enum err err;

    if (access_revoked_has(access, hash))
        return ERR_OK;
    token = malloc(sizeof *token);
    if (token == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a revoked token");
    *token = (struct revoked){TRIE_ITEM, .serial = htobe64(access->next_serial)};
    memcpy(token->hash, hash, sizeof token->hash);
    access->next_serial++;
    access->revoked_count++;
    err = trie_put(&access->revoked_by_hash, hash_key, token);
    if (err == ERR_OK)
        err = trie_put(&access->revoked_by_serial, serial_key, token);
    trie_unref(token);
    return err;
}

static enum err forget_oldest(struct access *access)
{
    const struct revoked *oldest = trie_first(&access->revoked_by_serial);
    enum err err = trie_remove(&access->revoked_by_hash, hash_key, oldest);

    access->revoked_count--;
    return err == ERR_OK ? trie_remove(&access->revoked_by_serial, serial_key, oldest) : err;
}

struct comparison {
    struct access *access;
    enum err err;
};

static void remember_lost(void *ctx, const void *item)
{
    struct comparison *comparison = ctx;
    struct access *access = comparison->access;
    const struct access_client *before = item;

    for (uint32_t at = 0; at < before->token_count && comparison->err == ERR_OK; at++) {
        uint32_t count = access->revoked_count;

        if (access_by_token(access, before->tokens[at]) == NULL)
            comparison->err = remember(access, before->tokens[at]);
        if (comparison->err == ERR_OK && access->revoked_count > count &&
            count >= access->count + ACCESS_REVOKED_SPARE)
            comparison->err = forget_oldest(access);
    }
}

enum err access_revoked_follow(struct access *access, const struct access *before)
{
    struct comparison comparison = {access, ERR_OK};

    access_each_changed(before, access, remember_lost, &comparison);
    CHECK(comparison.err != ERR_OK || access->revoked_count <= ACCESS_REVOKED_MAX);
    return comparison.err;
}

void access_revoked_clear(struct access *access)
{
    trie_fini(&access->revoked_by_hash);
    trie_fini(&access->revoked_by_serial);
    access->revoked_count = 0;
}

/* ---- Lists --------------------------------------------------------------------------------- */

static void put_hash(void *out, const void *item)
{
    bytes_put(out, hash_key(item).data, ACCESS_REVOKED_SIZE);
}

void access_revoked_put(const struct access *access, struct bytes *out)
{
    trie_each_new(&access->revoked_by_serial, &(struct trie){0}, serial_key, put_hash, out);
}

enum err access_revoked_check(struct slice list)
{
    if (list.size % ACCESS_REVOKED_SIZE != 0 ||
        list.size / ACCESS_REVOKED_SIZE > ACCESS_REVOKED_MAX)
        return err_set(ERR_INVALID, "a list of revoked tokens cannot have %zu bytes", list.size);
    return ERR_OK;
}

enum err access_revoked_replace(struct access *access, struct slice list)
{
    enum err err = ERR_OK;

    CHECK(access_revoked_check(list) == ERR_OK);
    access_revoked_clear(access);
    for (size_t at = 0; at < list.size && err == ERR_OK; at += ACCESS_REVOKED_SIZE)
        err = remember(access, (const uint8_t *)list.data + at);
    return err;
}

enum err access_revoked_get(struct reader *reader, struct access *access)
{
    struct slice list = {.size = reader_u32(reader)};

    list.data = (const char *)reader_take(reader, list.size);
    if (reader->bad || access_revoked_check(list) != ERR_OK)
        return err_set(ERR_CORRUPT, "the list of revoked tokens is corrupt");
    return access_revoked_replace(access, list);
}
