/* The writer, with a fake client library and a clock that jumps a second whenever it is read. */
#include "client/gateway/gateway_writer.h"

#include <criterion/criterion.h>
#include <semaphore.h>
#include <stdlib.h>

#include "client/lib/batch_sender.h"
#include "client/lib/client.h"
#include "client/lib/known_site.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum { BAD_VALUE = 13 }; /* The site rejects a batch that has it. */

static struct local_site site = {.buffer_bytes = 4096};
static struct gateway_writer *writer;
static sem_t called_back;
static enum err outcome;

/* Set by a test while the writer's threads are idle, or else by its only thread. */
static unsigned site_id = 1;
static _Atomic bool refuses_open, refuses_rows;
static unsigned failures_at_close; /* The site is back after this many; 0 for never. */
static _Atomic bool is_closing;
static _Atomic uint64_t stored_sum, flushes, sent_rows;
static _Atomic bool rejects_each;
static uint64_t last_stored;   /* The value of the last row that the site has stored. */
static void (*at_flush)(void); /* Runs before the site responds to the next flush. */
static enum err first_error;   /* The next flush begins with a batch that fails with this. */

/* ---- The fake library ---- */

struct played {
    struct millrace client;
    struct millrace_options options;
    unsigned site_id;
    void *tag, *tags[4096];
    uint32_t count;
    uint64_t sum, last;
    bool is_bad;
};

static struct played *played_of(struct millrace *client)
{
    return CONTAINER_OF(client, struct played, client);
}

uint64_t clk_coarse_ms(void)
{
    static _Atomic uint64_t now_ms;

    return atomic_fetch_add(&now_ms, 1000) + 1000;
}

int64_t clk_wall_ns(void)
{
    return 0;
}

uint64_t clk_boot_ns(void)
{
    return 0;
}

uint64_t clk_now_ns(void)
{
    return 0;
}

enum err known_site_load(const char *path, const char *invitation, const char *addresses,
                         const char *ca_path, struct known_site **ret_known)
{
    (void)path, (void)invitation, (void)addresses, (void)ca_path;
    *ret_known = NULL;
    return ERR_OK;
}

enum millrace_code client_open_known(const struct millrace_options *options,
                                     const struct millrace_login *login, struct known_site *known,
                                     const char *fallback, struct millrace **ret)
{
    struct played *played;

    (void)login, (void)known, (void)fallback;
    if (is_closing && failures_at_close > 0 && --failures_at_close == 0)
        refuses_open = false;
    if (refuses_open)
        return (enum millrace_code)err_set(ERR_UNAVAILABLE, "no node responds");
    played = calloc(1, sizeof *played);
    played->options = *options;
    played->site_id = site_id;
    cr_assert_eq(names_new(slice_from_text("plant"), 1, &played->client.names), ERR_OK);
    *ret = &played->client;
    return MILLRACE_OK;
}

bool client_shares_site(const struct millrace *m, const struct millrace *other)
{
    return ((const struct played *)m)->site_id == ((const struct played *)other)->site_id;
}

enum millrace_code millrace_close(struct millrace *client)
{
    names_free(client != NULL ? client->names : NULL);
    free(client != NULL ? played_of(client) : NULL);
    return MILLRACE_OK;
}

bool batch_sender_rejects_each(void)
{
    return rejects_each;
}

void millrace_tag_rows(struct millrace *client, void *tag)
{
    played_of(client)->tag = tag;
}

enum err client_write_row(struct millrace *client, uint32_t series, int64_t time_ns,
                          const struct line_field *fields, size_t count)
{
    struct played *played = played_of(client);

    (void)series, (void)time_ns, (void)count;
    sent_rows++;
    played->tags[played->count++] = played->tag;
    played->sum += fields->bits;
    played->last = fields->bits;
    played->is_bad |= fields->bits == BAD_VALUE;
    return ERR_OK;
}

enum millrace_code millrace_flush(struct millrace *client, uint32_t timeout_ms)
{
    struct played *played = played_of(client);
    struct millrace_ack ack = {.code = refuses_rows || played->site_id != site_id ? MILLRACE_TIMEOUT
                                       : played->is_bad                           ? MILLRACE_INVALID
                                                                                  : MILLRACE_OK,
                               .rows = played->count,
                               .tags = played->tags,
                               .text = "played"};

