#include "client/common/protocol/dead_letter.h"

#include "storage/base/check.h"
#include "storage/text/encoding.h"
#include "storage/text/hex.h"
#include "storage/text/quote.h"

enum { ROW_OVERHEAD = 64 };

/* A text that may have any bytes is followed by its hexadecimal form. */
enum column {
    TOPIC,
    TOPIC_HEX,
    CLIENT,
    CLIENT_HEX,
    PAYLOAD,
    PAYLOAD_HEX,
    SOURCE,
    PROTOCOL,
    CONTENT,
    RETAINED,
    TRUNCATED,
    REASON,
    LEFT_OUT,
    REJECTED,
    REPLAYED,
    COLUMNS
};

/* These names are stored, so only append to the list. */
static const struct {
    const char *name;
    enum field_type type;
} columns[COLUMNS] = {
    [TOPIC] = {"topic", FIELD_STRING},       [TOPIC_HEX] = {"topic_hex", FIELD_STRING},
    [CLIENT] = {"client", FIELD_STRING},     [CLIENT_HEX] = {"client_hex", FIELD_STRING},
    [PAYLOAD] = {"payload", FIELD_STRING},   [PAYLOAD_HEX] = {"payload_hex", FIELD_STRING},
    [SOURCE] = {"source", FIELD_STRING},     [PROTOCOL] = {"protocol", FIELD_STRING},
    [CONTENT] = {"content", FIELD_INT},      [RETAINED] = {"retained", FIELD_BOOL},
    [TRUNCATED] = {"truncated", FIELD_BOOL}, [REASON] = {"reason", FIELD_STRING},
    [LEFT_OUT] = {"left_out", FIELD_INT},    [REJECTED] = {"rejected", FIELD_BOOL},
    [REPLAYED] = {"replayed", FIELD_BOOL},
};

/* Returns COLUMNS if no column has this name and type. */
static enum column column_of(struct slice name, unsigned type)
{
    enum column at = 0;

    while (at < COLUMNS &&
           (columns[at].type != type || !slice_equal(slice_from_text(columns[at].name), name)))
        at++;
    return at;
}

bool dead_letter_has_field(struct slice name, unsigned type)
{
    return column_of(name, type) < COLUMNS;
}

enum err dead_letter_policy(struct slice database, struct policy_storage *ret_storage)
{
    if (!policy_join(database, slice_from_text(DEAD_LETTER_POLICY), ret_storage))
        return err_set(ERR_LIMIT, "the name of database \"%s\" is too long for a policy",
                       quote(database).text);
    return ERR_OK;
}

/* Clear `scratch`, and reserve `size` bytes in it that will not move. */
static enum err reserve(struct bytes *scratch, size_t size, char **ret_space)
{
    bytes_clear(scratch);
    *ret_space = (char *)bytes_add(scratch, size + 1);
    return *ret_space != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "no memory for a rejected message");
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* Returns 0 if the text can be stored as it is. */
static size_t hex_size(struct slice text)
{
    bool is_text = text.size == 0 || (encoding_valid(text) == text.size &&
                                      memchr(text.data, '\0', text.size) == NULL);

    return is_text ? 0 : 2 * text.size;
}

static struct slice payload_of(const struct dead_letter *letter)
{
    struct slice payload = letter->payload;

    payload.size = payload.size < DEAD_LETTER_PAYLOAD_MAX ? payload.size : DEAD_LETTER_PAYLOAD_MAX;
    return payload;
}

static size_t stored_size(struct slice text)
{
    return text.size + hex_size(text) / 2;
}

size_t dead_letter_size(const struct dead_letter *letter)
{
    return ROW_OVERHEAD + stored_size(letter->topic) + stored_size(letter->client) +
           stored_size(payload_of(letter)) + letter->source.size + letter->reason.size +
           letter->rule.size;
}

static struct line_field *add_field(struct line *row, enum column column)
{
    struct line_field *field = &row->fields[row->field_count++];

    *field = (struct line_field){.name = slice_from_text(columns[column].name),
                                 .type = columns[column].type};
    return field;
}

/* Add a text that is meant for people. It may have been truncated within a character. */
static void add_text(struct line *row, enum column column, struct slice text)
{
    if (text.size > 0)
        add_field(row, column)->text = (struct slice){text.data, encoding_valid(text)};
}

static void add_bytes(struct line *row, enum column column, struct slice text, char **space)
{
    size_t size = hex_size(text);

    if (size == 0) {
        add_text(row, column, text);
        return;
    }
    add_field(row, column + 1)->text = (struct slice){*space, size};
    *space = hex_encode(text.data, text.size, *space);
}

/* Begin a row with its series and its state. `*ret_space` gets `more` bytes for the caller. */
static enum err begin_row(const struct dead_letter *letter, struct bytes *scratch, size_t more,
                          struct line *row, char **ret_space)
{
    size_t head_size = 2 + letter->origin.size;
    struct slice reason = letter->reason;
    char *head;
    enum err err = reserve(scratch, head_size + reason.size + 1 + letter->rule.size + more, &head);

