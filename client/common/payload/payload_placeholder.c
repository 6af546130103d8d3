#include "client/common/payload/payload_placeholder.h"

#include <stdio.h>
#include <strings.h>

#include "client/common/payload/payload_rule.h"

enum { PLACEHOLDER_SIZE_MAX = 16 };

/* No word has a character that is special in a regular expression. */
static const struct slice words[] = {
    PAYLOAD_SLICE("unavailable"), PAYLOAD_SLICE("not available"), PAYLOAD_SLICE("n/a"),
    PAYLOAD_SLICE("unknown"),     PAYLOAD_SLICE("undefined"),     PAYLOAD_SLICE("no data"),
    PAYLOAD_SLICE("error"),       PAYLOAD_SLICE("err"),           PAYLOAD_SLICE("invalid"),
    PAYLOAD_SLICE("null"),        PAYLOAD_SLICE("nil"),           PAYLOAD_SLICE("nan"),
    PAYLOAD_SLICE("inf"),         PAYLOAD_SLICE("-inf"),          PAYLOAD_SLICE("ovf")};

bool payload_placeholder_is(struct slice text)
{
    size_t marks = 0;

    if (text.size == 0 || text.size > PLACEHOLDER_SIZE_MAX)
        return false;
        /* Unrolled, this compares the size and the first byte with constants. */
#pragma GCC unroll 16
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (text.size == words[i].size && (text.data[0] | 0x20) == words[i].data[0] &&
            strncasecmp(text.data, words[i].data, text.size) == 0)
            return true;
    }
    while (marks < text.size && memchr("-.?", text.data[marks], 3) != NULL)
        marks++;
    /* Python prints a missing value as None, whereas "none" is usually a state. */
    return marks == text.size || slice_equal(text, PAYLOAD_TEXT("None"));
}

void payload_placeholder_put_pattern(struct bytes *out)
{
    char others[32];

    bytes_put_text(out, "(?i:");
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        bytes_put_text(out, i > 0 ? "|" : "");
        bytes_put(out, words[i].data, words[i].size);
    }
    (void)snprintf(others, sizeof others, ")|[-.?]{1,%d}|None", PLACEHOLDER_SIZE_MAX);
    bytes_put_text(out, others);
}
