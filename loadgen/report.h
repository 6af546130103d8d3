/*
 * report.h - a result as text and as JSON. Lines and members are only ever added.
 *
 * Thread   The main one.
 */
#ifndef LOADGEN_REPORT_H
#define LOADGEN_REPORT_H

#include "loadgen/search.h"

/** One line about a rate that was tried. */
void report_trial(const struct search_trial *trial);
/** The summary for people, and the JSON if it was asked for. False if that could not be written. */
bool report_summary(const struct result *result, const struct search *search);

#endif
