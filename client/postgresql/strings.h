/*
 * strings.h - text between Millrace, whose results are UTF-8, and a database of any encoding.
 *
 * Statements are written in the database's encoding, and converted when they are sent. That is
 * safe because no server encoding has ASCII bytes within a character.
 *
 * Memory   Results are in the current memory context.
 */
#ifndef CLIENT_POSTGRESQL_STRINGS_H
#define CLIENT_POSTGRESQL_STRINGS_H

#include "client/postgresql/compat.h"

/** Convert text of Millrace. A NUL, which PostgreSQL cannot store, becomes U+FFFD. Raises an error
 * if the database's encoding lacks a character. */
text *strings_from_utf8(const char *data, int size);

/** Convert text of the database to UTF-8. The result may be the argument. */
const char *strings_to_utf8(const char *string);

/** Convert a message of the library. It never fails: what cannot be converted becomes "?". */
char *strings_message(const char *message);

/** Quote a name for InfluxQL. */
char *strings_quote_name(const char *name);

/** Quote a string for InfluxQL. */
char *strings_quote_text(const char *string);

/** Write a timestamp for InfluxQL. */
char *strings_time(int64 time_ns);

/** Return a statement as valid text of the database: a byte of Latin-1 becomes \xNN. */
char *strings_printable(const char *statement);

/** Return the index of a string in a list, or -1. */
int strings_find(const List *strings, const char *string);

/** Append a string to a list that lacks it. Returns its index. */
int strings_add_unique(List **strings, const char *string);

/** Join a list of strings. */
char *strings_join(List *strings, const char *separator);

/* Results show each invalid byte as Latin-1, so every character that Latin-1 has beyond ASCII may
 * be stored in two ways. A text with this many of them has 16 spellings. */
enum { STRINGS_LATIN1_MAX = 4 };

/** Whether a text of the database stands only for stored values with its own bytes, and with those
 * of strings_other_spellings(). It does not if it has a replacement character, is not UTF-8, or has
 * too many spellings. */
bool strings_has_known_spellings(const char *string);

/** Return the strings that are not UTF-8 and are shown as a text; NIL if those are unknown. */
List *strings_other_spellings(const char *string);

#endif
