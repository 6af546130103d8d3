/*
 * series_selector.h - the series selector of a delete: which tables and series it applies to.
 *
 * A selector is a tree of conditions on tags. It is stored in tombstones, and is evaluated in its
 * encoded form:
 *
 *     set        u32 texts | for each: u32 where it ends | the texts, ascending, each once
 *     selector   u8 kind | u32 size of the rest | IN, NOT_IN: string tag, set; ALL, ANY: selectors
 *
 * A series without the tag has the value "". The tag "" stands for the name of the table. There are
 * no regular expressions, because replicas have to agree forever, whichever library they run with
 * (docs/adr/deletes.md).
 *
 * Untrusted bytes must be validated before any other use.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BLOCK_SERIES_SELECTOR_H
#define STORAGE_BLOCK_SERIES_SELECTOR_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

/* These numbers are stored. */
enum series_selector_kind {
    SERIES_SELECTOR_IN = 1,
    SERIES_SELECTOR_NOT_IN = 2,
    SERIES_SELECTOR_ALL = 3,
    SERIES_SELECTOR_ANY = 4
};

enum { SERIES_SELECTOR_DEPTH_MAX = 128 };

/** Sort texts for a set, and remove duplicates. Returns how many remain. */
uint32_t series_selector_set_sort(struct slice *texts, uint32_t count);
void series_selector_set_put(const struct slice *sorted, uint32_t count, struct bytes *out);
bool series_selector_set_is_valid(struct slice set);
uint32_t series_selector_set_count(struct slice set);
/** The text at a position, borrowed from the set. */
struct slice series_selector_set_text(struct slice set, uint32_t at);
bool series_selector_set_has(struct slice set, struct slice text);

/** Begin a selector. Append its contents, and then pass the result to series_selector_end(). */
size_t series_selector_begin(enum series_selector_kind kind, struct bytes *out);
void series_selector_end(size_t begun, struct bytes *out);
bool series_selector_is_valid(struct slice selector);
bool series_selector_has(struct slice selector, const struct key_parts *series);

struct series_selector_part {
    uint8_t kind;
    struct slice tag, set;  /* The condition of IN and NOT_IN. */
    struct reader operands; /* The operands of ALL and ANY. */
};

/** Read a selector, or the next of its operands. The result borrows from the bytes. */
struct series_selector_part series_selector_next(struct reader *reader);

/** The value of a series' tag, borrowed; "" if it has none. */
struct slice series_selector_tag(const struct key_parts *series, struct slice name);

#endif
