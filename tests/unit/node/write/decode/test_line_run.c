/* A run finds the same rows and errors in a text as the parser, and reads usual lines itself. */
#include <criterion/criterion.h>

#include "node/write/decode/line_run.h"
#include "tests/support/seed.h"
#include "tests/unit/node/write/decode/runs_rig.h"

#define PICK(list, seed) (list)[seed_below(seed, sizeof(list) / sizeof *(list))]

static const char *const heads[] = {"t",         "t,k=a",          "t,k=b",    "t,k=c,j=d",
                                    "t,j=d,k=c", "t,k=a\\ b",      "t,k=\xe9", "t,k=\xc3\xa9",
                                    "other,k=a", "other,k=longer", "t,k=a\tb"};
static const struct {
    const char *name, *values[6];
} fields[] = {
    {"v", {"0", "-0", "21.53", "1e3", "9007199254740993.1", ".5"}},
    {"count", {"7i", "-0i", "-7i", "9223372036854775807i", "-9223372036854775808i", "12345678i"}},
    {"a.b_c", {"7u", "18446744073709551615u", "0u", "1u", "2u", "3u"}},
    {"on", {"t", "F", "true", "False", "TRUE", "f"}},
    {"\xc3\xa9", {"1", "2.", "-3", "4", "5", "6"}},
    {"a\\ b", {"1", "2", "3", "4", "5", "6"}},
    {"note", {"\"a\"", "\"a\nt,k=a v=1 1\n\"", "\"\"", "\"a, b\"", "\"\\\"\"", "\"1\""}},
};
static const char *const odd_values[] = {
    "-",  "",    "1.i", "1.5i", "1.2.3", "18446744073709551617i", "1i", "1",
    "1u", "-1i", "t",   "inf",  "\"open"};
static const char *const times[] = {" 1700000000", " 1700000000", " 1700000001", " 5", ""};
static const char *const odd_times[] = {" ",
                                        " -1",
                                        "  1",
                                        " 1.5",
                                        " 1234567:9",
                                        " 1700000000123",
                                        " 1698179578358478677",
                                        " 9223372036854775806",
                                        " 9223372036854775807",
                                        " 18446744073709551617"};
static const char *const odd_ends[] = {"\r\n", " \n", "x\n", "\n\n", "\n# note\n", "\r\r\n"};

static char *put_line(char *out, uint64_t shape, uint64_t *seed)
{
    static const char faults[] = " ,=\\\n\r\t\"-+./:09eiutf\xb0\xe9"; /* And the NUL. */
    char *start = out, separator = ' ';

    out = stpcpy(out, PICK(heads, seed));
    for (uint64_t count = 1 + shape % 3; count > 0; count--, separator = ',') {
        size_t at = (shape /= 7) % 2 == 0 ? shape % 4 : shape % 7;

        *out++ = separator;
        out = stpcpy(stpcpy(out, fields[at].name), "=");
        out = stpcpy(out, seed_below(seed, 30) == 0 ? PICK(odd_values, seed)
                                                    : PICK(fields[at].values, seed));
    }
    out = stpcpy(out, seed_below(seed, 8) == 0 ? PICK(odd_times, seed) : PICK(times, seed));
    out = stpcpy(out, seed_below(seed, 16) == 0 ? PICK(odd_ends, seed) : "\n");
    if (seed_below(seed, 16) == 0)
        start[seed_below(seed, (uint64_t)(out - start))] = PICK(faults, seed);
    return out;
}

Test(line_run, any_cut_of_a_random_text_gives_what_the_parser_gives)
{
    uint64_t seed = seed_of_run("line_run"), stored = 0, rejected = 0;

    for (unsigned manner = 0; manner < 128; manner++) {
        char text[RIG_ROWS_MAX], *end = text;
        uint64_t shape = seed_next(&seed);
        const char *way;

        while (end < text + sizeof text - 256) {
            shape = seed_below(&seed, 8) == 0 ? seed_next(&seed) : shape;
            end = put_line(end, shape, &seed);
        }
        way = rig_compare((struct slice){text, (size_t)(end - text)}, manner, seed_next(&seed));
        cr_assert_null(way, "%s differ in manner %u", way, manner);
        stored += rig.outcome.stored;
        rejected += rig.outcome.rejected;
    }
    cr_assert_gt(stored, 10000);
    cr_assert_gt(rejected, 3000);
}

/* How many of these lines a run stores by itself, once the site knows them. */
static uint32_t count_taken(const char *text)
{
    struct ingest_options options = rig_options(false);
    struct slice line = slice_from_text(text), lines[] = {line, line, line};
    struct ingest_request *request;
    struct line_parser parser;
    struct line_run run;
    uint32_t number = 0;

    rig_open(0, 0, true);
    rig_send_pieces(line, decode_lines_begin);
    cr_assert_eq(decode_lines_begin(ingest_of(&rig.worker), &options, rig_done, &rig, &request),
                 ERR_OK);
    decode_lines_parser(request, &options, &parser);
    line_run_begin(&run, request, lines, 3);
    line_run_put(&run, &parser, true, (struct line_run_numbers){&number, NULL});
    ingest_input(request, "", 0, true);
    rig_settle();
    cr_assert_eq(rig.outcome.stored, 1 + run.at);
    cr_assert_eq(number, run.at);
    parts_free(&rig.worker.parts);
    schema_map_fini(&rig.worker.schema);
    return run.at;
}

Test(line_run, usual_lines_need_no_parser)
{
    cr_assert_eq(count_taken("pump,id=7 bar=2.5 1700000000000000000\n"), 3);
    cr_assert_eq(count_taken("pump,id=7 bar=-1e-3,n=5i,u=6u,on=true 1700000000\r\n"), 3);
    cr_assert_eq(count_taken("t v=1"), 3);
    cr_assert_eq(count_taken("K\xc3\xbchler,ort=S\xc3\xbc"
                             "d W\xc3\xa4rme=1 5\n"),
                 3);
    cr_assert_eq(count_taken("pump,id=7 note=\"a\" 1\n"), 0);
    cr_assert_eq(count_taken("pump,id=a\\ b bar=1 1\n"), 0);
}
