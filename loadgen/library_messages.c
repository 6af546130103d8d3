/*
 * Sends rows as single messages through millrace_messages_send(), as a program with an event loop
 * does. Each writer has one client, which resends by itself, so every result is final. This file
 * uses only the public interface of the library, and so measures any release of it.
 */
#include <poll.h>
#include <stdlib.h>

#include "client/millrace_messages.h"
#include "loadgen/flight.h"
#include "loadgen/run.h"
#include "loadgen/scribe.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

#define POLL_NS (100 * NS_PER_MS)
/* The library gives each row a result within a few times its timeout of 30 s. */
#define DRAIN_NS (120 * NS_PER_S)

struct tag_values {
    struct workload_tag tags[WORKLOAD_TAGS_MAX];
};

struct sender {
    struct run_writer *writer;
    const struct run *run;
    struct millrace_messages *client; /* Owned. */
    struct flight flight;             /* The number of a message is that of its row. */
    uint64_t end_row;                 /* The first row that must not be sent. */
    bool is_busy;                     /* The library takes no row until a result is collected. */

    /* The results that are being collected: when they arrived, and how many acknowledge a row. The
     * last `untimed` of those began at `since_ns`, and are not yet in the histogram. */
    uint64_t arrived_ns, acknowledged, since_ns, untimed;

    struct workload_batch batch;
    struct millrace_message message;
    struct millrace_value values[PLAN_FIELDS_MAX];
    char names[PLAN_FIELDS_MAX][16];
    struct millrace_tag tags[WORKLOAD_TAGS_MAX];
    struct tag_values first; /* The tags of series 0. */
    char *number;            /* Where they have its number, which is overwritten for each row. */
    /* Owned: the tags of each series of this writer, made on first use. It is NULL where series
     * differ only by their number. */
    struct tag_values **known;
    uint32_t known_count;
};

/* ---- Results ------------------------------------------------------------------------------- */

static void count_error(struct sender *sender, enum millrace_code code, const char *text)
{
    run_error(sender->writer, code, text);
    if (run_is_lasting(code))
        sender->end_row = sender->flight.next;
}

static void record_latency(struct sender *sender)
{
    histogram_record_many(&sender->writer->latency, sender->arrived_ns - sender->since_ns,
                          sender->untimed);
    sender->untimed = 0;
}

static void result_cb(void *arg, uint64_t number, enum millrace_code code, const char *text)
{
    struct sender *sender = arg;
    struct flight_message message;

    if (sender->arrived_ns == 0)
        sender->arrived_ns = clk_now_ns();
    if (flight_take(&sender->flight, number, 1, &message) == 0) {
        sender->writer->messages.misnumbered++;
        return;
    }
    if (code != MILLRACE_OK) {
        count_error(sender, code, text);
        run_fail(sender->writer, message.since_ns);
        return;
    }
    if (message.since_ns != sender->since_ns)
        record_latency(sender);
    sender->since_ns = message.since_ns;
    sender->untimed++;
    sender->acknowledged++;
    if (sender->run->plan.verify)
        ledger_acknowledge(&sender->writer->ledger, number);
}

/* Wait up to `wait_ns` for results, and collect all that have arrived. */
static void collect(struct sender *sender, uint64_t wait_ns)
{
    struct pollfd results = {.fd = millrace_messages_fd(sender->client), .events = POLLIN};

    if (wait_ns > 0)
        (void)ppoll(&results, 1, &(struct timespec){0, (long)min_u64(wait_ns, POLL_NS)}, NULL);
    sender->arrived_ns = sender->acknowledged = 0;
    sender->is_busy &= wait_ns == 0;
    if (millrace_messages_answers(sender->client, result_cb, sender) == 0)
        return;
    record_latency(sender);
    run_count(sender->writer, sender->acknowledged, sender->acknowledged * sender->run->plan.fields,
              sender->acknowledged);
}

/* ---- Messages ------------------------------------------------------------------------------ */

