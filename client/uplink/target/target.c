#include "client/uplink/target/target.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/backoff.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/secret_text.h"

#define TIMEOUT_NS       UINT64_C(30000000000)
#define BACKOFF_FIRST_NS UINT64_C(500000000)
#define BACKOFF_MAX_NS   UINT64_C(60000000000)

enum { TEXTS = 15 };

/* ---- Creating and freeing ------------------------------------------------------------------- */

static const char **text_at(struct target_options *options, size_t at)
{
    const char **texts[TEXTS] = {&options->name,       &options->database, &options->to,
                                 &options->into,       &options->tag,      &options->tls_ca,
                                 &options->tls_cert,   &options->tls_key,  &options->user,
                                 &options->token_file, &options->center,   &options->center_ca,
                                 &options->token,      &options->proxy,    &options->proxy_file};

    return texts[at];
}

enum err target_init(struct target *target, const struct target_ops *ops,
                     const struct target_options *options)
{
    struct target_options *own = &target->options;
    bool failed = false;

    *target = (struct target){.ops = ops, .options = *options};
    if (own->timeout_ns == 0)
        own->timeout_ns = TIMEOUT_NS;
    if (own->into == NULL || *own->into == '\0')
        own->into = own->database;
    for (size_t i = 0; i < TEXTS; i++) {
        const char **text = text_at(own, i);
        bool given = *text != NULL && **text != '\0';

        *text = given ? strdup(*text) : NULL;
        failed |= given && *text == NULL;
    }
    if (failed)
        return err_set(ERR_NO_MEMORY, "the options of an uplink");
    if (own->name == NULL || own->database == NULL || own->to == NULL)
        return err_set(ERR_INVALID, "an uplink requires a name, a database and an address");
    if ((own->tls_cert == NULL) != (own->tls_key == NULL))
        return err_set(ERR_INVALID, "tls_cert and tls_key must be given together");
    return own->tag ? target_name_parse(slice_from_text(own->tag), &target->state.tag) : ERR_OK;
}

void target_free(struct target *target)
{
    struct target_options options;

    if (target == NULL)
        return;
    options = target->options;
    target->ops->free(target);
    for (size_t i = 0; i < TEXTS; i++) {
        char *text = (char *)(uintptr_t)*text_at(&options, i);

        if (text != NULL) /* Some are secrets. */
            explicit_bzero(text, strlen(text));
        free(text);
    }
}

static enum err copy_token(const char *token, char ret_token[TARGET_TOKEN_SIZE])
{
    if (token == NULL || strlen(token) >= TARGET_TOKEN_SIZE)
        return err_set(ERR_INVALID, "its secret is missing, or is no token; get a new invitation "
                                    "with millrace uplink invite --replace at the center");
    memcpy(ret_token, token, strlen(token) + 1);
    return ERR_OK;
}

enum err target_read_token(const struct target_options *options, char ret_token[TARGET_TOKEN_SIZE])
{
    enum err err;

    ret_token[0] = '\0';
    if (options->center != NULL)
        return copy_token(options->token, ret_token);
    if (options->token_file == NULL)
        return ERR_OK;
    err = secret_text_read(options->token_file, SECRET_TEXT_TRIMMED | SECRET_TEXT_MAY_WAIT,
                           TARGET_TOKEN_SIZE - 1, ret_token);
    return err == ERR_OK ? ERR_OK : err_set(err, "token_file %s", err_detail());
}

enum err target_read_proxy(const struct target_options *options, char ret_url[PROXY_URL_MAX],
                           struct proxy *ret_proxy)
{
    enum err err = ERR_OK;

    (void)snprintf(ret_url, PROXY_URL_MAX, "%s", options->proxy != NULL ? options->proxy : "");
    if (options->proxy_file != NULL)
        err = secret_text_read(options->proxy_file, SECRET_TEXT_TRIMMED | SECRET_TEXT_MAY_WAIT,
                               PROXY_URL_MAX - 1, ret_url);
    if (err != ERR_OK)
        return err_set(err, "proxy_file %s", err_detail());
    if (options->proxy != NULL || options->proxy_file != NULL)
        err = proxy_parse(slice_from_text(ret_url), ret_proxy);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "the URL of " PROXY_TEXT);
}

/* ---- Errors -------------------------------------------------------------------------------- */

/* Back off exponentially. Many sites lose the center at the same moment, so up to half of the delay
 * is taken off at random to keep them from returning together. */
static uint64_t backoff_ns(uint32_t failures)
{
    uint64_t seed[] = {clk_now_ns(), (uint64_t)clk_wall_ns()};
    uint64_t delay_ns = backoff_after(failures, BACKOFF_FIRST_NS, BACKOFF_MAX_NS);

    return delay_ns - key_hash(seed, sizeof seed) % (delay_ns / 2);
}

/* Finish a call, at whose start `settled` pages were settled. Progress resets the backoff, and an
 * error ends the claim. */
