/*
 * restore_record.h - the documents that `millrace restore` adds to a backup's state.
 *
 * site/restored     Whatever was revoked after the newest state that the restore had is valid
 *                   again. The site cannot know what that is, so it lists a problem for a week. The
 *                   document has the record's members, each as a u64. Later releases may add more.
 * site/unconfirmed  The original site may still run. While this empty document exists, the site
 *                   contacts no broker, webhook or Alertmanager, and grants no lease for an uplink
 *                   or a device. It lists a problem, whose acknowledgment drops the document.
 * site/client-ids   The site's first name as a string, which brokers know it by. The meta leader
 *                   maintains it (node/write/mqtt/mqtt_client_ids.h), but older backups lack it.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_RESTORE_RECORD_H
#define CLIENT_COMMON_PROTOCOL_RESTORE_RECORD_H

#include "client/common/protocol/documents.h"

#define RESTORE_RECORD_DOCUMENT    DOCUMENT_SITE "restored"
#define RESTORE_RECORD_UNCONFIRMED DOCUMENT_SITE "unconfirmed"
#define RESTORE_RECORD_CLIENT_IDS  DOCUMENT_SITE "client-ids"

/** The subject of the problem about site/unconfirmed. */
#define RESTORE_RECORD_SUBJECT "restored site"
#define RESTORE_RECORD_REFUSAL                                                              \
    "the site was restored, and no admin has confirmed that it replaces the original; see " \
    "millrace status"

static inline bool restore_record_is_unconfirmed(const struct documents *documents)
{
    return documents_find(documents, slice_from_text(RESTORE_RECORD_UNCONFIRMED)) != NULL;
}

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
