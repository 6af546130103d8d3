#include "client/common/net/conn_tls.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "client/common/net/conn.h"
#include "client/common/net/networks.h"
#include "client/common/net/refusal.h"
#include "client/common/net/tls_choice.h"
#include "client/common/net/tls_loop.h"
#include "client/common/net/tls_stream.h"
#include "storage/base/check.h"
#include "storage/base/metric.h"
#include "storage/base/sm.h"

/*
 *     LOOKING --first byte--> GREETING --each knows the other--> OPEN
 *         |                       |                               |
 *         |--> PLAIN              '--> OVER <-- end, error -------'
 *         '--> REFUSED
 *
 * LOOKING waits for the first byte of an accepted connection, GREETING for the other side's part of
 * the greeting, OPEN for its bytes. PLAIN: the user goes on without TLS; REFUSED: it may not.
 */
enum { LOOKING, GREETING, OPEN, OVER, PLAIN, REFUSED, STATE_COUNT };

static const struct sm_state states[STATE_COUNT] = {
    [LOOKING] = {"looking", SM_TO(GREETING) | SM_TO(PLAIN) | SM_TO(REFUSED)},
    [GREETING] = {"greeting", SM_TO(OPEN) | SM_TO(OVER)},
    [OPEN] = {"open", SM_TO(OVER)},
    [OVER] = {"over", SM_FINAL},
    [PLAIN] = {"plain", SM_FINAL},
    [REFUSED] = {"refused", SM_FINAL},
};

/* One look takes the files over, and the next finds them in each connection. */
static_assert(2 * TLS_LOOK_MS < 10000, "open connections are cut within 10 s");

/* The first bytes of TLS: the kinds of records that a greeting may begin with. */
enum { RECORD_ALERT = 21, RECORD_GREETING = 22 };

/* The other side, if it has a certificate. */
struct certified {
    struct conn_tls *of;
    struct tls_job check;
    struct tls_keys *checked; /* Owned: the keys that it was last checked with. */
    int64_t ends_s;           /* When its certificate expires. */
    struct identity identity;
};

struct conn_tls {
    struct conn *conn;
    struct tls *tls; /* Borrowed. */
    enum tls_side side;
    bool demand;
    bool understood;
    bool handing_out; /* The user is being given bytes. */
    bool is_sealed;   /* `stream.out` has the rest of what conn_tls_write_now() was given. */
    bool is_counted;  /* It counts in tls_loop_handshakes(). */
    bool is_rejected; /* One side has found fault with the handshake. */
    struct sm sm;
    struct tls_stream stream; /* It has no session until the handshake begins. */
    struct tls_loop *shared;  /* Borrowed until conn_tls_close(). */
    struct tls_job job;       /* Continues with the input that waits. */
    uint8_t *held;            /* Owned: a copy of the input that waits; NULL: none. */
    struct certified *peer;   /* Owned; NULL: the other side has shown no certificate. */
    uint64_t arrived_ms;      /* When the first byte of a handshake came (uv_now()). */
    uint64_t delay_ms;        /* How much later that handshake began. */
    size_t unasked; /* Bytes of ours that the user did not write, and the socket has not taken. */
};

