/*
 * formula.h - which texts a spreadsheet would evaluate, and how CSV escapes them.
 *
 * A text is escaped with a leading apostrophe if it begins with = + - or @ (also in their
 * full-width forms, or after spaces), a tab or a line break. So is such a text that already has
 * apostrophes in front, which makes the escape reversible:
 *
 *     =1+1  ->  "'=1+1"        '=1+1  ->  "''=1+1"        'twas  ->  'twas
 *
 * Other files may contain '=1+1 and mean it literally. So an escaped cell is always quoted, and its
 * row has a quoted timestamp, below a header whose first title is not quoted. The reader removes
 * the apostrophe only there (docs/adr/files.md).
 *
 * Thread    Any.
 */
#ifndef CLIENT_CLI_READ_FORMULA_H
#define CLIENT_CLI_READ_FORMULA_H

#include "storage/base/slice.h"

#define FORMULA_ESCAPE '\''

bool formula_needs_escape(struct slice text);
/** Remove the escape from a text. Returns false, and leaves the text unchanged, if it has none. */
bool formula_unescape(struct slice *text);

#endif
