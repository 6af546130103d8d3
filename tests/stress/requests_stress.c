/*
 * Workers serve requests, and so use the node's shared counts, budgets, settings and schema lists.
 * No count may be lost, no budget exceeded, and no snapshot torn or freed while it is in use.
 */
#include <stdio.h>
#include <unistd.h>

#include "node/api/status/line_source.h"
#include "node/query/executor/table_list.h"
#include "node/site/audit/audit_tally.h"
#include "node/worker/gate_audit.h"
#include "node/worker/live_settings.h"
#include "node/worker/memory.h"
#include "node/worker/wakeup.h"
#include "node/worker/worker.h"
#include "node/write/ingest/writers.h"
#include "node/write/mqtt/mqtt_trouble.h"
#include "tests/support/many_clients.h"
#include "tests/support/threads.h"

enum {
    TURNS = 2000,
    WAKEUPS = 200,
    FIELDS = JOB_BRIEF_NAMES + 1,
    LISTS = 20,
    LETTERS_BYTES = 1 << 14
};

static atomic_uint admitted;

/* ---- Counts and budgets -------------------------------------------------------------------- */

/* All threads meet the addresses in the same order, so each must get the next index. */
static void count_lines(uint32_t number)
{
    (void)number;
    for (uint32_t i = 0; i < TURNS; i++) {
        struct in6_addr address = {.s6_addr = {[15] = (uint8_t)i}};
        struct line_source source = line_source_of(LINE_UDP, &address, "default");

        CHECK(source.at == i % LINE_SOURCES_MAX);
        line_source_add(&source, LINE_ROWS, 1);
    }
}

static void deny_requests(uint32_t number)
{
    struct audit_origin origin = {.source = {(char)('a' + number)}, .port = "http"};

    for (uint32_t i = 0; i < TURNS; i++)
        admitted += audit_tally_admit(&origin);
}

static void stress_audit_tally(void)
{
    const struct audit_refusals *refusals;
    uint64_t refused = 0;

    admitted = 0;
    audit_tally_enable(true);
    threads_run(deny_requests);
    refusals = audit_tally_lock();
    for (uint32_t i = 0; i < refusals->count; i++)
        refused += refusals->rows[i].refused;
    audit_tally_unlock();
    CHECK(admitted == AUDIT_REFUSALS_BURST);
    CHECK(refused == THREADS * TURNS - AUDIT_REFUSALS_BURST);
}

static const struct dead_letter letter = {.origin = {"a", 1},
                                          .topic = {"oven", 4},
                                          .payload = {"{", 1},
                                          .source = {"device", 6},
                                          .is_rejected = true};

static void keep_letters(uint32_t number)
{
    (void)number;
    for (uint32_t i = 0; i < TURNS; i++)
        admitted += mqtt_trouble_charge(&letter, LETTERS_BYTES, 1) == ERR_OK;
}

static void stress_dead_letters(void)
{
    admitted = 0;
    threads_run(keep_letters);
    CHECK(admitted == LETTERS_BYTES / 2 / dead_letter_size(&letter)); /* A topic gets one half. */
}

static void write_rarely(uint32_t number)
{
    struct writer_timing timing = {0};
    struct writers writers = {0};

    for (uint64_t i = 1; i <= TURNS; i++) {
        uint64_t now_ns = i * 10 * NS_PER_S + number;

        writers_begin(&writers, &timing, 100, now_ns);
        admitted += timing.patience_ms > 0;
        writers_respond(&writers, &timing, now_ns, now_ns, now_ns / NS_PER_MS);
    }
}

static void stress_writers(void)
{
    struct writers writers = {0};

    admitted = 0;
    threads_run(write_rarely);
    writers_tick(&writers, WRITERS_RATE_MS);
    CHECK(admitted > TURNS);
    CHECK(writers.patient_per_s == admitted);
}

static void hold_memory(uint32_t number)
{
    uint64_t counted = 0;

    for (uint32_t i = 0; i < TURNS; i++) {
        struct buf *buf = buf_new(number + 1);

        CHECK(buf != NULL);
        memory_charge(BUDGET_RESULTS, buf);
        memory_hold(BUDGET_RESULTS, &counted, i);
        CHECK(memory_used(BUDGET_RESULTS) > i);
        buf_unref(buf);
    }
    memory_hold(BUDGET_RESULTS, &counted, 0);
}

/* ---- Settings ------------------------------------------------------------------------------ */

static struct node node;

