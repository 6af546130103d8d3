/*
 * target.h - where an uplink sends its rows: a Millrace site (target_site.h), or a server that
 * takes line protocol over HTTP (target_http.h).
 *
 *     closed --target_claim()--> claimed --any error--> closed, until state.retry_ns
 *                                  |  ^
 *                                  '--'  target_write(), target_wait(), target_drain(),
 *                                        target_delete(), target_remove()
 *
 * Claims   A claim fences all earlier senders of the uplink. Once target_claim() has returned,
 *          nothing that they left in flight can change the center. Read marks and rows only after
 *          that.
 * Pages    Pages are numbered from 1, across all claims. Page N is *settled* once state.settled >=
 *          N: each of its values is stored, or was reported to on_refusal. The values of a series
 *          are applied in the order of their pages. Small pages share blocks or requests, so rows
 *          leave once enough have collected, and at the latest in the next call that waits.
 * Errors   Every error ends the claim and drops the pages that are not settled, although some of
 *          their rows may be stored. Read state.settled before the next claim, which raises it to
 *          the last page written. No error is permanent: report err_detail(), wait until
 *          state.retry_ns, claim again, and repeat those pages. ERR_SEQUENCE means that another
 *          sender has claimed the uplink.
 * Pace     target_capacity() keeps the data in flight below a round trip plus a second at the
 *          measured rate. Larger pages are accepted, but delay the rows that follow them.
 * Names    Rows, deletes and queries use the names of the sending site. target_name.h says how they
 *          are translated for the center.
 * Thread   One at a time, which must block or ignore SIGPIPE. A target has no thread of its own, so
 *          data moves and callbacks run only inside these calls. The caller must therefore do its
 *          waiting in target_wait(). All times are those of clk_now_ns().
 */
#ifndef CLIENT_UPLINK_TARGET_TARGET_H
#define CLIENT_UPLINK_TARGET_TARGET_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/net/proxy.h"
#include "client/uplink/target/target_name.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

struct bytes;
struct center_directory;
struct columns;
struct millrace_result;
struct query;
struct registry_request;
struct registry_source;
struct removal;
struct tombstone;

/** Why the center can never store some values. */
enum target_reason {
    TARGET_TOO_OLD,    /* They are older than its retention. */
    TARGET_TOO_LARGE,  /* Their series key, a name or a row exceeds a limit. */
    TARGET_UNWRITABLE, /* Line protocol cannot express them, such as NaN. */
    TARGET_REJECTED,   /* A quota, a type conflict under both names, or HTTP status 400 or 422. */
    /* The center has other values, which a site that has lost history does not overwrite. */
    TARGET_DIFFERENT,
    TARGET_REASONS
};

/** Values that were skipped. Staleness markers are no values, and are skipped without a report. A
 * page that is repeated reports them again. The struct is borrowed during the callback. */
struct target_refusal {
    enum target_reason reason;
    struct slice table;
    int64_t first_ns, last_ns; /* The range of their timestamps, both inclusive. */
    uint64_t values;
    const char *text; /* A message that says what was refused, and why. */
};

/** A member that is zero has its default. All strings are copied. */
struct target_options {
    const char *name;     /* The uplink's name, by which its senders fence each other. */
    const char *database; /* The database at the sending site, which is also part of the fence. */
    const char *to;       /* "HOST:PORT,...", or a URL. */
    const char *into;     /* "DATABASE[/POLICY]" at the center; NULL for `database`. */
    const char *tag;      /* "NAME=VALUE" for each series; NULL for the bound tag, if any. */
    /* If NULL, a site is reached without TLS, and an https URL trusts the system's authorities. */
    const char *tls_ca;
    const char *tls_cert;   /* A client certificate, which requires tls_key. */
    const char *tls_key;    /* Like tls_ca and tls_cert, the path of a PEM file. */
    const char *token_file; /* Read again for each connection. */
    const char *user;       /* For HTTP basic authentication, with token_file as the password. */
    const char *proxy;      /* The URL of an HTTP proxy (proxy.h); NULL for none. */
    const char *proxy_file; /* Instead, a file with that URL. Read again for each connection. */
    /* A stored uplink has these in place of files: the SPIFFE ID of the center's site, its CA as
     * PEM text, and the token, which is NULL if its secret is missing. */
    const char *center, *center_ca, *token;
    /* Borrowed until the target is freed. What a stored uplink has learned of a managed center
     * replaces `center_ca`, and adds to `to`. NULL: it learns nothing. */
    struct center_directory *directory;
    uint64_t bytes_per_second; /* A cap on the bytes sent; 0 for none. */
    uint64_t timeout_ns;       /* A call fails after this long without progress; 0 for 30 s. */
    void (*on_refusal)(void *ctx, const struct target_refusal *refusal);
    /* Called for each page with a field that has another type at the center, and is therefore
     * stored under the name `as`. */
    void (*on_rename)(void *ctx, struct slice table, struct slice field, struct slice as);
    /* Called whenever bytes of an awaited exchange have moved, also during a call that blocks. */
    void (*on_progress)(void *ctx);
    void *ctx;
};

