/*
 * analyze.h - ANALYZE of a foreign table, without reading all of its rows.
 *
 * The planner needs the number of rows, the values of tags, and the spread of times. So the sample
 * takes the first rows of every series in each of some equal slices of the table's time.
 */
#ifndef CLIENT_POSTGRESQL_ANALYZE_H
#define CLIENT_POSTGRESQL_ANALYZE_H

#include "client/postgresql/compat.h"

#include <foreign/fdwapi.h>

/** The callback AnalyzeForeignTable. The sample is read with the mapping of the table's owner. */
bool analyze_table(Relation relation, AcquireSampleRowsFunc *ret_sample, BlockNumber *ret_pages);

#endif
