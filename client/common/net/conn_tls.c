#include "client/common/net/conn_tls.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "client/common/net/conn.h"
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

struct conn_tls {
    struct conn *conn;
    struct tls *tls; /* Borrowed. */
    enum tls_side side;
    bool demand;
    bool understood;
    bool handing_out; /* The user is being given bytes. */
    struct sm sm;
    struct tls_stream stream;
    char *held;               /* Owned: the memory that the stream reads from; NULL: none. */
    struct tls_keys *checked; /* Owned: the keys that the other side was last checked with. */
    struct identity identity;
    uv_timer_t timer; /* For the end of the greeting, then for looking at the keys. */
    size_t unasked;   /* Bytes of ours that the user did not write, and the socket has not taken. */
};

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

    if (of->stream.out.size == 0 || of->conn->closing)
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
    enum err err = of->sm.now == OPEN
                       ? tls_stream_write(&of->stream, parts, count)
                       : err_set(ERR_IO, "TLS: a write while it is %s", sm_name(&of->sm));

    if (err == ERR_OK)
        *ret_sealed = take_out(of);
    return err;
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
    (void)uv_timer_stop(&of->timer);
    if (conn->closing)
        return;
    conn_read(conn, false);
    if (of->side == TLS_TO_NODE && !greeted)
        conn->connected(conn, err);
    else
        conn->events->end(conn, err);
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* Give the user what has come, as long as it reads. */
static enum err hand_out(struct conn_tls *of)
{
    struct conn *conn = of->conn;

