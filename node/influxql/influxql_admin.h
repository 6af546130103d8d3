/*
 * influxql_admin.h - statements that change databases and policies, as orders to the meta group.
 *
 *     statement, site as it is --influxql_admin_plan()--> the next order, or none
 *
 * A plan holds no state. After an order whose outcome is unknown, the statement is planned again
 * with what the site has then, and what is done already is not ordered twice.
 *
 * Thread   Any.
 */
#ifndef NODE_INFLUXQL_INFLUXQL_ADMIN_H
#define NODE_INFLUXQL_INFLUXQL_ADMIN_H

#include "node/influxql/influxql_site.h"
#include "node/influxql/influxql_statement.h"

struct influxql_plan {
    struct message_database order; /* op 0: nothing is left to do. Its name is in `name`. */
    bool more;                     /* The statement is not done with this order. */
    char warning[ERR_DETAIL_MAX];  /* For the result, once it is done; "": none. */
    char name[NAME_SIZE_MAX + 1];
};

/** Fill in a zeroed plan. ERR_INVALID, ERR_NOT_FOUND: the error of the statement. */
MUST_CHECK enum err influxql_admin_plan(const struct influxql_statement *statement,
                                        const struct influxql_site *site,
                                        struct influxql_plan *plan);

#endif