static void change_settings(uint32_t number)
{
    for (uint32_t i = 0; i < TURNS / 10; i++) {
        struct live_settings *settings = live_settings_new();
        char text[ERR_DETAIL_MAX];

        CHECK(settings != NULL);
        settings->version = number;
        settings->options.mqtt.database[0] = (char)('a' + number);
        CHECK(live_settings_publish(&node, settings) == ERR_OK);
        settings = live_settings_take(&node);
        CHECK(settings->mqtt_database[0] == (char)('a' + settings->version));
        live_settings_unref(settings);

        live_settings_report(&node, number, LIVE_TLS, err_set(ERR_IO, "planted by the test"));
        CHECK(live_settings_problem(&node, LIVE_TLS, text));
        if (number > 0) /* One problem stays, since each new one is logged. */
            live_settings_report(&node, number, LIVE_TLS, ERR_OK);
    }
}

/* Each grant names the client d0, and one other that is not d1. */
static void grant_readers(uint32_t number)
{
    static struct worker workers[THREADS];
    struct worker *worker = &workers[number];

    worker->node = &node;
    many_clients_add(&worker->access, 0, 2);
    for (uint32_t i = 0; i < TURNS; i++) {
        struct gate_audit_grant grant = {.by_storage = true};

        bytes_put_slice(&grant.gateways, slice_from_text(i % 2 == 0 ? "d10" : "other"));
        bytes_put_slice(&grant.gateways, slice_from_text("d0"));
        gate_audit_grant(grant);
        CHECK(gate_audit_allows(worker,
                                &(struct access_key){.kind = ACCESS_CERTIFICATE, .name = "d0"}));
        CHECK(!gate_audit_allows(worker,
                                 &(struct access_key){.kind = ACCESS_CERTIFICATE, .name = "d1"}));
    }
    access_fini(&worker->access);
}

/* ---- Lists of tables ----------------------------------------------------------------------- */

static struct table_list *lists[LISTS];

/* The first thread sorts a list, and the last one frees it. */
static void show_tables(uint32_t number)
{
    (void)number;
    for (uint32_t i = 0; i < LISTS; i++) {
        struct job_schema schema;

        table_list_show(lists[i], &schema);
        CHECK(schema.tables[0].field_count == FIELDS);
        for (uint32_t at = 1; at < FIELDS; at++)
            CHECK(strcmp(schema.tables[0].fields[at - 1].name, schema.tables[0].fields[at].name) <
                  0);
        table_list_unref(lists[i]);
    }
}

static void stress_table_lists(void)
{
    static struct table_list_field fields[FIELDS];
    static char names[FIELDS][16];

    for (uint32_t i = 0; i < FIELDS; i++) {
        (void)snprintf(names[i], sizeof *names, "%u", FIELDS - i);
        fields[i] = (struct table_list_field){
            .database = {"d", 1}, .table = {"t", 1}, .name = slice_from_text(names[i])};
    }
    for (uint32_t i = 0; i < LISTS; i++) {
        CHECK(table_list_of_fields(fields, FIELDS, &lists[i]) == ERR_OK);
        for (uint32_t thread = 1; thread < THREADS; thread++)
            (void)table_list_ref(lists[i]);
    }
    threads_run(show_tables);
}

/* ---- Waking a worker ----------------------------------------------------------------------- */

static struct wakeup wakeup;
static atomic_uint sent, seen;

static void on_wakeup(void *arg)
{
    (void)arg;
    seen = sent;
    if (seen == (THREADS - 1) * WAKEUPS)
        uv_close((uv_handle_t *)&wakeup.handle, NULL);
}

/* Each sender waits for the loop to see its number, so a lost wakeup hangs the test. */
static void wake_loop(uint32_t number)
{
    if (number == 0)
        (void)uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    for (uint32_t i = 0; number > 0 && i < WAKEUPS; i++) {
        unsigned own = ++sent;

        wakeup_send(&wakeup);
        while (seen < own)
            (void)usleep(10);
    }
}

int main(void)
{
    threads_run(count_lines);
    stress_audit_tally();
    stress_dead_letters();
    stress_writers();
    threads_run(hold_memory);
    CHECK(memory_used(BUDGET_RESULTS) == 0);
    CHECK(live_settings_open(&node) == ERR_OK);
    threads_run(change_settings);
    live_settings_close(&node);
    threads_run(grant_readers);
    stress_table_lists();
    CHECK(wakeup_init(&wakeup, uv_default_loop(), on_wakeup, NULL) == ERR_OK);
    threads_run(wake_loop);
    wakeup_fini(&wakeup);
    return 0;
}
