#include "client/cli/read/local_sign.h"

#include "client/cli/read/cell.h"
#include "storage/base/utf8.h"

#define AREAS \
    "Africa America Antarctica Arctic Asia Atlantic Australia Canada Europe Indian Pacific US "
#define ABBREVIATIONS                                                                           \
    "ACDT ACST ADT AEDT AEST AKDT AKST AST AWST BRT BST CDT CEST CET CST EDT EEST EET EST HKT " \
    "HST IST JST KST MDT MESZ MEZ MSK MST NZDT NZST PDT PST SAST SGT WEST "

static bool is_upper(char c)
{
    return c >= 'A' && c <= 'Z';
}

static bool is_letter(char c)
{
    return is_upper(c) || (c >= 'a' && c <= 'z');
}

/* Take the next run of letters off a text. "timeZone" has two. It is empty at the end. */
static struct slice take_word(struct slice *text)
{
    const char *at = text->data, *end = at + text->size, *start;

    while (at < end && !is_letter(*at))
        at++;
    start = at;
    while (at < end && is_letter(*at) && !(at > start && is_upper(*at) && !is_upper(at[-1])))
        at++;
    *text = (struct slice){at, (size_t)(end - at)};
    return (struct slice){start, (size_t)(at - start)};
}

/* Whether the text begins with a signed offset that is not zero. */
static bool is_offset(struct slice text)
{
    text = cell_trim(text);
    if (!slice_take(&text, "+") && !slice_take(&text, "-"))
        return false;
    while (slice_take(&text, "0") || slice_take(&text, ":"))
        continue;
    return text.size > 0 && ascii_is_digit(*text.data);
}

/* Whether the text has Europe/Berlin, CET or UTC+1. */
static bool names_other_zone(struct slice text)
{
    for (struct slice word; (word = take_word(&text)).size > 0;) {
        if (slice_starts_with(text, "/") && is_upper(*word.data) && cell_among(word, AREAS))
            return true;
        if (is_upper(word.data[word.size - 1]) &&
            (cell_among(word, ABBREVIATIONS) || (is_offset(text) && cell_among(word, "UTC GMT "))))
            return true;
    }
    return false;
}

/* A zone or an offset alone is more often that of a building or a sensor. */
static bool mentions_zone(struct slice text)
{
    struct slice before = {"", 0};

    for (struct slice word; (word = take_word(&text)).size > 0; before = word)
        if (cell_among(word, "tz tzid timezone zeitzone fuseau utcoffset gmtoffset ") ||
            (cell_among(word, "zone offset ") && cell_among(before, "time utc gmt ")))
            return true;
    return false;
}

static bool has_word(struct slice text, const char *words)
{
    for (struct slice word; (word = take_word(&text)).size > 0;)
        if (cell_among(word, words))
            return true;
    return false;
}

/* Whether the text ends like +01:00. */
static bool ends_with_offset(struct slice text)
{
    size_t size = strlen("+01:00");

    return text.size >= size && text.data[text.size - 3] == ':' &&
           is_offset((struct slice){text.data + text.size - size, size});
}

bool local_sign_in_words(struct slice text)
{
    return names_other_zone(text) || ends_with_offset(text) ||
           has_word(text, "local locale localtime lokal lokale lokalzeit ortszeit ") ||
           (mentions_zone(text) && !has_word(text, "UTC GMT "));
}

bool local_sign_in_column(struct slice name, struct slice value)
{
    if (names_other_zone(value) || ends_with_offset(value))
        return true;
    return mentions_zone(name) && cell_look(value) != CELL_MISSING &&
           !cell_among(value, "UTC GMT Z Etc/UTC 0 0.0 +0000 +00:00 ");
}
