/*
 * page.h - a result as one page of HTML, to be passed on: it never shows the token.
 *
 * Thread   The main one.
 */
#ifndef LOADGEN_PAGE_H
#define LOADGEN_PAGE_H

#include "loadgen/search.h"

/** Write the file that the result's plan names. False after it has said that it could not. */
bool page_write(const struct result *result, const struct search *search, int argc, char **argv);

#endif
