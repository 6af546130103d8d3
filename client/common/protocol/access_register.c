#include "client/common/protocol/access_register.h"

#include <string.h>

#include "client/common/protocol/access_revoked.h"

enum err access_register_check(const struct access_info *client, const struct access_order *request)
{
    struct access_order wanted = *request;

    wanted.tag = client->tag;
    if (wanted.databases.size == 0)
        wanted.databases = client->databases;
    for (size_t i = 0; i < ACCESS_LIMITS; i++)
        if (wanted.limits[i] == 0)
            wanted.limits[i] = client->limits[i];
    return access_check_same(client, &wanted);
}

static enum err check_existing(const struct access_client *client,
                               const struct access_order *request)
{
    struct access_info info = {slice_from_text(client->name), client->roles,
                               .databases = client->databases, .tag = slice_from_text(client->tag)};

    memcpy(info.limits, client->limits, sizeof info.limits);
    return access_register_check(&info, request);
}

static enum err register_token(struct access *access, const struct access_order *request,
                               struct slice name, const uint8_t *hash)
{
    const struct access_client *client = access_by_name(access, name);
    uint32_t tokens_max = request->op == ACCESS_REGISTER_NEXT ? ACCESS_TOKENS_MAX : 1;
    struct access_order step = *request;
    enum err err;

    if (access_by_token(access, hash) != NULL || access_revoked_has(access, hash) ||
        (client != NULL && client->token_count >= tokens_max))
        return ERR_OK;
    step.op = ACCESS_SET;
    step.name = name;
    err = client != NULL ? check_existing(client, request) : access_apply(access, &step);
    step.op = ACCESS_ADD_TOKEN;
    step.token = (struct slice){(const char *)hash, ACCESS_HASH_SIZE};
    return err == ERR_OK ? access_apply(access, &step) : err;
}

enum err access_register_apply(struct access *access, const struct access_order *request)
{
    struct reader batch = reader_on(request->batch.data, request->batch.size);
    enum err err = ERR_OK;

    while (err == ERR_OK && reader_left(&batch) > 0) {
        struct slice name = reader_slice(&batch, ACCESS_NAME_MAX);

        err = register_token(access, request, name, reader_take(&batch, ACCESS_HASH_SIZE));
    }
    return err;
}

static enum access_register_result result_of(const struct access *access, struct slice name,
                                             const uint8_t *hash)
{
    const struct access_client *holder = access_by_token(access, hash);

    if (holder == NULL)
        return access_revoked_has(access, hash) ? ACCESS_REGISTER_REVOKED
                                                : ACCESS_REGISTER_REPLACED;
    if (!slice_is(name, holder->name))
        return ACCESS_REGISTER_TAKEN;
    return access_has_expired(&holder->dates[access_token_at(holder, hash)], access_now_s(access))
               ? ACCESS_REGISTER_EXPIRED
               : ACCESS_REGISTER_VALID;
}

void access_register_put_results(const struct access *access, const struct access_order *request,
                                 struct bytes *out)
{
    struct reader batch = reader_on(request->batch.data, request->batch.size);

    while (reader_left(&batch) > 0) {
        struct slice name = reader_slice(&batch, ACCESS_NAME_MAX);

        bytes_put_u8(out, (uint8_t)result_of(access, name, reader_take(&batch, ACCESS_HASH_SIZE)));
    }
}
