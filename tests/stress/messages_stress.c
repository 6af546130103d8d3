/*
 * Blocking threads and a non-blocking event loop share one client, while the site disconnects at
 * random. Each row must get one result and be stored once, and only rows with a wrong type may be
 * rejected. Then several event loops share one, while the site rejects whole batches.
 * ThreadSanitizer must report nothing.
 */
#include <poll.h>
#include <stdio.h>

#include "client/millrace_messages.h"
#include "storage/base/thread.h"
#include "tests/support/fake_site.h"
#include "tests/support/seed.h"

enum { THREADS = 4, WRITTEN = 400, ROWS = 6000, BAD_EVERY = 97 };

static struct millrace_messages *messages;
static uint8_t outcomes[ROWS];
static _Atomic uint32_t next;

static enum fake_deed by_chance(void *ctx, uint64_t at, const struct entry_header *header)
{
    static const enum fake_deed deeds[] = {FAKE_STORE_AND_CLOSE, FAKE_CLOSE, FAKE_BUSY};

    (void)at;
    (void)header;
    return seed_below(ctx, 30) == 0 ? deeds[seed_below(ctx, 3)] : FAKE_STORE;
}

static void on_result(void *ctx, uint64_t number, enum millrace_code code, const char *text)
{
    (void)ctx;
    CHECK(code == (number % BAD_EVERY == 0 ? MILLRACE_TYPE_CONFLICT : MILLRACE_OK));
    CHECK(code == MILLRACE_OK || strstr(text, "\"flag\"") != NULL);
    outcomes[number]++;
}

static enum millrace_code put(uint32_t number)
{
    char host[] = {(char)('a' + number % 26), '\0'};
    struct millrace_tag tag = {"host", host};
    struct millrace_value values[] = {millrace_int("n", number),
                                      millrace_string(number % BAD_EVERY ? "s" : "flag", host)};
    struct millrace_message row = {"cpu", &tag, 1, values, 2, number};

    return number < WRITTEN ? millrace_messages_write(messages, &row)
                            : millrace_messages_send(messages, &row, number);
}

static void run_thread(void *arg)
{
    for (uint32_t number = next++; number < WRITTEN; number = next++) {
        enum millrace_code code = put(number);

        on_result(arg, number, code, millrace_last_error(NULL));
    }
}

static void run_loop(void)
{
    struct pollfd ready = {.fd = millrace_messages_fd(messages), .events = POLLIN};
    uint32_t sent = WRITTEN;

    for (size_t completed = WRITTEN; completed < ROWS;) {
        enum millrace_code code = MILLRACE_OK;

        while (sent < ROWS && (code = put(sent)) == MILLRACE_OK)
            sent++;
        CHECK(sent == ROWS || code == MILLRACE_BUSY);
        CHECK(sent - completed < 1000); /* bytes_max holds. */
        CHECK(poll(&ready, 1, -1) == 1);
        completed += millrace_messages_answers(messages, on_result, NULL);
    }
    CHECK(poll(&ready, 1, 0) == 0);
}

/* Rows that cannot be sent still get their results, and the client can be closed. */
static void run_without_a_site(struct fake_site *site)
{
    struct millrace_options options = {.nodes = fake_site_nodes(site), .timeout_ms = 50};

    CHECK(millrace_messages_open(&options, NULL, &messages) == MILLRACE_OK);
    for (uint64_t server = 1; server <= 3; server++)
        fake_site_kill(site, server);
    for (uint32_t number = WRITTEN; number < ROWS; number++)
        CHECK(put(number) == MILLRACE_OK);
    CHECK(put(1) == MILLRACE_UNAVAILABLE);
    CHECK(millrace_messages_close(messages) == MILLRACE_UNAVAILABLE);
}

/* ---- Several event loops ------------------------------------------------------------------- */

enum { SHARED_ROWS = 20000, SHARED_WINDOW = 100 };

static _Atomic uint8_t shared_codes[SHARED_ROWS]; /* The code of each result, plus 1. */
static _Atomic uint32_t collected, rejections;

static enum fake_deed reject_some(void *ctx, uint64_t at, const struct entry_header *header)
{
    (void)at;
    (void)header;
    if (seed_below(ctx, 200) != 0)
        return FAKE_STORE;
    rejections++;
    return FAKE_REFUSE;
}

