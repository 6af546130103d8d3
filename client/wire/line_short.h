/*
 * line_short.h - a short cut of line_parse.h, for what most sensors send.
 *
 *     KNOWN HEAD name=[-]digits[.digits|i][ digits]
 *
 * It takes only good lines, and finds in them exactly what line_parse() would. It refuses nothing:
 * every other line is left to line_parse().
 */
#ifndef CLIENT_WIRE_LINE_SHORT_H
#define CLIENT_WIRE_LINE_SHORT_H

#include "client/wire/line_protocol.h"

/**
 * Parse the line that begins with parser->known.
 *
 * Returns  Its newline, or the end of the last text. NULL: it is no such line, and *line holds
 *          nothing of use.
 */
const char *line_short_parse(const struct line_parser *parser, struct line *line);

#endif
