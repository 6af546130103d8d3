#include "client/cli/read/vote.h"

#include "client/common/formats/field_fit.h"

enum { STRAY_SHARE = 10000 }; /* One in so many readings may be garbled. */
enum { LIST_SHARE = 100 };    /* So many amounts outweigh a value that looks like a list. */

/* ---- Counting ------------------------------------------------------------------------------ */

static void add_width(struct vote *vote, struct slice text)
{
    bool is_same = !vote->has_fraction && text.size < UINT8_MAX &&
                   (vote->width == 0 || vote->width == text.size);

    vote->width = is_same ? (uint8_t)text.size : UINT8_MAX;
    vote->identifiers += is_same && field_fit_is_identifier(text);
}

static void add_distinct(struct vote *vote, struct slice text)
{
    uint16_t hash;

    if (vote->distinct > VOTE_WORDS_MAX)
        return;
    hash = (uint16_t)key_hash(text.data, text.size);
    for (uint32_t i = 0; i < vote->distinct; i++)
        if (vote->hashes[i] == hash)
            return;
    if (vote->distinct < VOTE_WORDS_MAX)
        vote->hashes[vote->distinct] = hash;
    vote->distinct++;
}

/* Whether it has a digit, and otherwise only ASCII letters and the marks that join them. */
static bool is_letter_code(struct slice text)
{
    bool has_digit = false;

    for (size_t i = 0; i < text.size; i++) {
        char each = text.data[i], letter = (char)(each | 0x20);

        if (each >= '0' && each <= '9')
            has_digit = true;
        else if ((letter < 'a' || letter > 'z') && each != '-' && each != '_')
            return false;
    }
    return has_digit;
}

static void add_text(struct vote *vote, struct slice text)
{
    if (cell_has_digit_first(text)) {
        vote->codes++;
        add_width(vote, text);
        return;
    }
    if (is_letter_code(text))
        vote->letter_codes++;
    else
        vote->words++;
    add_distinct(vote, text);
}

static void add_large(struct vote *vote, struct slice text)
{
    uint64_t bits;

    if (cell_read(text, FIELD_INT, '.', &bits))
        vote->has_large = true;
    else if (cell_read(text, FIELD_UINT, '.', &bits))
        vote->has_large = vote->has_unsigned = true;
    else
        vote->too_large += !cell_fits_float(text, '.');
}

void vote_add(struct vote *vote, struct slice text, struct cell_plain plain, bool is_integer)
{
    enum cell_look look = cell_look_of(plain, text);
    enum cell_groups groups = cell_groups_of(plain, text);

    vote->groups |= (uint8_t)(1U << groups);
    vote->lists += groups == CELL_LIST;
    if (look == CELL_TEXT)
        add_text(vote, text);
    vote->booleans += look == CELL_BOOLEAN;
    if (look < CELL_WHOLE)
        return;
    vote->integers += is_integer;
    vote->floats += !is_integer;
    vote->padded += look == CELL_WHOLE && text.size > 2 && *text.data == '0';
    vote->has_fraction |= look >= CELL_POINT;
    vote->has_point |= look == CELL_POINT && groups == CELL_UNGROUPED;
    if (look != CELL_FLOAT || cell_has_digit_first(text)) {
        vote->has_digits = true;
        vote->has_exponent |= look == CELL_FLOAT;
        vote->has_negative |= *text.data == '-';
        add_width(vote, text);
    }
    if (look == CELL_WHOLE && cell_is_large(text, '.'))
        add_large(vote, text);
}

void vote_add_string(struct vote *vote, struct slice text)
{
    if (cell_look(text) >= CELL_WHOLE)
        vote->has_quoted = true;
    else
        add_text(vote, text);
}

/* ---- Deciding ------------------------------------------------------------------------------ */

static bool has_few_words(const struct vote *vote)
{
    bool repeat = vote->words + vote->letter_codes >= 2u * vote->distinct;

    return vote->distinct <= (repeat || vote->has_fraction ? VOTE_WORDS_MAX : VOTE_WORDS_FEW);
}

static uint64_t count_against(const struct vote *vote)
{
    bool are_silent = has_few_words(vote) && (vote->has_digits || vote->booleans > 0);

    return vote->codes + (are_silent ? 0 : vote->words) +
           (are_silent && vote->has_fraction ? 0 : vote->letter_codes);
}

bool vote_has_identifiers(const struct vote *vote)
{
    return vote->identifiers > (vote->integers + vote->floats) / STRAY_SHARE &&
           vote->width != UINT8_MAX && !vote->has_fraction;
}

bool vote_has_padding(const struct vote *vote)
{
    return vote->padded > (vote->integers + vote->floats) / STRAY_SHARE && !vote->has_fraction;
}

bool vote_has_groups(const struct vote *vote, enum cell_groups groups)
{
    return vote->groups >> groups & 1;
}

bool vote_has_only_couples(const struct vote *vote)
{
    return vote_has_groups(vote, CELL_COUPLE) && !vote->has_point;
}

static bool has_lists(const struct vote *vote)
{
    return vote->lists > (vote->integers + vote->floats) / LIST_SHARE &&
           (vote->groups & ~(1U << CELL_UNGROUPED | 1U << CELL_LIST)) != 0;
}

bool vote_doubts(const struct vote *vote, enum cell_groups groups)
{
    if (groups == CELL_UNGROUPED || has_lists(vote))
        return groups != CELL_UNGROUPED;
    return (groups == CELL_TRIPLES || groups == CELL_PAIR) && !vote->has_point &&
           !vote_has_groups(vote, CELL_THOUSANDS);
}

static enum field_type number_type(const struct vote *vote)
{
    if (vote->has_fraction || vote->has_exponent)
        return FIELD_FLOAT;
    if (vote->too_large > (vote->integers + vote->floats) / 2)
        return FIELD_STRING;
    if (vote->has_unsigned && !vote->has_negative)
        return FIELD_UINT;
    return vote->floats == 0 || vote->has_large ? FIELD_INT : FIELD_FLOAT;
}

enum field_type vote_type(const struct vote *vote)
{
    uint64_t numbers = vote->integers + vote->floats, against = count_against(vote);

    if (vote_has_identifiers(vote) || has_lists(vote))
        return FIELD_STRING;
    if (numbers > 0 && numbers >= against && (vote->has_fraction || numbers >= vote->booleans))
        return number_type(vote);
    if (vote->booleans > 0 && vote->booleans >= against)
        return FIELD_BOOL;
    return against > 0 || vote->has_quoted ? FIELD_STRING : 0;
}