    (void)timeout_ms;
    flushes++;
    if (at_flush != NULL)
        at_flush();
    if (first_error != ERR_OK) {
        struct millrace_ack first = ack;

        first.code = (enum millrace_code)first_error;
        first.rows = first_error == ERR_INVALID ? 2 : 1;
        ack.rows -= first.rows;
        ack.tags += first.rows;
        first_error = ERR_OK;
        played->options.on_ack(played->options.ctx, &first);
    }
    if (ack.code == MILLRACE_OK && ack.rows > 0)
        last_stored = played->last;
    stored_sum += ack.code == MILLRACE_OK ? played->sum : 0;
    played->options.on_ack(played->options.ctx, &ack);
    played->sum = played->count = 0;
    played->is_bad = false;
    return ack.code;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void start(void)
{
    log_line_set_level(LOG_ERROR);
    sem_init(&called_back, 0, 0);
    writer = gateway_writer_new(&site);
}

TestSuite(gateway_writer, .init = start);

static void on_done(void *ctx, enum err err)
{
    (void)ctx;
    outcome = err;
    sem_post(&called_back);
}

static const char *source = "line";

static struct gateway_feed *feed_of(const char *database)
{
    return gateway_writer_feed(writer, FLOW_BUS, slice_from_text(database), source);
}

static uint64_t stop(void)
{
    uint64_t dropped;

    is_closing = true;
    dropped = gateway_writer_drain(writer);
    gateway_writer_free(writer);
    return dropped;
}

static enum err put(const char *database, uint64_t value, gateway_writer_cb done)
{
    static struct line row = {.table = {"t", 1}, .field_count = 1, .has_time = true};

