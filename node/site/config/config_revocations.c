#include "node/site/config/config_revocations.h"

#include <string.h>

struct comparison {
    const struct access *present;
    uint64_t digest;
    bool has_revoked;
};

static uint64_t mix(uint64_t hash, const void *bytes, size_t size)
{
    const uint64_t pair[] = {hash, size > 0 ? key_hash(bytes, size) : 0};

    return key_hash(pair, sizeof pair);
}

static uint64_t hash_permissions(const struct access_client *client)
{
    uint64_t hash = mix(client->roles, client->name, strlen(client->name));

    hash = mix(hash, client->databases.data, client->databases.size);
    return mix(hash, client->tag, strlen(client->tag));
}

static uint64_t hash_client(const struct access_client *client)
{
    return mix(hash_permissions(client), client->tokens,
               (size_t)client->token_count * ACCESS_HASH_SIZE);
}

static void add_client(void *ctx, const void *item)
{
    struct comparison *comparison = ctx;

    comparison->digest += hash_client(item);
}

static void subtract_client(void *ctx, const void *item)
{
    struct comparison *comparison = ctx;
    const struct access_client *before = item;
    const struct access_client *after =
        access_by_name(comparison->present, slice_from_text(before->name));

    comparison->digest -= hash_client(before);
    comparison->has_revoked |= after == NULL || hash_permissions(after) != hash_permissions(before);
    for (unsigned i = 0; i < before->token_count; i++)
        comparison->has_revoked |= access_by_token(comparison->present, before->tokens[i]) != after;
}

void config_revocations_follow(struct revocations *revocations, const struct access *access,
                               uint64_t index)
{
    struct comparison comparison = {access, revocations->digest, !revocations->has_seen};

    access_each_changed(access, &revocations->seen, add_client, &comparison);
    access_each_changed(&revocations->seen, access, subtract_client, &comparison);
    access_fini(&revocations->seen);
    revocations->seen = access_share(access);
    revocations->has_seen = true;
    revocations->digest = comparison.digest;
    if (comparison.has_revoked)
        revocations->index = index;
}

void config_revocations_fini(struct revocations *revocations)
{
    access_fini(&revocations->seen);
    *revocations = (struct revocations){0};
}