static enum err conclude(struct target *target, uint64_t settled, enum err err)
{
    struct target_state *state = &target->state;
    struct err_note note;

    CHECK(state->settled >= settled);
    CHECK(state->settled <= state->written);
    /* A claim that has nothing to send settles no page, so it counts as working once it has
     * lasted. */
    if (state->settled > settled ||
        (state->claimed && clk_now_ns() - target->claimed_ns > BACKOFF_MAX_NS))
        target->failures = 0;
    if (err == ERR_OK)
        return ERR_OK;
    err_save(&note, err);
    target_release(target);
    if (err != ERR_CANCELED) {
        uint64_t retry_ns = clk_now_ns() + backoff_ns(++target->failures);

        /* The implementation has set a later time if the server requested one. */
        state->retry_ns = state->retry_ns > retry_ns ? state->retry_ns : retry_ns;
    }
    return err_restore(&note);
}

void target_note_progress(const struct target *target)
{
    if (target->options.on_progress != NULL)
        target->options.on_progress(target->options.ctx);
}

void target_refuse(struct target *target, const struct target_refusal *refusal)
{
    target->state.values_refused[refusal->reason] += refusal->values;
    if (target->options.on_refusal != NULL)
        target->options.on_refusal(target->options.ctx, refusal);
}

/* ---- Calls --------------------------------------------------------------------------------- */

enum err target_connect(struct target *target)
{
    return conclude(target, target->state.settled, target->ops->connect(target));
}

enum err target_claim(struct target *target)
{
    struct target_state *state = &target->state;
    enum err err;

    if (state->claimed)
        target_release(target);
    state->settled = state->written;
    err = conclude(target, state->settled, target->ops->claim(target));
    state->claimed = err == ERR_OK;
    target->claimed_ns = clk_now_ns();
    return err;
}

void target_release(struct target *target)
{
    target->state.claimed = false;
    target->ops->release(target);
}

uint64_t target_capacity(struct target *target)
{
    return target->state.claimed ? target->ops->capacity(target) : 0;
}

enum err target_write(struct target *target, const struct target_page *page)
{
    uint64_t settled = target->state.settled;

    CHECK(target->state.claimed);
    target->state.written++;
    return conclude(target, settled, target->ops->write(target, page));
}

enum err target_wait(struct target *target, uint64_t until_ns)
{
    uint64_t settled = target->state.settled;

    return conclude(target, settled, target->ops->wait(target, settled + 1, until_ns));
}

enum err target_drain(struct target *target)
{
    uint64_t settled = target->state.settled;

    CHECK(target->state.claimed);
    return conclude(target, settled, target->ops->wait(target, target->state.written, UINT64_MAX));
}

enum err target_delete(struct target *target, const struct tombstone *tombstone)
{
    enum err err;

    CHECK(target->state.is_site);
    err = target_drain(target);
    if (err != ERR_OK)
        return err;
    CHECK(target->state.settled == target->state.written);
    err = target->ops->erase(target, tombstone);
    return err == ERR_TOO_LARGE ? err : conclude(target, target->state.settled, err);
}

enum err target_remove(struct target *target, const struct removal *removal, uint64_t *ret_kept)
{
    enum err err;

    CHECK(target->state.is_site);
    err = target_drain(target);
    if (err != ERR_OK) /* The claim has ended, so do not return an error that says it is kept. */
        return err == ERR_TOO_LARGE ? ERR_INVALID : err;
    CHECK(target->state.settled == target->state.written);
    err = target->ops->remove(target, removal, ret_kept);
    return err == ERR_TOO_LARGE ? err : conclude(target, target->state.settled, err);
}

enum err target_query(struct target *target, const struct query *query,
                      struct millrace_result *result)
{
    uint64_t settled = target->state.settled;

    CHECK(target->state.is_site);
    return conclude(target, settled, target->ops->query(target, query, result));
}

enum err target_queries(struct target *target, const struct query *queries, uint32_t count,
                        struct millrace_result *results)
{
    uint64_t settled = target->state.settled;

    return conclude(target, settled, target->ops->queries(target, queries, count, results));
}

enum err target_register(struct target *target, const struct registry_request *request,
                         struct bytes *response, struct registry_source *ret_source)
{
    uint64_t settled = target->state.settled;

    return conclude(target, settled, target->ops->registry(target, request, response, ret_source));
}

enum err target_receipt(struct target *target, uint64_t key, const struct target_receipt *receipt,
                        struct target_receipts *ret_found)
{
    enum err err = receipt != NULL ? target_drain(target) : ERR_OK;

    *ret_found = (struct target_receipts){0};
    if (err != ERR_OK || target->ops->receipt == NULL)
        return err;
    CHECK(target->state.claimed);
    return conclude(target, target->state.settled,
                    target->ops->receipt(target, key, receipt, ret_found));
}

enum err target_fail(struct target *target, enum err err)
{
    return conclude(target, target->state.settled, err);
}

void target_interrupt(struct target *target)
{
    target->ops->interrupt(target);
}
