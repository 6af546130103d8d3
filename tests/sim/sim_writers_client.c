/*
 * The library's batch_sender.c runs here unchanged. This file replaces the modules around it that
 * have threads, sockets or clocks: io.c, io_loop.c, site.c and session.c.
 */
#include <stdio.h>
#include <string.h>

#include "client/lib/rows.h"
#include "client/lib/site.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "tests/sim/sim_writers_internal.h"

enum { BATCH_ROWS = 8, TICK_MS = 5, BACKOFF_MS_MAX = 100 };

static struct sim_writer *writer_of(struct io *io)
{
    return CONTAINER_OF(io, struct sim_writer, io);
}

/* ---- Rules that are left out --------------------------------------------------------------- */

/* A library that stays in its first generation keeps all its IDs. */
static void keep_ids(struct sim_writer *writer)
{
    if (writer->sim->options.writers_off != SIM_WRITERS_IDS)
        return;
    for (uint32_t k = 0; k < writer->sim->group_count; k++) {
        writer->senders[k].sender.generation = 0;
        writer->io.generations[k] = 0;
    }
}

/* The batch whose rows are to be sent in place of this empty block; NULL: there is none. */
static struct batch *find_timed_out(struct sim_writer *writer, const struct entry_header *header)
{
    if (writer->sim->options.writers_off != SIM_WRITERS_EMPTY)
        return NULL;
    for (struct sender_item *item = writer->senders[header->shard].sender.first;
         item != NULL && item->sequence != 0; item = item->next) {
        if (item->is_empty && !item->opens && sender_sequence(item) == header->sequence)
            return CONTAINER_OF(item, struct batch, item);
    }
    return NULL;
}

/* Send a batch that has timed out like a new one. Returns its entry, which is borrowed. */
static struct buf *revive(struct sim_writer *writer, struct batch *batch,
                          struct entry_header *header)
{
    struct batch_sender *sender = &writer->senders[batch->shard];

    if (batch->generation != sender->sender.generation)
        CHECK(batch_drop_ids(batch, sender->sender.generation) == ERR_OK);
    write_deadline_set(&sender->deadline,
                       (writer->io.now_ns + writer->io.options.timeout_ns) / NS_PER_MS, header);
    CHECK(entry_write_header(&batch->entry, header) == ERR_OK);
    return batch->entry;
}

/* ---- In place of session.c ----------------------------------------------------------------- */

void session_open(struct session *session, uint64_t now_ns)
{
    struct sim *sim = session->writer->sim;

    (void)now_ns;
    if (!session->is_ready && session->open_at_ms == 0)
        session->open_at_ms = sim->now_ms + 1 + sim_rand(sim, 60);
}

/* The sender calls this between any change of its generation and the next sending of rows. */
bool session_is_ready(const struct session *session)
{
    keep_ids(session->writer);
    return session->is_ready;
}

bool session_is_unreachable(const struct session *session, uint64_t now_ns)
{
    (void)now_ns;
    return !session->is_ready;
}

uint64_t session_patience_ns(const struct session *session)
{
    (void)session;
    return SESSION_PATIENCE_NS;
}

/* The patience is constant here. */
void session_note_trip(struct session *session, uint64_t took_ns)
{
    (void)session;
    (void)took_ns;
}

/* Silence must do no harm whenever it is seen, so it needs no delay here. */
uint64_t session_silence_ns(const struct session *session, uint64_t now_ns)
{
    (void)now_ns;
    return session->is_ready &&
           (session->is_broken || !sim_node_runs(&session->writer->sim->nodes[session->node]));
}

const struct session_address *session_address(const struct session *session)
{
    return &session->writer->io.options.seeds[session->node];
}

void session_address_format(const struct session_address *address, char *out, size_t capacity)
{
    (void)snprintf(out, capacity, "%s", address->host);
}

const char *session_why(const struct session *session)
{
    return session->connection > 0 ? "the connection closed" : "";
}

enum err session_send(struct session *session, enum frame_type type, uint64_t request,
                      struct buf *payload)
{
    struct entry_header header;
    struct batch *batch;
    struct buf *copy;

    CHECK(entry_check(payload->bytes, payload->size, &header) == ERR_OK);
    batch = find_timed_out(session->writer, &header);
    if (batch != NULL)
        payload = revive(session->writer, batch, &header);
    copy = buf_new(payload->size);
    CHECK(copy != NULL);
    memcpy(copy->bytes, payload->bytes, payload->size);
    copy->size = payload->size;
    sim_writers_port_send(session, type == FRAME_WRITE_VIA, request, copy);
    return ERR_OK;
}

/* ---- In place of site.c -------------------------------------------------------------------- */

struct session *site_session_of(struct io *io, uint64_t server)
{
    return &writer_of(io)->sessions[server - 1];
}

struct session *site_session_any(struct io *io)
{
    struct sim_writer *writer = writer_of(io);

