/*
 * hex.h - bytes as hexadecimal digits.
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_HEX_H
#define STORAGE_TEXT_HEX_H

#include <stddef.h>

/** Write two lowercase digits for each byte, without a NUL. Returns the end of the digits. */
char *hex_encode(const void *data, size_t size, char *out);

/** The byte that two digits of either case stand for, or -1. It does not read past a NUL. */
int hex_byte(const char *digits);

#endif