static void count_handshake(struct conn_tls *of, bool is_in_flight)
{
    if (is_in_flight != of->is_counted)
        tls_loop_count_handshake(is_in_flight);
    of->is_counted = is_in_flight;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* What TLS has to say by itself: its part of the greeting, answers to requests for new keys. */
struct unasked {
    uv_write_t request;
    struct conn_tls *of;
    uv_buf_t bytes;
};

static uv_buf_t take_out(struct conn_tls *of)
{
    uv_buf_t sealed = uv_buf_init((char *)of->stream.out.data, (unsigned)of->stream.out.size);

    of->stream.out = (struct bytes){0};
    return sealed;
}

/* Send what the socket takes of `stream.out`. False: some is left, and uv_write() finds out why. */
static bool send_now(struct conn_tls *of)
{
    struct bytes *out = &of->stream.out;
    ssize_t sent;
    uv_os_fd_t fd;

    if (uv_stream_get_write_queue_size(&of->conn->stream) > 0 ||
        uv_fileno(&of->conn->handle, &fd) != 0)
        return false;
    sent = send(fd, out->data, out->size, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0)
        return false;
    out->size -= (size_t)sent;
    if (out->size > 0)
        memmove(out->data, out->data + sent, out->size);
    else
        bytes_fini(out);
    return out->size == 0;
}

static void unasked_cb(uv_write_t *request, int status)
{
    struct unasked *write = CONTAINER_OF(request, struct unasked, request);

    (void)status; /* If the socket is broken, reading says so. */
    write->of->unasked -= write->bytes.len;
    free(write->bytes.base);
    free(write);
}

static enum err send_unasked(struct conn_tls *of)
{
    struct unasked *write;

    if (of->stream.out.size == 0 || of->conn->closing || send_now(of))
        return ERR_OK;
    write = malloc(sizeof *write);
    if (write == NULL)
        return err_set(ERR_NO_MEMORY, "TLS: an answer");
    write->of = of;
    write->bytes = take_out(of);
    of->unasked += write->bytes.len;
    if (uv_write(&write->request, &of->conn->stream, &write->bytes, 1, unasked_cb) != 0) {
        unasked_cb(&write->request, 0);
        return err_set(ERR_IO, "TLS: cannot write to the socket");
    }
    return of->unasked <= CONN_TLS_UNASKED_MAX
               ? ERR_OK
               : err_set(ERR_LIMIT, "TLS: the peer sends requests but does not read the responses");
}

enum err conn_tls_seal(struct conn_tls *of, const uv_buf_t *parts, unsigned count,
                       uv_buf_t *ret_sealed)
{
    enum err err = ERR_OK;

    if (of->sm.now != OPEN)
        return err_set(ERR_IO, "TLS: a write while it is %s", sm_name(&of->sm));
    if (!of->is_sealed)
        err = tls_stream_write(&of->stream, parts, count);
    of->is_sealed = false;
    if (err == ERR_OK)
        *ret_sealed = take_out(of);
    return err;
}

size_t conn_tls_write_now(struct conn_tls *of, const uv_buf_t *parts, unsigned count)
{
    size_t size = 0;

    CHECK(!of->is_sealed);
    for (unsigned i = 0; i < count; i++)
        size += parts[i].len;
    /* An error of the stream is permanent, so conn_tls_seal() reports it. */
    if (size == 0 || of->sm.now != OPEN || tls_stream_write(&of->stream, parts, count) != ERR_OK)
        return 0;
    of->is_sealed = !send_now(of);
    return of->is_sealed ? 0 : size;
}

void conn_tls_try_write(struct conn_tls *of, const uv_buf_t *part)
{
    CHECK(!of->is_sealed);
    /* A record cannot be dropped once it is encrypted. The next read or write finds any error. */
    if (of->sm.now == OPEN && of->unasked == 0 && tls_stream_write(&of->stream, part, 1) == ERR_OK)
        (void)send_unasked(of);
}

void conn_tls_finish(struct conn_tls *of)
{
    if (of->sm.now != OPEN)
        return;
    tls_stream_end(&of->stream);
    (void)send_unasked(of); /* Without it the other side takes the end for an error. */
}

bool conn_tls_takes_plain(const struct conn_tls *of)
{
    return of->sm.now == PLAIN || of->sm.now == REFUSED || (of->sm.now == LOOKING && !of->demand);
}

/* ---- Ending -------------------------------------------------------------------------------- */

static void cancel_jobs(struct conn_tls *of)
{
    list_remove(&of->job.link);
    if (of->peer != NULL)
        list_remove(&of->peer->check.link);
}

/* Tell the user that the connection is of no use any more. */
static void end(struct conn_tls *of, enum err err)
{
    struct conn *conn = of->conn;
    bool greeted = of->sm.now == OPEN;

    if (of->sm.now == GREETING && err == ERR_IO && !of->understood)
        err = ERR_VERSION; /* It closed, or answered something else. */

    if (of->side != TLS_TO_NODE && !greeted)
        metric_add(METRIC_TLS_REFUSED, 1);
    if (of->sm.now == GREETING || of->sm.now == OPEN)
        sm_move(&of->sm, OVER);
    cancel_jobs(of);
    if (conn->closing)
        return;
    conn_read(conn, false);
    if (of->side == TLS_TO_NODE && !greeted)
        conn->connected(conn, err);
    else
        conn->events->end(conn, err);
}

bool conn_tls_has_failed(const struct conn_tls *of)
{
    return of->sm.now == OVER && of->is_counted;
}

bool conn_tls_is_rejected(const struct conn_tls *of)
{
    return of->is_rejected;
}

/* ---- Certificates -------------------------------------------------------------------------- */

/* If our files have changed, check the other side with what they say now. Time passes in any
 * case. */
static enum err check_again(struct certified *peer)
{
    struct conn_tls *of = peer->of;
    struct tls_trust trust = tls_loop_trust(of->shared, of->tls);

    if (trust.keys != peer->checked) {
        tls_keys_unref(peer->checked);
        peer->checked = tls_keys_ref(trust.keys);
        return tls_keys_check(trust.keys, of->stream.session);
    }
    /* Nodes have their own rules for the time (tls_time.h). */
    if (!tls_keys_is_with_node(of->side) && trust.now_s <= peer->ends_s)
        return ERR_OK;
    return tls_keys_check_end(trust.keys, of->stream.session, peer->identity.node);
}

static void run_check(struct tls_job *job)
{
    struct certified *peer = CONTAINER_OF(job, struct certified, check);
    struct conn *conn = peer->of->conn;
    enum err err = check_again(peer);

    tls_loop_check_later(peer->of->shared, job);
    if (err == ERR_OK)
        return;
    metric_add(METRIC_TLS_REFUSED, 1);
    conn_read(conn, false); /* Answers may still be written. */
    conn->events->end(conn, err);
}

static enum err watch_certificate(struct conn_tls *of)
{
    int64_t ends_s = tls_keys_peer_ends_s(of->stream.session);

    if (ends_s == INT64_MAX)
        return ERR_OK;
    of->peer = malloc(sizeof *of->peer);
    if (of->peer == NULL)
        return err_set(ERR_NO_MEMORY, "a TLS session");
    *of->peer = (struct certified){.of = of,
                                   .check.run = run_check,
                                   .checked = tls_keys_ref(of->stream.keys),
                                   .ends_s = ends_s};
    tls_keys_peer(of->stream.session, &of->peer->identity);
    tls_loop_check_later(of->shared, &of->peer->check);
    return ERR_OK;
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* Give the user what has come, as long as it reads. */
static enum err hand_out(struct conn_tls *of)
{
    struct conn *conn = of->conn;

    while (conn->reading && !conn->closing && tls_stream_waits(&of->stream)) {
        uint8_t *room = NULL;
        size_t size = 0, got = 0;
        enum err err;

        conn->events->room(conn, &room, &size);
        if (size == 0)
            return err_set(ERR_IO, "read: out of memory");
        err = tls_stream_read(&of->stream, room, size, &got);
        if (err != ERR_OK || got == 0)
            return err;
        conn->events->read(conn, room, got);
    }
    return ERR_OK;
}

/* The other side is who it should be. Only from now on do its bytes reach the user. */
static enum err open_up(struct conn_tls *of)
{
    enum err err = watch_certificate(of);

    if (err != ERR_OK)
        return err;
    sm_move(&of->sm, OPEN);
    count_handshake(of, false);
    if (of->side == TLS_TO_NODE)
        of->conn->connected(of->conn, ERR_OK);
    return ERR_OK;
}

/* Whether a handshake is due, and has not begun. */
static bool is_new(const struct conn_tls *of)
{
    return of->sm.now == GREETING && of->stream.session == NULL;
}

static enum err choose_certificate(struct conn_tls *of)
{
    const struct tls_choice *choice = of->stream.keys->choice;
    struct sockaddr_storage local = {0};
    struct in6_addr address;
    int size = sizeof local;

    if (choice == NULL || of->side != TLS_FROM_HTTP ||
        uv_tcp_getsockname(&of->conn->tcp, (struct sockaddr *)&local, &size) != 0)
        return ERR_OK;
    address = networks_address(&local);
    return tls_choice_by_address(choice, of->stream.session, &address)
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "a TLS session");
}

/* Open the session, and keep the input that has come for it. */
static enum err begin(struct conn_tls *of)
{
    const uint8_t *in = of->stream.in;
    size_t size = of->stream.in_size;
    enum err err;

    count_handshake(of, true);
    tls_look(of->tls);
    err = tls_stream_open(&of->stream, tls_take(of->tls), of->side);
    tls_stream_give(&of->stream, in, size);
    return err == ERR_OK ? choose_certificate(of) : err;
}

static enum err greet(struct conn_tls *of)
{
    bool done = false;
    enum err err = tls_stream_greet(&of->stream, &done);
    enum err sent;

    if (err != ERR_OK) {
        struct err_note note;

        err_save(&note, err);
        of->is_rejected = true;
        if (of->side != TLS_TO_NODE)
            refusal_note(of->conn);
        (void)send_unasked(of); /* Why we do not get together. */
        return err_restore(&note);
    }
    sent = send_unasked(of);
    if (sent != ERR_OK || !done)
        return sent;
    return open_up(of);
}

/* Input that has to wait must leave the loop's buffer. */
static enum err hold_input(struct conn_tls *of)
{
    if (of->stream.in_size == 0) {
        free(of->held);
        of->held = NULL;
    } else if (of->held == NULL) {
        of->held = malloc(of->stream.in_size);
        if (of->held == NULL)
            return err_set(ERR_IO, "read: out of memory");
        of->stream.in = memcpy(of->held, of->stream.in, of->stream.in_size);
    }
    return ERR_OK;
}

/* Wait for more input, for the user or for a job, unless `err` ends the connection. */
static void suspend(struct conn_tls *of, enum err err)
{
    if (err == ERR_OK)
        err = hold_input(of);
    if (err != ERR_OK)
        end(of, err);
    else
        conn_read_again(of->conn);
}

/* Do what can be done with the bytes that are here. */
static void go_on(struct conn_tls *of)
{
    enum err err = is_new(of) ? begin(of) : ERR_OK;

    of->handing_out = true;
    if (err == ERR_OK && of->sm.now == GREETING)
        err = greet(of);
    if (err == ERR_OK && of->sm.now == OPEN)
        err = hand_out(of);
    of->handing_out = false;
    suspend(of, err == ERR_OK ? send_unasked(of) : err);
}

static void run_job(struct tls_job *job)
{
    struct conn_tls *of = CONTAINER_OF(job, struct conn_tls, job);

    of->delay_ms = conn_tls_delay_ms(of);
    /* Otherwise an overloaded node would work only for clients that have timed out. */
    if (is_new(of) && conn_now_side(of->conn) != CONN_NOW_THERE)
        end(of, err_set(ERR_IO, "TLS: the client left before its handshake began"));
    else
        go_on(of);
}

static bool is_paced(const struct conn_tls *of)
{
    return of->sm.now == GREETING && !tls_keys_is_with_node(of->side);
}

static void queue_handshake(struct conn_tls *of)
{
    static const enum tls_queue queues[] = {[TLS_FROM_CLIENT] = TLS_QUEUE_NATIVE,
                                            [TLS_FROM_WEB] = TLS_QUEUE_MQTT,
                                            [TLS_FROM_HTTP] = TLS_QUEUE_HTTP};

    tls_loop_queue(of->shared, is_new(of) ? queues[of->side] : TLS_QUEUE_BEGUN, &of->job);
    suspend(of, ERR_OK);
}

uv_buf_t conn_tls_room(struct conn_tls *of)
{
    return uv_buf_init(tls_loop_buffer(of->shared),
                       is_paced(of) ? CONN_TLS_HANDSHAKE_READ_BYTES : TLS_LOOP_BUFFER_BYTES);
}

/* The socket has ended. In TLS the other side would have said so before. */
static enum err socket_end(const struct conn_tls *of, ssize_t status)
{
    if (status != UV_EOF)
        return err_set(ERR_IO, "read: %s", uv_strerror((int)status));
    return err_set(ERR_IO, "TLS: %s",
                   of->understood ? "the connection was closed unexpectedly"
                                  : "closed without a response");
}

void conn_tls_take(struct conn_tls *of, const char *room, ssize_t size)
{
    bool session = of->sm.now == GREETING || of->sm.now == OPEN;

    if (size == 0 || of->conn->closing)
        return;
    if (size < 0) {
        end(of, socket_end(of, size));
    } else if (!session) {
        of->conn->refused = (struct slice){room, (size_t)size};
        end(of, of->sm.now == OVER ? err_set(ERR_IO, "TLS: input after the end of the session")
                                   : err_set(ERR_VERSION, "this port requires TLS"));
        of->conn->refused = (struct slice){0};
    } else {
        CHECK(of->held == NULL); /* The socket is not read while bytes wait here. */
        of->understood = of->understood || *room == RECORD_GREETING || *room == RECORD_ALERT;
        tls_stream_give(&of->stream, (const uint8_t *)room, (size_t)size);
        if (is_paced(of))
            queue_handshake(of);
        else
            go_on(of);
    }
}

bool conn_tls_wants_bytes(struct conn_tls *of)
{
    if (of->sm.now == GREETING && of->side == TLS_TO_NODE)
        return true;
    if (is_paced(of) && list_is_linked(&of->job.link))
        return false;
    if (!of->conn->reading || of->sm.now != OPEN || of->handing_out ||
        !tls_stream_waits(&of->stream))
        return of->conn->reading;
    /* First what is here already, but in a turn of its own. */
    tls_loop_queue(of->shared, TLS_QUEUE_INPUT, &of->job);
    return false;
}

/* ---- Beginning ----------------------------------------------------------------------------- */

void conn_tls_greet(struct conn_tls *of)
{
    sm_move(&of->sm, GREETING);
    go_on(of);
}

/* See what the other side begins with. Nothing is taken from the socket. */
static void look_at_first_byte(struct conn_tls *of)
{
    uv_os_fd_t fd;
    uint8_t first = 0;
    ssize_t got =
        uv_fileno(&of->conn->handle, &fd) == 0 ? recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) : -1;

    if (got == 1 && first == RECORD_GREETING) {
        sm_move(&of->sm, GREETING);
        of->arrived_ms = uv_now(of->conn->handle.loop);
    } else if (of->demand && got != 0) {
        sm_move(&of->sm, REFUSED);
    } else {
        sm_move(&of->sm, PLAIN);
    }
}

