#include "client/uplink/send/uplink_identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/common/protocol/registry_hops.h"
#include "client/uplink/send/uplink_fill.h"
#include "client/uplink/uplink_spans.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/fault.h"
#include "storage/text/quote.h"

#define READ_EVERY_NS     (5 * (uint64_t)NS_PER_S)
#define DATABASE_RETRY_NS ((uint64_t)NS_PER_S)
#define ADVANCE_IDLE_NS   (3600 * (uint64_t)NS_PER_S)

/* The chain advances only every so many rounds, because that costs one log entry at the center and
 * two at the site. */
enum { ADVANCE_ROUNDS = 12 };

void uplink_identity_init(struct uplink_identity *identity, const struct uplink_config *config,
                          struct uplink_source *source, struct target *target, uint64_t seed)
{
    *identity = (struct uplink_identity){
        .config = config, .source = source, .target = target, .record.guard.end_ns = INT64_MIN};
    rand_init(&identity->random, seed);
}

void uplink_identity_fini(struct uplink_identity *identity)
{
    bytes_fini(&identity->response);
    bytes_fini(&identity->hops);
}

static struct uplink_clock clock_of(const struct uplink_identity *identity)
{
    return identity->source->ops->clock(identity->source);
}

/* ---- The record ---------------------------------------------------------------------------- */

/* Adopt the site's response, and take ownership of `response` once it is decoded. If the site has
 * no record, the one in memory is kept. */
static enum err take_view(struct uplink_identity *identity, struct bytes *response)
{
    struct registry_view view;
    enum err err = registry_wire_get_view(bytes_text(response), &view);

    if (err == ERR_OK && view.version != 0)
        err = uplink_record_read(view.state, &identity->record);
    if (err != ERR_OK)
        return err;
    bytes_fini(&identity->response);
    identity->response = *response;
    identity->view = view;
    *response = (struct bytes){0};
    registry_hops_extend(&view, identity->config->tables, identity->config->table_count,
                         &identity->hops);
    return identity->hops.failed ? err_set(ERR_NO_MEMORY, "no memory for a claim") : ERR_OK;
}

/* Read the record, or replace it if `record` is not NULL. ERR_SEQUENCE means that somebody else has
 * changed it, and that their version was read instead. */
static enum err call_site(struct uplink_identity *identity, const struct uplink_record *record)
{
    const struct uplink_config *config = identity->config;
    struct uplink_source *source = identity->source;
    struct registry_request request = {.op = record != NULL ? REGISTRY_SET : REGISTRY_GET,
                                       .database = slice_from_text(source->storage),
                                       .name = slice_from_text(config->target.name),
                                       .version = identity->view.version};
    struct bytes tables = {0}, state = {0}, response = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0;
         i < config->table_count && tables.size < REGISTRY_TABLES_SIZE_MAX - 2 * NAME_SIZE_MAX; i++)
        bytes_put_string(&tables, config->tables[i], strnlen(config->tables[i], NAME_SIZE_MAX));
    if (record != NULL)
        uplink_record_write(record, &state);
    request.tables = bytes_text(&tables);
    request.state = bytes_text(&state);
    if (tables.failed || state.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for the uplink's record");
    else
        err = source->ops->registry(source, &request, &response);
    if (err == ERR_OK)
        err = take_view(identity, &response);
    /* A retried request conflicts with its own change, which is not an error. */
    if (err == ERR_OK && identity->view.conflict &&
        !slice_equal(identity->view.state, request.state))
        err = err_set(ERR_SEQUENCE, "another gateway or a command has changed it");
    identity->read_ns = clock_of(identity).now_ns;
    bytes_fini(&tables);
    bytes_fini(&state);
    bytes_fini(&response);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "the uplink's record at this site");
}

/* ---- This site's history ------------------------------------------------------------------- */

static uint64_t history_of(const struct uplink_identity *identity)
{
    uint64_t words[] = {identity->view.installation, identity->view.incarnation};

    return key_hash(words, sizeof words) | 1;
}

/* Infer from the marks whether a guard is due, for an uplink without a record. The result is
 * UPLINK_GUARD_IF_ROWS if nothing was ever sent, and UPLINK_GUARD_DUE if the site was restored
 * since. */
static enum err read_position(struct uplink_identity *identity, enum uplink_guard_due *ret_due)
{
    struct uplink_source *source = identity->source;
    struct mark_request request = {.op = MARK_GET,
                                   .mark.key = {slice_from_text(source->storage), MARK_UPLINK,
                                                slice_from_text(identity->config->target.name)}};
    struct mark_reply reply = {0};
    struct err_note failure = {.code = ERR_OK};
    struct uplink_spans spans = {0};

