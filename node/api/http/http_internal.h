/*
 * http_internal.h - what the files of the HTTP server share.
 *
 *   http_server.c      the listener, limits and timeouts
 *   http_conn.c        the states of a connection, and its responses
 *   http_request.c     validates and collects what llhttp parses
 *   http_url.c         the path and the parameters of a request
 *   http_access.c      authentication and authorization
 *   http_cors.c        what web pages of other origins may do
 *   http_route.c       paths and methods
 *   http_status.c      response statuses
 *   http_report.c      the writes that were refused, for the site's problems
 *   http_write.c       line protocol
 *   http_job.c         responses that a query job produces
 *   http_query.c       InfluxQL
 *   http_prometheus.c  remote write, remote read and federation
 *   http_promql.c      the Prometheus query API
 *   http_page.c        the page at /, with http_dashboards.c
 *
 * Thread   The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_INTERNAL_H
#define NODE_API_HTTP_HTTP_INTERNAL_H

#include <llhttp.h>
#include <string.h>

#include "client/common/net/conn.h"
#include "node/api/http/gzip.h"
#include "node/api/http/http_cors.h"
#include "node/api/http/http_link.h"
#include "node/api/http/http_move.h"
#include "node/api/http/http_server.h"
#include "node/api/http/http_status.h"
#include "node/write/ingest/ingest.h"
#include "storage/base/list.h"
#include "storage/base/sm.h"
#include "storage/text/quoted_text.h"

enum {
    HTTP_HEADERS_MAX = 16 * 1024,
    HTTP_ROOM = 64 * 1024, /* Bytes that are read or inflated at a time. */
    /* Limit for the bytes that one connection inflates in one turn of the loop. */
    HTTP_TURN_MAX = 1024 * 1024,
    /* Time for all headers to come. A body's rate is not checked before this either. */
    HTTP_GRACE_MS = 10000,
    /* How long a sender may take to notice that the connection ends. */
    HTTP_LINGER_MS = 5000,
    HTTP_RATE_MIN = 1024, /* Slowest rate of bodies and answers, in bytes/s. */
};

/* Connections beyond the limit on the admin port, so that a full node can be looked at. */
enum { HTTP_ADMIN_EXTRA = 16 };

enum http_state {
    HTTP_READING,   /* Waits for bytes of a request. */
    HTTP_INFLATING, /* Waits for the next turn of the loop, since there is more to inflate. */
    HTTP_HOLDING,   /* Waits for the site to say where the body goes. */
    HTTP_WAITING,   /* Waits for the ingest, which has the rows, or for a query. */
    HTTP_WRITING,   /* Waits for the socket to take the answer. */
    HTTP_LINGERING, /* Waits for the sender to end. What it still sends is dropped. */
    HTTP_CLOSING,   /* Waits for libuv to close the handle. */
    HTTP_STATES
};

struct http_conn;
struct http_request;
struct job;

static inline void http_put_json_string(struct bytes *out, const char *text)
{
    quoted_text_json(out, (struct slice){text, strlen(text)});
}

/* ---- http_route.c -------------------------------------------------------------------------- */

struct http_route {
    const char *path;
    unsigned methods; /* A set of bits 1u << HTTP_GET, ... */
    /* Called when all headers have come. NULL: there is nothing to do. */
    void (*begin)(struct http_conn *conn);
    /* Takes a part of the body. NULL: the body is dropped. */
    void (*body)(struct http_conn *conn, const char *text, size_t size);
    /* Called when the whole request has come. Calls http_answer(), now or later. */
    void (*end)(struct http_conn *conn);
    /* Bits of enum access_role, one of which is needed; 0: none. */
    uint8_t roles;
};

/** Find the route of the request. Never NULL, since there is one for "not found" too. */
const struct http_route *http_route_find(const struct http_conn *conn);
/** The route of the request's path, whatever its method is. NULL: there is none. */
const struct http_route *http_route_of_path(const struct http_conn *conn);
/** For begin() and end(): wait, and call the same function again when the server is woken. */
void http_route_hold(struct http_conn *conn);
/** Answer with an error that does not come from a write: {"code", "message", "error"}. */
void http_route_error(struct http_conn *conn, unsigned status, const char *headers,
                      const char *text);

/* ---- http_write.c -------------------------------------------------------------------------- */

enum http_dialect { HTTP_V1, HTTP_V2, HTTP_V3 };