bool conn_tls_is_plain(struct conn_tls *of)
{
    if (of->sm.now == LOOKING)
        look_at_first_byte(of);
    return of->sm.now == PLAIN;
}

struct conn_tls *conn_tls_new(struct conn *conn, uv_loop_t *loop, struct tls *tls,
                              enum tls_side side, bool demand)
{
    struct conn_tls *of = calloc(1, sizeof *of);

    if (of == NULL || (of->shared = tls_loop_join(loop)) == NULL) {
        free(of);
        return NULL;
    }
    of->job.run = run_job;
    of->conn = conn;
    of->tls = tls;
    of->side = side;
    of->demand = demand;
    sm_init(&of->sm, states, STATE_COUNT, LOOKING);
    return of;
}

void conn_tls_close(struct conn_tls *of)
{
    if (of->sm.now == OPEN) {
        uv_buf_t goodbye;

        tls_stream_end(&of->stream);
        goodbye = take_out(of);
        if (goodbye.len > 0)
            (void)uv_try_write(&of->conn->stream, &goodbye, 1);
        free(goodbye.base);
    }
    conn_tls_detach(of);
}

void conn_tls_free(struct conn_tls *of)
{
    if (of == NULL)
        return;
    tls_stream_close(&of->stream);
    count_handshake(of, false);
    if (of->peer != NULL)
        tls_keys_unref(of->peer->checked);
    free(of->peer);
    free(of->held);
    free(of);
}

