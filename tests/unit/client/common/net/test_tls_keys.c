/*
 * Which files make keys, and whom they refuse.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/ssl.h>

#include "client/common/net/tls_stream.h"
#include "tests/support/certs.h"

#define ID(rest) "spiffe://a.example/site/s/" rest

static struct tls_files files;

static void set_up(void)
{
    (void)certs_open();
    certs_make("leaf n1 ca " ID("node/1"));
    files = (struct tls_files){certs_path("n1.crt"), certs_path("n1.key"), certs_path("ca.crt"),
                               NULL, NULL};
}

TestSuite(tls_keys, .init = set_up, .fini = certs_close);

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(certs_path(name), "w");

    cr_assert_not_null(file);
    cr_assert_geq(fputs(text, file), 0);
    cr_assert_eq(fclose(file), 0);
}

static struct tls_keys *load(void)
{
    struct tls_keys *keys = NULL;

    cr_assert_eq(tls_keys_load(&files, &keys), ERR_OK, "%s", err_detail());
    return keys;
}

static void refuse(const char *why)
{
    struct tls_keys *keys = NULL;

    cr_assert_neq(tls_keys_load(&files, &keys), ERR_OK, "%s", why);
    cr_assert_not_null(strstr(err_detail(), why), "%s", err_detail());
    cr_assert_null(keys);
}

Test(tls_keys, a_key_with_a_passphrase_is_refused_without_a_prompt)
{
    struct tls_keys *keys = load();
    FILE *file = fopen(files.key, "w");
    char passphrase[] = "example";

    cr_assert_not_null(file);
    cr_assert_eq(PEM_write_PrivateKey(file, SSL_CTX_get0_privatekey(keys->context),
                                      EVP_aes_128_cbc(), NULL, 0, NULL, passphrase),
                 1);
    cr_assert_eq(fclose(file), 0);
    tls_keys_unref(keys);
    refuse("n1.key: the key has a passphrase");
}

Test(tls_keys, know_their_own_certificate)
{
    struct tls_keys *keys = load();

    cr_assert_str_eq(keys->own.uri, ID("node/1"));
    cr_assert_gt(strlen(keys->serial), 8);
    cr_assert_gt(keys->expires_s, 1700000000);
    tls_keys_unref(keys);
}

Test(tls_keys, name_the_file_that_is_wrong)
{
    struct tls_files good = files;

    certs_make("ca other");
    certs_make("leaf foreign other " ID("node/1"));
    write_file("nothing", "");
    files.cert = certs_path("absent");
    refuse("absent: No such file");
    files.cert = certs_path("nothing");
    refuse("nothing: ");
    files = good;
    files.key = certs_path("ca.key");
    refuse("ca.key: key values mismatch");
    files = good;
    files.ca = certs_path("nothing");
    refuse("nothing: ");
    files = good;
    files.cert = certs_path("foreign.crt");
    files.key = certs_path("foreign.key");
    refuse("foreign.crt: the certificate: unable to get local issuer certificate");
    files = good;
    write_file("deny", "\xef\xbb\xbf# stolen\n\n0A1b # press 3\nwhat\n");
    files.deny = certs_path("deny");
    refuse("deny:4: \"what\" is neither a serial number");
    write_file("deny", "\xff\xfe#");
    refuse("is UTF-16");
}

Test(tls_keys, start_with_a_certificate_whose_time_is_over)
{
    cr_assert_eq(setenv("DAYS", "-1", 1), 0);
    certs_make("leaf n1 ca " ID("node/1"));
    tls_keys_unref(load());
}

/* ---- Two that meet ------------------------------------------------------------------------- */

/* Let a client and a server greet each other. Both streams are open afterwards. */
static enum err meet(struct tls_keys *client_keys, struct tls_keys *server_keys, enum tls_side side,
                     struct tls_stream *client, struct tls_stream *server)
{
    bool done[2] = {false, false};
    enum err err;

