#include "client/common/protocol/registry_claim.h"

#include <inttypes.h>

#include "storage/base/check.h"

/* What the registry knows that is relevant to one claim. All pointers are borrowed from it. */
struct history {
    const struct registry_source *chain; /* The claim repeats or continues this source. */
    /* The source of the same uplink and installation with the highest counter. */
    const struct registry_source *latest;
    bool is_continuous; /* The center has lost nothing since the claim's token. */
    bool knows_tag, is_shared;
    bool has_predecessor; /* Rows with the tag have come from a history that the site lacks. */
    /* Whether any uplink of the claim's installation with this tag has been superseded, and whether
     * any is active. */
    bool was_superseded, is_active;
};

static bool same_uplink(const struct registry_source *a, const struct registry_source *b)
{
    return a->installation == b->installation && slice_equal(a->name, b->name) &&
           slice_equal(a->database, b->database) && slice_equal(a->into, b->into) &&
           slice_equal(a->tag, b->tag);
}

static bool same_tag(const struct registry_source *a, const struct registry_source *b)
{
    return a->tag.size > 0 && slice_equal(a->tag, b->tag) && slice_equal(a->storage, b->storage);
}

/* A source in a cycle keeps its tag: it sends as soon as the cycle is broken. */
static bool has_tag(const struct registry_source *source)
{
    return source->state == REGISTRY_ACTIVE || source->state == REGISTRY_CYCLE;
}

/* Whether the center still has everything that it had when it issued the claim's token. A changed
 * incarnation means that the database was dropped, unless the storage name changed too: rows follow
 * a change of the center's default retention policy, which is no loss. */
static bool continues_token(const struct registry_source *known,
                            const struct registry_source *claim)
{
    return known->token == claim->token && claim->counter - 1 <= known->counter &&
           (known->incarnation == claim->incarnation ||
            !slice_equal(known->storage, claim->storage));
}

static struct history find_history(const struct registry *registry,
                                   const struct registry_source *claim)
{
    struct history history = {0};

    for (uint32_t i = 0; i < registry->count; i++) {
        const struct registry_source *known = &registry->entries[i].source;
        bool is_own = known->installation == claim->installation;

        history.is_continuous |= slice_equal(known->tag, claim->tag) &&
                                 slice_equal(known->into, claim->into) &&
                                 continues_token(known, claim);
        if (same_uplink(known, claim)) {
            if (known->nonce == claim->nonce ||
                (known->nonce == claim->previous && history.chain == NULL))
                history.chain = known;
            if (history.latest == NULL || known->counter > history.latest->counter ||
                (known->counter == history.latest->counter && has_tag(known)))
                history.latest = known;
        }
        if (!same_tag(known, claim))
            continue;
        history.knows_tag = true;
        history.is_shared |= known->is_shared;
        history.has_predecessor |= !is_own || (slice_equal(known->database, claim->database) &&
                                               known->origin != claim->origin);
        history.was_superseded |= is_own && !has_tag(known);
        history.is_active |= is_own && has_tag(known);
    }
    return history;
}

/* Take the tag from all other installations, and from other copies of this one. */
static void supersede_rivals(struct registry *registry, const struct registry_source *winner)
{
    for (uint32_t i = 0; i < registry->count; i++) {
        struct registry_source *rival = &registry->entries[i].source;

        if (!same_tag(rival, winner))
            continue;
        rival->is_shared = false;
        if (rival->id != winner->id && has_tag(rival) &&
            (rival->installation != winner->installation || same_uplink(rival, winner)))
            rival->state = REGISTRY_SUPERSEDED;
    }
}

/* ---- Claims -------------------------------------------------------------------------------- */

static uint64_t new_token(const struct registry_source *source)
{
    uint64_t words[] = {source->nonce, source->incarnation, source->installation};

    return key_hash(words, sizeof words) | 1;
}

/* Fill in the center's decisions for a claim of a source that is already known. */
static void continue_source(const struct registry_source *known, struct registry_source *source)
{
    bool is_repeated = known->nonce == source->nonce && known->incarnation == source->incarnation;

    source->token =
        is_repeated || continues_token(known, source) ? known->token : new_token(source);
    source->parent = is_repeated ? known->parent : 0;
    source->id = known->id;
    source->takeover = known->takeover;
    source->is_first = known->is_first;
    source->is_shared = known->is_shared;
    source->state = has_tag(known)                   ? REGISTRY_ACTIVE
                    : known->state == REGISTRY_CLONE ? REGISTRY_CLONE
                                                     : REGISTRY_REFUSED;
    if (source->field.size == 0) {
        source->table = known->table;
        source->field = known->field;
    }
}

