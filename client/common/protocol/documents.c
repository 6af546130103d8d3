#include "client/common/protocol/documents.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/types.h"

enum {
    EDITS_MAX = 2 * DOCUMENTS_COUNT_MAX,
    /* What a revision counts beside its body. The structure's size differs between machines. */
    REVISION_BYTES = 256,
    REVISIONS_MAX = DOCUMENTS_HISTORY_MAX / REVISION_BYTES,
    FIRST_CAPACITY = 8,
};

void documents_fini(struct documents *documents)
{
    for (uint32_t i = 0; i < documents->count; i++)
        buf_unref(documents->items[i].body);
    for (uint32_t i = 0; i < documents->history_count; i++)
        buf_unref(documents->history[i].before);
    free(documents->items);
    free(documents->history);
    *documents = (struct documents){0};
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* The index of the first document whose name does not sort before `name`. */
static uint32_t lower_bound(const struct documents *documents, struct slice name)
{
    uint32_t low = 0, high = documents->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (slice_compare(slice_from_text(documents->items[middle].name), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct document *documents_find(const struct documents *documents, struct slice name)
{
    uint32_t at = lower_bound(documents, name);

    return at < documents->count && slice_is(name, documents->items[at].name)
               ? &documents->items[at]
               : NULL;
}

const struct document *documents_with_prefix(const struct documents *documents, const char *prefix,
                                             uint32_t *ret_count)
{
    uint32_t first = lower_bound(documents, slice_from_text(prefix)), end = first;

    while (end < documents->count &&
           slice_starts_with(slice_from_text(documents->items[end].name), prefix))
        end++;
    *ret_count = end - first;
    return end == first ? NULL : &documents->items[first];
}

static uint64_t revision_size(const struct document_revision *revision)
{
    return REVISION_BYTES + (revision->before == NULL ? 0 : (uint64_t)revision->before->size);
}

static uint64_t history_size(const struct documents *documents)
{
    uint64_t size = 0;

    for (uint32_t i = 0; i < documents->history_count; i++)
        size += revision_size(&documents->history[i]);
    return size;
}

uint64_t documents_size(const struct documents *documents)
{
    uint64_t size = history_size(documents);

    for (uint32_t i = 0; i < documents->count; i++)
        size += documents->items[i].body->size;
    return size;
}

uint32_t documents_digest(struct slice text)
{
    static const char mark[] = "\xef\xbb\xbf";

    if (slice_starts_with(text, mark))
        text = (struct slice){text.data + strlen(mark), text.size - strlen(mark)};
    while (text.size > 0 && (text.data[text.size - 1] == '\n' || text.data[text.size - 1] == '\r'))
        text.size--;
    return (uint32_t)key_hash(text.data, text.size) | 1;
}

/* ---- Checking ------------------------------------------------------------------------------ */

enum err documents_check_name(struct slice name)
{
    bool valid = name.size <= DOCUMENT_NAME_MAX, begins_word = true;
    unsigned slashes = 0;

    for (size_t i = 0; i < name.size && valid; i++) {
        char c = name.data[i];

        valid = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                (!begins_word && (c == '.' || c == '_' || c == '-' || c == '/'));
        begins_word = c == '/';
        slashes += c == '/';
    }
    if (valid && !begins_word && slashes <= 1)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "invalid document name: expected KIND/NAME of at most %d bytes, where NAME has "
                   "ASCII letters, digits, '.', '_' and '-', and begins with a letter or a digit",
                   (int)DOCUMENT_NAME_MAX);
}

static bool is_of_site(struct slice name)
{
    return slice_starts_with(name, DOCUMENT_SITE);
}

static enum err check_edit(const struct documents_change *change, uint32_t at)
{
    const struct document_edit *edit = &change->edits[at];
    enum err err = documents_check_name(edit->name);

    if (err != ERR_OK)
        return err;
    if (edit->body.size > DOCUMENT_SIZE_MAX)
        return err_set(ERR_TOO_LARGE, "%.*s has %zu bytes, but a document may have at most %d",
                       (int)edit->name.size, edit->name.data, edit->body.size,
                       (int)DOCUMENT_SIZE_MAX);
    for (uint32_t i = 0; i < at; i++)
        if (slice_equal(change->edits[i].name, edit->name))
            return err_set(ERR_INVALID, "the change names %.*s twice", (int)edit->name.size,
                           edit->name.data);
    return ERR_OK;
}

/* Check the budget of the site's own documents, or that of the others. */
static enum err check_budget(const struct documents *documents,
                             const struct documents_change *change, bool of_site)
{
    int64_t count = 0, size = 0;

    for (uint32_t i = 0; i < documents->count; i++) {
        if (is_of_site(slice_from_text(documents->items[i].name)) == of_site) {
            count++;
            size += documents->items[i].body->size;
        }
    }
    for (uint32_t i = 0; i < change->count; i++) {
        const struct document_edit *edit = &change->edits[i];
        const struct document *old = documents_find(documents, edit->name);

        if (is_of_site(edit->name) != of_site)
            continue;
        count += (edit->drop ? 0 : 1) - (old == NULL ? 0 : 1);
        size += (edit->drop ? 0 : (int64_t)edit->body.size) -
                (old == NULL ? 0 : (int64_t)old->body->size);
    }
    if (count <= DOCUMENTS_COUNT_MAX && size <= DOCUMENTS_SIZE_MAX)
        return ERR_OK;
    return err_set(ERR_LIMIT, "a site stores at most %d %s, with %d MiB in all: %s",
                   (int)DOCUMENTS_COUNT_MAX, of_site ? "records of its own" : "documents",
                   DOCUMENTS_SIZE_MAX >> 20,
                   of_site ? "cancel unused invitations" : "drop some with millrace config drop");
}

enum err documents_check(const struct documents *documents, const struct documents_change *change)
{
    enum err err = ERR_OK;

    if (change->base != documents->version)
        return err_set(ERR_BUSY, "another change to the site's documents came first; retry");
    if (change->count > EDITS_MAX || change->client.size > ACCESS_NAME_MAX)
        return err_set(ERR_INVALID, "the change has too many documents, or too long a client name");
    for (uint32_t i = 0; i < change->count && err == ERR_OK; i++)
        err = check_edit(change, i);
    if (err == ERR_OK)
        err = check_budget(documents, change, false);
    return err == ERR_OK ? check_budget(documents, change, true) : err;
}

/* ---- Changing ------------------------------------------------------------------------------ */

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "the site's documents");
}

static void copy_name(struct slice name, char *ret_text, size_t size)
{
    (void)snprintf(ret_text, size, "%.*s", (int)name.size, name.size == 0 ? "" : name.data);
}

static struct buf *copy_body(struct slice body)
{
    struct buf *copy = buf_new((uint32_t)body.size);

    if (copy != NULL && body.size > 0) {
        memcpy(copy->bytes, body.data, body.size);
        copy->size = (uint32_t)body.size;
    }
    return copy;
}

/* The new revision is zeroed. NULL: there is no memory. */
static struct document_revision *add_revision(struct documents *documents)
{
    if (!ARRAY_GROW(documents->history, documents->history_capacity, documents->history_count,
                    FIRST_CAPACITY))
        return NULL;
    documents->history[documents->history_count] = (struct document_revision){0};
    return &documents->history[documents->history_count++];
}

static enum err remember(struct documents *documents, const struct documents_change *change,
                         const struct document_edit *edit)
{
    const struct document *old = documents_find(documents, edit->name);
    struct document_revision *revision;

    if (is_of_site(edit->name) || slice_starts_with(edit->name, DOCUMENT_SECRETS) ||
        (edit->drop && old == NULL))
        return ERR_OK;
    revision = add_revision(documents);
    if (revision == NULL)
        return no_memory();
    copy_name(edit->name, revision->name, sizeof revision->name);
    copy_name(change->client, revision->client, sizeof revision->client);
    revision->version = documents->version;
    revision->time_ns = change->time_ns;
    revision->before = old == NULL ? NULL : buf_ref(old->body);
    revision->dropped = edit->drop;
    return ERR_OK;
}

/* A change is undone as a whole, so all its revisions are forgotten together. */
static void trim_history(struct documents *documents)
{
    uint64_t size = history_size(documents), last = 0;
    uint32_t gone = 0;

    for (; gone < documents->history_count; gone++) {
        struct document_revision *revision = &documents->history[gone];

        if (size <= DOCUMENTS_HISTORY_MAX && revision->version != last)
            break;
        size -= revision_size(revision);
        last = revision->version;
        buf_unref(revision->before);
    }
    documents->history_count -= gone;
    if (gone > 0)
        memmove(documents->history, documents->history + gone,
                documents->history_count * sizeof *documents->history);
}

static void drop(struct documents *documents, struct slice name)
{
    uint32_t at = lower_bound(documents, name);

    if (documents_find(documents, name) == NULL)
        return;
    buf_unref(documents->items[at].body);
    documents->count--;
    memmove(&documents->items[at], &documents->items[at + 1],
            (documents->count - at) * sizeof *documents->items);
}

static enum err store(struct documents *documents, const struct document_edit *edit,
                      uint64_t version)
{
    struct document item = {.version = version, .body = copy_body(edit->body)};
    uint32_t at = lower_bound(documents, edit->name);

    if (item.body == NULL ||
        !ARRAY_GROW(documents->items, documents->capacity, documents->count, FIRST_CAPACITY)) {
        buf_unref(item.body);
        return no_memory();
    }
    copy_name(edit->name, item.name, sizeof item.name);
    drop(documents, edit->name);
    memmove(&documents->items[at + 1], &documents->items[at],
            (documents->count - at) * sizeof *documents->items);
    documents->items[at] = item;
    documents->count++;
    return ERR_OK;
}

enum err documents_apply(struct documents *documents, const struct documents_change *change)
{
    enum err err = documents_check(documents, change);

    if (err != ERR_OK)
        return err;
    documents->version++;
    for (uint32_t i = 0; i < change->count && err == ERR_OK; i++) {
        const struct document_edit *edit = &change->edits[i];

        err = remember(documents, change, edit);
        if (err == ERR_OK && edit->drop)
            drop(documents, edit->name);
        else if (err == ERR_OK)
            err = store(documents, edit, documents->version);
    }
    trim_history(documents);
    return err;
}

/* ---- Bytes --------------------------------------------------------------------------------- */

void documents_put_change(const struct documents_change *change, struct bytes *out)
{
    bytes_put_u64(out, change->base);
    bytes_put_u64(out, (uint64_t)change->time_ns);
    bytes_put_slice(out, change->client);
    bytes_put_u32(out, change->count);
    for (uint32_t i = 0; i < change->count; i++) {
        bytes_put_slice(out, change->edits[i].name);
        bytes_put_u8(out, change->edits[i].drop);
        if (!change->edits[i].drop)
            bytes_put_slice(out, change->edits[i].body);
    }
}

enum err documents_get_change(struct reader *reader, struct documents_change *ret_change,
                              struct document_edit **ret_edits)
{
    struct documents_change change = {.base = reader_u64(reader)};
    struct document_edit *edits;

    change.time_ns = (int64_t)reader_u64(reader);
    change.client = reader_slice(reader, ACCESS_NAME_MAX);
    change.count = reader_u32(reader);
    reader->bad |= change.count > EDITS_MAX;
    edits = calloc(reader->bad ? 1 : change.count + 1, sizeof *edits);
    if (edits == NULL)
        return no_memory();
    for (uint32_t i = 0; i < change.count && !reader->bad; i++) {
        edits[i].name = reader_slice(reader, DOCUMENT_NAME_MAX);
        edits[i].drop = reader_bool(reader);
        if (!edits[i].drop)
            edits[i].body = reader_slice(reader, DOCUMENT_SIZE_MAX);
    }
    if (reader->bad) {
        free(edits);
        return err_set(ERR_CORRUPT, "a change to the site's documents is corrupt");
    }
    change.edits = edits;
    *ret_change = change;
    *ret_edits = edits;
    return ERR_OK;
}

void documents_put(const struct documents *documents, struct bytes *out)
{
    bytes_put_u64(out, documents->version);
    bytes_put_u32(out, documents->count);
    for (uint32_t i = 0; i < documents->count; i++) {
        bytes_put_slice(out, slice_from_text(documents->items[i].name));
        bytes_put_u64(out, documents->items[i].version);
        bytes_put_slice(out, document_body(&documents->items[i]));
    }
    bytes_put_u32(out, documents->history_count);
    for (uint32_t i = 0; i < documents->history_count; i++) {
        const struct document_revision *revision = &documents->history[i];

        bytes_put_slice(out, slice_from_text(revision->name));
        bytes_put_slice(out, slice_from_text(revision->client));
        bytes_put_u64(out, revision->version);
        bytes_put_u64(out, (uint64_t)revision->time_ns);
        bytes_put_u8(out, revision->dropped);
        bytes_put_u8(out, revision->before != NULL);
        if (revision->before != NULL)
            bytes_put_string(out, revision->before->bytes, revision->before->size);
    }
}

static struct slice get_name(struct reader *reader)
{
    struct slice name = reader_slice(reader, DOCUMENT_NAME_MAX);

    reader->bad |= documents_check_name(name) != ERR_OK;
    return name;
}

static enum err get_item(struct reader *reader, struct documents *documents)
{
    struct document_edit edit = {.name = get_name(reader)};
    uint64_t version = reader_u64(reader);

    edit.body = reader_slice(reader, DOCUMENT_SIZE_MAX);
    reader->bad |= lower_bound(documents, edit.name) != documents->count;
    return reader->bad ? ERR_OK : store(documents, &edit, version);
}

static enum err get_revision(struct reader *reader, struct documents *documents)
{
    struct document_revision *revision = add_revision(documents);

    if (revision == NULL)
        return no_memory();
    copy_name(get_name(reader), revision->name, sizeof revision->name);
    copy_name(reader_slice(reader, ACCESS_NAME_MAX), revision->client, sizeof revision->client);
    revision->version = reader_u64(reader);
    revision->time_ns = (int64_t)reader_u64(reader);
    revision->dropped = reader_bool(reader);
    if (!reader_bool(reader))
        return ERR_OK;
    revision->before = copy_body(reader_slice(reader, DOCUMENT_SIZE_MAX));
    return revision->before == NULL ? no_memory() : ERR_OK;
}

enum err documents_get(struct slice bytes, struct documents *ret_documents)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct documents documents = {.version = reader_u64(&reader)};
    uint32_t count = reader_u32(&reader);
    enum err err = ERR_OK;

    reader.bad |= count > 2 * DOCUMENTS_COUNT_MAX;
    for (uint32_t i = 0; i < count && !reader.bad && err == ERR_OK; i++)
        err = get_item(&reader, &documents);
    count = reader_u32(&reader);
    reader.bad |= count > REVISIONS_MAX;
    for (uint32_t i = 0; i < count && !reader.bad && err == ERR_OK; i++)
        err = get_revision(&reader, &documents);
    if (err == ERR_OK && !reader_done(&reader))
        err = err_set(ERR_CORRUPT, "the site's documents are corrupt");
    if (err != ERR_OK)
        documents_fini(&documents);
    *ret_documents = documents;
    return err;
}
