/*
 * Threads that greet each other with the newest keys while another one reads these anew: all get
 * together, nothing leaks, and ThreadSanitizer reports nothing.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/common/net/tls.h"
#include "client/common/net/tls_stream.h"
#include "tests/support/certs.h"

enum { ALARM_S = 240, THREADS = 3, GREETINGS = 150 };

static struct tls *tls;
static struct tls_keys *anonymous; /* Of a client that gets session tickets. */
static atomic_int running;

static void must(enum err err)
{
    if (err == ERR_OK)
        return;
    fprintf(stderr, "%s: %s\n", err_name(err), err_detail());
    abort();
}

/* Let one side answer what the other one has said. */
static void pass(struct tls_stream *from, struct tls_stream *to, bool *ret_done)
{
    struct bytes said = from->out;

    from->out = (struct bytes){0};
    tls_stream_give(to, said.data, said.size);
    must(tls_stream_greet(to, ret_done));
    bytes_fini(&said);
}

static void *greet(void *arg)
{
    (void)arg;
    for (int i = 0; i < GREETINGS; i++) {
        struct tls_stream client, server;
        struct tls_keys *newest;
        bool knows_server = false, knows_client = false, is_node = i % 2 == 0;

        tls_look(tls);
        must(tls_stream_open(&client, is_node ? tls_take(tls) : tls_keys_ref(anonymous),
                             TLS_TO_NODE));
        must(tls_stream_open(&server, tls_take(tls), is_node ? TLS_FROM_NODE : TLS_FROM_WEB));
        must(tls_stream_greet(&client, &knows_server));
        while (!knows_server || !knows_client) {
            pass(&client, &server, &knows_client);
            pass(&server, &client, &knows_server);
        }
        newest = tls_take(tls);
        must(tls_keys_check(newest, server.session));
        tls_keys_unref(newest);
        tls_stream_close(&client);
        tls_stream_close(&server);
    }
    (void)atomic_fetch_sub(&running, 1);
    return NULL;
}

int main(void)
{
    struct tls_options options = {0};
    pthread_t threads[THREADS];
    unsigned reloads = 0;

    (void)alarm(ALARM_S);
    (void)certs_open();
    certs_make("leaf n1 ca spiffe://a.example/site/s/node/1");
    options.files = (struct tls_files){certs_path("n1.crt"), certs_path("n1.key"),
                                       certs_path("ca.crt"), NULL, NULL};
    must(tls_keys_load(&(struct tls_files){.ca = options.files.ca}, &anonymous));
    must(tls_new(&options, &tls));
    atomic_store(&running, THREADS);
    for (int i = 0; i < THREADS; i++) {
        if (pthread_create(&threads[i], NULL, greet, NULL) != 0)
            abort();
    }
    for (; atomic_load(&running) > 0; reloads++)
        must(tls_reload(tls));
    for (int i = 0; i < THREADS; i++)
        (void)pthread_join(threads[i], NULL);
    tls_free(tls);
    tls_keys_unref(anonymous);
    certs_close();
    printf("%d greetings, keys read %u times\n", THREADS * GREETINGS, reloads);
    return reloads > 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
