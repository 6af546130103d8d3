/*
 * site_ends.h - the watermarks of a center, at which millrace.held ends the values of each site.
 *
 * A series has each watermark whose tags it has. An open one ends all of its values, and a closed
 * one only those before it (docs/operate/uplinks.md).
 */
#ifndef CLIENT_POSTGRESQL_SITE_ENDS_H
#define CLIENT_POSTGRESQL_SITE_ENDS_H

#include "client/postgresql/source.h"

/** The earliest watermark of each kind; INT64_MAX if there is none. */
struct site_end {
    int64 open_ns, closed_ns;
};

struct site_ends {
    struct site_end earliest; /* Among all sites. */
    List *watermarks;         /* Private. Sorted by the value of their first tag. */
};

/** Read the watermarks of a table's retention policy. Returns NULL if it has none. */
const struct site_ends *site_ends_read(const struct source *source);

/** Find those of a series, from its tags as field_query_series() lists them. */
struct site_end site_ends_find(const struct site_ends *ends, const List *series);

#endif