    for (; request.shard < source->shards && spans.target == 0; request.shard++) {
        enum err err = source->ops->mark(source, &request, &reply);

        if (err == ERR_OK)
            err = uplink_spans_read(&spans, &reply.mark);
        if (err != ERR_OK)
            err_save(&failure, err_wrap(err, "shard %u of this site", request.shard));
    }
    mark_call_fini(&reply);
    if (spans.target == 0 && failure.code != ERR_OK)
        return err_restore(&failure);
    *ret_due = spans.target == 0                                        ? UPLINK_GUARD_IF_ROWS
               : spans.history != 0 && spans.history != source->history ? UPLINK_GUARD_DUE
                                                                        : UPLINK_GUARD_NOT_DUE;
    return ERR_OK;
}

/* Make a guard due if the site or its database is no longer the one that the record was written
 * for. */
static enum err review_history(struct uplink_identity *identity)
{
    struct uplink_record record = identity->record;
    enum err err = ERR_OK;

    if (record.history == history_of(identity))
        return ERR_OK;
    if (record.history == 0)
        err = read_position(identity, &record.guard_due);
    else
        record.guard_due = UPLINK_GUARD_DUE;
    record.history = history_of(identity);
    return err == ERR_OK ? call_site(identity, &record) : err;
}

/* Refuse to continue if the center now binds another tag or none, because the site's rows would be
 * mixed with those of others. The change is accepted if the operator evidently wants it, by setting
 * the tag in the configuration or by forgetting the position. */
static enum err review_tag(struct uplink_identity *identity)
{
    const struct target_tag *tag = &identity->target->state.tag;
    struct uplink_record record = identity->record;
    enum uplink_guard_due due = UPLINK_GUARD_IF_ROWS;
    enum err err = ERR_OK;

    (void)snprintf(record.tag, sizeof record.tag, "%s%s%s", tag->name,
                   tag->name[0] != '\0' ? "=" : "", tag->value);
    if (strcmp(record.tag, identity->record.tag) == 0)
        return ERR_OK;
    if (identity->record.tag[0] != '\0' && identity->config->target.tag == NULL)
        err = read_position(identity, &due);
    if (err == ERR_OK && due != UPLINK_GUARD_IF_ROWS)
        return err_set(ERR_INVALID,
                       "its rows have the tag %s, and would now get %s: bind its client at the "
                       "center with millrace role set --tag, or set `tag`",
                       quote(slice_from_text(identity->record.tag)).text,
                       record.tag[0] != '\0' ? quote(slice_from_text(record.tag)).text : "none");
    return err == ERR_OK ? call_site(identity, &record) : err;
}

/* ---- The chain ----------------------------------------------------------------------------- */

static enum err refusal(const struct uplink_config *config, const struct registry_source *source)
{
    const char *rival = source->state == REGISTRY_CLONE ? "a clone or a later state of this site"
                                                        : "another installation";

    if (source->state == REGISTRY_CYCLE)
        return err_set(ERR_INVALID,
                       "it closes a cycle of uplinks, in which rows would circulate: remove one of "
                       "them, and then its source with millrace uplink dismiss at its center");
    if (config->invitation != 0)
        return err_set(ERR_DENIED,
                       "%s sends with the tag %s: to choose this one, run millrace uplink invite "
                       "--replace at the center, and join again",
                       rival, quote(source->tag).text);
    return err_set(ERR_DENIED,
                   "%s sends with the tag %s: give each site its own tag, or choose this one at "
                   "the center with millrace uplink accept %016" PRIx64,
                   rival, quote(source->tag).text, source->id);
}

/* Send the current claim to the center. *ret_source borrows from `response`. */
static enum err present(struct uplink_identity *identity, bool insists, struct bytes *response,
                        struct registry_source *ret_source)
{
    const struct target_options *options = &identity->config->target;
    const struct uplink_record *record = &identity->record;
    const char *into = identity->target->options.into, *host = identity->source->host;
    struct registry_request request = {
        .op = REGISTRY_CLAIM,
        .source = {.into = slice_from_text(into),
                   .tag = slice_from_text(record->tag),
                   .name = slice_from_text(options->name),
                   .database = slice_from_text(identity->source->storage),
                   .host = slice_from_text(host),
                   .table = slice_from_text(identity->table),
                   .field = slice_from_text(identity->field),
                   .hops = bytes_text(&identity->hops),
                   .installation = identity->view.installation ^ identity->config->invitation,
                   .origin = identity->view.incarnation,
                   .counter = record->counter,
                   .nonce = record->nonce,
                   .previous = record->previous,
                   .token = record->token},
        .insists = insists};

