/*
 * report.h - a result as text, as JSON, and as one HTML page (page.c) that can be shared.
 *
 * Lines and JSON members are only ever added. The page never shows the token.
 *
 * Thread   The main one.
 */
#ifndef LOADGEN_REPORT_H
#define LOADGEN_REPORT_H

#include "loadgen/search.h"

/* What run_verdict.surplus means. */
#define REPORT_SURPLUS "other clients wrote them, or else rows were applied twice"

/** Print one line about a rate that was tried. */
void report_trial(const struct search_trial *trial);
/** Print the summary, and write the JSON if the plan requests it. Returns false if that fails. */
bool report_summary(const struct result *result, const struct search *search);

/** Write the page that the result's plan names. On failure, print why and return false. */
bool page_write(const struct result *result, const struct search *search, int argc, char **argv);

#endif