/** The current write. Zeroed between requests. */
struct http_write {
    enum http_dialect dialect;
    struct ingest_request *ingest; /* Owned until it is answered or abandoned. */
    uint64_t since_ns;             /* When its policy was first asked for; 0: never. */
    bool whole;                    /* All or nothing. */
    /* Why the ingest refused the text. The rest of the body is dropped. */
    struct err_note failed;
};

void http_write_begin(struct http_conn *conn);
void http_write_body(struct http_conn *conn, const char *text, size_t size);
void http_write_end(struct http_conn *conn);
/** Drop the current write, if there is one. */
void http_write_reset(struct http_conn *conn);

/* ---- http_job.c ----------------------------------------------------------------------------- */

struct http_job_reply {
    const char *type, *headers; /* Static. As in struct http_answer. */
    /* Answers an error before the first byte. Its detail is set. */
    void (*refuse)(struct http_conn *conn, enum err err);
    uint64_t bytes;       /* As in struct job_task. */
    uint32_t consistency; /* enum query_consistency */
    uint32_t timeout_ms;  /* As in struct job_task. */
};

/** A part of the current request. */
struct http_job {
    struct query_task *task; /* Owned; NULL: none runs. */
    struct http_job_reply reply;
    uint64_t seen_ms; /* When the client was last known to wait, by the boot clock. */
    bool streams;     /* The head of the answer is sent. */
    bool writes;      /* The socket has not taken all of `out`. */
    bool probed;      /* The first byte of the head, or of the next chunk, is sent. */
};

/** For end() of a route, which is not called again. Takes the job over. */
void http_job_start(struct http_conn *conn, struct job *job, const struct http_job_reply *reply);
/** End the job, if one runs. */
void http_job_stop(struct http_conn *conn);

/* ---- http_query.c -------------------------------------------------------------------------- */

/** A part of the current request. */
struct http_query {
    struct bytes url;  /* Owned: all of a URL that is longer than others may be. */
    struct bytes form; /* Owned: the body. */
    uint64_t counted;  /* Bytes that are counted for these. */
    struct http_job job;
    bool awaits_token; /* Nobody has said who sends it, but the form may. */
    /* By the headers Accept and Content-Type. */
    bool wants_csv, wants_items, is_multipart;
};

/** Take a part of a URL that exceeds HTTP_URL_MAX, or refuse the request. */
void http_query_long_url(struct http_conn *conn, const char *text, size_t size);
/** Note what a header says, if it matters here. */
void http_query_header(struct http_query *query, const char *field, const char *value);
/** When the headers have come: whether the sender is judged only after the body. */
bool http_query_awaits_token(struct http_conn *conn);
/** Decode a parameter, as http_form_decode(). */
bool http_query_parameter(const struct http_conn *conn, const char *name, char *text, size_t room);
void http_query_body(struct http_conn *conn, const char *text, size_t size);
void http_query_end(struct http_conn *conn);
/** Drop the current query, if there is one. */
void http_query_reset(struct http_conn *conn);

/* ---- http_prometheus.c --------------------------------------------------------------------- */

/** What the headers of the current request say. */
struct http_prometheus {
    bool is_snappy, is_zstd; /* By Content-Encoding. */
    bool is_second;          /* By Content-Type: remote write 2.0. */
    bool other_type;         /* Content-Type names no protobuf message that is known. */
    bool is_json;            /* By Content-Type. */
    bool is_old, is_otlp;    /* By User-Agent: Prometheus 2 (classic names only); an OTLP SDK. */
    bool takes_utf8;         /* By Accept: a scraper that reads quoted names. */
};

/** Note what a header says, if it matters here. */
void http_prometheus_header(struct http_prometheus *said, const char *field, const char *value);
/** Find the route of a URL. NULL: it is none of these. */
const struct http_route *http_prometheus_route(const char *url);

/* ---- http_page.c ---------------------------------------------------------------------------- */

/** What the headers of the current request say. */
struct http_page {
    bool wanted;      /* It accepts text/html by name. For all others there is no page. */
    bool takes_gzip;  /* By Accept-Encoding. */
    bool from_script; /* It is the page's own, which asks its user for a token itself. */
};

extern const struct http_page_text {
    struct slice plain, gzip;
    const char *allowed; /* Its style and its script, as a Content-Security-Policy names them. */
} http_page_text;

/** Note what a header says, if it matters here. */
void http_page_header(struct http_page *page, const char *field, const char *value);
/** Whether the web UI may change `what`, such as "a dashboard". If not, the request is refused. */
bool http_page_may_change(struct http_conn *conn, unsigned roles, const char *what);
void http_page_end(struct http_conn *conn);

