/*
 * target_page.h - helps the implementations of a target to read a page.
 *
 * A reader yields the page's series with the tags that they have at the center, lists its fields,
 * and collects the values that are skipped:
 *
 *     target_page_open() -> for each row: target_page_begins_series()? target_page_tags()
 *                        -> target_page_close() reports what was skipped, once for each reason
 *
 * Thread   The target's.
 */
#ifndef CLIENT_UPLINK_TARGET_TARGET_PAGE_H
#define CLIENT_UPLINK_TARGET_TARGET_PAGE_H

#include "client/uplink/target/target.h"
#include "storage/query/columns.h"
#include "storage/query/marker.h"

struct target_page_tag {
    const struct column *column;
    struct slice name; /* The tag's name at the center. */
    char *renamed;     /* Owned. It holds `name`, or is NULL if that is the column's own name. */
};

struct target_page_reader {
    struct target *target;
    const struct target_page *page;
    const uint64_t *times;        /* The timestamp of each row of the columns, in ns. */
    struct target_page_tag *tags; /* Owned. */
    const struct column **fields; /* Owned. The fields that have a value in the page. */
    uint32_t tag_count, field_count;
    struct target_refusal skipped[TARGET_REASONS];
    char why[TARGET_REASONS][ERR_DETAIL_MAX];
};

/** Begin to read a page, which is borrowed until target_page_close(). Call that even after an
 * error. Errors: ERR_INVALID if the rows have fields but no timestamps; ERR_NO_MEMORY. */
MUST_CHECK enum err target_page_open(struct target_page_reader *reader, struct target *target,
                                     const struct target_page *page);
void target_page_close(struct target_page_reader *reader);

/** Whether a row is the page's first, or has other tags than the row before it. */
bool target_page_begins_series(const struct target_page_reader *reader, uint32_t row);

/** List the tags that a row has at the center, in no particular order. They are borrowed. Returns
 * ERR_LIMIT if there are too many. */
MUST_CHECK enum err target_page_tags(const struct target_page_reader *reader, uint32_t row,
                                     struct tag ret_tags[TAG_COUNT_MAX], size_t *ret_count);

/** Whether a field's bits are a value. A staleness marker is none, so skipping it is no loss. */
static inline bool target_page_is_value(enum field_type type, uint64_t bits)
{
    return type != FIELD_FLOAT || !marker_is(bits);
}

/** Note that one field of a row is skipped. Only the first `why` of each reason is kept. */
void target_page_skip(struct target_page_reader *reader, enum target_reason reason, uint32_t row,
                      enum field_type type, uint64_t bits, const char *why);
/** Note that all values of a row are skipped. */
void target_page_skip_row(struct target_page_reader *reader, enum target_reason reason,
                          uint32_t row, const char *why);

/** Add values of one timestamp to a refusal. */
void target_page_widen(struct target_refusal *refusal, int64_t time_ns, uint64_t values);

#endif