    CHECK(letter->origin.size > 0);
    if (err != ERR_OK)
        return err;
    /* No other decoder has a head that begins with NUL and 'D'. */
    *ret_space = mempcpy(mempcpy(head, "\0D", 2), letter->origin.data, letter->origin.size);
    row->head = (struct slice){head, head_size};
    row->table = slice_from_text(DEAD_LETTER_TABLE);
    row->tags[0] = (struct tag){slice_from_text(DEAD_LETTER_TAG), letter->origin};
    row->tag_count = 1;
    row->has_time = true;
    row->time_ns = letter->arrival_ns;
    row->field_count = 0;
    add_field(row, LEFT_OUT)->bits = letter->left_out;
    add_field(row, REJECTED)->bits = letter->is_rejected;
    add_field(row, REPLAYED)->bits = letter->is_replayed;
    if (letter->rule.size > 0) {
        char *start = *ret_space, *end = start;

        if (reason.size > 0)
            end = mempcpy(start, reason.data, encoding_valid(reason));
        *end++ = '\n';
        *ret_space = mempcpy(end, letter->rule.data, letter->rule.size);
        reason = (struct slice){start, (size_t)(*ret_space - start)};
    }
    add_text(row, REASON, reason);
    return ERR_OK;
}

enum err dead_letter_state_row(const struct dead_letter *letter, struct bytes *scratch,
                               struct line *ret_row)
{
    char *space;

    return begin_row(letter, scratch, 0, ret_row, &space);
}

enum err dead_letter_row(const struct dead_letter *letter, struct bytes *scratch,
                         struct line *ret_row)
{
    struct slice payload = payload_of(letter);
    size_t more = hex_size(letter->topic) + hex_size(letter->client) + hex_size(payload);
    char *space = NULL;
    enum err err = begin_row(letter, scratch, more, ret_row, &space);

    if (err != ERR_OK)
        return err;
    add_bytes(ret_row, TOPIC, letter->topic, &space);
    add_bytes(ret_row, CLIENT, letter->client, &space);
    add_bytes(ret_row, PAYLOAD, payload, &space);
    add_text(ret_row, SOURCE, letter->source);
    add_text(ret_row, PROTOCOL, slice_from_text(letter->is_coap ? "coap" : "mqtt"));
    add_field(ret_row, TRUNCATED)->bits =
        letter->is_truncated || payload.size < letter->payload.size;
    if (letter->content != 0)
        add_field(ret_row, CONTENT)->bits = letter->content;
    if (letter->is_retained)
        add_field(ret_row, RETAINED)->bits = true;
    return ERR_OK;
}

/* ---- Reading ------------------------------------------------------------------------------- */

/* `forms` are a text and its hexadecimal form. False: the latter is invalid. */
static bool read_bytes(const struct line_field *forms, char **space, struct slice *ret_text)
{
    struct slice hex = forms[1].text;

    *ret_text = hex.size == 0 ? forms[0].text : (struct slice){*space, hex.size / 2};
    for (size_t i = 0; i + 1 < hex.size; i += 2) {
        int byte = hex_byte(hex.data + i);

        if (byte < 0)
            return false;
        *(*space)++ = (char)byte;
    }
    return hex.size % 2 == 0;
}

enum err dead_letter_read(const struct line *row, struct bytes *scratch,
                          struct dead_letter *ret_letter)
{
    struct line_field of[COLUMNS + 1]; /* The last takes the unknown fields. */
    struct dead_letter letter = {.arrival_ns = row->time_ns};
    const char *rule;
    char *space;
    enum err err;

    for (size_t i = 0; i < COLUMNS; i++)
        of[i] = (struct line_field){.text = {"", 0}};
    for (uint32_t i = 0; i < row->field_count; i++)
        of[column_of(row->fields[i].name, row->fields[i].type)] = row->fields[i];
    if (row->tag_count != 1 || row->tags[0].value.size == 0 ||
        !slice_equal(row->tags[0].name, slice_from_text(DEAD_LETTER_TAG)))
        return err_set(ERR_INVALID, "its only tag must be " DEAD_LETTER_TAG);
    err = reserve(scratch,
                  (of[TOPIC_HEX].text.size + of[CLIENT_HEX].text.size + of[PAYLOAD_HEX].text.size) /
                      2,
                  &space);
    if (err != ERR_OK)
        return err;
    if (!read_bytes(&of[TOPIC], &space, &letter.topic) ||
        !read_bytes(&of[CLIENT], &space, &letter.client) ||
        !read_bytes(&of[PAYLOAD], &space, &letter.payload))
        return err_set(ERR_INVALID, "a field is not pairs of hexadecimal digits");
    letter.origin = row->tags[0].value;
    letter.source = of[SOURCE].text;
    letter.content = (uint8_t)of[CONTENT].bits;
    letter.is_coap = slice_equal(of[PROTOCOL].text, slice_from_text("coap"));
    letter.is_retained = of[RETAINED].bits != 0;
    letter.is_truncated = of[TRUNCATED].bits != 0;
    letter.reason = of[REASON].text;
    rule = memmem(letter.reason.data, letter.reason.size, "\n- {", 4);
    if (rule != NULL) {
        letter.reason.size = (size_t)(rule - letter.reason.data);
        letter.rule = (struct slice){rule + 1, of[REASON].text.size - letter.reason.size - 1};
    }
    letter.left_out = (uint32_t)of[LEFT_OUT].bits;
    letter.is_rejected = of[REJECTED].bits != 0;
    letter.is_replayed = of[REPLAYED].bits != 0;
    *ret_letter = letter;
    return ERR_OK;
}