    cr_assert_eq(tls_stream_open(client, tls_keys_ref(client_keys), TLS_TO_NODE), ERR_OK);
    cr_assert_eq(tls_stream_open(server, tls_keys_ref(server_keys), side), ERR_OK);
    while (!done[0] || !done[1]) {
        struct tls_stream *ends[2] = {client, server};

        for (unsigned i = 0; i < 2; i++) {
            struct bytes out;

            err = tls_stream_greet(ends[i], &done[i]);
            if (err != ERR_OK)
                return err;
            out = ends[i]->out;
            ends[i]->out = (struct bytes){0};
            tls_stream_give(ends[1 - i], out.data, out.size);
            err = tls_stream_greet(ends[1 - i], &done[1 - i]);
            bytes_fini(&out);
            if (err != ERR_OK)
                return err;
        }
    }
    return ERR_OK;
}

Test(tls_keys, refuse_whom_the_list_denies_also_in_a_running_session)
{
    static const char *const lists[] = {"# none\n", ID("client/c") "\n", NULL};
    struct tls_keys *node = load(), *client, *denying;
    struct tls_stream from, to;
    char serial[64];

    certs_make("leaf c ca " ID("client/c"));
    files.cert = certs_path("c.crt");
    files.key = certs_path("c.key");
    client = load();
    cr_assert_eq(meet(client, node, TLS_FROM_CLIENT, &from, &to), ERR_OK, "%s", err_detail());
    files = (struct tls_files){certs_path("n1.crt"), certs_path("n1.key"), certs_path("ca.crt"),
                               certs_path("deny"), NULL};
    (void)snprintf(serial, sizeof serial, "00%s  # lost\n", client->serial);
    for (unsigned i = 0; i < 3; i++) {
        struct tls_stream new_from, new_to;
        enum err wanted = i == 0 ? ERR_OK : ERR_INVALID;

        write_file("deny", lists[i] != NULL ? lists[i] : serial);
        denying = load();
        cr_assert_eq(tls_keys_check(denying, to.session), wanted, "%s", err_detail());
        cr_assert_eq(meet(client, denying, TLS_FROM_CLIENT, &new_from, &new_to),
                     i == 0 ? ERR_OK : ERR_IO);
        cr_assert(i == 0 || strstr(err_detail(), "is denied") != NULL, "%s", err_detail());
        tls_stream_close(&new_from);
        tls_stream_close(&new_to);
        tls_keys_unref(denying);
    }
    tls_stream_close(&from);
    tls_stream_close(&to);
    tls_keys_unref(client);
    tls_keys_unref(node);
}

Test(tls_keys, trust_two_cas_while_one_takes_over)
{
    struct tls_keys *before = load(), *both, *after;
    struct tls_stream from, to;
    char command[512];

    certs_make("ca next");
    certs_make("leaf n2 next " ID("node/2"));
    (void)snprintf(command, sizeof command, "cat %s %s > %s", certs_path("ca.crt"),
                   certs_path("next.crt"), certs_path("both.crt"));
    cr_assert_eq(system(command), 0);
    files.ca = certs_path("both.crt");
    both = load();
    files = (struct tls_files){certs_path("n2.crt"), certs_path("n2.key"), certs_path("next.crt"),
                               NULL, NULL};
    after = load();

    cr_assert_eq(meet(before, both, TLS_FROM_NODE, &from, &to), ERR_OK, "%s", err_detail());
    cr_assert_eq(tls_keys_check(both, to.session), ERR_OK);
    cr_assert_eq(tls_keys_check(after, to.session), ERR_INVALID);
    tls_stream_close(&from);
    tls_stream_close(&to);
    cr_assert_eq(meet(before, after, TLS_FROM_NODE, &from, &to), ERR_IO);
    tls_stream_close(&from);
    tls_stream_close(&to);
    tls_keys_unref(before);
    tls_keys_unref(both);
    tls_keys_unref(after);
}