/* Fill in the center's decisions for a claim that continues no chain. */
static void begin_source(const struct registry *registry, const struct history *history,
                         struct registry_source *source)
{
    bool is_exclusive = source->tag.size > 0 && !history->is_shared;

    /* A new source always gets a new token. Its counter may be far behind its parent's, so with the
     * same token it would not notice if the center were rolled back to a time before this
     * source. */
    source->parent = history->is_continuous ? source->token : 0;
    source->token = new_token(source);
    /* Clients choose their nonces, and must not be able to replace another client's source by
     * choosing one that gives the same ID. */
    source->id = key_hash(&source->nonce, sizeof source->nonce);
    while (source->id == 0 || registry_find_source(registry, source->id) != NULL)
        source->id++;
    source->takeover = history->has_predecessor ? source->nonce : 0;
    source->is_first = !history->knows_tag;
    source->is_shared = history->is_shared;
    source->state = REGISTRY_ACTIVE;
    if (is_exclusive && history->latest != NULL)
        source->state = REGISTRY_CLONE;
    else if (is_exclusive && history->was_superseded && !history->is_active)
        source->state = REGISTRY_REFUSED;
}

enum err registry_claim_decide(struct registry *registry, const struct registry_request *request,
                               bool is_cycle, struct registry_source *ret_source)
{
    struct registry_source source = request->source;
    struct history history = find_history(registry, &source);
    const struct registry_source *known = history.chain, *stored;
    enum err err;

    if (known == NULL && history.latest != NULL && source.counter - 1 > history.latest->counter)
        known = history.latest;
    if (known != NULL)
        continue_source(known, &source);
    else
        begin_source(registry, &history, &source);
    if (known == NULL && history.latest != NULL && !request->insists) {
        *ret_source = source;
        ret_source->state = REGISTRY_CLONE;
        return ERR_OK;
    }
    if (source.state == REGISTRY_ACTIVE && is_cycle)
        source.state = REGISTRY_CYCLE;
    if (source.state != REGISTRY_ACTIVE)
        source.hops.size = 0;
    err = registry_store_source(registry, &source);
    if (err != ERR_OK)
        return err;
    stored = registry_find_source(registry, source.id);
    DCHECK(stored != NULL); /* A source never evicts itself. */
    if (has_tag(stored) && !stored->is_shared)
        supersede_rivals(registry, stored);
    *ret_source = *stored;
    return ERR_OK;
}

void registry_claim_settle(struct registry *registry, const struct registry_source *source)
{
    if (source->state != REGISTRY_ACTIVE || source->takeover != source->nonce)
        return;
    for (uint32_t i = 0; i < registry->count; i++) {
        struct registry_source *rival = &registry->entries[i].source;

        if (same_tag(rival, source) && !has_tag(rival))
            rival->state = REGISTRY_SUPERSEDED;
    }
}

/* ---- What an admin decides ----------------------------------------------------------------- */

static void activate(struct registry_source *source, uint64_t index)
{
    if (has_tag(source))
        return;
    source->state = REGISTRY_ACTIVE;
    source->takeover = (source->id + index) | 1;
}

enum err registry_claim_resolve(struct registry *registry, const struct registry_request *request,
                                uint64_t index)
{
    struct registry_source *source = registry_find_source(registry, request->id);

    if (source == NULL)
        return err_set(ERR_NOT_FOUND,
                       "no source has the ID %016" PRIx64 "; millrace uplink status lists them",
                       request->id);
    if (request->op == REGISTRY_DISMISS) {
        if (source->state == REGISTRY_REFUSED || source->state == REGISTRY_CLONE)
            source->state = REGISTRY_SUPERSEDED;
        else
            registry_remove_source(registry, request->id);
        return ERR_OK;
    }
    if (source->state == REGISTRY_CYCLE)
        return err_set(ERR_INVALID, "that uplink would close a cycle: remove it, or another uplink "
                                    "of the cycle");
    activate(source, index);
    if (request->op == REGISTRY_ACCEPT)
        supersede_rivals(registry, source);
    for (uint32_t i = 0; i < registry->count && request->op == REGISTRY_SHARE; i++) {
        struct registry_source *other = &registry->entries[i].source;

        if (same_tag(other, source)) {
            activate(other, index);
            other->is_shared = true;
        }
    }
    return ERR_OK;
}
