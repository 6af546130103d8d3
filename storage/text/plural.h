/*
 * plural.h - a count with the words that agree with it, for a message to people.
 *
 *     printf("stored %s\n", plural(rows, "row").text);
 *     printf("%s skipped\n", plural_either(rows, "row was", "rows were").text);
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_PLURAL_H
#define STORAGE_TEXT_PLURAL_H

#include <stdint.h>

struct plural {
    char text[64]; /* Holds any count, and words of up to 42 bytes. Longer ones are cut. */
};

/** Format a count and a noun, which gets an "s" unless the count is 1: "1 row", "0 rows". */
struct plural plural(uint64_t count, const char *noun);

/** Format a count, followed by `one` if it is 1, and otherwise by `many`. */
struct plural plural_either(uint64_t count, const char *one, const char *many);

#endif
