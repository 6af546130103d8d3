#include <criterion/criterion.h>
#include <stdio.h>

#include "client/cli/read/vote.h"

/* Each value ends with a bar. One that begins with a quote is a string of JSON. */
static enum field_type type_of(const char *values)
{
    struct vote vote = {0};

    for (const char *end; (end = strchr(values, '|')) != NULL; values = end + 1) {
        if (*values == '"')
            vote_add_string(&vote, (struct slice){values + 1, (size_t)(end - values) - 1});
        else
            vote_add(&vote, (struct slice){values, (size_t)(end - values)}, (struct cell_plain){0},
                     false);
    }
    return vote_type(&vote);
}

Test(vote, words_never_outvote_numbers_but_identifiers_stay_text)
{
    static const struct {
        const char *values;
        enum field_type type;
    } cases[] = {
        {"I/O Timeout|I/O Timeout|Bad Data|4.25|", FIELD_FLOAT},
        {"#NV|#NV|#DIV/0!|#DIV/0!|4,25|", FIELD_FLOAT},
        {"故障|故障|Störung|нет данных|7|", FIELD_FLOAT},
        {"<0.5|<0.5|Error 5|Error 5|7|", FIELD_FLOAT},
        {"\"kaputt|\"kaputt|\"|7|", FIELD_FLOAT},
        {"E01|E01|E02|4.25|", FIELD_FLOAT},
        {"Bad|Bad|Bad|1.2.3|4.25|", FIELD_FLOAT},
        {"Bad|Fehler|erreur|fallo|fout|4.25|", FIELD_FLOAT},
        {"Ann|Bob|Eve|Joe|Sue|42|", FIELD_STRING},
        {"gestört|gestört|true|", FIELD_BOOL},
        {"true|false|-999|", FIELD_BOOL},
        {"true|false|12.5|", FIELD_FLOAT},
        {"1e10|2e10|", FIELD_FLOAT},
        {"true|false|NaN|", FIELD_BOOL},
        {"24E001|24E103|", FIELD_STRING},
        {"8000|1E05|", FIELD_STRING},
        {"1e10|25|", FIELD_FLOAT},
        {"0316|0317|", FIELD_STRING},
        {"1316|1317|1E5A|", FIELD_STRING},
        {"0316|1E50|A0B1|", FIELD_STRING},
        {"316|18F|2A0|", FIELD_STRING},
        {"A12|B-7|4711|", FIELD_STRING},
        {"1.2.3|1.2.4|1.10|", FIELD_STRING},
        {"08|09|10|", FIELD_FLOAT},
        {"090|045|270|", FIELD_FLOAT},
        {"0000|17|1500|", FIELD_FLOAT},
        {"0012|12.5|", FIELD_FLOAT},
        {"1013|1012|E001|", FIELD_FLOAT},
        {"run|stop|NaN|", FIELD_STRING},
        {"NaN|", FIELD_FLOAT},
        {"Bad|n/a|", FIELD_STRING},
        {"\"7|", FIELD_STRING},
        {"\"7|\"8|9|", FIELD_FLOAT},
        {"n/a||", 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(type_of(cases[i].values), cases[i].type, "%s", cases[i].values);
}

Test(vote, many_distinct_words_are_remarks)
{
    struct vote vote = {0};
    char text[16];

    vote_add(&vote, slice_from_text("42"), (struct cell_plain){0}, true);
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(text, sizeof text, "remark %d", i % VOTE_WORDS_MAX);
        vote_add(&vote, slice_from_text(text), (struct cell_plain){0}, false);
    }
    cr_assert_eq(vote_type(&vote), FIELD_INT);
    vote_add(&vote, slice_from_text("one more"), (struct cell_plain){0}, false);
    cr_assert_eq(vote_type(&vote), FIELD_STRING);
}
