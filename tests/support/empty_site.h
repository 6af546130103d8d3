/*
 * empty_site.h - a site without databases, for an HTTP server under test.
 *
 * It takes every order at once and forgets it, so no request waits.
 */
#ifndef TESTS_SUPPORT_EMPTY_SITE_H
#define TESTS_SUPPORT_EMPTY_SITE_H

#include "node/http/http_site.h"
#include "node/influxql/influxql.h"

static inline enum err empty_site_find(void *ctx, const struct access_key *key, struct slice name,
                                       uint64_t since_ns)
{
    (void)ctx, (void)key, (void)name, (void)since_ns;
    return ERR_NOT_FOUND;
}

static inline enum err empty_site_hold(uint64_t *counted, uint64_t bytes)
{
    *counted = bytes;
    return ERR_OK;
}

static inline struct query_task *empty_site_new(void *ctx, const struct access_key *key,
                                                struct influxql *query)
{
    (void)ctx, (void)key;
    return (struct query_task *)query;
}

static inline enum err empty_site_step(struct query_task *task)
{
    struct influxql *query = (struct influxql *)task;

    while (!query->done) {
        if (influxql_step(query, &(struct influxql_site){0}) != NULL)
            influxql_ordered(query);
    }
    return ERR_OK;
}

static inline void empty_site_free(struct query_task *task)
{
    (void)task;
}

/** A test may replace its functions. */
static inline struct http_site *empty_site(void)
{
    static struct http_site functions = {empty_site_find, empty_site_hold, empty_site_new,
                                         empty_site_step, empty_site_free};

    return &functions;
}

#endif