/* New tables and fields keep coming, so that the client often passes to the pump and back. */
static void send_next(void)
{
    uint32_t number = next++;
    char table[16], host[] = {(char)('a' + number % 26), '\0'};
    struct millrace_tag tag = {"host", host};
    struct millrace_value values[] = {millrace_int("n", number), millrace_string("s", host)};
    struct millrace_message row = {table, &tag, 1, values, number % 10 == 0 ? 2 : 1, number};

    snprintf(table, sizeof table, "t%u", (unsigned)number / 500);
    if (number < SHARED_ROWS)
        CHECK(millrace_messages_send(messages, &row, number) == MILLRACE_OK);
}

static void on_shared_result(void *ctx, uint64_t number, enum millrace_code code, const char *text)
{
    (void)ctx;
    CHECK(code == MILLRACE_OK || code == MILLRACE_INVALID);
    CHECK((code == MILLRACE_OK) == (*text == '\0'));
    CHECK(atomic_exchange(&shared_codes[number], (uint8_t)(code + 1)) == 0);
    send_next();
}

static void run_shared_loop(void *arg)
{
    struct pollfd ready = {.fd = millrace_messages_fd(messages), .events = POLLIN};

    for (int i = 0; i < SHARED_WINDOW; i++)
        send_next();
    while (collected < SHARED_ROWS)
        if (poll(&ready, 1, 10) == 1)
            collected += (uint32_t)millrace_messages_answers(messages, on_shared_result, arg);
}

static void run_shared_loops(uint64_t seed)
{
    struct fake_site *site =
        fake_site_start(3, 4, &(struct fake_script){.on_write = reject_some, .ctx = &seed});
    struct millrace_options options = {.linger_ms = 1, .timeout_ms = 120000};
    struct thread threads[THREADS];
    uint32_t failed = 0;

    CHECK(site != NULL);
    options.nodes = fake_site_nodes(site);
    next = 0;
    CHECK(millrace_messages_open(&options, NULL, &messages) == MILLRACE_OK);
    for (int i = 0; i < THREADS; i++)
        CHECK(thread_start(&threads[i], "loop", 0, run_shared_loop, NULL) == ERR_OK);
    for (int i = 0; i < THREADS; i++)
        thread_join(&threads[i]);
    CHECK(millrace_messages_close(messages) == MILLRACE_OK);
    for (uint32_t i = 0; i < SHARED_ROWS; i++) {
        CHECK(shared_codes[i] != 0);
        CHECK(fake_site_stored(site, i) == (shared_codes[i] == MILLRACE_OK + 1));
        failed += shared_codes[i] != MILLRACE_OK + 1;
    }
    CHECK(failed <= rejections); /* No row has failed with its batch. */
    fake_site_stop(site);
}

int main(void)
{
    uint64_t seed = seed_of_run("messages_stress");
    struct fake_site *site =
        fake_site_start(3, 4, &(struct fake_script){.on_write = by_chance, .ctx = &seed});
    struct millrace_options options = {.bytes_max = 256 * 1024, .timeout_ms = 120000};
    struct thread threads[THREADS];

    CHECK(site != NULL);
    fake_site_decide(site, "flag", FIELD_BOOL);
    options.nodes = fake_site_nodes(site);
    CHECK(millrace_messages_open(&options, NULL, &messages) == MILLRACE_OK);
    for (int i = 0; i < THREADS; i++)
        CHECK(thread_start(&threads[i], "writer", 0, run_thread, NULL) == ERR_OK);
    run_loop();
    for (int i = 0; i < THREADS; i++)
        thread_join(&threads[i]);
    /* Closing waits for these two rows, and reports the invalid one. */
    CHECK(put(ROWS) == MILLRACE_OK);
    CHECK(put(100 * BAD_EVERY) == MILLRACE_OK);
    CHECK(millrace_messages_close(messages) == MILLRACE_TYPE_CONFLICT);
    for (uint32_t i = 0; i <= ROWS; i++) {
        CHECK(i == ROWS || outcomes[i] == 1);
        CHECK(fake_site_stored(site, i) == (i % BAD_EVERY != 0));
    }
    run_without_a_site(site);
    fake_site_stop(site);
    run_shared_loops(seed);
    return 0;
}