    for (uint32_t i = 0; i < writer->sim->node_count; i++) {
        struct session *session = &writer->sessions[io->turn++ % writer->sim->node_count];

        if (session->is_ready)
            return session;
    }
    return NULL;
}

struct session *site_relay(struct io *io, uint64_t server, struct session *preferred)
{
    (void)server; /* Its own session is not ready. */
    return preferred != NULL && preferred->is_ready ? preferred : site_session_any(io);
}

void site_open_seeds(struct io *io)
{
    struct sim_writer *writer = writer_of(io);

    for (uint32_t i = 0; i < writer->sim->node_count; i++)
        session_open(&writer->sessions[i], io->now_ns);
}

void site_open_nodes(struct io *io)
{
    site_open_seeds(io);
}

void site_seek_leaders(struct io *io, struct session *late, uint64_t waited_ns)
{
    (void)late;
    (void)waited_ns;
    site_ask_topology(io);
}

void site_ask_topology(struct io *io)
{
    struct sim_writer *writer = writer_of(io);

    if (writer->topology_at_ms == 0)
        writer->topology_at_ms = writer->sim->now_ms + 1 + sim_rand(writer->sim, 100);
}

/* ---- In place of io.c ---------------------------------------------------------------------- */

uint64_t io_backoff_ns(struct io *io, uint32_t attempts, uint32_t at_least_ms)
{
    uint32_t most_ms = attempts < 5 ? 5u << attempts : BACKOFF_MS_MAX;

    return (at_least_ms + 1 + sim_rand(writer_of(io)->sim, most_ms)) * NS_PER_MS;
}

/* Only a client that sends messages divides a batch, and no simulated one does. */
void io_submit(struct io *io, struct batch *batch)
{
    batch_sender_add(io, &writer_of(io)->senders[batch->shard], batch);
}

void io_answer(struct io *io, struct batch *batch, enum err code, const char *text)
{
    struct sim_writer *writer = writer_of(io);
    struct sim *sim = writer->sim;
    struct sim_writers *writers = sim->writers;

    if (code != ERR_OK && code != ERR_TIMEOUT && code != ERR_UNAVAILABLE &&
        writers->rejection[0] == '\0')
        (void)snprintf(writers->rejection, sizeof writers->rejection, "REJECTED: %s", text);
    if (code == ERR_OK)
        writer->acknowledged_ms = sim->now_ms;
    sim->counters->batches++;
    for (uint32_t i = 0; i < batch->rows; i++) {
        struct sim_write *write = batch->tags[i];
        uint32_t place = (uint32_t)(write - writers->ledger);

        if (write->state != SIM_WRITE_PENDING) {
            sim_found(sim, NULL, "TWICE: a write has two results");
        } else if (code == ERR_OK) {
            sim_writers_ledger_acknowledge(sim, place, writer->losses_heard[batch->shard]);
        } else {
            write->state = code == ERR_TIMEOUT ? SIM_WRITE_TIMED_OUT : SIM_WRITE_NOT_STORED;
            sim->counters->failed_writes++;
            writers->failed[writers->failed_count++] = place;
        }
    }
}

void io_answer_part(struct io *io, struct batch *part, enum err code, const char *text)
{
    io_answer(io, part, code, text);
    batch_free(part);
}

/* ---- In place of io_loop.c ----------------------------------------------------------------- */

static void submit(void *ctx, struct batch *batch)
{
    struct sim_writer *writer = ctx;

    batch_sender_add(&writer->io, &writer->senders[batch->shard], batch);
}

/* sim_writers.c decides how long rows linger. */
static void ignore_rows(void *ctx)
{
    (void)ctx;
}

void sim_writers_client_init(struct sim_writer *writer, struct sim *sim, uint32_t number)
{
    /* Its clock runs at the leaders' rate, or a twelfth slower or faster. */
    static const uint64_t twelfths[] = {11, 12, 13, 13};
    struct rows_options options = {.shards = sim->group_count,
                                   .batch_rows = BATCH_ROWS,
                                   .bytes_max = SIZE_MAX,
                                   .generations = writer->io.generations,
                                   .keep_tags = true,
                                   .on_batch = submit,
                                   .on_rows = ignore_rows,
                                   .ctx = writer};

    writer->sim = sim;
    writer->number = number;
    writer->offset_ns = rand_next(&sim->rand) >> 12;
    writer->ns_per_ms = NS_PER_MS * twelfths[sim_rand(sim, 4)] / 12;
    writer->io.producer = number + 1;
    writer->io.options.timeout_ns = (300 + sim_rand(sim, 1000)) * NS_PER_MS;
    for (uint32_t k = 0; k < sim->group_count; k++)
        batch_sender_init(&writer->senders[k], k, 1 + sim_rand(sim, 8));
    for (uint32_t i = 0; i < sim->node_count; i++) {
        writer->sessions[i] = (struct session){.writer = writer, .node = i};
        (void)snprintf(writer->io.options.seeds[i].host, SESSION_HOST_MAX, "%u", i + 1);
    }
    CHECK(names_new(slice_from_text(SIM_DATABASE), sim->group_count, &writer->names) == ERR_OK);
    CHECK(rows_new(&options, &writer->rows) == ERR_OK);
}

