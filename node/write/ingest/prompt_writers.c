#include "node/write/ingest/prompt_writers.h"

#include "storage/base/clk.h"
#include "storage/base/integers.h"

void prompt_writers_arrive(struct prompt_writers *writers, struct prompt_writer *writer)
{
    if (writer->period == writers->period && writers->expected > 0)
        writers->expected--;
    writer->period = 0;
}

void prompt_writers_begin(struct prompt_writers *writers, struct prompt_writer *writer,
                          uint64_t now_ns)
{
    prompt_writers_arrive(writers, writer);
    if (now_ns > writer->due_ns)
        writer->streak = 0;
    else if (writer->streak < PROMPT_WRITERS_STREAK)
        writer->streak++;
    writer->due_ns = 0;
}

void prompt_writers_respond(struct prompt_writers *writers, struct prompt_writer *writer,
                            uint64_t began_ns, uint64_t now_ns, uint64_t now_ms)
{
    uint64_t took_ns = now_ns - began_ns,
             wait_ns = PROMPT_WRITERS_WAIT_MS_MAX * (uint64_t)NS_PER_MS;

    writer->due_ns = now_ns + (took_ns < wait_ns ? took_ns : wait_ns);
    if (writer->streak == PROMPT_WRITERS_STREAK)
        prompt_writers_expect(writers, writer, took_ns / NS_PER_MS, now_ms);
}

void prompt_writers_expect(struct prompt_writers *writers, struct prompt_writer *writer,
                           uint64_t took_ms, uint64_t now_ms)
{
    uint64_t wait_ms =
        min_u64(max_u64(took_ms, PROMPT_WRITERS_WAIT_MS), PROMPT_WRITERS_WAIT_MS_MAX);

    if (now_ms >= writers->until_ms) { /* Those that are still expected have stopped or left. */
        writers->expected = 0;
        writers->period = writers->period % UINT32_MAX + 1;
    }
    writers->expected += writer->period != writers->period;
    writers->until_ms = max_u64(writers->until_ms, now_ms + wait_ms);
    writer->period = writers->period;
}
