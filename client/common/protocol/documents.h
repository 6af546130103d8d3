/*
 * documents.h - the named texts that a site stores once, in the meta group, and their history.
 *
 *    settings              the stored settings
 *    rules/NAME and so on  what `millrace config put` stores
 *    secrets/NAME          encrypted with the site's key; they have no history
 *    site/NAME             the site's own records, such as its CA; they have no history either
 *
 * This module does not interpret the contents, so every replica applies a change alike, whatever
 * its release can parse.
 *
 * CHANGES   A change names the version of the whole collection that it was checked against, and
 *           takes effect completely, or not at all. Each one increments the version.
 * LIMITS    Users' documents and the site's own have separate budgets, so that users cannot keep a
 *           node from being revoked. The oldest revisions give way to new ones.
 * BYTES     See "Documents" in docs/internals/formats.md.
 * Memory    A body is immutable and counted. Another thread can keep it with buf_ref().
 * Thread    One.
 */
#ifndef CLIENT_COMMON_PROTOCOL_DOCUMENTS_H
#define CLIENT_COMMON_PROTOCOL_DOCUMENTS_H

#include "client/common/protocol/access.h"
#include "storage/base/buf.h"

#define DOCUMENT_SETTINGS "settings"
#define DOCUMENT_SECRETS  "secrets/"
#define DOCUMENT_SITE     "site/"

enum {
    DOCUMENT_NAME_MAX = 127,
    DOCUMENT_SIZE_MAX = 512 * 1024,
    DOCUMENTS_COUNT_MAX = 1024,             /* Of users; the site may have as many again. */
    DOCUMENTS_SIZE_MAX = 2 * 1024 * 1024,   /* Likewise. */
    DOCUMENTS_HISTORY_MAX = 2 * 1024 * 1024 /* Bytes of all revisions. */
};

struct document {
    char name[DOCUMENT_NAME_MAX + 1];
    uint64_t version; /* The change that last wrote it. */
    struct buf *body;
};

/** What one change did to one document. */
struct document_revision {
    char name[DOCUMENT_NAME_MAX + 1];
    char client[ACCESS_NAME_MAX + 1]; /* Empty: the admin socket, or the site itself. */
    uint64_t version;
    int64_t time_ns;
    struct buf *before; /* The body before the change; NULL: the change created the document. */
    bool dropped;
};

/** A zeroed struct is empty and valid. */
struct documents {
    uint64_t version;
    struct document *items;            /* Owned. Sorted by name. */
    struct document_revision *history; /* Owned. The oldest comes first. */
    uint32_t count, capacity, history_count, history_capacity;
};

struct document_edit {
    struct slice name, body;
    bool drop; /* Dropping a document that does not exist has no effect. */
};

struct documents_change {
    uint64_t base; /* The version that it follows. */
    int64_t time_ns;
    struct slice client;
    const struct document_edit *edits; /* Borrowed. Their names differ. */
    uint32_t count;
};

static inline struct slice document_body(const struct document *document)
{
    return (struct slice){(const char *)document->body->bytes, document->body->size};
}

void documents_fini(struct documents *documents);

/** The document with this name, borrowed until the next change; NULL: there is none. */
const struct document *documents_find(const struct documents *documents, struct slice name);

/** The documents whose names begin with `prefix` are adjacent. Return the first, borrowed. */
const struct document *documents_with_prefix(const struct documents *documents, const char *prefix,
                                             uint32_t *ret_count);

/** The bytes that the documents and their history take. */
uint64_t documents_size(const struct documents *documents);

/** A hash for comparing a text with a file on another machine; never 0. It ignores a byte order
 * mark and the final line ends, which editors and Ansible add or remove. */
uint32_t documents_digest(struct slice text);

/** A name is a word, or two with a slash between them. A word has ASCII letters, digits, '.', '_'
 * and '-', and begins with a letter or a digit, so it is a safe file name. ERR_INVALID. */
MUST_CHECK enum err documents_check_name(struct slice name);

/** Whether a change is possible now. ERR_BUSY: its base is not the present version; ERR_INVALID,
 * ERR_TOO_LARGE, ERR_LIMIT. */
MUST_CHECK enum err documents_check(const struct documents *documents,
                                    const struct documents_change *change);

/** Apply a change. After the errors of documents_check(), nothing has changed. After
 * ERR_NO_MEMORY, the collection may only be freed. */
MUST_CHECK enum err documents_apply(struct documents *documents,
                                    const struct documents_change *change);

void documents_put_change(const struct documents_change *change, struct bytes *out);
/** Read a change, whose texts are borrowed from the reader. On success, the caller frees
 * `*ret_edits`, to which the change points. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err documents_get_change(struct reader *reader, struct documents_change *ret_change,
                                         struct document_edit **ret_edits);

void documents_put(const struct documents *documents, struct bytes *out);
/** Decode untrusted bytes into an empty collection. ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err documents_get(struct slice bytes, struct documents *ret_documents);

#endif
