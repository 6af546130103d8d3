/*
 * A client visits a node several times, with the ticket of an earlier visit.
 */
#include <criterion/criterion.h>
#include <openssl/ssl.h>

#include "client/common/net/tls_stream.h"
#include "client/common/net/tls_tickets.h"
#include "tests/support/certs.h"
#include "tests/unit/client/common/net/clk_fake.h"

static struct tls_keys *node, *anonymous;
static SSL_SESSION *kept;
static int version;

static struct tls_keys *load(bool has_certificate)
{
    struct tls_files files = {.cert = has_certificate ? certs_path("n1.crt") : NULL,
                              .key = certs_path("n1.key"),
                              .ca = certs_path("ca.crt")};
    struct tls_keys *keys = NULL;

    cr_assert_eq(tls_keys_load(&files, &keys), ERR_OK, "%s", err_detail());
    return keys;
}

static enum err deliver(struct tls_stream *from, struct tls_stream *to, bool *is_open)
{
    uint8_t byte;
    size_t size;
    enum err err;

    tls_stream_give(to, from->out.data, from->out.size);
    err = *is_open ? tls_stream_read(to, &byte, 1, &size) : tls_stream_greet(to, is_open);
    bytes_clear(&from->out);
    return err;
}

enum outcome { REFUSED, FULL, RESUMED };

/* The session of the first visit is kept, and offered in later ones. */
static enum outcome visit(struct tls_keys *keys, enum tls_side side)
{
    struct tls_stream ends[2];
    SSL_SESSION *offered = kept == NULL ? NULL : SSL_SESSION_dup(kept);
    bool is_open[2] = {false, false};
    enum outcome outcome;
    enum err err = ERR_OK;

    cr_assert_eq(tls_stream_open(&ends[0], tls_keys_ref(keys), TLS_TO_NODE), ERR_OK);
    cr_assert_eq(tls_stream_open(&ends[1], tls_keys_ref(node), side), ERR_OK);
    (void)SSL_clear_options(ends[0].session, SSL_OP_NO_TICKET);
    cr_assert(SSL_set_min_proto_version(ends[0].session, version));
    cr_assert(SSL_set_max_proto_version(ends[0].session, version));
    cr_assert(SSL_set_session(ends[0].session, offered));
    for (unsigned i = 0; i < 5 && err == ERR_OK; i++)
        err = deliver(&ends[1 - i % 2], &ends[i % 2], &is_open[i % 2]);
    outcome = !is_open[1] ? REFUSED : SSL_session_reused(ends[1].session) ? RESUMED : FULL;
    if (kept == NULL)
        kept = SSL_SESSION_dup(SSL_get0_session(ends[0].session));
    SSL_SESSION_free(offered);
    tls_stream_close(&ends[0]);
    tls_stream_close(&ends[1]);
    return outcome;
}

/* Go on with the next version of TLS, and without a ticket. False: there is no further one. */
static bool next_version(void)
{
    SSL_SESSION_free(kept);
    kept = NULL;
    version = version == 0 ? TLS1_2_VERSION : version + 1;
    return version <= TLS1_3_VERSION;
}

static void set_up(void)
{
    (void)certs_open();
    certs_make("leaf n1 ca spiffe://a.example/site/s/node/1");
    node = load(true);
    anonymous = load(false);
}

static void tear_down(void)
{
    tls_keys_unref(node);
    tls_keys_unref(anonymous);
    certs_close();
}

TestSuite(tls_tickets, .init = set_up, .fini = tear_down);

Test(tls_tickets, resume_only_with_the_same_protocol_and_keys)
{
    while (next_version()) {
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), FULL);
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), RESUMED);
        cr_assert_eq(visit(anonymous, TLS_FROM_HTTP), FULL);
        cr_assert_eq(visit(anonymous, TLS_FROM_NODE), REFUSED);
        tls_keys_unref(node);
        node = load(true);
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), FULL);
    }
}

Test(tls_tickets, a_client_with_a_certificate_gets_none)
{
    while (next_version()) {
        cr_assert_eq(visit(node, TLS_FROM_WEB), FULL);
        cr_assert_not(SSL_SESSION_has_ticket(kept));
        cr_assert_eq(visit(node, TLS_FROM_WEB), FULL);
    }
}

Test(tls_tickets, a_key_lasts_for_two_periods)
{
    while (next_version()) {
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), FULL);
        now_ns += 2 * NS_PER_S * TLS_TICKETS_LIFETIME_S - 1;
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), RESUMED);
        now_ns++;
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), FULL);
    }
}

Test(tls_tickets, do_not_hide_that_the_certificate_of_the_node_has_expired)
{
    while (next_version()) {
        tls_time_set(&(struct tls_site_time){0});
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), FULL);
        tls_time_set(
            &(struct tls_site_time){.site_s = node->expires_s + 1, .agreed = true, .majority = 1});
        cr_assert_eq(visit(anonymous, TLS_FROM_WEB), REFUSED);
    }
}
