/* Labels as JSON, against texts that are quoted one by one. */
#include "node/query/promql/promql_json.h"

#include <criterion/criterion.h>

#include "storage/text/quoted_text.h"
#include "tests/support/seed.h"

/* Sizes around 16 and 128, and now and then a byte that needs an escape or is close to one. */
static struct slice make_text(uint64_t *seed, char *buffer)
{
    static const char special[] = "\"\\\n\x1f\x7f\xff ~!#";
    size_t size = seed_below(seed, 8) == 0 ? 120 + seed_below(seed, 16) : 1 + seed_below(seed, 36);

    for (size_t at = 0; at < size; at++)
        buffer[at] = (char)('a' + seed_below(seed, 26));
    if (seed_below(seed, 8) == 0)
        buffer[seed_below(seed, size)] = special[seed_below(seed, sizeof special)];
    return (struct slice){buffer, size};
}

Test(promql_json, labels_are_quoted_like_single_texts)
{
    uint64_t seed = seed_of_run("promql_json");

    for (int round = 0; round < 3000; round++) {
        struct bytes labels = {0}, expected = {0}, found = {0};
        uint64_t texts = 2 * seed_below(&seed, 5);
        char buffer[136];

        bytes_put_text(&found, "[");
        bytes_put_text(&expected, "[{");
        for (uint64_t i = 0; i < texts; i++) {
            struct slice text = make_text(&seed, buffer);

            bytes_put_string(&labels, text.data, text.size);
            bytes_put_text(&expected, i == 0 ? "" : i % 2 == 1 ? ":" : ",");
            quoted_text_json(&expected, text);
        }
        bytes_put_text(&expected, "}");
        promql_json_labels(&found, bytes_text(&labels));
        cr_assert(slice_equal(bytes_text(&found), bytes_text(&expected)), "round %d", round);
        bytes_fini(&labels);
        bytes_fini(&expected);
        bytes_fini(&found);
    }
}
