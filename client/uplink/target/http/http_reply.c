#include "client/uplink/target/http/http_reply.h"

#include <strings.h>

#include "storage/base/check.h"

#define PARTIAL "partial write: "

enum {
    PREAMBLE_MAX = 128, /* Bytes of JSON before the message. */
    DIGITS_MAX = 18,
    SECRET_MIN = 3, /* Masking shorter ones would garble the text, and reveal them. */
};

static const char *find(struct slice text, const char *word)
{
    return text.size == 0 ? NULL : memmem(text.data, text.size, word, strlen(word));
}

static struct slice from(struct slice text, const char *at)
{
    return (struct slice){at, text.size - (size_t)(at - text.data)};
}

/* ---- Messages ------------------------------------------------------------------------------ */

/* Return the server's message from `words` on, or an empty slice if it lacks them. A message may
 * quote a line that contains the same words, but only after an apostrophe or an escape. */
static struct slice message_from(struct slice body, const char *words)
{
    const char *at = find(body, words);
    struct slice before = {body.data, at != NULL ? (size_t)(at - body.data) : 0}, reason;
    size_t size = 0;

    if (at == NULL || before.size > PREAMBLE_MAX || find(before, "'") || find(before, "\\"))
        return (struct slice){"", 0};
    reason = from(body, at);
    if (body.data[0] != '{')
        return reason;
    while (size < reason.size && reason.data[size] != '"')
        size += reason.data[size] == '\\' ? 2 : 1;
    return (struct slice){reason.data, size < reason.size ? size : 0};
}

/* Whether the same lines can succeed later, for a server without reason codes. */
static bool sounds_temporary(struct slice body, struct slice partial)
{
    static const char *const limits[] = {"max-series-per-database", "max-values-per-tag"};
    static const char *const quoting[] = {PARTIAL "field type conflict", PARTIAL "unable to parse",
                                          PARTIAL "invalid "};

    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
        if (message_from(body, limits[i]).size > 0)
            return true;
    for (size_t i = 0; i < sizeof quoting / sizeof *quoting; i++)
        if (slice_starts_with_any_case(partial, quoting[i]))
            return false;
    return find(partial, "is pending deletion") != NULL;
}

/* Read the count after the last " dropped=". An earlier one is part of a quoted name or value. */
static bool read_dropped(struct slice reason, uint64_t *ret_count)
{
    static const char word[] = " dropped=";
    uint64_t count = 0;
    size_t digits = 0;
    bool found = false;

    for (const char *at; (at = find(reason, word)) != NULL; found = true)
        reason = from(reason, at + sizeof word - 1);
    for (; found && digits < reason.size && digits < DIGITS_MAX; digits++) {
        if (reason.data[digits] < '0' || reason.data[digits] > '9')
            break;
        count = count * 10 + (uint64_t)(reason.data[digits] - '0');
    }
    *ret_count = count;
    return digits > 0;
}

static struct http_reply read_rejection(const char *code, struct slice body)
{
    struct http_reply reply = {.kind = HTTP_REPLY_REJECTED};
    struct slice reason = message_from(body, PARTIAL), rest = body;

    for (const char *at; (at = find(rest, "unable to parse '")) != NULL; reply.unparsed++)
        rest = from(rest, at + 1);
    if (code != NULL ? strcmp(code, "capacity") == 0 : sounds_temporary(body, reason))
        reply.kind = HTTP_REPLY_FAILED;
    else if (read_dropped(reason, &reply.dropped))
        reply.kind = HTTP_REPLY_PARTIAL;
    return reply;
}

struct http_reply http_reply_read(long status, bool forwards, const char *reason, struct slice body)
{
    struct http_reply reply = {.kind = HTTP_REPLY_FAILED};

    if (status == 400 || status == 422)
        return read_rejection(reason, body);
    if (status == 413)
        reply.kind = HTTP_REPLY_TOO_LARGE;
    else if (status >= 200 && status < 300)
        reply.kind = body.size == 0 && !forwards ? HTTP_REPLY_STORED : HTTP_REPLY_PAGE;
    return reply;
}

/* ---- Quoting ------------------------------------------------------------------------------- */

/* The size of the start of `text` that has no space, control byte or byte of `ends`. */
static size_t word_size(struct slice text, const char *ends)
{
    size_t size = 0;

    while (size < text.size && (unsigned char)text.data[size] > ' ' &&
           strchr(ends, text.data[size]) == NULL)
        size++;
    return size;
}

/* How many bytes at the start of `text` are hidden, and what is shown in their place. */
static size_t hidden_size(struct slice text, const struct slice *secrets, size_t secret_count,
                          const char **ret_shown)
{
    size_t longest = 0;

    *ret_shown = "";
    if ((slice_starts_with_any_case(text, "?") || slice_starts_with_any_case(text, "%3F")) &&
        word_size(text, "") > 1)
        return word_size(text, "");
    if (slice_starts_with_any_case(text, "://")) {
        size_t authority = word_size(from(text, text.data + 3), "/");
        const char *at = memrchr(text.data + 3, '@', authority);

        *ret_shown = "://";
        return at != NULL ? (size_t)(at + 1 - text.data) : 0;
    }
    *ret_shown = "***";
    for (size_t i = 0; i < secret_count; i++) {
        if (secrets[i].size >= SECRET_MIN && secrets[i].size > longest &&
            secrets[i].size <= text.size && !memcmp(text.data, secrets[i].data, secrets[i].size))
            longest = secrets[i].size;
    }
    return longest;
}

void http_reply_quote(struct slice text, const struct slice *secrets, size_t secret_count,
                      char *out, size_t capacity)
{
    size_t size = 0;

    CHECK(capacity > 0);
    while (text.size > 0 && size + 1 < capacity) {
        const char *shown;
        size_t hidden = hidden_size(text, secrets, secret_count, &shown);

        if (hidden == 0)
            out[size++] = (char)(text.data[0] >= ' ' && text.data[0] <= '~' ? text.data[0] : ' ');
        while (hidden > 0 && *shown != '\0' && size + 1 < capacity)
            out[size++] = *shown++;
        text = from(text, text.data + (hidden > 0 ? hidden : 1));
    }
    while (size > 0 && out[size - 1] == ' ')
        size--;
    out[size] = '\0';
}
