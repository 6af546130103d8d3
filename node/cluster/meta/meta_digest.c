#include "node/cluster/meta/meta_digest.h"

#include "client/common/protocol/restore_record.h"
#include "node/cluster/meta/meta_internal.h"

/* Digests are at least STRIDE_MIN entries apart, and cost each entry at most ITEMS_PER_ENTRY. An
 * item is a field, a database, an uplink, or BYTES_PER_ITEM of documents. */
enum { STRIDE_MIN = 16, ITEMS_PER_ENTRY = 64, BYTES_PER_ITEM = 256 };

/* ---- Hashing --------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t hash, uint64_t number)
{
    const uint64_t pair[] = {hash, number};

    return key_hash(pair, sizeof pair);
}

static uint64_t mix_text(uint64_t hash, struct slice text)
{
    return mix(hash, key_hash(text.data, text.size));
}

static void add_client(void *sum, const void *item)
{
    const struct access_client *client = item;
    uint64_t hash = mix_text(client->roles, slice_from_text(client->name));

    hash = mix_text(mix_text(hash, client->databases), slice_from_text(client->tag));
    hash = mix(hash, key_hash(client->limits, sizeof client->limits));
    for (uint32_t at = 0; at < client->token_count; at++) {
        const struct access_dates *dates = &client->dates[at];
        const uint32_t words[] = {dates->created_s, dates->expires_s, dates->used_s,
                                  dates->has_ended};

        hash = mix(hash, key_hash(client->tokens[at], ACCESS_HASH_SIZE));
        hash = mix(hash, key_hash(words, sizeof words));
    }
    *(uint64_t *)sum += hash;
}

static uint64_t hash_clients(struct meta_digests *digests, const struct access *clients)
{
    uint64_t added = 0, removed = 0;

    access_each_changed(clients, &digests->clients, add_client, &added);
    access_each_changed(&digests->clients, clients, add_client, &removed);
    access_fini(&digests->clients);
    digests->clients = access_share(clients);
    digests->clients_hash += added - removed;
    return digests->clients_hash;
}

static uint64_t hash_fields(const struct field_types *fields)
{
    uint64_t sum = 0;

    for (uint32_t at = 0; at < fields->totals.tables; at++) {
        uint64_t table = mix_text(0, field_types_key(fields->tables[at]));
        struct field_entry field;

        for (uint32_t cursor = 0; field_types_next(fields->tables[at], &cursor, &field);)
            sum += mix_text(table + field.type, field.name);
    }
    return sum;
}

static uint64_t hash_documents(const struct documents *documents)
{
    uint64_t hash = documents->version;

    for (uint32_t at = 0; at < documents->count; at++) {
        const struct document *document = &documents->items[at];

        hash = mix(mix_text(hash, slice_from_text(document->name)), document->version);
        if (strcmp(document->name, RESTORE_RECORD_DOCUMENT) != 0)
            hash = mix_text(hash, document_body(document));
    }
    return hash;
}

/* All other parts are hashed as they are saved, so a new one is covered too. */
static void encode_rest(struct meta_state state, struct bytes *out)
{
    state.access = (struct access){0};
    state.map.fields = (struct field_types){0};
    state.documents = (struct documents){0};
    meta_encode(&state, out);
}

/* Without memory, there is no digest for this index. */
static void take(struct meta *meta)
{
    const struct meta_state *state = &meta->state;
    struct meta_digests *digests = &meta->digests;
    struct bytes rest = {0};
    uint64_t hash = mix(hash_clients(digests, &state->access), hash_fields(&state->map.fields));

    encode_rest(*state, &rest);
    hash = mix_text(mix(hash, hash_documents(&state->documents)), bytes_text(&rest));
    if (!rest.failed) {
        digests->newest = (digests->newest + 1) % META_DIGEST_KEPT;
        digests->ring[digests->newest] =
            (struct meta_digest){META_DIGEST_FORM, state->applied, hash & INT64_MAX};
    }
    bytes_fini(&rest);
}

/* ---- When to take one ------------------------------------------------------------------------ */

void meta_digest_reset(struct meta *meta)
{
    memset(meta->digests.ring, 0, sizeof meta->digests.ring);
    take(meta);
}

/* Replicas that disagree may have different strides. They still meet at the larger one. */
void meta_digest_applied(struct meta *meta)
{
    const struct meta_state *state = &meta->state;
    uint64_t largest_stride = state->applied & -state->applied;

    if (largest_stride >= STRIDE_MIN &&
        largest_stride * ITEMS_PER_ENTRY >= state->map.fields.totals.fields +
                                                state->map.database_count + state->registry.count +
                                                documents_size(&state->documents) / BYTES_PER_ITEM)
        take(meta);
}

struct meta_digest meta_digest_poll(struct meta *meta)
{
    struct meta_digests *digests = &meta->digests;
    uint64_t applied = meta->state.applied;

    if (!replica_runs(meta->replica))
        return (struct meta_digest){0};
    if (applied == digests->polled_index && applied != digests->ring[digests->newest].index)
        take(meta);
    digests->polled_index = applied;
    return digests->ring[digests->newest];
}

enum meta_digest_verdict meta_digest_compare(const struct meta *meta, struct meta_digest other)
{
    for (uint32_t at = 0; at < META_DIGEST_KEPT && other.form == META_DIGEST_FORM; at++) {
        const struct meta_digest *own = &meta->digests.ring[at];

        if (own->form == other.form && own->index == other.index)
            return own->hash == other.hash ? META_DIGEST_SAME : META_DIGEST_DIFFERENT;
    }
    return META_DIGEST_UNKNOWN;
}
