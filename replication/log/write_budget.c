#include "replication/log/write_budget.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

/* The base interval is this divided by the daily budget: 96 ms for 5 GB. One page per interval
 * then takes 74% of the budget, which leaves 6% of the log's share for late and urgent writes. */
#define INTERVAL_MS_TIMES_BYTES UINT64_C(480000000000)

enum {
    TOKENS_PER_BYTE = 1000,
    SECONDS_PER_DAY = 86400,
    LOG_PERCENT = 80,
    INTERVAL_MS_MIN = 4,
    /* A rewritten page costs two with its metadata, so this is 3% to 7% of the budget. */
    INTERVALS_PER_FILE = 50,
    FILE_INTERVAL_MS_MAX = 10 * 1000,

    /* Both are at most a quarter of the interval. */
    RELEASE_LEAD_MS = 5, /* Enough for a block to reach its leader and then the followers. */
    LATE_WRITE_MS = 20,

    TAIL_WRITES = 8,
    TAIL_MS = 50,

    /* Levels of the bucket, as the time that it takes to earn them. */
    RECOVERED_MS = 5 * 60 * 1000, /* Pacing ends. With less, it would keep turning on and off. */
    LATE_DEBT_MS = 5 * 1000,      /* With more debt there are no late writes. */
    DEBT_STEP_MS = 15 * 1000,     /* Each step of debt doubles the interval. */
    DEBT_STEPS = 2,
    DEBT_MS_MAX = (DEBT_STEPS + 1) * DEBT_STEP_MS,
};

static uint32_t base_interval_ms(uint64_t bytes_per_day)
{
    int64_t interval_ms = (int64_t)(INTERVAL_MS_TIMES_BYTES / bytes_per_day);

    if (interval_ms < INTERVAL_MS_MIN)
        return INTERVAL_MS_MIN;
    return (uint32_t)min_i64(interval_ms, WRITE_BUDGET_INTERVAL_MS_MAX);
}

uint32_t write_budget_file_interval_ms(uint64_t bytes_per_day)
{
    return (uint32_t)min_i64((int64_t)INTERVALS_PER_FILE * base_interval_ms(bytes_per_day),
                             FILE_INTERVAL_MS_MAX);
}

/* ---- The bucket ---------------------------------------------------------------------------- */

static int64_t recovered_tokens(const struct write_budget *budget)
{
    return min_i64(budget->tokens_max, RECOVERED_MS * budget->tokens_per_ms);
}

/* Pacing begins when the bucket is empty, but ends only when it has recovered some tokens. */
static void set_tokens(struct write_budget *budget, int64_t tokens)
{
    int64_t tokens_min = -DEBT_MS_MAX * budget->tokens_per_ms;

    budget->tokens = tokens < tokens_min ? tokens_min : min_i64(tokens, budget->tokens_max);
    if (budget->tokens <= 0)
        budget->paced = true;
    else if (budget->tokens >= recovered_tokens(budget))
        budget->paced = false;
}

void write_budget_init(struct write_budget *budget, uint64_t bytes_per_day, uint64_t burst_bytes,
                       bool full, uint64_t now_ms)
{
    CHECK(bytes_per_day >= 1000000);
    CHECK(bytes_per_day <= UINT64_C(1) << 40);
    CHECK(burst_bytes <= UINT64_C(1) << 40);
    *budget = (struct write_budget){
        .tokens_max = (int64_t)burst_bytes * TOKENS_PER_BYTE,
        .tokens_per_ms = (int64_t)(bytes_per_day * LOG_PERCENT / 100 / SECONDS_PER_DAY),
        .now_ms = now_ms,
        .base_ms = base_interval_ms(bytes_per_day),
    };
    set_tokens(budget, full ? budget->tokens_max : recovered_tokens(budget));
}

void write_budget_advance(struct write_budget *budget, uint64_t now_ms)
{
    if (now_ms <= budget->now_ms)
        return;
    /* With the largest budget, the product overflows only after 28 years without a call. */
    set_tokens(budget, budget->tokens + (int64_t)(now_ms - budget->now_ms) * budget->tokens_per_ms);
    budget->now_ms = now_ms;
    if (now_ms >= budget->tail_until_ms)
        budget->tail_writes = 0;
}

void write_budget_charge(struct write_budget *budget, uint64_t bytes)
{
    set_tokens(budget, budget->tokens - (int64_t)bytes * TOKENS_PER_BYTE);
    if (budget->tail_writes > 0)
        budget->tail_writes--;
}

void write_budget_charge_file(struct write_budget *budget, uint64_t bytes)
{
    bytes = min_u64(bytes, write_budget_left_bytes(budget));
    set_tokens(budget, budget->tokens - (int64_t)bytes * TOKENS_PER_BYTE);
}

void write_budget_note_bulk(struct write_budget *budget)
{
    budget->tail_writes = TAIL_WRITES;
    budget->tail_until_ms = budget->now_ms + TAIL_MS;
}

uint64_t write_budget_left_bytes(const struct write_budget *budget)
{
    return budget->tokens > 0 ? (uint64_t)budget->tokens / TOKENS_PER_BYTE : 0;
}

/* ---- The schedule -------------------------------------------------------------------------- */

static int64_t debt_ms(const struct write_budget *budget)
{
    return budget->tokens < 0 ? -budget->tokens / budget->tokens_per_ms : 0;
}

bool write_budget_is_exceeded(const struct write_budget *budget)
{
    return debt_ms(budget) > DEBT_MS_MAX - DEBT_STEP_MS / 2;
}

/* Doubling keeps the writes of a node in debt aligned with those of the other nodes. */
uint32_t write_budget_interval_ms(const struct write_budget *budget)
{
    int64_t steps = min_i64(debt_ms(budget) / DEBT_STEP_MS, DEBT_STEPS);
    uint32_t interval_ms = budget->base_ms;

    if (!budget->paced)
        return 0;
    for (; steps > 0 && 2 * interval_ms <= WRITE_BUDGET_INTERVAL_MS_MAX; steps--)
        interval_ms *= 2;
    return interval_ms;
}

struct write_schedule write_budget_schedule(const struct write_budget *budget, int64_t wall_ms)
{
    int64_t interval_ms = write_budget_interval_ms(budget);
    int64_t lead_ms = min_i64(RELEASE_LEAD_MS, interval_ms / 4);
    int64_t late_ms = min_i64(LATE_WRITE_MS, interval_ms / 4);
    struct write_schedule schedule = {.interval_ms = (uint32_t)interval_ms};
    int64_t phase_ms;
    bool late;

    if (interval_ms == 0)
        return schedule;
    /* The time since the last scheduled write. The second modulo handles a negative time of day. */
    phase_ms = (wall_ms % interval_ms + interval_ms) % interval_ms;
    late = phase_ms < late_ms && debt_ms(budget) < LATE_DEBT_MS;
    schedule.released_ms = (uint32_t)((phase_ms + lead_ms) % interval_ms);
    schedule.imminent = schedule.released_ms < lead_ms;
    schedule.open = schedule.imminent || late || budget->tail_writes > 0;
    if (schedule.imminent || budget->tail_writes == 0)
        schedule.wait_ms = (uint32_t)((late ? late_ms : interval_ms) - phase_ms);
    DCHECK(schedule.wait_ms <= schedule.interval_ms);
    return schedule;
}
