/*
 * html.h - text, numbers and the style of a page that needs no other file and has no script.
 *
 * Whatever comes from a user, a node or the machine goes through html_text().
 *
 * ERRORS   Stay in the stream, for ferror().
 * Thread   Any.
 */
#ifndef LOADGEN_HTML_H
#define LOADGEN_HTML_H

#include <stdint.h>
#include <stdio.h>

/** Everything up to the page's content. */
void html_begin(FILE *out, const char *title);
void html_end(FILE *out);
/** Text that stays text, in an element or a quoted attribute. */
void html_text(FILE *out, const char *text);
/** Three digits, as in "1.25 M"; a dash for NAN. */
void html_number(FILE *out, double value);
/** All digits, as in "1,250,000". */
void html_count(FILE *out, uint64_t count);

#endif