void sim_writers_client_fini(struct sim_writer *writer)
{
    for (uint32_t k = 0; k < writer->sim->group_count; k++)
        batch_sender_abandon(&writer->io, &writer->senders[k]);
    rows_free(writer->rows);
    names_free(writer->names);
}

void sim_writers_client_write(struct sim_writer *writer, uint32_t place)
{
    struct sim_write *write = &writer->sim->writers->ledger[place];
    struct line_field field = {.name = slice_from_text("usage"), .type = FIELD_INT, .bits = place};
    char value[16];
    int size = snprintf(value, sizeof value, "%u", write->series);
    struct tag tag = {slice_from_text("host"), {value, (size_t)size}};
    struct series *series;
    uint32_t number;

    CHECK(names_series(writer->names, slice_from_text(SIM_TABLE), &tag, 1, &number) == ERR_OK);
    series = names_series_at(writer->names, number);
    write->shard = series->shard;
    keep_ids(writer);
    CHECK(rows_add(writer->rows, series, names_table_of(writer->names, number), write->time_ns,
                   &field, 1, (struct batch_tag){.pointer = write}) == ERR_OK);
}

void sim_writers_client_receive(const struct sim_request *request)
{
    struct sim_writer *writer = request->session->writer;
    const struct write_request *write = &request->write;
    const struct answer *response = &write->route.answer;
    struct batch_sender *sender = &writer->senders[write->shard];
    struct message_write_ok ok = {.shard = write->shard,
                                  .sequence = request->header.sequence,
                                  .duplicate = write->duplicate,
                                  .id_count = write->id_count,
                                  .ids = (const uint8_t *)write->ids,
                                  .time = write->time};
    struct message_error error = {.code = response->code,
                                  .leader = response->leader,
                                  .retry_ms = response->retry_ms,
                                  .leader_ms = response->leader_ms,
                                  .text = slice_from_text(response->text),
                                  .id_count = write->id_count,
                                  .ids = (const uint8_t *)write->ids,
                                  .reason = response->reason,
                                  .about = response->about};

    if (response->code != ERR_OK) {
        CHECK(batch_sender_refused(&writer->io, sender, request->number, &error) == ERR_OK);
        return;
    }
    /* The sender ignores what arrives on a session that it has left. */
    if (sender->session == request->session)
        writer->losses_heard[write->shard] = request->losses;
    CHECK(batch_sender_written(&writer->io, sender, request->number, &ok) == ERR_OK);
}

static void session_turn(struct sim *sim, struct session *session)
{
    struct sim_writer *writer = session->writer;
    uint32_t node_start = sim->writers->starts[session->node];

    if (session->open_at_ms != 0 && session->open_at_ms <= sim->now_ms) {
        session->open_at_ms = 0;
        session->node_start = node_start;
        session->is_ready =
            sim_node_runs(&sim->nodes[session->node]) && writer->held_until_ms <= sim->now_ms;
    }
    if (!session->is_ready)
        return;
    if (session->close_at_ms == 0 && session->node_start != node_start)
        session->close_at_ms = sim->now_ms + 1 + sim_rand(sim, 400);
    if (session->close_at_ms == 0 || session->close_at_ms > sim->now_ms)
        return;
    *session = (struct session){
        .writer = writer, .node = session->node, .connection = session->connection + 1};
    for (uint32_t k = 0; k < sim->group_count; k++)
        batch_sender_lost(&writer->io, &writer->senders[k], session);
}

static void take_topology(struct sim_writer *writer)
{
    writer->topology_at_ms = 0;
    for (uint32_t k = 0; k < writer->sim->group_count; k++) {
        const struct sim_replica *leader = sim_leader(writer->sim, k);

        if (leader != NULL)
            batch_sender_set_leader(&writer->io, &writer->senders[k], leader->node->server);
    }
}

void sim_writers_client_turn(struct sim_writer *writer)
{
    struct sim *sim = writer->sim;

    writer->io.now_ns = writer->offset_ns + sim->now_ms * writer->ns_per_ms;
    if (sim->now_ms % TICK_MS != writer->number)
        return;
    for (uint32_t i = 0; i < sim->node_count; i++)
        session_turn(sim, &writer->sessions[i]);
    if (writer->topology_at_ms != 0 && writer->topology_at_ms <= sim->now_ms)
        take_topology(writer);
    for (uint32_t k = 0; k < sim->group_count; k++)
        (void)batch_sender_tick(&writer->io, &writer->senders[k]);
}