struct target_state {
    bool is_site; /* The target is a Millrace site, so it supports fences, deletes and digests. */
    bool claimed;
    /* The next three members are known after target_connect() or target_claim(). */
    uint64_t cluster;    /* The center's cluster ID; 0 for HTTP. */
    uint32_t generation; /* Its recovery generation; 0 for HTTP. */
    struct target_tag tag;
    /* A claim has found that the center lacks pages which it had acknowledged. The caller clears
     * this once it has recorded the loss. */
    bool has_lost_pages;
    uint64_t written;  /* The number of the last page that was written. */
    uint64_t settled;  /* All pages up to this number are settled. */
    uint64_t retry_ns; /* When to claim again after an error. Backs off to a minute, with jitter. */
    /* Totals since the target was created. The bytes exclude TCP headers and TLS handshakes. */
    uint64_t values_stored, values_refused[TARGET_REASONS];
    uint64_t bytes_sent, bytes_received;
};

/** Raw rows of one table, as a scan returns them: grouped by series, and sorted by time. */
struct target_page {
    struct slice table;
    const struct columns *columns; /* Such as &result->columns. Borrowed during the call. */
    uint32_t first, count;         /* The rows of `columns` that belong to the page. */
};

/** What a shard of the center has stored of an uplink's progress (uplink_receipt.h). */
struct target_receipt {
    uint64_t stamp;  /* The shard has all pages up to this stamp; 0 if there is no receipt. */
    int64_t edge_ns; /* Later pages count rows before this time as late. */
};

/** The least and the greatest of each member, among all shards. */
struct target_receipts {
    struct target_receipt oldest, newest;
};

struct target;

/** What an implementation or a test provides for the target_ functions of the same names. `erase`
 * serves target_delete(), and `registry` serves target_register(). */
struct target_ops {
    enum err (*connect)(struct target *target);
    enum err (*claim)(struct target *target);
    void (*release)(struct target *target); /* Drop all pages. */
    uint64_t (*capacity)(struct target *target);
    enum err (*write)(struct target *target, const struct target_page *page);
    /* Send everything, and return once state.settled >= `page`, or at `until_ns`. */
    enum err (*wait)(struct target *target, uint64_t page, uint64_t until_ns);
    enum err (*erase)(struct target *target, const struct tombstone *tombstone);
    enum err (*remove)(struct target *target, const struct removal *removal, uint64_t *ret_kept);
    enum err (*query)(struct target *target, const struct query *query,
                      struct millrace_result *result);
    /* These three are NULL unless the target is a site. */
    enum err (*queries)(struct target *target, const struct query *queries, uint32_t count,
                        struct millrace_result *results);
    enum err (*registry)(struct target *target, const struct registry_request *request,
                         struct bytes *response, struct registry_source *ret_source);
    enum err (*receipt)(struct target *target, uint64_t key, const struct target_receipt *receipt,
                        struct target_receipts *ret_found);
    void (*interrupt)(struct target *target);
    void (*free)(struct target *target);
};

struct target {
    const struct target_ops *ops;
    struct target_options options; /* Its strings are owned. */
    struct target_state state;     /* Callers may read it. */
    uint32_t failures;             /* The number of errors since a page was last settled. */
    uint64_t claimed_ns;           /* When target_claim() last returned. */
};

/** Close the connection and free the target. Pages in flight are dropped. NULL is allowed. */
void target_free(struct target *target);

/** Connect without fencing anybody, which is enough for target_query(). Errors: ERR_UNAVAILABLE,
 * ERR_TIMEOUT, ERR_DENIED; ERR_VERSION if the center is too old; ERR_INVALID if it binds another
 * tag than the configured one. */
MUST_CHECK enum err target_connect(struct target *target);

/** Connect if necessary, and fence all earlier senders. This ends the target's previous claim. */
MUST_CHECK enum err target_claim(struct target *target);

/** End the claim and close the connection, for example after the sender has lost its lease. */
void target_release(struct target *target);

/** Return the most values that the next page should have. If that is 0, call target_wait()
 * first. */
