/*
 * choice.h - which tables and series a delete chooses, in bytes that are read in place.
 *
 *     set      u32 texts | for each: u32 where it ends | the texts, ascending, each once
 *     choice   u8 kind | u32 size of the rest | IN, NOT_IN: string tag, set; ALL, ANY: choices
 *
 * A series without the tag has the value "". The tag "" stands for the name of the table. There are
 * no patterns: replicas have to agree for ever, whichever library they run with (ADR 51).
 *
 * Bytes from outside are checked for being valid before any other use.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BLOCK_CHOICE_H
#define STORAGE_BLOCK_CHOICE_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

/* These numbers are stored. */
enum choice_kind { CHOICE_IN = 1, CHOICE_NOT_IN = 2, CHOICE_ALL = 3, CHOICE_ANY = 4 };

enum { CHOICE_DEPTH_MAX = 128 };

/** Sort texts for a set, and leave out doubles. Returns how many remain. */
uint32_t choice_set_sort(struct slice *texts, uint32_t count);
void choice_set_put(const struct slice *sorted, uint32_t count, struct bytes *out);
bool choice_set_is_valid(struct slice set);
uint32_t choice_set_count(struct slice set);
/** Borrowed from the set. */
struct slice choice_set_text(struct slice set, uint32_t at);
bool choice_set_has(struct slice set, struct slice text);

/** Begin a choice. Append its rest, then pass the result to choice_end(). */
size_t choice_begin(enum choice_kind kind, struct bytes *out);
void choice_end(size_t begun, struct bytes *out);
bool choice_is_valid(struct slice choice);
bool choice_has(struct slice choice, const struct key_parts *series);

struct choice_part {
    uint8_t kind;
    struct slice tag, set;  /* Of CHOICE_IN and CHOICE_NOT_IN. */
    struct reader operands; /* Of the others. */
};

/** Read a choice, or the next of its operands. The result borrows from the bytes. */
struct choice_part choice_next(struct reader *reader);

/** The value of a series' tag, borrowed; "" if it has none. */
struct slice choice_tag(const struct key_parts *series, struct slice name);

#endif
