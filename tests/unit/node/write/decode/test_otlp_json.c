#include <criterion/criterion.h>
#include <stdio.h>

#include "node/write/decode/otlp_json.h"

/* Transcode a request with one data point, which has these members, in the smallest steps. */
static enum err transcode(const char *members, struct bytes *out)
{
    char text[512], scratch[sizeof text];
    struct otlp_json json;
    enum err err;

    (void)snprintf(text, sizeof text,
                   "{\"resourceMetrics\":[{\"scopeMetrics\":[{\"metrics\":[{\"gauge\":"
                   "{\"dataPoints\":[{%s}]}}]}]}]}",
                   members);
    otlp_json_init(&json, slice_from_text(text), scratch);
    while ((err = otlp_json_step(&json, 1, out)) == ERR_OK)
        continue;
    return err;
}

Test(otlp_json, spellings_of_one_value_give_the_same_protobuf)
{
    static const char *const cases[][2] = {
        {"\"asInt\":\"-5\"", "\"asInt\":-5.0"},
        {"\"asDouble\":\"1e3\"", "\"as_double\" : 1000"},
        {"\"timeUnixNano\":1.7e18", "\"time_unix_nano\":\"1700000000000000000\""},
        {"\"asDouble\":null,\"exemplars\":[{\"a\":\"]\"}],\"attributes\":null", ""},
        {"\"startTimeUnixNano\":-1", "\"startTimeUnixNano\":{\"low\":1}"},
        {"\"attributes\":[{\"k\\u0065y\":\"\\u00e4\"}]", "\"attributes\":[{\"key\":\"ä\"}]"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes one = {0}, other = {0};

        cr_assert_eq(transcode(cases[i][0], &one), ERR_END, "%s", err_detail());
        cr_assert_eq(transcode(cases[i][1], &other), ERR_END, "%s", err_detail());
        cr_assert(slice_equal(bytes_slice(&one), bytes_slice(&other)), "%s", cases[i][0]);
        bytes_fini(&one);
        bytes_fini(&other);
    }
}

Test(otlp_json, a_bad_value_never_becomes_a_good_one)
{
    static const char *const cases[] = {
        "\"asInt\":9223372036854775808",
        "\"asInt\":1e19",
        "\"asInt\":\"\"",
        "\"asInt\":\"0x10\"",
        "\"asDouble\":1e999",
        "\"asDouble\":true",
        "\"asDouble\":[1]",
        "\"timeUnixNano\":-1",
        "\"timeUnixNano\":-1.0",
        "\"attributes\":{}",
        "\"attributes\":[1]",
        "\"attributes\":[{\"key\":1}]",
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes out = {0};

        cr_assert_eq(transcode(cases[i], &out), ERR_INVALID, "%s", cases[i]);
        bytes_fini(&out);
    }
}
