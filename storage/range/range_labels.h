/*
 * range_labels.h - turns the tags of a series into the labels that Prometheus sees.
 *
 * A *classic* name is one that every version of Prometheus accepts. It consists of letters, digits
 * and underscores, and for a metric also colons. In the conversion, any other character becomes an
 * underscore, and a leading digit gets one before it.
 *
 * Shards group series by their labels, and send those *encoded*: for each label, in the order of
 * the names, a varint size and the name, then a varint size and the value. Neither is empty.
 *
 * Thread   Any.
 */
#ifndef STORAGE_RANGE_RANGE_LABELS_H
#define STORAGE_RANGE_RANGE_LABELS_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

#define RANGE_LABELS_NAME        "__name__"
#define RANGE_LABELS_TEMPORALITY "temporality" /* Its value "delta" marks the deltas of OTLP. */

enum {
    RANGE_NAME_CAPACITY = 2 * NAME_SIZE_MAX + 3
}; /* Bytes for the name of a metric, with a NUL. */

/** The labels of a series, with __name__, in the order of their names. */
struct range_labels {
    struct tag labels[TAG_COUNT_MAX + 1]; /* They borrow from `text`, the tags and the name. */
    uint32_t count;
    char text[3 * KEY_SIZE_MAX + TAG_COUNT_MAX * (TAG_COUNT_MAX + 2)];
};

/** Append the classic form of `part` to a name of `size` bytes. Returns the new size, which is
 * larger by at most NAME_SIZE_MAX + 1. */
size_t range_labels_put_classic(char *name, size_t size, struct slice part, bool colons);

/** Build the labels of a series from its metric name and tags, with converted names if `classic` is
 * set. A name that is already taken gets an underscore appended. A tag __name__ that only repeats
 * the metric name is left out. */
void range_labels_of(const char *name, const struct tag *tags, uint32_t count, bool classic,
                     struct range_labels *ret_labels);
/** Remove the labels that range_labels_select() would leave out. */
void range_labels_keep(struct range_labels *labels, const char *const *names, uint32_t count,
                       bool without);

/** Append all labels, encoded. */
void range_labels_encode(const struct range_labels *labels, struct bytes *out);
/** Most series keys hold their tags exactly as labels are encoded. If this one does, append what
 * range_labels_of() without `classic` and range_labels_encode() would. Otherwise return false. */
bool range_labels_encode_plain(const char *name, struct slice key, struct bytes *out);
/** Append the encoded labels that have one of the names. With `without`, append all other labels
 * instead, but never __name__. */
void range_labels_select(struct slice labels, const char *const *names, uint32_t count,
                         bool without, struct bytes *out);
/** Whether untrusted bytes are encoded labels. */
bool range_labels_are_valid(struct slice labels);
/** Compare encoded labels in the order of Prometheus: label by label, names before values. */
int range_labels_compare(struct slice left, struct slice right);
/** Sort valid encoded labels in that order. False: there is no memory, and nothing has changed. */
bool range_labels_sort(struct slice *labels, uint32_t count);

#endif