uint64_t target_capacity(struct target *target);

/** Write a page, which gets the number state.written. This needs a claim. It does not wait for
 * target_capacity(), but it may wait for the center to decide the types of new fields, or for an
 * HTTP request. */
MUST_CHECK enum err target_write(struct target *target, const struct target_page *page);

/** Move data until another page is settled or `until_ns` has come, and return ERR_OK in both cases.
 * An HTTP request is always finished first. Without a claim, this only sleeps. It returns
 * ERR_CANCELED after target_interrupt(). */
MUST_CHECK enum err target_wait(struct target *target, uint64_t until_ns);

/** Wait until all pages are settled. This needs a claim. */
MUST_CHECK enum err target_drain(struct target *target);

/**
 * Drain, and then delete by a condition on all shards of the center, among the series with the
 * site's tag. This also removes rows that only the center has, so it is meant for an operator's
 * explicit repair. It never frees field types. It needs a claim, and state.is_site.
 *
 * tombstone   In the terms of the sending site, and without a set of rows. Its database is ignored,
 *             and its `fields` are widened as by target_name_fields().
 * Errors      Only ERR_TOO_LARGE keeps the claim. It means that the delete exceeds a limit once the
 *             tag is added, and that nothing was deleted.
 */
MUST_CHECK enum err target_delete(struct target *target, const struct tombstone *tombstone);

/**
 * Drain, and then have the center delete those spans of a removal in which it has exactly the
 * site's values (store_forwarded.h). This needs a claim, and state.is_site.
 *
 * removal     Must have one pass, and 1 to ROW_SET_RUNS_MAX spans.
 * ret_kept    The number of rows that remain in its spans.
 * Errors      ERR_TOO_LARGE keeps the claim.
 */
MUST_CHECK enum err target_remove(struct target *target, const struct removal *removal,
                                  uint64_t *ret_kept);

/**
 * Run a query at the center, among the series with the site's tag. The query's database is ignored,
 * and the tag names in `where` are translated. A bound client may request only digests and
 * QUERY_TABLES, whose result has the column "table". This connects if necessary, and needs
 * state.is_site.
 *
 * result   Must be zeroed, and is sorted afterward (result.h). Call result_fini() even after an
 *          error.
 */
MUST_CHECK enum err target_query(struct target *target, const struct query *query,
                                 struct millrace_result *result);

/** Like target_query(), but run several queries in one round trip. */
MUST_CHECK enum err target_queries(struct target *target, const struct query *queries,
                                   uint32_t count, struct millrace_result *results);

/** Send a REGISTRY_CLAIM (registry_wire.h), connecting if necessary. `response` is replaced, and
 * *ret_source borrows from it. */
MUST_CHECK enum err target_register(struct target *target, const struct registry_request *request,
                                    struct bytes *response, struct registry_source *ret_source);

/** Read the receipts that the center has under a key. Unless `receipt` is NULL, drain first, and
 * then replace them. A center that keeps none reports zeros. This needs a claim. */
MUST_CHECK enum err target_receipt(struct target *target, uint64_t key,
                                   const struct target_receipt *receipt,
                                   struct target_receipts *ret_found);

/** End the claim and back off, as after an error of the target. Returns `err`. */
MUST_CHECK enum err target_fail(struct target *target, enum err err);

/** Make the call that is waiting, or else the next one, fail with ERR_CANCELED. Any thread may call
 * this. */
void target_interrupt(struct target *target);

/* ---- For implementations ------------------------------------------------------------------- */

/** Copy the options, and parse their tag. Call target_free() afterward, even after an error.
 * Errors: ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err target_init(struct target *target, const struct target_ops *ops,
                                const struct target_options *options);

enum { TARGET_TOKEN_SIZE = 4096 };
/** Read token_file, without the surrounding white space. The token is "" if no file is set. Errors:
 * ERR_IO, ERR_INVALID. */
MUST_CHECK enum err target_read_token(const struct target_options *options,
                                      char ret_token[TARGET_TOKEN_SIZE]);

/** Get the proxy's URL, which is "" if there is none, and parse it. The caller erases both results.
 * Errors: ERR_IO, ERR_INVALID. */
MUST_CHECK enum err target_read_proxy(const struct target_options *options,
                                      char ret_url[PROXY_URL_MAX], struct proxy *ret_proxy);

/** Report that the center has responded, or has received more of a request that it still lacks. */
void target_note_progress(const struct target *target);

/** Count and report values that are skipped. */
void target_refuse(struct target *target, const struct target_refusal *refusal);

#endif
