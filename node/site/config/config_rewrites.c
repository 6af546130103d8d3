#include "node/site/config/config_rewrites.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/text/whole_word.h"

enum { REWRITE_DOCUMENTS = 2, RULE_WORDS_MAX = 2 };

/* The name of the progress is a prefix of the other one. */
static void list_records(const struct documents *all, struct bytes *out)
{
    struct document items[REWRITE_DOCUMENTS];
    struct config_listing listing = {.documents = {.version = all->version, .items = items}};
    uint32_t count;
    const struct document *found = documents_with_prefix(all, CONFIG_REWRITE_PROGRESS, &count);

    for (uint32_t i = 0; i < count && i < REWRITE_DOCUMENTS; i++)
        items[listing.documents.count++] = found[i];
    config_wire_put_listing(&listing, out);
}

static bool has_words(struct slice text, struct slice words)
{
    struct reader reader = reader_on(words.data, words.size);
    bool has_all = true;

    for (int i = 0; i < RULE_WORDS_MAX && has_all && reader_left(&reader) > 0; i++)
        has_all = whole_word_is_in(text, reader_slice(&reader, NAME_SIZE_MAX));
    return has_all;
}

/* The client may not be allowed to read the rules, so it gets only their names. */
static enum err list_rules(const struct documents *all, struct slice words, struct bytes *out)
{
    static struct buf no_body;
    uint32_t count;
    const struct document *rules = documents_with_prefix(all, "rules/", &count);
    struct config_listing listing = {.documents.version = all->version};
    struct documents *some = &listing.documents;

    if ((some->items = calloc(count + 1, sizeof *some->items)) == NULL)
        return err_set(ERR_NO_MEMORY, "a list of rules");
    for (uint32_t i = 0; i < count; i++) {
        some->items[some->count] = rules[i];
        some->items[some->count].body = &no_body;
        some->count += has_words(document_body(&rules[i]), words);
    }
    config_wire_put_listing(&listing, out);
    free(some->items);
    return ERR_OK;
}

static bool is_stored(const struct document *saved, const struct document_edit *edit)
{
    return saved == NULL ? edit->drop
                         : !edit->drop && slice_equal(document_body(saved), edit->body);
}

/* A request whose edits are all stored is the retry of one whose response was lost. */
static struct config_outcome outcome_of(const struct documents *all,
                                        const struct config_request *config)
{
    bool is_retry = true, is_current = true;
    uint64_t version = 0;

    for (uint32_t i = 0; i < config->count; i++) {
        const struct document *saved = documents_find(all, config->edits[i].edit.name);

        is_retry &= is_stored(saved, &config->edits[i].edit);
        is_current &= config->edits[i].base == (saved != NULL ? saved->version : 0);
        if (saved != NULL && saved->version > version)
            version = saved->version;
    }
    if (is_retry)
        return (struct config_outcome){.result = CONFIG_UNCHANGED, .version = version};
    return (struct config_outcome){.result = is_current ? CONFIG_CHANGED : CONFIG_CONFLICT,
                                   .version = all->version + is_current};
}

enum err config_rewrites_serve(struct meta *meta, struct slice client,
                               const struct config_request *config, struct order_request *request)
{
    const struct documents *all = &meta_state(meta)->documents;
    struct document_edit edits[REWRITE_DOCUMENTS];
    struct config_outcome outcome;

    for (uint32_t i = 0; i < config->count; i++) {
        struct slice name = config->edits[i].edit.name;

        if (!slice_is(name, CONFIG_REWRITE_PROGRESS) && !slice_is(name, CONFIG_REWRITE_HISTORY))
            return err_set(ERR_INVALID, "a rewrite may change only its own records");
        CHECK(i < REWRITE_DOCUMENTS); /* The names differ. */
        edits[i] = config->edits[i].edit;
    }
    bytes_clear(&request->answer);
    if (config->count == 0 && config->report.size > 0) {
        enum err err = list_rules(all, config->report, &request->answer);

        return err == ERR_OK ? meta_service_confirm(meta, request) : err;
    }
    if (config->count == 0) {
        list_records(all, &request->answer);
        return meta_service_confirm(meta, request);
    }
    outcome = outcome_of(all, config);
    config_wire_put_outcome(&outcome, &request->answer);
    if (request->answer.failed)
        return err_set(ERR_NO_MEMORY, "the progress of a rewrite");
    if (outcome.result != CONFIG_CHANGED)
        return meta_service_confirm(meta, request);
    return meta_service_commit(
        meta, &(struct meta_change){.client = client, .edits = edits, .edit_count = config->count},
        request);
}