/* Whoever asks for new keys again and again gets short answers, and nothing grows. */
Test(tls_keys, serve_ten_thousand_requests_for_new_ones)
{
    static char text[] = "still here";
    uv_buf_t part = uv_buf_init(text, sizeof text);
    struct tls_keys *keys = load();
    struct tls_stream from, to;
    uint8_t room[64];
    size_t size;

    cr_assert_eq(meet(keys, keys, TLS_FROM_NODE, &from, &to), ERR_OK, "%s", err_detail());
    for (unsigned i = 0; i <= 10000; i++) {
        struct tls_stream *ends[2] = {&from, &to};

        if (i < 10000)
            cr_assert_eq(SSL_key_update(from.session, SSL_KEY_UPDATE_REQUESTED), 1);
        cr_assert_eq(tls_stream_write(&from, &part, 1), ERR_OK, "%s", err_detail());
        for (unsigned e = 0; e < 2; e++) {
            struct bytes out = ends[e]->out;

            cr_assert_lt(out.size, 200);
            ends[e]->out = (struct bytes){0};
            tls_stream_give(ends[1 - e], out.data, out.size);
            cr_assert_eq(tls_stream_read(ends[1 - e], room, sizeof room, &size), ERR_OK);
            cr_assert_eq(size, e == 0 ? sizeof text : 0);
            bytes_fini(&out);
        }
    }
    cr_assert_str_eq((const char *)room, "still here");
    tls_stream_close(&from);
    tls_stream_close(&to);
    tls_keys_unref(keys);
}

static void set_site_time(int64_t unix_s)
{
    tls_time_set(&(struct tls_site_time){.site_s = unix_s, .agreed = true, .majority = 2});
}

Test(tls_keys, notice_a_certificate_that_expires_in_a_running_session)
{
    struct tls_keys *keys = load();
    struct tls_stream from, to;

    cr_assert_eq(meet(keys, keys, TLS_FROM_NODE, &from, &to), ERR_OK, "%s", err_detail());
    set_site_time(keys->expires_s - 1);
    cr_assert_eq(tls_keys_check_end(keys, to.session, 1), ERR_OK);
    set_site_time(keys->expires_s + 1);
    cr_assert_eq(tls_keys_check_end(keys, to.session, 1), ERR_INVALID);
    tls_stream_close(&from);
    tls_stream_close(&to);
    tls_keys_unref(keys);
}

Test(tls_keys, reject_a_certificate_whose_ca_has_expired)
{
    struct tls_keys *keys;
    struct tls_stream from, to;

    cr_assert_eq(setenv("DAYS", "1000", 1), 0);
    certs_make("leaf n1 ca " ID("node/1"));
    keys = load();
    set_site_time(keys->expires_s - 1);
    cr_assert_eq(meet(keys, keys, TLS_FROM_NODE, &from, &to), ERR_IO);
    cr_assert_not_null(strstr(err_detail(), "node 1's certificate has expired"), "%s",
                       err_detail());
    cr_assert_not_null(strstr(err_detail(), "limited by its CA"), "%s", err_detail());
    tls_stream_close(&from);
    tls_stream_close(&to);
    tls_keys_unref(keys);
}

Test(tls_keys, for_a_host_check_its_name_and_dates)
{
    static const struct {
        const char *host, *why;
    } cases[] = {{"broker.example", NULL},
                 {"127.0.0.1", NULL},
                 {"other.example", "mismatch"},
                 {"127.0.0.2", "mismatch"},
                 {"broker.example", "the certificate of broker.example has expired"}};
    struct tls_keys *server;

    certs_make("leaf n1 ca '' subjectAltName=URI:" ID("node/1") ",DNS:broker.example,IP:127.0.0.1");
    server = load();
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct tls_stream from, to;
        struct tls_keys *client;

        files = (struct tls_files){.ca = certs_path("ca.crt"), .host = cases[i].host};
        client = load();
        if (i + 1 == sizeof cases / sizeof *cases)
            set_site_time(server->expires_s + 1);
        cr_assert_eq(meet(client, server, TLS_FROM_WEB, &from, &to),
                     cases[i].why == NULL ? ERR_OK : ERR_IO, "%s", cases[i].host);
        if (cases[i].why == NULL)
            cr_assert_eq(tls_keys_check(client, from.session), ERR_OK, "%s", err_detail());
        else
            cr_assert_not_null(strstr(err_detail(), cases[i].why), "%s", err_detail());
        tls_stream_close(&from);
        tls_stream_close(&to);
        tls_keys_unref(client);
    }
    tls_keys_unref(server);
}
