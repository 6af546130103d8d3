#include "node/write/decode/otlp_name.h"

#include <ctype.h>

enum { UNIT_SIZE_MAX = 255 }; /* OpenTelemetry allows 63 characters. */

struct spelling {
    char symbol[5];
    const char *word;
};

static const struct spelling units[] = {
    {"s", "seconds"},       {"By", "bytes"},        {"1", ""},
    {"d", "days"},          {"h", "hours"},         {"min", "minutes"},
    {"ms", "milliseconds"}, {"us", "microseconds"}, {"ns", "nanoseconds"},
    {"KiBy", "kibibytes"},  {"MiBy", "mebibytes"},  {"GiBy", "gibibytes"},
    {"TiBy", "tibibytes"},  {"KBy", "kilobytes"},   {"MBy", "megabytes"},
    {"GBy", "gigabytes"},   {"TBy", "terabytes"},   {"m", "meters"},
    {"V", "volts"},         {"A", "amperes"},       {"J", "joules"},
    {"W", "watts"},         {"g", "grams"},         {"Cel", "celsius"},
    {"Hz", "hertz"},        {"%", "percent"},       {"", NULL},
};

static const struct spelling periods[] = {
    {"s", "second"}, {"m", "minute"}, {"h", "hour"}, {"d", "day"},
    {"w", "week"},   {"mo", "month"}, {"y", "year"}, {"", NULL},
};

/* ---- Units --------------------------------------------------------------------------------- */

struct unit {
    size_t size;
    char text[UNIT_SIZE_MAX];
};

static bool is_in_word(char sign)
{
    return otlp_name_keeps(sign) || sign == ':';
}

/* Spell out one side of a unit's slash. An annotation, such as {loaf}, gives nothing. */
static void spell(struct slice symbol, const struct spelling *table, struct unit *unit)
{
    unit->size = 0;
    for (; symbol.size > 0 && isspace((unsigned char)symbol.data[0]); symbol.size--)
        symbol.data++;
    while (symbol.size > 0 && isspace((unsigned char)symbol.data[symbol.size - 1]))
        symbol.size--;
    if (symbol.size == 0 || memchr(symbol.data, '{', symbol.size) != NULL ||
        memchr(symbol.data, '}', symbol.size) != NULL)
        return;
    while (table->word != NULL &&
           (table->symbol[0] != symbol.data[0] || !slice_is(symbol, table->symbol)))
        table++;
    if (table->word != NULL)
        symbol = slice_from_text(table->word);
    for (size_t i = 0; i < symbol.size; i++) {
        if ((unsigned char)symbol.data[i] < 0x80 && is_in_word(symbol.data[i]))
            unit->text[unit->size++] = symbol.data[i];
        else if (unit->size > 0 && unit->text[unit->size - 1] != '_')
            unit->text[unit->size++] = '_';
    }
}

static void trim_end(struct unit *unit)
{
    unit->size -= unit->size > 0 && unit->text[unit->size - 1] == '_';
}

/* ---- Names --------------------------------------------------------------------------------- */

/* Words that are joined by underscores. */
struct words {
    size_t size;
    struct slice last; /* The word for the type, which must come only at the end. */
    char text[NAME_SIZE_MAX + UNIT_SIZE_MAX + 64];
};

static void append(struct words *words, struct slice word)
{
    if (word.size == 0)
        return;
    if (words->size > 0 || isdigit((unsigned char)word.data[0]))
        words->text[words->size++] = '_';
    memcpy(words->text + words->size, word.data, word.size);
    words->size += word.size;
}

static void add(struct words *words, struct slice word)
{
    if (!slice_equal(word, words->last))
        append(words, word);
}

enum err otlp_name_of(struct slice name, struct slice unit, enum otlp_name_type type,
                      char buffer[NAME_SIZE_MAX], struct slice *ret_name)
{
    const char *slash = memchr(unit.data, '/', unit.size);
    size_t main_size = slash != NULL ? (size_t)(slash - unit.data) : unit.size;
    size_t per_at = main_size + (slash != NULL);
    struct unit base, per;
    struct words words;
    bool has_word = false;

    if (name.size > NAME_SIZE_MAX || unit.size > UNIT_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name exceeds %d bytes, or the unit %d", NAME_SIZE_MAX,
                       UNIT_SIZE_MAX);
    spell((struct slice){unit.data, main_size}, units, &base);
    spell((struct slice){unit.data + per_at, unit.size - per_at}, periods, &per);
    words.size = 0;
    words.last = slice_from_text(type == OTLP_NAME_COUNTER                        ? "total"
                                 : type == OTLP_NAME_GAUGE && slice_is(unit, "1") ? "ratio"
                                                                                  : "");
    for (size_t at = 0; at < name.size; at++) {
        struct slice word = {name.data + at, 0};

        for (; at < name.size && is_in_word(name.data[at]); at++)
            word.size++;
        if (slice_equal(word, (struct slice){base.text, base.size}))
            base.size = 0;
        has_word |= word.size > 0;
        add(&words, word);
    }
    if (!has_word)
        return err_set(ERR_INVALID, "the name of the metric has no letter or digit");
    trim_end(&per);
    if (per.size > 0)
        trim_end(&base);
    add(&words, (struct slice){base.text, base.size});
    append(&words, (struct slice){"per", per.size > 0 ? 3 : 0});
    append(&words, (struct slice){per.text, per.size});
    append(&words, words.last);
    if (words.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name exceeds %d bytes with its unit", NAME_SIZE_MAX);
    memcpy(buffer, words.text, words.size);
    *ret_name = (struct slice){buffer, words.size};
    return ERR_OK;
}
