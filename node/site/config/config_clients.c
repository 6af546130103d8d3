#include "node/site/config/config_clients.h"

#include <string.h>

static uint64_t mix(uint64_t hash, const void *bytes, size_t size)
{
    const uint64_t pair[] = {hash, size > 0 ? key_hash(bytes, size) : 0};

    return key_hash(pair, sizeof pair);
}

static uint64_t hash_client(const struct access_client *client)
{
    uint64_t hash = mix(client->roles, client->name, strlen(client->name));

    hash = mix(hash, client->databases.data, client->databases.size);
    hash = mix(hash, client->tag, strlen(client->tag));
    return mix(hash, client->tokens, (size_t)client->token_count * ACCESS_HASH_SIZE);
}

static void add_client(void *sum, const void *client)
{
    *(uint64_t *)sum += hash_client(client);
}

void config_clients_follow(struct config_clients *clients, const struct access *access,
                           uint64_t index)
{
    uint64_t added = 0, removed = 0;

    access_each_changed(access, &clients->seen, add_client, &added);
    access_each_changed(&clients->seen, access, add_client, &removed);
    if (added != removed || !clients->has_seen)
        clients->index = index;
    access_fini(&clients->seen);
    clients->seen = access_share(access);
    clients->has_seen = true;
    clients->digest += added - removed;
}

void config_clients_fini(struct config_clients *clients)
{
    access_fini(&clients->seen);
    *clients = (struct config_clients){0};
}
