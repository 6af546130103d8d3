#include "client/common/protocol/invitation_token.h"

#include "client/common/formats/base64.h"
#include "storage/base/crc32c.h"

#define PREFIX   "mrj_"
#define ALPHABET "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

enum { PREFIX_SIZE = sizeof PREFIX - 1, SIZE_BYTES = 2, CRC_BYTES = 4 };

/* Shells and URLs take base64url as one word. */
static void encode(struct slice bytes, struct bytes *out)
{
    size_t start;

    bytes_put_text(out, PREFIX);
    start = out->size;
    base64_encode(bytes, out);
    while (out->size > start && out->data[out->size - 1] == '=')
        out->size--;
    for (size_t i = start; i < out->size; i++)
        out->data[i] = out->data[i] == '+' ? '-' : out->data[i] == '/' ? '_' : out->data[i];
}

void invitation_token_format(const struct invitation_token *token, struct bytes *out)
{
    struct bytes body = {0}, whole = {0};

    bytes_put_u8(&body, INVITATION_TOKEN_VERSION);
    bytes_put_u8(&body, (uint8_t)token->kind);
    bytes_put(&body, token->secret, sizeof token->secret);
    invitation_put_site(&token->site, &body);
    bytes_put_u16(&whole, (uint16_t)(SIZE_BYTES + body.size + CRC_BYTES));
    bytes_put(&whole, body.data, body.size);
    bytes_put_u32(&whole, crc32c(0, body.data, body.size));
    encode(bytes_text(&whole), out);
    out->failed |= body.failed || whole.failed;
    bytes_wipe(&body);
    bytes_wipe(&whole);
}

/* ---- Parsing --------------------------------------------------------------------------------- */

struct parser {
    char text[INVITATION_TOKEN_TEXT_MAX + 1]; /* Without white space, and with a NUL. */
    size_t text_size;
    char base64[INVITATION_TOKEN_TEXT_MAX];
    char bytes[INVITATION_TOKEN_TEXT_MAX];
    size_t size;
};

static enum err mistyped(void)
{
    return err_set(ERR_INVALID, "the token is mistyped: its checksum is wrong; copy it again");
}

static enum err strip(struct slice text, struct parser *parser)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == ' ' || (text.data[i] >= '\t' && text.data[i] <= '\r'))
            continue;
        if (parser->text_size == INVITATION_TOKEN_TEXT_MAX)
            return err_set(ERR_INVALID, "this text is too long to be the token of an invitation");
        parser->text[parser->text_size++] = text.data[i];
    }
    if (text_starts_with(parser->text, "mrt_"))
        return err_set(ERR_INVALID, "this is the token of a client, not an invitation; use it with "
                                    "--token, or get an invitation with millrace cluster invite");
    if (!text_starts_with(parser->text, PREFIX))
        return err_set(ERR_INVALID, "this is not an invitation, whose token begins with " PREFIX
                                    "; get one with millrace cluster invite");
    return ERR_OK;
}

static enum err decode(struct parser *parser)
{
    const char *digits = parser->text + PREFIX_SIZE;
    size_t count = strspn(digits, ALPHABET);

    if (PREFIX_SIZE + count < parser->text_size)
        return err_set(ERR_INVALID,
                       "the token is mistyped: character %zu cannot be part of one; copy it again",
                       PREFIX_SIZE + count + 1);
    for (size_t i = 0; i < count; i++)
        parser->base64[i] = (char)(digits[i] == '-' ? '+' : digits[i] == '_' ? '/' : digits[i]);
    parser->size = base64_decode((struct slice){parser->base64, count}, parser->bytes);
    return ERR_OK;
}

/* Check the size and the checksum, and return a reader of what is between them. */
static enum err open_envelope(const struct parser *parser, struct reader *ret_body)
{
    struct reader reader = reader_on(parser->bytes, parser->size);
    size_t size = reader_u16(&reader);
    size_t body_size = reader_left(&reader) > CRC_BYTES ? reader_left(&reader) - CRC_BYTES : 0;
    const uint8_t *body = reader_take(&reader, body_size);
    bool is_intact = body_size > 0 && reader_u32(&reader) == crc32c(0, body, body_size);
    size_t expected = PREFIX_SIZE + (size * 4 + 2) / 3;

    if (body_size == 0)
        return err_set(ERR_END, "the token is cut off after %zu characters; copy all of it",
                       parser->text_size);
    if (!is_intact && parser->size < size && expected <= INVITATION_TOKEN_TEXT_MAX)
        return err_set(ERR_END,
                       "the token is cut off: it has %zu of its %zu characters; copy all of it",
                       parser->text_size, expected);
    if (!is_intact || parser->text_size != expected)
        return mistyped();
    *ret_body = reader_on(body, body_size);
    return ERR_OK;
}

static enum err read_body(struct reader *reader, struct invitation_token *ret_token)
{
    uint8_t version = reader_u8(reader), kind = reader_u8(reader);

    if (version > INVITATION_TOKEN_VERSION || kind >= INVITATION_KIND_END)
        return err_set(ERR_VERSION,
                       "a newer release made this token; upgrade Millrace on this machine");
    ret_token->kind = (enum invitation_kind)kind;
    invitation_get_bytes(reader, ret_token->secret, sizeof ret_token->secret);
    invitation_get_site(reader, &ret_token->site);
    if (version == 0 || kind == 0 || !reader_done(reader))
        return err_set(ERR_INVALID, "the token is malformed; get a new one");
    return ERR_OK;
}

enum err invitation_token_parse(struct slice text, struct invitation_token *ret_token)
{
    struct parser parser = {0};
    struct reader body = {0};
    enum err err = strip(text, &parser);

    if (err == ERR_OK)
        err = decode(&parser);
    if (err == ERR_OK)
        err = open_envelope(&parser, &body);
    if (err == ERR_OK)
        err = read_body(&body, ret_token);
    explicit_bzero(&parser, sizeof parser);
    return err;
}