    row.fields[0] = (struct line_field){.name = {"v", 1}, .type = FIELD_INT, .bits = value};
    return done != NULL ? gateway_writer_put_once(feed_of(database), &row, done, NULL)
                        : gateway_writer_put(feed_of(database), &row, GATEWAY_ROW_VALUES);
}

/* Returns the outcome. The sender of a row that is put too soon gets that of the last failure. */
static enum err store(void)
{
    cr_assert_eq(put("a", 1, on_done), ERR_OK);
    sem_wait(&called_back);
    return outcome;
}

static bool stores_again(void)
{
    for (int i = 0; i < 100000; i++) {
        if (store() == ERR_OK)
            return true;
    }
    return false;
}

Test(gateway_writer, without_a_site_kept_rows_wait_and_senders_get_an_error)
{
    struct gateway_writer_counts counts;
    uint64_t kept = 1;
    enum err err;

    refuses_open = true;
    cr_assert_eq(put("a", 1, NULL), ERR_OK);
    cr_assert_eq(store(), ERR_UNAVAILABLE);
    while ((err = put("a", 1, NULL)) == ERR_OK)
        cr_assert_lt(++kept, site.buffer_bytes / 16);
    cr_assert_eq(err, ERR_BUSY);
    counts = gateway_writer_counts(writer);
    cr_assert(counts.waiting == kept && counts.dropped == 2 && counts.stored == 0);

    /* Another database has its own queue, and the shutdown runs the callbacks too. */
    cr_assert_eq(put("b", 1, on_done), ERR_OK);
    site.drain_ns = 60 * NS_PER_S;
    cr_assert_eq(gateway_writer_change(writer, &site), ERR_OK);
    cr_assert_eq(stop(), kept);
    cr_assert_eq(sem_trywait(&called_back), 0);
    cr_assert_neq(sem_trywait(&called_back), 0);
}

Test(gateway_writer, a_shutdown_waits_for_the_site_and_a_bad_row_costs_no_other)
{
    refuses_open = true;
    failures_at_close = 4;
    site.drain_ns = 60 * NS_PER_S;
    cr_assert_eq(gateway_writer_change(writer, &site), ERR_OK);
    cr_assert(put("a", 100, NULL) == ERR_OK && put("a", BAD_VALUE, NULL) == ERR_OK &&
              put("a", 200, NULL) == ERR_OK);
    cr_assert_eq(stop(), 0);
    cr_assert_eq(stored_sum, 300);
}

Test(gateway_writer, a_mark_is_passed_only_when_the_rows_before_it_are_stored)
{
    uint64_t mark;

    refuses_rows = true;
    cr_assert_eq(put("a", 1000000, NULL), ERR_OK);
    mark = gateway_writer_mark(feed_of("a"));
    for (int i = 0; i < 20; i++) {
        cr_assert_eq(store(), ERR_TIMEOUT);
        cr_assert_not(gateway_writer_has_passed(feed_of("a"), mark));
    }
    refuses_rows = false;
    while (!gateway_writer_has_passed(feed_of("a"), mark))
        (void)store();
    cr_assert_geq(stored_sum, 1000000);
    stop();
}

Test(gateway_writer, a_restored_site_gets_a_new_client)
{
    cr_assert_eq(store(), ERR_OK);
    site_id++;
    cr_assert_eq(store(), ERR_TIMEOUT);
    cr_assert(stores_again());
    stop();
}

Test(gateway_writer, the_client_stays_while_the_configured_nodes_are_down)
{
    cr_assert_eq(store(), ERR_OK);
    refuses_open = refuses_rows = true;
    cr_assert_eq(store(), ERR_TIMEOUT);
    refuses_rows = false;
    cr_assert(stores_again());
    stop();
}

static uint64_t lost_by(const char *name)
{
    struct flow flow;

    flow_init(&flow, FLOW_BUS, "a", name);
    gateway_writer_complete(writer, &flow);
    return flow.lost;
}

/* Queue rows while the site is down, so that they are sent together. */
static void queue(const char *name, uint64_t value, unsigned count)
{
    refuses_open = true;
    site.buffer_bytes = 1 << 20;
    site.drain_ns = 3600 * NS_PER_S;
    cr_assert_eq(gateway_writer_change(writer, &site), ERR_OK);
    source = name;
    while (count-- > 0)
        cr_assert_eq(put("a", value, NULL), ERR_OK);
}

static void drain(void)
{
    refuses_open = false;
    cr_assert_eq(gateway_writer_drain(writer), 0);
}

Test(gateway_writer, rows_beyond_a_limit_are_not_sent_again)
{
    rejects_each = true;
    queue("exporter", BAD_VALUE, 1000);
    drain();
    cr_assert_eq(sent_rows, 1000);
    cr_assert_eq(lost_by("exporter"), 1000);
    gateway_writer_free(writer);
}

Test(gateway_writer, a_rejected_batch_is_divided_and_only_its_culprit_loses)
{
    queue("plc", 1, 1000);
    queue("exporter", BAD_VALUE, 2);
    drain();
    cr_assert(stored_sum == 1000 && lost_by("plc") == 0 && lost_by("exporter") == 2);
    cr_assert_lt(flushes, 30);
    gateway_writer_free(writer);
}

/* All rows of put() have the same time and series, so each corrects the one before. */
static void correct_during_a_timeout(void)
{
    at_flush = NULL;
    first_error = ERR_TIMEOUT;
    cr_assert_eq(put("a", 2, NULL), ERR_OK);
    sem_post(&called_back);
}

Test(gateway_writer, a_retry_does_not_undo_a_correction_that_has_waited)
{
    at_flush = correct_during_a_timeout;
    queue("plc", 1, 1);
    refuses_open = false;
    sem_wait(&called_back);
    drain();
    cr_assert_eq(last_stored, 2);
    gateway_writer_free(writer);
}

Test(gateway_writer, a_retry_does_not_undo_a_correction_that_is_stored)
{
    first_error = ERR_TIMEOUT;
    queue("plc", 1, 1);
    queue("plc", 2, 1);
    drain();
    cr_assert(last_stored == 2 && lost_by("plc") == 0);
    gateway_writer_free(writer);
}

Test(gateway_writer, a_divided_batch_does_not_undo_a_correction)
{
    first_error = ERR_INVALID;
    queue("plc", 1, 2);
    queue("plc", 2, 1);
    drain();
    cr_assert(last_stored == 2 && lost_by("plc") == 0);
    gateway_writer_free(writer);
}

Test(gateway_writer, a_row_with_an_outdated_type_is_sent_again)
{
    first_error = ERR_TYPE_CONFLICT;
    queue("plc", 7, 1);
    drain();
    cr_assert(last_stored == 7 && lost_by("plc") == 0);
    gateway_writer_free(writer);
}

Test(gateway_writer, one_source_cannot_take_the_whole_buffer)
{
    refuses_open = true;
    cr_assert(gateway_writer_has_space(feed_of("a")));
    source = "exporter";
    while (put("a", 1, NULL) == ERR_OK)
        continue;
    cr_assert_not(gateway_writer_has_space(feed_of("a")));
    source = "line";
    cr_assert(gateway_writer_has_space(feed_of("a")));
    cr_assert_eq(put("a", 1, NULL), ERR_OK);
    cr_assert(lost_by("line") == 0 && lost_by("exporter") == 1);
    stop();
}
