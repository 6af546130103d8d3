/*
 * Single rows against a fake site. tests/stress/messages_stress.c adds threads and lost
 * connections.
 */
#include <criterion/criterion.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>

#include "client/millrace_messages.h"
#include "tests/support/fake_site.h"

/* No test can pass by waiting for the linger time, or for a timeout. */
enum { ROWS = 1000, MANY_ROWS = 20000, HOUR_MS = 3600 * 1000 };

static struct fake_site *site;
static struct millrace_messages *messages;
static _Atomic unsigned refusals; /* How many of the next batches the site rejects. */
static unsigned results[MANY_ROWS];
static enum millrace_code codes[MANY_ROWS];
static char last_text[256];
static uint64_t chain_end; /* Up to this number, each result sends the next row. */

static enum fake_deed on_write(void *ctx, uint64_t at, const struct entry_header *header)
{
    (void)ctx;
    (void)at;
    (void)header;
    if (refusals == 0)
        return FAKE_STORE;
    refusals--;
    return FAKE_REFUSE;
}

static void start(size_t bytes_max)
{
    struct millrace_options options = {
        .bytes_max = bytes_max, .linger_ms = HOUR_MS, .timeout_ms = HOUR_MS};

    site = fake_site_start(1, 1, &(struct fake_script){.on_write = on_write});
    cr_assert_not_null(site);
    options.nodes = fake_site_nodes(site);
    cr_assert_eq(millrace_messages_open(&options, NULL, &messages), MILLRACE_OK);
}

static void stop(void)
{
    cr_assert_eq(millrace_messages_close(messages), MILLRACE_OK);
    fake_site_stop(site);
}

TestSuite(messages, .fini = stop, .timeout = 100);

/* The caller's memory is overwritten after the call, as a program may do. */
static enum millrace_code send_row(uint64_t number, const char *host, const char *field)
{
    static char host_copy[16], field_copy[16], text[] = "text";
    struct millrace_tag tag = {"host", host_copy};
    struct millrace_value values[] = {millrace_int("n", (int64_t)number),
                                      millrace_string(field_copy, text)};
    struct millrace_message row = {"cpu", &tag, 1, values, field ? 2 : 1, (int64_t)number};
    enum millrace_code code;

    snprintf(host_copy, sizeof host_copy, "%s", host);
    snprintf(field_copy, sizeof field_copy, "%s", field ? field : "");
    code = millrace_messages_send(messages, &row, number);
    host_copy[0] = field_copy[0] = '\0';
    return code;
}

static void on_result(void *ctx, uint64_t number, enum millrace_code code, const char *text)
{
    (void)ctx;
    results[number]++;
    codes[number] = code;
    if (code != MILLRACE_OK)
        snprintf(last_text, sizeof last_text, "%s", text);
    if (number < chain_end)
        cr_assert_eq(send_row(number + 1, "a", NULL), MILLRACE_OK);
}

static void collect(size_t count)
{
    struct pollfd ready = {.fd = millrace_messages_fd(messages), .events = POLLIN};
    size_t collected = 0;

    while (collected < count)
        if (poll(&ready, 1, -1) == 1)
            collected += millrace_messages_answers(messages, on_result, NULL);
    cr_assert_eq(collected, count);
}

/* Each row has one result, and is stored if that says so. Returns how many have failed. */
static unsigned count_failed(unsigned rows)
{
    unsigned failed = 0, wrong = 0;

    for (unsigned i = 0; i < rows; i++) {
        wrong += results[i] != 1 || fake_site_stored(site, i) != (codes[i] == MILLRACE_OK);
        failed += codes[i] != MILLRACE_OK;
    }
    cr_assert_eq(wrong, 0);
    return failed;
}

/* Write row 0, so that its fields are known, and then stop the site. */
static void declare_and_kill(const char *field)
{
    cr_assert_eq(send_row(0, "a", field), MILLRACE_OK);
    collect(1);
    fake_site_kill(site, 1);
}

Test(messages, rows_behind_one_in_flight_share_a_batch)
{
    start(0);
    declare_and_kill(NULL);
    for (unsigned i = 1; i < ROWS; i++)
        cr_assert_eq(send_row(i, i % 2 ? "a" : "b", NULL), MILLRACE_OK);
    fake_site_revive(site, 1);
    collect(ROWS - 1);
    cr_assert_eq(count_failed(ROWS), 0);
    cr_assert_leq(fake_site_counts(site).stored, 5); /* Three batches, and empty opening ones. */
}

Test(messages, sending_does_not_wait_for_the_type_of_a_new_field)
{
    start(0);
    declare_and_kill(NULL);
    for (unsigned i = 1; i < ROWS; i++)
        cr_assert_eq(send_row(i, i % 2 ? "a" : "b", i % 100 == 1 ? "new" : NULL), MILLRACE_OK);
    cr_assert_eq(millrace_messages_answers(messages, on_result, NULL), 0);
    fake_site_revive(site, 1);
    collect(ROWS - 1);
    cr_assert_eq(count_failed(ROWS), 0);
    for (unsigned i = 2; i < ROWS; i++)
        cr_assert_eq(fake_site_key(site, i) == fake_site_key(site, 1), i % 2 == 1);
}