    while (conn->reading && !conn->closing) {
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
static void open_up(struct conn_tls *of)
{
    sm_move(&of->sm, OPEN);
    of->checked = tls_keys_ref(of->stream.keys);
    tls_keys_peer(of->stream.session, &of->identity);
    if (of->side == TLS_TO_NODE)
        of->conn->connected(of->conn, ERR_OK);
}

static void tick_cb(uv_timer_t *timer);

static enum err greet(struct conn_tls *of)
{
    bool done = false;
    enum err err = tls_stream_greet(&of->stream, &done);
    enum err sent;

    if (err != ERR_OK) {
        struct err_note note;

        err_save(&note, err);
        (void)send_unasked(of); /* Why we do not get together. */
        return err_restore(&note);
    }
    sent = send_unasked(of);
    if (sent != ERR_OK || !done)
        return sent;
    (void)uv_timer_start(&of->timer, tick_cb, TLS_LOOK_MS, TLS_LOOK_MS);
    open_up(of);
    return ERR_OK;
}

/* Do what can be done with the bytes that are here. */
static void go_on(struct conn_tls *of)
{
    enum err err;

    of->handing_out = true;
    err = of->sm.now == GREETING ? greet(of) : ERR_OK;
    if (err == ERR_OK && of->sm.now == OPEN)
        err = hand_out(of);
    of->handing_out = false;
    if (err == ERR_OK)
        err = send_unasked(of);
    if (of->stream.in_size == 0) {
        free(of->held);
        of->held = NULL;
    }
    if (err != ERR_OK)
        end(of, err);
    else
        conn_read_again(of->conn);
}

uv_buf_t conn_tls_room(void)
{
    char *room = malloc(CONN_TLS_READ_BYTES);

    return (uv_buf_t){.base = room, .len = room == NULL ? 0 : CONN_TLS_READ_BYTES};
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

void conn_tls_take(struct conn_tls *of, char *room, ssize_t size)
{
    bool session = of->sm.now == GREETING || of->sm.now == OPEN;

    if (size <= 0 || of->conn->closing)
        free(room);
    if (size == 0 || of->conn->closing)
        return;
    if (size < 0) {
        end(of, socket_end(of, size));
    } else if (!session) {
        of->conn->refused = (struct slice){room, (size_t)size};
        end(of, of->sm.now == OVER ? err_set(ERR_NO_MEMORY, "a TLS session")
                                   : err_set(ERR_VERSION, "this port requires TLS"));
        of->conn->refused = (struct slice){0};
        free(room);
    } else {
        CHECK(of->held == NULL); /* The socket is not read while bytes wait here. */
        of->understood = of->understood || *room == RECORD_GREETING || *room == RECORD_ALERT;
        of->held = room;
        tls_stream_give(&of->stream, (const uint8_t *)room, (size_t)size);
        go_on(of);
    }
}

bool conn_tls_wants_bytes(struct conn_tls *of)
{
    if (of->sm.now == GREETING && of->side == TLS_TO_NODE)
        return true;
    if (!of->conn->reading || of->sm.now != OPEN || of->handing_out ||
        !tls_stream_waits(&of->stream))
        return of->conn->reading;
    /* First what is here already, but in a turn of its own. */
    (void)uv_timer_start(&of->timer, tick_cb, 0, TLS_LOOK_MS);
    return false;
}

/* ---- Time ---------------------------------------------------------------------------------- */

/* If our files have changed, check the other side with what they say now. Time passes in any
 * case. */
static enum err check_again(struct conn_tls *of)
{
    struct tls_keys *keys;
    enum err err;

    tls_look(of->tls);
    keys = tls_take(of->tls);
    err = keys == of->checked ? tls_keys_check_end(keys, of->stream.session, of->identity.node)
                              : tls_keys_check(keys, of->stream.session);
    tls_keys_unref(of->checked);
    of->checked = keys;
    return err;
}

static void tick_cb(uv_timer_t *timer)
{
    struct conn_tls *of = CONTAINER_OF(timer, struct conn_tls, timer);
    enum err err;

    if (of->sm.now != OPEN) {
        end(of, err_set(ERR_TIMEOUT, "no TLS handshake within %d s", CONN_TLS_GREETING_MS / 1000));
        return;
    }
    if (of->conn->reading && tls_stream_waits(&of->stream))
        go_on(of);
    if (of->sm.now != OPEN || of->conn->closing)
        return;
    err = check_again(of);
    if (err == ERR_OK)
        return;
    metric_add(METRIC_TLS_REFUSED, 1);
    conn_read(of->conn, false); /* Answers may still be written. */
    of->conn->events->end(of->conn, err);
}

/* ---- Beginning ----------------------------------------------------------------------------- */

static enum err begin(struct conn_tls *of)
{
    sm_move(&of->sm, GREETING);
    if (!of->conn->events->times_handshake)
        (void)uv_timer_start(&of->timer, tick_cb, CONN_TLS_GREETING_MS, 0);
    tls_look(of->tls);
    return tls_stream_open(&of->stream, tls_take(of->tls), of->side);
}

void conn_tls_greet(struct conn_tls *of)
{
    enum err err = begin(of);

    if (err == ERR_OK)
        err = greet(of);
    if (err != ERR_OK)
        end(of, err);
}

/* See what the other side begins with. Nothing is taken from the socket. */
static void look_at_first_byte(struct conn_tls *of)
{
    uv_os_fd_t fd;
    uint8_t first = 0;
    ssize_t got =
        uv_fileno(&of->conn->handle, &fd) == 0 ? recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) : -1;

    if (got == 1 && first == RECORD_GREETING) {
        if (begin(of) != ERR_OK)
            sm_move(&of->sm, OVER);
    } else if (of->demand && got != 0) {
        sm_move(&of->sm, REFUSED);
    } else {
        (void)uv_timer_stop(&of->timer);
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

    if (of == NULL)
        return NULL;
    of->conn = conn;
    of->tls = tls;
    of->side = side;
    of->demand = demand;
    sm_init(&of->sm, states, STATE_COUNT, LOOKING);
    CHECK(uv_timer_init(loop, &of->timer) == 0); /* Cannot fail. */
    of->timer.data = conn;
    uv_unref((uv_handle_t *)&of->timer);
    /* Who may speak plainly may also be silent for as long as the user allows. */
    if (demand && side != TLS_TO_NODE)
        (void)uv_timer_start(&of->timer, tick_cb, CONN_TLS_GREETING_MS, 0);
    return of;
}

void conn_tls_close(struct conn_tls *of, uv_close_cb closed_cb)
{
    if (of->sm.now == OPEN) {
        uv_buf_t goodbye;

        tls_stream_end(&of->stream);
        goodbye = take_out(of);
        if (goodbye.len > 0)
            (void)uv_try_write(&of->conn->stream, &goodbye, 1);
        free(goodbye.base);
    }
    uv_close((uv_handle_t *)&of->timer, closed_cb);
}

void conn_tls_free(struct conn_tls *of)
{
    if (of == NULL)
        return;
    tls_stream_close(&of->stream);
    tls_keys_unref(of->checked);
    free(of->held);
    free(of);
}

/* ---- The other side ------------------------------------------------------------------------ */

const struct identity *conn_tls_identity(const struct conn_tls *of)
{
    return of->identity.uri[0] == '\0' ? NULL : &of->identity;
}