/* ---- Moving to another loop ---------------------------------------------------------------- */

bool conn_tls_is_idle(const struct conn_tls *of)
{
    return of->sm.now == PLAIN ||
           (of->sm.now == OPEN && !of->handing_out && !tls_stream_waits(&of->stream) &&
            of->stream.out.size == 0 && of->unasked == 0);
}

void conn_tls_detach(struct conn_tls *of)
{
    cancel_jobs(of);
    tls_loop_leave(of->shared);
}

bool conn_tls_attach(struct conn_tls *of, struct conn *conn)
{
    of->conn = conn;
    of->shared = tls_loop_join(conn->handle.loop);
    if (of->shared != NULL && of->peer != NULL)
        tls_loop_check_later(of->shared, &of->peer->check);
    return of->shared != NULL;
}

/* ---- The other side ------------------------------------------------------------------------ */

bool conn_tls_is_in_handshake(const struct conn_tls *of)
{
    return of->sm.now == GREETING || (of->sm.now == LOOKING && of->demand);
}

uint64_t conn_tls_delay_ms(const struct conn_tls *of)
{
    return is_new(of) ? uv_now(of->conn->handle.loop) - of->arrived_ms : of->delay_ms;
}

const struct identity *conn_tls_identity(const struct conn_tls *of)
{
    return of->peer == NULL || of->peer->identity.uri[0] == '\0' ? NULL : &of->peer->identity;
}
