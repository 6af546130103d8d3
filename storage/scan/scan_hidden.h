/*
 * scan_hidden.h - removes deleted rows and values from the section that a scan is decoding.
 *
 * Private to scan_decode.c.
 *
 * Errors   ERR_CORRUPT, ERR_IO, ERR_NO_MEMORY, and those of scan_check().
 */
#ifndef STORAGE_SCAN_SCAN_HIDDEN_H
#define STORAGE_SCAN_SCAN_HIDDEN_H

#include "storage/scan/scan_decode.h"

/** Mask the current section (section_mask.h), before any of its fields is read. */
MUST_CHECK enum err scan_hidden_mask(struct scan_decode *decode);

/** Cut the rows that the snapshot's tombstones hide out of the current section's runs. */
MUST_CHECK enum err scan_hidden_cut(struct scan_decode *decode);

#endif
