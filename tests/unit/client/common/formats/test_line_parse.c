/* A line parses the same with a known head as without. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/line_parse.h"
#include "tests/support/seed.h"

static const char *const names[] = {
    "v=", "a.b_c=", "=", "v", " v=", "\tv=", "a\\=b=", "\xe9=", "a,b=", ""};
static const char *const values[] = {"0",
                                     "-0",
                                     "-0i",
                                     "-7i",
                                     "7u",
                                     "21.53",
                                     "-0.1",
                                     "1.",
                                     ".5",
                                     "-",
                                     "",
                                     "1.i",
                                     "1.5i",
                                     "1e3",
                                     "1.2.3",
                                     "999999999999999",
                                     "0.12345678901234",
                                     "0.123456789012345",
                                     "9007199254740993.1",
                                     "18446744073709551617i",
                                     "t",
                                     "\"a\nb\"",
                                     "1,w=2"};
static const char *const times[] = {"",
                                    " ",
                                    " 0",
                                    " -1",
                                    "  1",
                                    " 12345678",
                                    " 1798179578",
                                    " 1798179578358478677",
                                    " 1.5",
                                    " 1234567:9",
                                    " 9223372036854775806",
                                    " 9223372036854775807",
                                    " 9223372036854775808",
                                    " 18446744073709551617"};
static const char *const ends[] = {"", "\n", "\r\n", " \n", "x\n", "\n1234567890"};
static const struct line_parser manners[] = {
    {.time_unit_ns = 1, .size_max = 100},
    {.time_unit_ns = 1000000000, .size_max = 100, .more = true},
    {.time_unit_ns = LINE_TIME_GUESSED, .size_max = 100, .v3 = true},
    {.time_unit_ns = 1, .size_max = 11, .encoding = ENCODING_LATIN1},
    {.time_unit_ns = 1, .size_max = 5},
    {.time_unit_ns = 1, .size_max = 100, .skipping = true},
};

enum { TOLD_MAX = 4096, TOLD_PART_MAX = 400 };
static unsigned valid;

/* All that a caller can see of the first line, as text. */
static void tell(const struct line_parser *manner, struct slice text, bool known, char *out)
{
    static struct line line;
    struct line_parser parser = *manner;
    enum err err;

    line_parser_feed(&parser, text.data, text.size, 0);
    parser.more = manner->more;
    if (known)
        parser.known = (struct slice){
            text.data, (size_t)((const char *)memchr(text.data, ' ', text.size) - text.data)};
    err = line_parser_next(&parser, &line);
    valid += known && err == ERR_OK;
    out += snprintf(out, TOLD_PART_MAX, "%d %td %u %u %zu %s", err, parser.at - text.data,
                    parser.number, parser.lines, parser.raw.size,
                    err == ERR_OK || err == ERR_END ? "" : err_detail());
    if (err == ERR_OK)
        out += snprintf(out, TOLD_PART_MAX, "%zu %d %lld", line.head.size, line.has_time,
                        (long long)line.time_ns);
    for (uint32_t i = 0; err == ERR_OK && i < line.field_count; i++) {
        const struct line_field *field = &line.fields[i];

        out += snprintf(out, TOLD_PART_MAX, " %.*s %d %llx %zu", (int)field->name.size,
                        field->name.data, field->type, (unsigned long long)field->bits,
                        field->text.size);
    }
    line_parser_fini(&parser);
}

static void expect_alike(const struct line_parser *manner, const char *text, size_t size)
{
    char whole[TOLD_MAX], known[TOLD_MAX];
    char *exact = memcpy(malloc(size), text, size); /* Reading outside of it is an error. */

    tell(manner, (struct slice){exact, size}, false, whole);
    tell(manner, (struct slice){exact, size}, true, known);
    free(exact);
    if (strcmp(whole, known) != 0)
        cr_assert_fail("%.*s: %s, not %s", (int)size, text, known, whole);
}

static const char *pick(const char *const *list, size_t count, size_t *number)
{
    const char *picked = list[*number % count];

    *number /= count;
    return picked;
}

#define PICK(list, number) pick(list, sizeof(list) / sizeof *(list), number)

Test(line_parse, every_line_of_these_parts_is_read_alike)
{
    for (size_t number = 0;; number++) {
        size_t rest = number;
        const char *name = PICK(names, &rest), *value = PICK(values, &rest);
        const char *time = PICK(times, &rest), *end = PICK(ends, &rest);
        char text[100];
        size_t size = (size_t)snprintf(text, sizeof text, "t,k=a %s%s%s%s", name, value, time, end);

        if (rest == sizeof manners / sizeof *manners)
            break;
        expect_alike(&manners[rest], text, size);
    }
    cr_assert_gt(valid, 500);
}

static char *put_random(char *out, const char *alphabet, uint64_t count, uint64_t *seed)
{
    while (count-- > 0)
        *out++ = alphabet[seed_below(seed, strlen(alphabet))];
    return out;
}

static char *put_digits(char *out, uint64_t count_max, uint64_t *seed)
{
    return put_random(out, "0123456789", 1 + seed_below(seed, count_max), seed);
}

static char *put_value(char *out, uint64_t *seed)
{
    static const char *const others[] = {"t", "False", "1e-3", "7u", "1.", ".5", "\"a, b\""};
    uint64_t kind = seed_below(seed, 8), digits_max = seed_below(seed, 4) == 0 ? 20 : 4;
    size_t number = (size_t)seed_next(seed);

    if (kind == 0)
        return stpcpy(out, PICK(others, &number));
    out = put_digits(put_random(out, "-", number % 2, seed), digits_max, seed);
    if (kind <= 3)
        return kind == 1 ? out : stpcpy(out, "i");
    return put_digits(stpcpy(out, "."), digits_max, seed);
}

/* Make a line that is nearly always valid. Returns its end. */
static char *put_line(char *out, uint64_t *seed)
{
    uint64_t fields = 1 + seed_below(seed, 12);

    out = put_random(out, "t0", 1 + seed_below(seed, 8), seed);
    for (uint64_t i = 0; i < fields; i++) {
        uint64_t size_max = seed_below(seed, 16) == 0 ? 140 : 8;

        *out++ = i == 0 ? ' ' : ',';
        out = put_random(out, "ai_.1", 1 + seed_below(seed, size_max), seed);
        out = put_value(stpcpy(out, "="), seed);
    }
    if (seed_below(seed, 4) > 0)
        out = put_digits(stpcpy(out, " "), 20, seed);
    return put_random(out, "\n", seed_below(seed, 4) > 0, seed);
}

Test(line_parse, random_lines_with_random_faults_are_read_alike)
{
    static const char faults[] = " ,=\\\n\r\t\"-+./:09eiutf\xb0\xae\xe9"; /* And the NUL. */
    uint64_t seed = seed_of_run("line_parse");

    for (int i = 0; i < 20000; i++) {
        struct line_parser manner = manners[seed_below(&seed, 4)];
        char text[TOLD_MAX] = "", *end = put_line(text, &seed);
        size_t size = (size_t)(end - text), fields_at = strcspn(text, " ") + 1;

        manner.size_max = (uint32_t)(i % 8 == 0 ? size - seed_below(&seed, 3) : TOLD_MAX);
        for (uint64_t count = seed_below(&seed, 3); count > 0; count--)
            text[fields_at + seed_below(&seed, size - fields_at)] =
                faults[seed_below(&seed, sizeof faults)];
        if (i % 3 == 0)
            size += (size_t)(put_random(end, "1 =,\n", 80, &seed) - end);
        expect_alike(&manner, text, size);
    }
    cr_assert_gt(valid, 5000);
}
