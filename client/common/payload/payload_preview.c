#include "client/common/payload/payload_preview.h"

#include <stdlib.h>

#include "client/common/payload/sparkplug.h"
#include "storage/base/check.h"

enum {
    SLOTS = 2 * PAYLOAD_PREVIEW_MAX,
    TEXT_MAX = 512 * 1024,
    DECODER_BYTES_MAX = 1024 * 1024,
};

struct payload_preview {
    struct payload *payload; /* Owned. */

    /* The rest is valid during payload_preview_extend(). */
    struct payload_history *first, *last;
    uint32_t count;
    size_t bytes, bytes_max;
    uint64_t series[SLOTS]; /* A hash set of the series in the chain; 0: the slot is free. */
    struct line line;
};

static enum err hold(void *ctx, size_t bytes)
{
    (void)ctx;
    return bytes <= DECODER_BYTES_MAX ? ERR_OK : err_set(ERR_LIMIT, "too large for a preview");
}

struct payload_preview *payload_preview_new(void)
{
    struct payload_preview *preview = malloc(sizeof *preview);

    if (preview == NULL || (preview->payload = payload_new()) == NULL) {
        free(preview);
        return NULL;
    }
    payload_limit(preview->payload, hold, NULL);
    return preview;
}

void payload_preview_free(struct payload_preview *preview)
{
    if (preview != NULL)
        payload_free(preview->payload);
    free(preview);
}

static uint64_t *slot_of(struct payload_preview *preview, uint64_t series)
{
    uint64_t at = series;

    while (preview->series[at % SLOTS] != 0 && preview->series[at % SLOTS] != series)
        at++;
    return &preview->series[at % SLOTS];
}

static void note(struct payload_preview *preview, struct payload_history *history)
{
    CHECK(preview->count < PAYLOAD_PREVIEW_MAX);
    *slot_of(preview, history->series) = history->series;
    preview->last = history;
    preview->count++;
}

/* Add a history for a row, if it needs one. False: the chain has to end before this row. */
static bool add_row(struct payload_preview *preview, const struct payload_history_row *row)
{
    const struct payload_ties_source *source = &preview->first->source;
    uint64_t series = payload_ties_series(row->database, row->line);
    enum payload_ties_verdict verdict;

    if (*slot_of(preview, series) != 0)
        return true;
    verdict = payload_ties_check(source, series, row->arrival_ns, row->line->time_ns);
    if (verdict == PAYLOAD_TIES_PLACED)
        return true;
    /* The source has let its writes finish only if the first series is forgotten too. */
    if (verdict == PAYLOAD_TIES_FORGOTTEN && !preview->first->is_forgotten)
        return false;
    if (preview->count == PAYLOAD_PREVIEW_MAX || preview->bytes >= preview->bytes_max ||
        (preview->last->next = payload_history_new(source, row, verdict)) == NULL)
        return false;
    note(preview, preview->last->next);
    preview->bytes += payload_history_bytes(preview->last);
    return true;
}

static bool add_message(struct payload_preview *preview, const struct payload_preview_queue *queue,
                        const struct payload_message *message)
{
    struct payload_history_row row = {.payload = preview->payload,
                                      .database = slice_from_text(preview->first->database),
                                      .arrival_ns = message->arrival_ns,
                                      .line = &preview->line};
    struct payload_result result;

    if (sparkplug_topic(message->topic).kind != SPARKPLUG_FOREIGN)
        return true;
    if (payload_decode(preview->payload, queue->rules, message, &result) != ERR_OK)
        return false;
    if (!slice_equal(result.rule->database, queue->database))
        return true;
    for (; row.at < result.row_count; row.at++) {
        if (!payload_ties_concern(row.payload, row.at))
            continue;
        payload_row(row.payload, row.at, row.arrival_ns, row.line);
        if (!add_row(preview, &row))
            return false;
    }
    return true;
}

uint64_t payload_preview_extend(struct payload_preview *preview, struct payload_history *history,
                                const struct payload_preview_queue *queue, uint64_t first,
                                size_t bytes_max)
{
    uint64_t number = first, end = first + PAYLOAD_PREVIEW_IDLE_MAX;
    struct payload_message message;
    size_t text_size = 0;

    memset(preview->series, 0, sizeof preview->series);
    preview->first = history;
    preview->count = 0;
    preview->bytes = 0;
    preview->bytes_max = bytes_max;
    note(preview, history);
    while (preview->last->next != NULL)
        note(preview, preview->last->next);
    for (; number < end && queue->peek(queue->ctx, number, &message); number++) {
        uint32_t count = preview->count;

        text_size += message.topic.size + message.bytes.size;
        if (text_size > TEXT_MAX || !add_message(preview, queue, &message))
            break;
        if (preview->count > count)
            end = number + 1 + PAYLOAD_PREVIEW_IDLE_MAX;
    }
    payload_rest(preview->payload);
    return number;
}
