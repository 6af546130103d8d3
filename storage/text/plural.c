#include "storage/text/plural.h"

#include <inttypes.h>
#include <stdio.h>

struct plural plural(uint64_t count, const char *noun)
{
    struct plural out;

    (void)snprintf(out.text, sizeof out.text, "%" PRIu64 " %s%s", count, noun,
                   count == 1 ? "" : "s");
    return out;
}

struct plural plural_either(uint64_t count, const char *one, const char *many)
{
    struct plural out;

    (void)snprintf(out.text, sizeof out.text, "%" PRIu64 " %s", count, count == 1 ? one : many);
    return out;
}