    return target_register(identity->target, &request, response, ret_source);
}

/* Present the claim, and insist if the center takes it for a clone's. To the center, a gateway that
 * has lost its lease looks just like a clone. The site really is one only if its record still holds
 * the claim that was refused. */
static enum err present_twice(struct uplink_identity *identity, struct bytes *response,
                              struct registry_source *ret_source)
{
    uint64_t nonce = identity->record.nonce;
    enum err err = present(identity, false, response, ret_source);

    if (err != ERR_OK || ret_source->state != REGISTRY_CLONE)
        return err;
    err = call_site(identity, NULL);
    if (err == ERR_OK && identity->record.nonce != nonce)
        return err_set(ERR_SEQUENCE, "another sender has claimed this uplink");
    return err == ERR_OK ? present(identity, true, response, ret_source) : err;
}

/* The first token of a center means that it was either upgraded or replaced. Only an empty center
 * is known to have been replaced. */
static enum err is_replaced(struct uplink_identity *identity, bool *ret_replaced)
{
    enum err err = uplink_fill_is_empty(identity->target, ret_replaced);

    return err == ERR_DENIED ? ERR_OK : err;
}

/* Record the center's response to an accepted claim. A token that does not continue the previous
 * one means that the center has lost rows. A new takeover means that it has rows of a predecessor
 * of this site. */
static enum err take_acceptance(struct uplink_identity *identity,
                                const struct registry_source *source)
{
    struct uplink_record record = identity->record;
    bool lacks_rows =
        record.token != 0 && record.token != source->token && record.token != source->parent;
    enum err err = ERR_OK;

    if (record.token == 0 && record.guard_due != UPLINK_GUARD_IF_ROWS)
        err = is_replaced(identity, &lacks_rows);
    record.refills += lacks_rows;
    record.token = source->token;
    record.accepted = true;
    if (source->takeover != 0 && source->takeover != record.takeover) {
        record.takeover = source->takeover;
        record.guard_due = UPLINK_GUARD_DUE;
    }
    if (record.guard_due == UPLINK_GUARD_IF_ROWS && !source->is_first)
        record.guard_due = UPLINK_GUARD_NOT_DUE; /* Another uplink of this site sent the rows. */
    record.renamed[0] = identity->table[0] = identity->field[0] = '\0';
    if (source->field.size > 0)
        (void)snprintf(record.renamed, sizeof record.renamed,
                       "a field of table %s has another type at the center, and is stored as %s",
                       quote(source->table).text, quote(source->field).text);
    return err == ERR_OK ? call_site(identity, &record) : err;
}

/* Present the next claim of the chain. The site commits it before the center sees it, and keeps
 * presenting it until it is accepted, so a lost response never breaks the chain. */
static enum err advance_once(struct uplink_identity *identity)
{
    struct uplink_record record = identity->record;
    struct registry_source source = {0};
    struct bytes response = {0};
    enum err err = ERR_OK;

    identity->advanced.time_ns = clock_of(identity).now_ns;
    if (identity->target->ops->registry == NULL)
        return ERR_OK;
    if (record.accepted || record.counter == 0) {
        record.counter++;
        record.previous = record.nonce;
        record.nonce = rand_next(&identity->random) | 1;
        record.accepted = false;
        err = call_site(identity, &record);
    }
    if (err == ERR_OK)
        err = present_twice(identity, &response, &source);
    if (err == ERR_OK) {
        identity->advanced.hops = key_hash(identity->hops.data, identity->hops.size);
        identity->center_ns = source.seen_ns;
        identity->center_database =
            key_hash(source.storage.data, source.storage.size) + source.incarnation;
        err = source.state != REGISTRY_ACTIVE ? refusal(identity->config, &source)
                                              : take_acceptance(identity, &source);
    }
    bytes_fini(&response);
    return err;
}

/* Advance the chain, twice if a claim was left open. Every disk image that was taken since contains
 * that claim, and the center accepts it from each of them. Only the next claim tells the copies
 * apart. */
static enum err advance(struct uplink_identity *identity)
{
    bool was_open = identity->record.counter != 0 && !identity->record.accepted;
    enum err err = advance_once(identity);

    return err == ERR_OK && was_open && identity->record.accepted ? advance_once(identity) : err;
}

/* ---- Claims -------------------------------------------------------------------------------- */

/* If a guard is due, set it to end after the center's newest row. A new uplink without a tag gets
 * no guard, because it cannot tell a predecessor's rows from those of other writers. If the newest
 * row cannot be found, everything up to the present is guarded. */
