/*
 * restore_record.h - the document site/restored, which `millrace restore` adds to a backup's state.
 *
 * Whatever was revoked after the newest state that the restore had is valid again. The site cannot
 * know what that is, so it lists a problem for a week.
 *
 * BYTES    The three members, each as a u64. Later releases may append more.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_RESTORE_RECORD_H
#define CLIENT_COMMON_PROTOCOL_RESTORE_RECORD_H

#include "client/common/protocol/documents.h"

#define RESTORE_RECORD_DOCUMENT DOCUMENT_SITE "restored"

/** Unix times, by the clocks of the machines that have written the files. */
struct restore_record {
    uint64_t backup_s;
    uint64_t known_s; /* Revocations up to this time are in force. */
    uint64_t restored_s;
};

static inline void restore_record_put(const struct restore_record *record, struct bytes *out)
{
    bytes_put_u64(out, record->backup_s);
    bytes_put_u64(out, record->known_s);
    bytes_put_u64(out, record->restored_s);
}

/** A member that is cut off reads as 0. */
static inline struct restore_record restore_record_get(struct slice bytes)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct restore_record record;

    record.backup_s = reader_u64(&reader);
    record.known_s = reader_u64(&reader);
    record.restored_s = reader_u64(&reader);
    return record;
}

#endif
