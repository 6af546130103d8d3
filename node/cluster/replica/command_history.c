#include "node/cluster/replica/command_history.h"

#include <stdlib.h>

#include "client/common/protocol/time_limits.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"

void command_history_reset(struct command_history *history, uint64_t now_ms)
{
    free(history->records);
    *history = (struct command_history){.complete_ms = now_ms};
}

static struct command_record *find_record(const struct command_history *history, uint64_t id)
{
    CHECK(id != 0);
    for (uint32_t i = 0; history->records != NULL && i < COMMAND_HISTORY_MAX; i++) {
        if (history->records[i].id == id)
            return &history->records[i];
    }
    return NULL;
}

enum command_fate command_history_find(const struct command_history *history,
                                       const struct command *command, uint64_t now_ms)
{
    const struct command_record *record = find_record(history, command->id);
    uint64_t since_ms = command->since_ms != 0 ? command->since_ms : now_ms;

    if (record == NULL)
        return since_ms > history->complete_ms ? COMMAND_FATE_NEW : COMMAND_FATE_FORGOTTEN;
    return record->applied_ms != 0 && now_ms >= record->applied_ms + TIME_LIMIT_SPREAD_MS
               ? COMMAND_FATE_APPLIED
               : COMMAND_FATE_PENDING;
}

static void add_record(struct command_history *history, struct command_record record,
                       uint64_t now_ms)
{
    struct command_record *oldest;

    if (history->records == NULL)
        history->records = calloc(COMMAND_HISTORY_MAX, sizeof *history->records);
    if (history->records == NULL) {
        history->complete_ms = now_ms;
        return;
    }
    oldest = &history->records[history->next];
    if (oldest->id != 0)
        history->complete_ms =
            max_u64(history->complete_ms, oldest->applied_ms != 0 ? oldest->applied_ms : now_ms);
    *oldest = record;
    history->next = (history->next + 1) % COMMAND_HISTORY_MAX;
}

void command_history_propose(struct command_history *history, uint64_t id, uint64_t now_ms)
{
    DCHECK(find_record(history, id) == NULL);
    add_record(history, (struct command_record){.id = id}, now_ms);
}

void command_history_step_down(struct command_history *history)
{
    for (uint32_t i = 0; history->records != NULL && i < COMMAND_HISTORY_MAX; i++) {
        if (history->records[i].applied_ms == 0)
            history->records[i].id = 0;
    }
}

void command_history_apply(struct command_history *history, uint64_t id, bool had_effect,
                           uint64_t now_ms)
{
    struct command_record *record = find_record(history, id);

    if (record != NULL)
        *record = (struct command_record){had_effect ? id : 0, now_ms};
    else if (had_effect)
        add_record(history, (struct command_record){id, now_ms}, now_ms);
}
