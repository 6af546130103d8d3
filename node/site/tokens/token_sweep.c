#include "node/site/tokens/token_sweep.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

enum {
    STEP_CLIENTS = 1024, /* A step takes about a millisecond. */
    NEAR_S = TOKEN_CLOCK_NEAR_MS / 1000,
    DAY_S = 86400,
};

struct step {
    struct token_sweep *sweep;
    uint32_t now_s, jumped_s, recorded_s, period_s;
    bool is_leader;
};

/* ---- Notes --------------------------------------------------------------------------------- */

static bool records_use(const struct step *step, const struct access_dates *dates, uint32_t used_s)
{
    const struct token_sweep *sweep = step->sweep;
    int64_t newer_s = (int64_t)used_s - dates->used_s;

    if (newer_s < step->period_s || used_s > (int64_t)step->now_s + NEAR_S)
        return false;
    return sweep->is_routine ||
           (newer_s >= 2 * (int64_t)step->period_s && sweep->credits_taken < TOKEN_SWEEP_CREDITS);
}

static bool is_from_the_future(const struct step *step, const struct access_dates *dates)
{
    int64_t limit_s = (int64_t)step->now_s + NEAR_S;

    return dates->created_s > limit_s || dates->used_s > limit_s;
}

static void note_token(const struct step *step, const struct access_client *client, uint32_t at,
                       uint32_t used_s)
{
    struct token_sweep *sweep = step->sweep;
    const struct access_dates *dates = &client->dates[at];
    bool has_expired = !dates->has_ended && access_has_expired(dates, step->now_s);
    struct access_note note = {
        .hash = client->tokens[at],
        .used_s = records_use(step, dates, used_s) ? used_s : 0,
        /* An expiry that was jumped over is recorded by the entry's time alone. */
        .has_ended = step->is_leader && has_expired && dates->expires_s > step->jumped_s};

    if (note.used_s == 0 && !note.has_ended &&
        !(step->is_leader && is_from_the_future(step, dates)))
        return;
    sweep->has_uses |= note.used_s != 0;
    access_put_note(&note, &sweep->notes);
    sweep->note_count++;
}

/* A node that boots without a clock counts on from the record. Without expiries, the record only
 * has to keep the site's time credible. */
static bool records_time(const struct step *step, const struct token_sweep_result *result)
{
    int64_t age_s = (int64_t)step->now_s - step->recorded_s;

    if (!step->is_leader || !result->has_tokens)
        return false;
    if (age_s < -NEAR_S || step->recorded_s < step->jumped_s)
        return result->has_expiries || llabs(age_s) >= DAY_S;
    return step->sweep->is_routine && age_s >= (result->has_expiries ? step->period_s : DAY_S);
}

/* ---- Warnings ------------------------------------------------------------------------------ */

/* The older token of a finished rotation is out of use, even if that was only yesterday. */
static bool is_in_use(const struct step *step, const struct access_client *client, uint32_t at)
{
    int64_t used_s = client->dates[at].used_s;

    if (at + 1 < client->token_count &&
        client->dates[at + 1].used_s > used_s + 2 * (int64_t)step->period_s)
        return false;
    return used_s != 0 && used_s + TOKEN_SWEEP_IN_USE_S >= step->now_s;
}

static void count_token(const struct step *step, const struct access_client *client, uint32_t at)
{
    struct token_sweep_result *result = &step->sweep->partial;
    const struct access_dates *dates = &client->dates[at];
    bool has_expired = access_has_expired(dates, step->now_s);
    struct token_sweep_group *group = has_expired ? &result->expired : &result->expiring;

    result->has_tokens = true;
    result->has_expiries |= dates->expires_s != 0 && !dates->has_ended;
    if (dates->expires_s == 0 || dates->expires_s > (int64_t)step->now_s + TOKEN_SWEEP_SOON_S ||
        !is_in_use(step, client, at))
        return;
    if (group->count++ == 0 || dates->expires_s < group->expires_s) {
        group->expires_s = dates->expires_s;
        memcpy(group->client, client->name, sizeof group->client);
    }
}

/* ---- Passes -------------------------------------------------------------------------------- */

static uint32_t quarter_of(uint32_t now_s, uint32_t period_s)
{
    return now_s / (period_s / 4);
}

bool token_sweep_is_due(const struct token_sweep *sweep, uint32_t now_s, uint32_t period_s)
{
    return quarter_of(now_s, period_s) != sweep->quarter;
}

static void begin_pass(const struct step *step)
{
    struct token_sweep *sweep = step->sweep;
    bool is_due = token_sweep_is_due(sweep, step->now_s, step->period_s);

    if (!sweep->is_routine && sweep->has_uses && !sweep->has_failed)
        sweep->credits_taken++;
    if (is_due && sweep->credits_taken > 0)
        sweep->credits_taken--;
    sweep->is_routine = is_due || (sweep->is_routine && sweep->has_failed);
    sweep->quarter = quarter_of(step->now_s, step->period_s);
    sweep->is_running = true;
    sweep->has_uses = sweep->has_failed = false;
    sweep->after[0] = '\0';
    sweep->partial = (struct token_sweep_result){0};
}

void token_sweep_step(struct token_sweep *sweep, const struct access *access,
                      const struct token_clock *clock, uint32_t period_s, bool is_leader)
{
    const struct step step = {
        sweep, token_clock_now_s(clock), clock->jumped_s, access->time_s, period_s, is_leader};

    CHECK(step.now_s != 0);
    CHECK(!sweep->has_entry);
    if (!sweep->is_running)
        begin_pass(&step);
    for (uint32_t count = 0; count < STEP_CLIENTS && !sweep->has_entry; count++) {
        const struct access_client *client =
            access_after_name(access, slice_from_text(sweep->after));

        if (client == NULL) {
            sweep->is_running = false;
            sweep->result = sweep->partial;
            sweep->has_entry = sweep->note_count > 0 || records_time(&step, &sweep->result);
            return;
        }
        for (uint32_t at = 0; at < client->token_count; at++) {
            note_token(&step, client, at, sweep->last_use(sweep->ctx, client, at));
            count_token(&step, client, at);
        }
        memcpy(sweep->after, client->name, sizeof sweep->after);
        sweep->has_entry = sweep->note_count + ACCESS_TOKENS_MAX > ACCESS_PAGE_MAX;
    }
}

void token_sweep_sent(struct token_sweep *sweep, bool is_applied)
{
    CHECK(sweep->has_entry);
    sweep->has_entry = false;
    sweep->has_failed |= !is_applied;
    sweep->note_count = 0;
    bytes_fini(&sweep->notes);
}

void token_sweep_fini(struct token_sweep *sweep)
{
    bytes_fini(&sweep->notes);
}