/* Returns false if memory is short. */
static bool set_series(struct sender *sender, uint32_t series)
{
    struct tag_values **known;

    if (sender->known == NULL) {
        *scribe_put_number(sender->number, series) = '\0';
        return true;
    }
    known = &sender->known[series / sender->run->plan.writers];
    if (*known == NULL) {
        *known = malloc(sizeof **known);
        if (*known == NULL)
            return false;
        (void)workload_tags(&sender->run->workload, series, (*known)->tags);
    }
    for (size_t i = 0; i < sender->message.tag_count; i++)
        sender->tags[i].value = (*known)->tags[i].value;
    return true;
}

/* Send the rows of the batch. Returns how many of them the library has taken. */
static uint32_t send_batch(struct sender *sender)
{
    const struct workload_batch *batch = &sender->batch;
    bool is_integer = workload_is_integer(&sender->run->workload);
    size_t field_count = sender->message.value_count;
    const int16_t *value = batch->values;

    for (uint32_t i = 0; i < batch->count; i++) {
        enum millrace_code code;

        if (!set_series(sender, batch->series[i])) {
            run_error(sender->writer, MILLRACE_NO_MEMORY, "no memory for the tags of a series");
            sender->end_row = sender->flight.next + i;
            return i;
        }
        for (size_t f = 0; f < field_count; f++, value++) {
            if (is_integer)
                sender->values[f].as.i = *value;
            else
                sender->values[f].as.f = *value / 100.0;
        }
        sender->message.time_ns = batch->times_ns[i];
        code = millrace_messages_send(sender->client, &sender->message, sender->flight.next + i);
        if (code == MILLRACE_OK)
            continue;
        sender->is_busy = code == MILLRACE_BUSY;
        if (!sender->is_busy) {
            run_error(sender->writer, code, millrace_last_error(NULL));
            sender->end_row = sender->flight.next + i;
        }
        return i;
    }
    return batch->count;
}

static bool is_due(const struct sender *sender, uint64_t row, uint64_t now_ns)
{
    return row < sender->end_row && run_due_ns(sender->writer, row) <= now_ns;
}

/* Send up to `count_max` rows that are due at `now_ns`, and return how many. */
static uint32_t send_due(struct sender *sender, uint32_t count_max, uint64_t now_ns)
{
    struct run_writer *writer = sender->writer;
    bool is_paced = sender->run->plan.rate > 0;
    uint64_t row = sender->flight.next;
    uint32_t count = 0;

    count_max = (uint32_t)min_u64(min_u32(count_max, WORKLOAD_BATCH_MAX), sender->end_row - row);
    while (is_paced && count < count_max && is_due(sender, row + count, now_ns))
        count++;
    sender->batch.count = 0;
    workload_batch_add(&sender->run->workload, writer->number, row, is_paced ? count : count_max,
                       &sender->batch);
    count = send_batch(sender);
    if (!is_paced)
        flight_add(&sender->flight, (struct flight_message){row, now_ns}, count);
    for (uint64_t at = row; is_paced && at < row + count; at++)
        flight_add(&sender->flight, (struct flight_message){at, run_due_ns(writer, at)}, 1);
    return count;
}

/* Send up to --batch rows. Returns the time until there may be more to send. */
static uint64_t send_some(struct sender *sender, uint64_t now_ns)
{
    const struct plan *plan = &sender->run->plan;
    uint64_t due_ns = run_due_ns(sender->writer, sender->flight.next);
    uint32_t left = plan->batch;

    if (sender->is_busy || flight_available(&sender->flight) < plan->batch)
        return POLL_NS;
    if (due_ns > now_ns)
        return max_u64(due_ns - now_ns, RUN_TICK_NS);
    if (plan->verify &&
        ledger_reserve(&sender->writer->ledger, sender->flight.next + plan->batch) != ERR_OK) {
        run_error(sender->writer, MILLRACE_NO_MEMORY, err_detail());
        sender->end_row = sender->flight.next;
    }
    while (left > 0 && !sender->is_busy && is_due(sender, sender->flight.next, now_ns))
        left -= send_due(sender, left, now_ns);
    return 0;
}