/* ---- http_url.c ---------------------------------------------------------------------------- */

enum { HTTP_URL_MAX = 2048 };

/** Find a parameter of the URL and decode its value; "": it is not there. False: it cannot be
 * decoded. */
bool http_parameter(const struct http_conn *conn, const char *name, char value[HTTP_URL_MAX + 1]);
/** All parameters of the URL (http_form.h). */
struct slice http_url_form(const struct http_request *request);
/** Turn "http://host/path", as it is sent to a proxy, into "/path". */
void http_url_drop_host(struct http_request *request);

/* ---- Requests, connections and servers ----------------------------------------------------- */

enum http_lines_part {
    HTTP_LINES_REQUEST, /* The request line, and empty lines before it. */
    HTTP_LINES_FIELDS,  /* Headers or trailers. */
    HTTP_LINES_BODY,
};

/** The state of the line filter in http_request.c. */
struct http_lines {
    enum http_lines_part part;
    bool has_text; /* The current line has more than its ending. */
    bool after_cr; /* The last byte was a CR. */
    bool bare_lf;  /* Lines may end without a CR. */
    char escape[4];
};

/** The current request. Zeroed between requests. */
struct http_request {
    const struct http_route *route;
    struct gzip *gzip;  /* Owned; NULL: the body is not compressed. */
    uint64_t body_size; /* Bytes of the body so far, after inflating. */
    uint64_t since_ms;  /* When the first byte came; 0: none has. */
    uint64_t wire_size; /* Bytes of the body so far, as they came. */
    uint32_t url_size, header_size;
    uint32_t database_size; /* Bytes of `database`; 0: it is not known yet. */
    /* Status of an answer before the end of the request; 0: none. The connection is closed after
     * it. */
    uint16_t refuse_status;
    bool in_body, complete;
    bool keep_alive, latin1; /* The latter by the charset of its Content-Type. */
    bool held;               /* Its route is called again when the server is woken. */
    bool has_stored;         /* It is a write, and at least one of its rows is stored. */
    bool is_deferred;        /* A limit or a full queue has kept some of its rows out. */
    uint64_t digest;         /* Of the write's content, by which a repetition is known. */
    bool expects;            /* The sender waits for "100 Continue". */
    /* Headers with values that are not supported. */
    bool other_coding, other_transfer, other_expectation;
    bool is_gzip, is_basic, from_page; /* By Content-Encoding, Authorization and Origin. */
    bool inflate_more;                 /* There is more to inflate, even without more input. */
    char field[24], value[250];        /* The start of the current header. */
    struct access_key key;             /* Who sends it, as far as the headers say. */
    uint32_t field_size, value_size;   /* Of the whole header, which may not fit. */
    struct http_lines lines;
    struct http_link link;
    struct http_cors cors;
    struct http_prometheus prometheus;
    struct http_page page;
    struct http_query query;
    char refuse_text[ERR_DETAIL_MAX];
    char url[HTTP_URL_MAX + 1];
    char database[NAME_SIZE_MAX]; /* That of a write, without its policy. */
};

struct http_conn {
    struct http_server *server;
    struct http_conn *next, **link; /* In the server's list of connections. */
    struct list pending;            /* In the server's list of that name. */
    struct conn conn;
    struct sm sm;
    llhttp_t parser;
    struct bytes input; /* Owned: bytes that were read, but not parsed yet. */
    size_t input_at;
    bool is_reused;      /* It was kept alive after a response. */
    struct bytes packed; /* Owned: bytes that were parsed, but not inflated yet. */
    size_t packed_at;
    struct bytes out; /* Owned: the answer. */
    struct conn_write out_write;
    /* When the current state began; while idle, when the last answer was written. */
    uint64_t since_ms;
    uint64_t known_ms;       /* When it was accepted, or last had a seat. */
    struct allowance *seat;  /* Of the client that it is counted for; NULL: none. */
    uint64_t note_ms;        /* From when on the handler `writes` is called again. */
    uint64_t report_ms;      /* From when on a delivery is reported again; 0: none was. */
    struct in6_addr address; /* Of the client. The socket forgets it after a reset. */
    struct http_streak queries, writes;
    struct writer_timing writer;
    struct http_request request;
    struct http_write write;
};