Test(messages, invalid_names_and_types_fail_only_their_rows)
{
    start(0);
    fake_site_decide(site, "flag", FIELD_BOOL);
    for (unsigned i = 0; i < 100; i++)
        cr_assert_eq(send_row(i, i == 30 ? "" : "a", i == 60 ? "flag" : "s"), MILLRACE_OK);
    collect(100);
    cr_assert_eq(count_failed(100), 2);
    cr_assert_eq(codes[30], MILLRACE_INVALID);
    cr_assert_eq(codes[60], MILLRACE_TYPE_CONFLICT);
    cr_assert_str_eq(last_text, "field \"flag\" of table \"cpu\" is boolean, not string");
}

Test(messages, each_rejection_fails_at_most_one_row)
{
    start(0);
    declare_and_kill("s");
    for (unsigned i = 1; i < 100; i++)
        cr_assert_eq(send_row(i, "a", "s"), MILLRACE_OK);
    /* Row 1 is in flight alone. The batch of the others is rejected next, and then one of them. */
    refusals = 3;
    fake_site_revive(site, 1);
    collect(99);
    cr_assert_geq(count_failed(100), 1);
    cr_assert_leq(count_failed(100), 3);
}

Test(messages, a_bisection_finds_the_rows_that_the_site_rejects)
{
    static const unsigned bad[] = {2, 500, 501, ROWS - 1};

    start(0);
    declare_and_kill("s");
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        fake_site_reject(site, bad[i]);
    for (unsigned i = 1; i < ROWS; i++)
        cr_assert_eq(send_row(i, i % 3 ? "a" : "b", "s"), MILLRACE_OK);
    fake_site_revive(site, 1);
    collect(ROWS - 1);
    cr_assert_eq(count_failed(ROWS), sizeof bad / sizeof *bad);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(codes[bad[i]], MILLRACE_INVALID);
    cr_assert_leq(fake_site_counts(site).stored, 50); /* About ten for each bad row. */
}

Test(messages, the_last_wave_leaves_although_it_is_not_full)
{
    start(0);
    declare_and_kill(NULL);
    for (unsigned i = 1; i < MANY_ROWS / 2; i++) /* They show the caller's window. */
        cr_assert_eq(send_row(i, "a", NULL), MILLRACE_OK);
    fake_site_revive(site, 1);
    collect(MANY_ROWS / 2 - 1);
    for (unsigned i = MANY_ROWS / 2; i < MANY_ROWS - ROWS; i++)
        cr_assert_eq(send_row(i, "a", NULL), MILLRACE_OK);
    collect(MANY_ROWS / 2 - ROWS);
    cr_assert_eq(count_failed(MANY_ROWS - ROWS), 0);
}

static void keep_number(void *ctx, uint64_t number, enum millrace_code code, const char *text)
{
    cr_assert_eq(code, MILLRACE_OK, "%s", text);
    *(uint64_t *)ctx = number;
}

Test(messages, a_number_has_all_of_its_bits)
{
    struct millrace_value value = millrace_int("n", 1);

    start(0);
    for (int bit = 0; bit < 64; bit += 21) {
        uint64_t number = ~(UINT64_C(1) << bit), returned = 0;

        cr_assert_eq(
            millrace_messages_send(
                messages, &(struct millrace_message){"cpu", NULL, 0, &value, 1, bit}, number),
            MILLRACE_OK);
        while (millrace_messages_answers(messages, keep_number, &returned) == 0)
            (void)poll(&(struct pollfd){.fd = millrace_messages_fd(messages), .events = POLLIN}, 1,
                       -1);
        cr_assert_eq(returned, number);
    }
}

Test(messages, a_row_that_can_never_fit_is_not_accepted)
{
    static char text[4000];
    struct millrace_value values[] = {millrace_int("n", 0), millrace_string("s", "")};
    struct millrace_message row = {"cpu", NULL, 0, values, 2, 0};

    start(2 * sizeof text);
    cr_assert_eq(millrace_messages_write(messages, &row), MILLRACE_OK);
    values[1].as.s.data = text;
    values[1].as.s.size = sizeof text;
    cr_assert_eq(millrace_messages_send(messages, &row, 1), MILLRACE_TOO_LARGE);
}

Test(messages, a_callback_can_use_the_memory_of_its_row_for_the_next)
{
    start(1200); /* There is space for one row. */
    cr_assert_eq(send_row(0, "a", NULL), MILLRACE_OK);
    cr_assert_eq(send_row(1, "a", NULL), MILLRACE_BUSY);
    chain_end = 49;
    collect(50);
    cr_assert_eq(count_failed(50), 0);
}
