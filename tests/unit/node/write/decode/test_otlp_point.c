#include <criterion/criterion.h>

#include "node/write/decode/otlp_point.h"

#define TIME_FIELD "\x19\x18\x18\x18\x18\x18\x18\x18\x18" /* A time in 2025. */

Test(otlp_point, a_truncated_point_is_rejected)
{
    static const struct {
        enum otlp_type type;
        const char *message;
    } cases[] = {
        {OTLP_GAUGE, TIME_FIELD "\x21\x01"},                   /* The value. */
        {OTLP_HISTOGRAM, TIME_FIELD "\x32\x01\x01"},           /* A count. */
        {OTLP_EXPONENTIAL, TIME_FIELD "\x42\x01\x08"},         /* The positive offset. */
        {OTLP_EXPONENTIAL, TIME_FIELD "\x4a\x03\x12\x01\x80"}, /* A negative bucket. */
        {OTLP_SUMMARY, TIME_FIELD "\x32\x01\x09"},             /* A quantile. */
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct classic_point point = {.name = {"m", 1}};
        uint64_t start_ns;

        cr_assert_eq(otlp_point_read(cases[i].type, slice_from_text(cases[i].message), "", &point,
                                     &start_ns),
                     ERR_INVALID, "case %zu", i);
        cr_assert_str_eq(err_detail(), "the data point is not valid protobuf, or is truncated");
    }
}