struct http_server {
    struct http_options options;
    struct http_handlers handlers;
    uv_loop_t *loop;
    struct listener listener;
    uv_timer_t sweeper; /* Runs while there are connections, to check their time limits. */
    uv_idle_t inflater; /* Runs while a connection is HTTP_INFLATING, and once when woken. */
    uint32_t handles;   /* Number of the server's own handles that are not closed yet. */
    bool draining, closing;
    bool holds, woken; /* A request may be held; those that are go on with the next turn. */
    bool accept_later; /* A connection waits to be accepted, since there was no memory for it. */
    void (*closed)(void *ctx);
    void *closed_ctx;
    struct http_conn *conns, *cursor; /* The sweep goes on at the latter; NULL: it has ended. */
    struct list pending; /* Among them are all connections that are inflating or held. */
    uint32_t conn_count;
    time_t date_s; /* The time that `date` has as text. */
    char date[32];
    /* For all connections, since what is read is used before the next read. */
    uint8_t room[HTTP_ROOM];
    char inflated[HTTP_ROOM];
};

/* ---- http_server.c ------------------------------------------------------------------------- */

/** A connection's handle is closed, and its memory is freed. */
void http_server_forget(struct http_server *server);
/** A connection has entered the state HTTP_INFLATING. */
void http_server_inflate(struct http_conn *conn);
/** The current date for a header: "Sun, 06 Nov 1994 08:49:37 GMT". */
const char *http_server_date(struct http_server *server);

/* ---- http_conn.c --------------------------------------------------------------------------- */

/** Accept the connection that waits at the listener. */
void http_conn_accept(struct http_server *server);
/** Add one without a socket, and get the node's number before it. NULL: there is no memory. */
struct http_conn *http_conn_new(struct http_server *server, unsigned *ret_others);
/** See http_server_is_receiving(). */
bool http_conn_is_receiving(const struct http_conn *conn);
/** Close the connection if it has exceeded a time limit. */
void http_conn_check_time(struct http_conn *conn, uint64_t now_ms);
void http_conn_close(struct http_conn *conn);
/** Inflate the next part of a body, in state HTTP_INFLATING. */
void http_conn_inflate(struct http_conn *conn);
/** Call the route of a request that is held again. */
void http_conn_wake(struct http_conn *conn);

struct http_answer {
    unsigned status;
    const char *type;    /* The Content-Type; NULL: there is no body. */
    const char *headers; /* Further headers, each with \r\n; "" or NULL: none. */
    struct slice body;   /* Copied. */
    const char *problem; /* For a write: what was not stored as it came, and why. May be NULL. */
    bool at_once;        /* The request may be reset before http_answer() returns. */
};

/** Answer the current request, which is complete. */
void http_answer(struct http_conn *conn, const struct http_answer *answer);
/** Begin `out` with the head of an answer of 200 whose length is not known. */
void http_conn_begin_stream(struct http_conn *conn, const char *type, const char *headers);
/** Send `out` as the end of that answer. */
void http_conn_end_stream(struct http_conn *conn);
/** Whether the request is older than HTTP/1.1. */
bool http_conn_is_old(const struct http_conn *conn);

/* ---- http_request.c ------------------------------------------------------------------------ */

/** Prepare the parser for the next request. */
void http_request_begin(struct http_conn *conn);
/** Parse until the request is complete, refused or has to wait. Returns the bytes used. After a
 * wait it must be called even without input, because the end of the request may be pending. */
size_t http_request_parse(struct http_conn *conn, const char *data, size_t size);

/** Inflate and deliver a part of a body, at most what one turn of the loop allows. Returns how many
 * bytes of `in` were used. Sets request.inflate_more if there is more to inflate without further
 * input. */
size_t http_request_inflate(struct http_conn *conn, const char *in, size_t in_size);

/** Refuse a request before all of it has come, and close the connection afterwards. Called from
 * begin() and body(). The answer is sent when these have returned. */
void http_refuse(struct http_conn *conn, unsigned status, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* ---- http_access.c ------------------------------------------------------------------------- */

/** Take a token from the value of the current header, Authorization. */
void http_access_header(struct http_request *request);
/** Whether the sender has one of these roles for this database. Otherwise the request is
 * refused. */
bool http_access_allows(struct http_conn *conn, unsigned roles, struct slice database);
/** Whether identity is required, and no client has claimed the connection. */
bool http_access_is_stranger(const struct http_conn *conn);
/** The request is a write: tell the handler `writes`, if that is due. */
void http_access_note_write(struct http_conn *conn);
/** Keys were not needed until now, or the reverse. False: the request in flight lacks one. */
bool http_access_check_again(struct http_conn *conn);

#endif
