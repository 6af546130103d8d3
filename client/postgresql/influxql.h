/*
 * influxql.h - the function millrace.influxql(statement, params, server), which returns records.
 *
 * It can read every table that the role's token can, whatever the grants on foreign tables are. So
 * it requires USAGE on the server, like the creation of a foreign table.
 */
#ifndef CLIENT_POSTGRESQL_INFLUXQL_H
#define CLIENT_POSTGRESQL_INFLUXQL_H

#include "client/postgresql/source.h"

#include <fmgr.h>

/** Run a statement, and match the result's columns to the caller's definition list by name. */
Datum influxql_records(FunctionCallInfo fcinfo);

/** Open a relation, which must be a Millrace table of which the role may read a column. */
struct source *influxql_open(Oid id);

/** The function millrace._site_tags(regclass): the names of the tags that a foreign table has in
 * Millrace now. It requires only the right to read that table. */
Datum influxql_tags(FunctionCallInfo fcinfo);

#endif