static enum err set_guard(struct uplink_identity *identity)
{
    struct uplink_record record = identity->record;
    bool is_certain = record.guard_due == UPLINK_GUARD_DUE;
    int64_t now_ns = clock_of(identity).site_ns, end_ns = INT64_MIN;
    enum err err = ERR_OK;

    if (record.guard_due == UPLINK_GUARD_NOT_DUE)
        return ERR_OK;
    if (identity->center_ns > now_ns)
        now_ns = identity->center_ns;
    if (identity->target->ops->queries != NULL && (is_certain || record.tag[0] != '\0'))
        err = uplink_fill_find_end(identity->target, identity->config, now_ns, &end_ns);
    if (err == ERR_UNAVAILABLE || err == ERR_CANCELED)
        return err;
    if (err != ERR_OK && (is_certain || err != ERR_DENIED))
        end_ns = now_ns;
    record.guard = (struct uplink_guard){.end_ns = end_ns};
    record.guard_due = UPLINK_GUARD_NOT_DUE;
    return call_site(identity, &record);
}

/* Record a loss that the claim has found in the center's shards, like one that its registry
 * reports. */
static enum err note_lost_pages(struct uplink_identity *identity)
{
    struct uplink_record record = identity->record;
    enum err err;

    if (!identity->target->state.has_lost_pages)
        return ERR_OK;
    record.refills++;
    err = call_site(identity, &record);
    identity->target->state.has_lost_pages = err != ERR_OK;
    return err;
}

/* End the claim after an error, unless it came from the target, which has then done so already. */
static enum err fail(struct uplink_identity *identity, uint32_t failures, enum err err)
{
    if (err == ERR_OK || err == ERR_CANCELED || identity->target->failures > failures)
        return err;
    return target_fail(identity->target, err);
}

/* Wait for the database to be created. A spare machine, or a gateway that points at the wrong site,
 * has nothing to send and must not take the tag from the real site. The center has not failed, so
 * there is no backoff. */
static enum err await_database(struct uplink_identity *identity)
{
    identity->target->state.retry_ns = clock_of(identity).now_ns + DATABASE_RETRY_NS;
    return err_set(ERR_NOT_FOUND,
                   "the database %s does not exist at this site: correct `database`, or create it "
                   "with millrace db create",
                   quote(slice_from_text(identity->source->storage)).text);
}

enum err uplink_identity_claim(struct uplink_identity *identity)
{
    struct target *target = identity->target;
    uint32_t failures = target->failures;
    enum err err = call_site(identity, NULL);

    if (target->state.claimed)
        target_release(target);
    if (err == ERR_OK && !identity->view.exists)
        return await_database(identity);
    if (err == ERR_OK)
        err = review_history(identity);
    if (err == ERR_OK && target->ops->registry != NULL)
        err = target_connect(target);
    if (err == ERR_OK && target->ops->registry != NULL)
        err = review_tag(identity);
    if (err == ERR_OK)
        err = advance(identity);
    if (err == ERR_OK)
        err = target_claim(target);
    if (err == ERR_OK)
        err = set_guard(identity);
    if (err == ERR_OK && !target->state.claimed) /* A failed query has ended it. */
        err = target_claim(target);
    if (err == ERR_OK)
        err = note_lost_pages(identity);
    identity->refills = identity->record.refills;
    identity->takeover = identity->record.takeover;
    identity->advanced.settled = target->state.settled;
    identity->may_compare = !identity->was_denied;
    identity->was_denied &= err != ERR_OK;
    return fail(identity, failures, err);
}

/* The chain advances at once if the center has to hear of new hops or a renamed field, and after a
 * delete. Otherwise it advances every ADVANCE_ROUNDS while rows flow, and hourly while none do. */
static bool is_advance_due(const struct uplink_identity *identity, uint64_t now_ns,
                           uint64_t deletes)
{
    uint64_t age_ns = now_ns - identity->advanced.time_ns;
    uint64_t every_ns = (uint64_t)identity->config->every_ns;

    if (identity->target->ops->registry == NULL)
        return false;
    if (identity->advanced.hops != key_hash(identity->hops.data, identity->hops.size) ||
        identity->advanced.deletes != deletes)
        return true;
    if (identity->field[0] != '\0' && identity->record.renamed[0] == '\0' &&
        identity->record.token != 0)
        return true;
    return age_ns >= ADVANCE_IDLE_NS ||
           (age_ns >= ADVANCE_ROUNDS * every_ns &&
            identity->advanced.settled != identity->target->state.settled);
}

