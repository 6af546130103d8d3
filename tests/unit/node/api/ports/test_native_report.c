#include "node/api/ports/native_report.h"

#include <criterion/criterion.h>

#include "node/deliveries/deliveries.h"

enum { DELIVERY_MS = 5000, NONE = -1 };

static struct worker worker;
static struct native_server server = {.worker = &worker};
static struct native_conn conn = {.server = &server};
static uint32_t deliveries;
static int reported = NONE; /* The reason of the last refusal. */
static const struct access_key *reported_key;

/* ---- What the reports call ----------------------------------------------------------------- */

uint64_t worker_now_ms(void)
{
    return worker.loop.time;
}

uint32_t deliveries_add(const struct deliveries_peer *sender, uint64_t now_ms)
{
    (void)now_ms;
    reported_key = sender->key;
    deliveries++;
    return DELIVERY_MS;
}

void deliveries_refuse(const struct deliveries_peer *sender, enum deliveries_reason reason,
                       const char *cause, const char *remedy, uint64_t now_ms)
{
    (void)cause, (void)remedy, (void)now_ms;
    reported_key = sender->key;
    reported = (int)reason;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static int refuse_rows(enum err code, uint64_t after_ms)
{
    reported = NONE;
    worker.loop.time += after_ms;
    native_report_rows(&conn, code, "a cause");
    return reported;
}

static int end(enum err err, const char *plaintext)
{
    reported = NONE;
    conn.frames.conn.refused = slice_from_text(plaintext);
    native_report_end(&conn.frames, err);
    return reported;
}

Test(native_report, a_delivery_is_reported_again_only_when_that_is_due)
{
    native_report_delivery(&conn);
    worker.loop.time += DELIVERY_MS - 1;
    native_report_delivery(&conn);
    cr_assert(deliveries == 1 && reported_key == &conn.credential);
    worker.loop.time++;
    native_report_delivery(&conn);
    cr_assert_eq(deliveries, 2);
}

Test(native_report, refused_rows_count_once_a_second_unless_a_retry_may_succeed)
{
    cr_assert_eq(refuse_rows(ERR_BUSY, 0), NONE);
    cr_assert_eq(refuse_rows(ERR_NOT_FOUND, 0), DELIVERIES_ROWS);
    cr_assert_eq(refuse_rows(ERR_NOT_FOUND, 999), NONE);
    cr_assert_eq(refuse_rows(ERR_NOT_FOUND, 1), DELIVERIES_ROWS);
}

Test(native_report, a_denial_is_a_failed_login_only_without_a_client)
{
    const struct access_key shown = {.kind = ACCESS_TOKEN};

    conn.key.kind = ACCESS_TRUSTED;
    cr_assert_eq(refuse_rows(ERR_DENIED, 0), DELIVERIES_ROWS);
    conn.key.kind = ACCESS_TOKEN;
    cr_assert_eq(refuse_rows(ERR_DENIED, 1000), DELIVERIES_LOGIN);
    reported = NONE;
    native_report_login(&conn, &shown);
    cr_assert(reported == DELIVERIES_LOGIN && reported_key == &shown);
}

Test(native_report, frames_without_tls_are_a_refusal_but_a_browser_is_not)
{
    cr_assert_eq(end(ERR_VERSION, "frame"), DELIVERIES_PLAINTEXT);
    cr_assert_eq(end(ERR_VERSION, "GET / HTTP/1.1"), NONE);
    cr_assert_eq(end(ERR_VERSION, ""), NONE);
    cr_assert_eq(end(ERR_IO, "frame"), NONE);
}

Test(native_report, the_admin_socket_has_no_senders)
{
    conn.admin = true;
    native_report_delivery(&conn);
    cr_assert_eq(deliveries, 0);
    cr_assert_eq(refuse_rows(ERR_NOT_FOUND, 0), NONE);
}
