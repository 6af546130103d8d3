/*
 * Fuzzes OTLP metrics in protobuf, down to the labels and samples of their series.
 */
#include "node/write/decode/series_source.h"
#include "tests/fuzz/series_walk.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* No choice of attributes may give a series the same label twice. */
static void check_labels(const struct line *line)
{
    for (uint32_t i = 0; i < line->tag_count; i++) {
        for (uint32_t other = 0; other < i; other++)
            CHECK(!slice_equal(line->tags[i].name, line->tags[other].name));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct series_source source;
    struct slice message = {(const char *)data, size};

    if (otlp_check(message) != ERR_OK)
        return 0;
    series_source_init_otlp(&source, message, "host.name, job, le, otel.scope.name",
                            "a=1..2, x=-30..5/3, y=-9..-1");
    series_walk(&source, check_labels);
    return 0;
}
