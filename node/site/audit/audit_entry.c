#include "node/site/audit/audit_entry.h"

#include <stdarg.h>
#include <stdio.h>

#include "storage/base/check.h"
#include "storage/base/utf8.h"
#include "storage/block/block_builder.h"

#define CUT    "..."
#define HIDDEN "***"

enum {
    PREFIX_SIZE = 4,     /* Of a token or an invitation. */
    SECRET_MIN = 16,     /* So many characters after such a prefix are taken for a secret. */
    AUTHORITY_MAX = 512, /* How far into a URL its password is looked for. */
};

/* ---- Texts --------------------------------------------------------------------------------- */

/* The size of the token or invitation with which a text begins, or 0. */
static size_t token_size(struct slice text)
{
    size_t size = PREFIX_SIZE;

    if (!slice_starts_with(text, "mrt_") && !slice_starts_with(text, "mrj_"))
        return 0;
    while (size < text.size && (ascii_is_word(text.data[size]) || text.data[size] == '-'))
        size++;
    return size >= PREFIX_SIZE + SECRET_MIN ? size : 0;
}

/* The size of "://USER:PASSWORD" before an at sign, if a text begins with that, or 0. */
static size_t credentials_size(struct slice text)
{
    size_t size = 0;

    if (!slice_starts_with(text, "://"))
        return 0;
    for (size_t at = strlen("://"); at < text.size && at < AUTHORITY_MAX; at++) {
        if (text.data[at] == '/' || ascii_is_blank(text.data[at]))
            break;
        size = text.data[at] == '@' ? at : size;
    }
    return size;
}

/* Return what stands for the start of a text, and how many of its bytes that replaces. */
static struct slice next_piece(struct slice text, size_t *ret_size)
{
    const uint8_t *at = (const uint8_t *)text.data;
    size_t size = 0;

    if ((*ret_size = token_size(text)) > 0)
        return slice_from_text(HIDDEN);
    if ((*ret_size = credentials_size(text)) > 0)
        return slice_from_text("://" HIDDEN);
    while (size < text.size && ascii_is_blank(text.data[size]))
        size++;
    if ((*ret_size = size) > 0)
        return slice_from_text(" ");
    size = utf8_size(at, text.size);
    *ret_size = size > 0 ? size : 1;
    if (size == 0 || at[0] < ' ' || at[0] == 0x7f || (at[0] == 0xc2 && at[1] < 0xa0))
        return slice_from_text("?");
    return (struct slice){text.data, size};
}

void audit_entry_append(char *text, size_t capacity, struct slice more)
{
    size_t used = strlen(text), taken;

    CHECK(capacity >= 2 * sizeof CUT);
    for (; more.size > 0; more.data += taken, more.size -= taken) {
        struct slice piece = next_piece(more, &taken);

        if (used + piece.size + sizeof CUT > capacity) {
            if (!text_has_suffix(text, CUT))
                memcpy(text + used, CUT, sizeof CUT);
            return;
        }
        memcpy(text + used, piece.data, piece.size);
        used += piece.size;
        text[used] = '\0';
    }
}

void audit_entry_format(char *text, size_t capacity, const char *format, ...)
{
    char more[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(more, sizeof more, format, args);
    va_end(args);
    audit_entry_append(text, capacity, slice_from_text(more));
}

/* ---- Encoding ------------------------------------------------------------------------------ */

void audit_entry_put(const struct audit_entry *entry, struct bytes *out)
{
    const char *texts[] = {entry->origin.client, entry->origin.source, entry->origin.port,
                           entry->action.name,   entry->action.object, entry->action.detail,
                           entry->error};

    bytes_put_u64(out, (uint64_t)entry->time_ns);
    bytes_put_u8(out, (uint8_t)entry->outcome);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        bytes_put_slice(out, slice_from_text(texts[i]));
}

static void get_text(struct reader *reader, char *text, size_t capacity)
{
    struct slice stored = reader_slice(reader, capacity - 1);

    text[0] = '\0';
    if (reader->bad || stored.size == 0)
        return;
    memcpy(text, stored.data, stored.size);
    text[stored.size] = '\0';
    reader->bad = strlen(text) != stored.size;
}

void audit_entry_get(struct reader *reader, struct audit_entry *ret_entry)
{
    uint8_t outcome;

    ret_entry->time_ns = (int64_t)reader_u64(reader);
    outcome = reader_u8(reader);
    reader->bad |= outcome > AUDIT_FAILED;
    ret_entry->outcome = reader->bad ? AUDIT_UNKNOWN : (enum audit_outcome)outcome;
    get_text(reader, ret_entry->origin.client, sizeof ret_entry->origin.client);
    get_text(reader, ret_entry->origin.source, sizeof ret_entry->origin.source);
    get_text(reader, ret_entry->origin.port, sizeof ret_entry->origin.port);
    get_text(reader, ret_entry->action.name, sizeof ret_entry->action.name);
    get_text(reader, ret_entry->action.object, sizeof ret_entry->action.object);
    get_text(reader, ret_entry->action.detail, sizeof ret_entry->action.detail);
    get_text(reader, ret_entry->error, sizeof ret_entry->error);
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* Each element of `fields` is a name and a value. */
static enum err add_fields(struct block_builder *builder, const char *fields[][2], size_t count)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = block_builder_string(builder, fields[i][0], strlen(fields[i][0]), fields[i][1],
                                   strlen(fields[i][1]));
    return err;
}

enum err audit_entry_add_origin(const struct audit_origin *origin, struct block_builder *builder)
{
    const char *fields[][2] = {
        {"client", origin->client}, {"source", origin->source}, {"port", origin->port}};

    return add_fields(builder, fields, sizeof fields / sizeof *fields);
}

/* Even empty fields are written, since the row replaces an earlier state of the entry. */
enum err audit_entry_add_row(const struct audit_entry *entry, struct block_builder *builder,
                             uint32_t series)
{
    static const char *const outcomes[] = {[AUDIT_UNKNOWN] = "unknown",
                                           [AUDIT_OK] = "ok",
                                           [AUDIT_DENIED] = "denied",
                                           [AUDIT_FAILED] = "failed"};
    const char *fields[][2] = {{"action", entry->action.name},
                               {"object", entry->action.object},
                               {"detail", entry->action.detail},
                               {"outcome", outcomes[entry->outcome]},
                               {"error", entry->error}};
    enum err err = block_builder_row(builder, series, entry->time_ns);

    if (err == ERR_OK)
        err = audit_entry_add_origin(&entry->origin, builder);
    return err != ERR_OK ? err : add_fields(builder, fields, sizeof fields / sizeof *fields);
}