enum err uplink_identity_check(struct uplink_identity *identity, bool has_news, uint64_t deletes)
{
    const struct uplink_record *record = &identity->record;
    struct target *target = identity->target;
    uint64_t now_ns = clock_of(identity).now_ns;
    uint32_t failures = target->failures;
    enum err err = ERR_OK;

    if (has_news || now_ns - identity->read_ns >= READ_EVERY_NS)
        err = call_site(identity, NULL);
    if (err == ERR_OK && !identity->view.exists)
        err = await_database(identity);
    if (err == ERR_OK)
        err = review_history(identity);
    if (err == ERR_OK && is_advance_due(identity, now_ns, deletes)) {
        identity->advanced.settled = target->state.settled;
        identity->advanced.deletes = deletes;
        err = advance(identity);
    }
    if (err == ERR_OK && !target->state.claimed)
        err = err_set(ERR_SEQUENCE, "the center has denied a query, so it connects again");
    if (err == ERR_OK && record->refills != identity->refills)
        err = err_set(ERR_SEQUENCE, "the center has lost rows, so it connects again");
    if (err == ERR_OK &&
        (record->guard_due != UPLINK_GUARD_NOT_DUE || record->takeover != identity->takeover))
        err = err_set(ERR_SEQUENCE, "the site has lost history, so it connects again");
    return fail(identity, failures, err);
}

/* ---- Pages and reports --------------------------------------------------------------------- */

enum err uplink_identity_write(struct uplink_identity *identity, const struct target_page *page,
                               bool fills)
{
    static const struct uplink_guard everything = {.end_ns = INT64_MAX, .is_quiet = true};
    const struct uplink_guard *guard = fills ? &everything : &identity->record.guard;
    uint32_t failures = identity->target->failures;
    uint64_t written = identity->target->state.written;
    enum err err;

    /* Otherwise uplink_identity_check() has ended the claim. */
    DCHECK(identity->record.guard_due == UPLINK_GUARD_NOT_DUE);
    DCHECK(identity->record.refills == identity->refills);
    DCHECK(identity->record.takeover == identity->takeover);
    if (guard->end_ns == INT64_MIN || FAULT("rule.history"))
        return target_write(identity->target, page);
    err = uplink_fill_write(identity->target, guard, identity->may_compare, page);
    identity->was_denied = err == ERR_DENIED && identity->target->state.written == written;
    return identity->target->state.claimed ? fail(identity, failures, err) : err;
}

void uplink_identity_renamed(struct uplink_identity *identity, struct slice table, struct slice as)
{
    if (table.size > NAME_SIZE_MAX || as.size > NAME_SIZE_MAX)
        return;
    (void)snprintf(identity->table, sizeof identity->table, "%.*s", (int)table.size, table.data);
    (void)snprintf(identity->field, sizeof identity->field, "%.*s", (int)as.size, as.data);
}

void uplink_identity_verified(struct uplink_identity *identity, uint64_t hours_different)
{
    enum err err = ERR_SEQUENCE;

    for (int i = 0; i < 2 && err == ERR_SEQUENCE; i++) {
        struct uplink_record record = identity->record;

        record.hours_different = hours_different;
        err = identity->record.hours_different != hours_different ? call_site(identity, &record)
                                                                  : ERR_OK;
    }
}

static void append(char text[MARK_TEXT_MAX + 1], const char *more)
{
    size_t size = strlen(text);

    if (more[0] != '\0')
        (void)snprintf(text + size, MARK_TEXT_MAX + 1 - size, "%s%s", size > 0 ? "; " : "", more);
}

void uplink_identity_describe(const struct uplink_identity *identity,
                              char ret_error[MARK_TEXT_MAX + 1], char ret_notice[MARK_TEXT_MAX + 1])
{
    const struct registry_view *view = &identity->view;
    char text[MARK_TEXT_MAX + 1] = "";

    ret_error[0] = ret_notice[0] = '\0';
    if (view->exists && view->missing_count > 0)
        (void)snprintf(
            view->missing_count == identity->config->table_count ? ret_error : ret_notice,
            MARK_TEXT_MAX + 1,
            "the database lacks %u of the uplink's %u tables, such as %s: correct "
            "`tables`, unless it has yet to be written",
            view->missing_count, identity->config->table_count, quote(view->missing).text);
    if (identity->record.hours_different > 0)
        (void)snprintf(text, sizeof text,
                       "%" PRIu64 " hour%s differed at the last verification, and %s not repaired: "
                       "see millrace uplink verify",
                       identity->record.hours_different,
                       identity->record.hours_different == 1 ? "" : "s",
                       identity->record.hours_different == 1 ? "was" : "were");
    append(ret_notice, text);
    append(ret_notice, identity->record.renamed);
}
