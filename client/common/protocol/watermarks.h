/*
 * watermarks.h - up to which time a center has the rows of each site (docs/adr/uplinks.md).
 *
 * A *watermark* is a time on the site's clock. The center has the rows with earlier timestamps that
 * the site had at that time. It cannot know whether a value has changed later, so none holds there.
 *
 *     plant-7 --> region --> center        site=region               11:59:50
 *                                          site=region,site_=plant-7 09:12:00
 *
 * A site that is itself a center passes on the watermarks of its own sites, as *upstream* ones. A
 * series has each watermark whose tags it has. The watermark of a source that was dismissed is
 * *closed*: it ends only earlier values, because other writers may continue the series.
 *
 * A center that was restored or recovered may have shards that are older than its stored list, as
 * from the parts of a backup. The open watermarks of that list are then *in doubt*, and count as 0
 * until their sites report again.
 *
 * BYTES    See "Watermarks" in docs/internals/formats.md.
 * Memory   Decoded sources and items borrow from the bytes. An index has its own copy.
 * Thread   Any. An index is immutable, and counts its references atomically.
 */
#ifndef CLIENT_COMMON_PROTOCOL_WATERMARKS_H
#define CLIENT_COMMON_PROTOCOL_WATERMARKS_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

#define WATERMARKS_DOCUMENT "site/watermarks"
#define WATERMARKS_MS_MAX   INT64_C(9000000000000) /* It fits 63 bits in nanoseconds. */

enum {
    WATERMARKS_VERSION = 1,
    WATERMARKS_UPSTREAM_MAX = 64 * 1024, /* The bytes of one source's upstream watermarks. */
    WATERMARKS_DEPTH_MAX = 8,            /* The most tags of an upstream watermark. */
};

struct watermark {
    /* Pairs of strings: a tag's name at this center and its value. The nearest site comes first. */
    struct slice tags;
    int64_t time_ms;   /* 0: no time is complete yet. */
    bool is_estimated; /* The site does not report it, so it follows from its contact and lag. */
    bool is_closed;
    bool is_in_doubt; /* Never set in an index. */
};

/** The watermarks that one uplink (registry.h) has reported. */
struct watermarks_source {
    uint64_t id;
    struct slice storage;  /* The storage name of its database at the center. */
    struct watermark own;  /* It has one tag, or none if the uplink has none. */
    struct slice upstream; /* Items for watermarks_next(), without the source's own tag. */
};

void watermarks_put_tag(struct tag tag, struct bytes *tags);
/** Take the next tag off a valid list. Returns false at its end. */
bool watermarks_next_tag(struct slice *tags, struct tag *ret_tag);

void watermarks_put(const struct watermark *watermark, struct bytes *out);
/** Read an item from untrusted bytes. Returns false at their end, or if it sets reader->bad. */
bool watermarks_next(struct reader *reader, struct watermark *ret_watermark);
/** Check a list of upstream items. */
bool watermarks_are_valid(struct slice upstream);

/** A *list* is empty, or has this head and then sources. `installation` changes when the
 * center is restored or recovered. */
void watermarks_put_head(uint64_t installation, struct bytes *out);
void watermarks_put_source(const struct watermarks_source *source, struct bytes *out);
/** Begin to read a list. Another version sets the reader's `bad`. */
struct reader watermarks_open(struct slice list);
/** Whether another installation has written the list. */
bool watermarks_is_foreign(struct slice list, uint64_t installation);
/** Like watermarks_next(). */
bool watermarks_next_source(struct reader *reader, struct watermarks_source *ret_source);

/* ---- The index ------------------------------------------------------------------------------ */

struct watermarks;

struct watermarks_entry {
    struct slice storage;
    struct watermark watermark; /* It has at least one tag. */
};

/** Index a list, with one reference. Several uplinks with the same tags get their earliest time.
 * Errors: ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err watermarks_new(struct slice list, struct watermarks **ret_index);
/** The same for a stored list, which is in doubt if it is foreign. */
MUST_CHECK enum err watermarks_new_stored(struct slice list, uint64_t installation,
                                          struct watermarks **ret_index);
/** Both allow NULL. */
struct watermarks *watermarks_ref(struct watermarks *index);
void watermarks_unref(struct watermarks *index);

/** Borrow the entries, sorted by database and then by the bytes of their tags. NULL has none. */
const struct watermarks_entry *watermarks_entries(const struct watermarks *index,
                                                  uint32_t *ret_count);

/** The earliest open and the earliest closed watermark of a series; INT64_MAX if there is none. */
struct watermarks_end {
    int64_t open_ns, closed_ns;
};

#define WATERMARKS_NO_END ((struct watermarks_end){INT64_MAX, INT64_MAX})

/** Lower `end` to the watermarks of a series with these tags, in any order. `index` may be NULL. */
void watermarks_find(const struct watermarks *index, const char *storage, const struct tag *tags,
                     uint32_t count, struct watermarks_end *end);

/** Return the exclusive time up to which a value can be known to hold. It may precede the value. */
static inline int64_t watermarks_limit(struct watermarks_end end, int64_t value_ns)
{
    return value_ns < end.closed_ns && end.closed_ns < end.open_ns ? end.closed_ns : end.open_ns;
}

#endif
