#include "storage/text/quote.h"

#include <time.h>

#include <string.h>

#include "storage/text/encoding.h"

struct quote quote(struct slice bytes)
{
    struct quote quote;
    size_t kept = bytes.size;

    if (kept > QUOTE_MAX) {
        kept = QUOTE_MAX;
        while (kept > 0 && ((unsigned char)bytes.data[kept] & 0xc0) == 0x80)
            kept--;
    }
    for (size_t i = 0; i < kept; i++) {
        unsigned char byte = (unsigned char)bytes.data[i];

        quote.text[i] = byte < 0x20 || byte == 0x7f ? '?' : bytes.data[i];
    }
    for (size_t at = 0; (at += encoding_valid((struct slice){quote.text + at, kept - at})) < kept;)
        quote.text[at] = '?';
    memcpy(quote.text + kept, kept < bytes.size ? "..." : "", kept < bytes.size ? 4 : 1);
    return quote;
}

struct quote quote_time(int64_t time_ns)
{
    return quote_time_s(time_ns / 1000000000 - (time_ns % 1000000000 < 0));
}

struct quote quote_time_s(int64_t unix_s)
{
    struct quote quoted = {"an unknown time"};
    time_t time_s = (time_t)unix_s;
    struct tm parts;

    if (gmtime_r(&time_s, &parts) != NULL)
        (void)strftime(quoted.text, sizeof quoted.text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    return quoted;
}
