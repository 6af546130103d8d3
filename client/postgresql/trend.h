/*
 * trend.h - expressions that follow a row's time at a bounded distance.
 *
 * A condition on date_trunc('day', time) limits the time too. Inverting such a function is hard,
 * and on a local clock it is not even monotonic. But its value is never far from a straight line:
 *
 *     slope * time + low  <=  value  <=  slope * time + high
 *
 * An expression is a chain of steps from the time column, and each step moves or widens that band.
 * For Grafana's floor(extract(epoch FROM time) / 300) * 300, it is 300 seconds wide.
 *
 * Times, dates and intervals are measured in microseconds, from PostgreSQL's epoch. The band allows
 * for all rounding, both PostgreSQL's and its own.
 */
#ifndef CLIENT_POSTGRESQL_TREND_H
#define CLIENT_POSTGRESQL_TREND_H

#include "client/postgresql/nanos.h"
#include "client/postgresql/scope.h"

struct trend;

struct band {
    double slope; /* It is not 0. */
    double low, high;
};

/** Parse an expression into the current memory context. Returns NULL if it is no such chain. */
struct trend *trend_parse(const struct scope *scope, Node *node);

/** Append the conversion of a date or timestamp to a timestamptz in the session's zone. */
void trend_to_session_zone(struct trend *trend);

/**
 * Evaluate the operands of the steps, and find a band that holds for the rows within a range. For
 * NANOS_ALL_TIME, it allows for the offset of any zone, and so can be weeks wide.
 *
 * Returns false if an operand is null, invalid or extreme.
 */
bool trend_band(struct trend *trend, PlanState *scan, struct range range, struct band *ret_band);

/** Return a value in the unit of a band. Returns NaN if its type has none. */
double trend_measure(Datum value, Oid type);

/** Return the times in the microseconds from `first` to `last`, rounded outward. */
struct range trend_range(double first, double last);

#endif