/* ---- The loop ------------------------------------------------------------------------------ */

static void play(struct sender *sender)
{
    struct run_writer *writer = sender->writer;
    const struct run *run = sender->run;
    uint64_t now_ns, deadline_ns;

    writer->messages.connected = 1;
    run_begin(writer);
    while ((now_ns = clk_now_ns()) < run->end_ns &&
           is_due(sender, sender->flight.next, run->end_ns - 1) &&
           !atomic_load_explicit(&run->stop, memory_order_relaxed))
        collect(sender, send_some(sender, now_ns));
    writer->sent = sender->flight.next;
    for (deadline_ns = now_ns + DRAIN_NS; !flight_is_empty(&sender->flight) && now_ns < deadline_ns;
         now_ns = clk_now_ns())
        collect(sender, POLL_NS);
    writer->ended_ns = now_ns;
    if (!flight_is_empty(&sender->flight))
        run_fail(writer, flight_earliest_ns(&sender->flight));
    for (uint32_t open = run->plan.in_flight - sender->flight.left; open > 0; open--)
        run_error(writer, MILLRACE_TIMEOUT,
                  "a message still had no result 120 s after the end of the run");
}

/* Returns false if memory is short. */
static bool prepare(struct sender *sender)
{
    const struct workload *workload = &sender->run->workload;
    uint32_t tag_count = workload_tags(workload, 0, sender->first.tags);

    for (uint32_t i = 0; i < tag_count; i++)
        sender->tags[i] =
            (struct millrace_tag){sender->first.tags[i].name, sender->first.tags[i].value};
    sender->number = strchr(sender->first.tags[0].value, '\0') - 1;
    for (uint32_t f = 0; f < workload->fields; f++) {
        sender->values[f].name = workload_field(workload, f, sender->names[f]);
        sender->values[f].type =
            workload_is_integer(workload) ? MILLRACE_INT_TYPE : MILLRACE_FLOAT_TYPE;
    }
    sender->message = (struct millrace_message){.table = workload_table(workload),
                                                .tags = sender->tags,
                                                .tag_count = tag_count,
                                                .values = sender->values,
                                                .value_count = workload->fields};
    sender->end_row = workload_rows(workload, sender->writer->number);
    if (workload->kind == WORKLOAD_TSBS) {
        sender->known = calloc(workload->series / workload->writers + 1, sizeof *sender->known);
        if (sender->known == NULL)
            return false;
        sender->known_count = workload->series / workload->writers + 1;
    }
    return flight_init(&sender->flight, sender->run->plan.in_flight, 0);
}

static void open_and_play(struct sender *sender)
{
    const struct plan *plan = &sender->run->plan;
    struct millrace_options options = {.nodes = plan->nodes, .database = plan->database};
    enum millrace_code code = millrace_messages_open(&options, NULL, &sender->client);

    if (code != MILLRACE_OK) {
        run_error(sender->writer, code, millrace_last_error(NULL));
        return;
    }
    play(sender);
    /* Closing would wait forever for a result that the library has lost. */
    if (flight_is_empty(&sender->flight))
        (void)millrace_messages_close(sender->client);
}

void library_messages_writer(struct run_writer *writer)
{
    struct sender *sender = calloc(1, sizeof *sender);

    if (sender == NULL) {
        run_error(writer, MILLRACE_NO_MEMORY, "no memory for a writer");
        return;
    }
    sender->writer = writer;
    sender->run = writer->run;
    if (prepare(sender))
        open_and_play(sender);
    else
        run_error(writer, MILLRACE_NO_MEMORY, "no memory for a writer");
    flight_fini(&sender->flight);
    for (uint32_t i = 0; i < sender->known_count; i++)
        free(sender->known[i]);
    free(sender->known);
    free(sender);
}
