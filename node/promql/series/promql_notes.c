#include "node/promql/series/promql_notes.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void promql_notes_add(struct promql_notes *notes, const char *format, ...)
{
    char text[PROMQL_NOTE_SIZE];
    va_list arguments;

    if (notes->count == PROMQL_NOTES_MAX)
        return;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (uint32_t i = 0; i < notes->count; i++) {
        if (strcmp(notes->texts[i], text) == 0)
            return;
    }
    (void)snprintf(notes->texts[notes->count], PROMQL_NOTE_SIZE, "%s",
                   notes->count == PROMQL_NOTES_MAX - 1 ? "more annotations were omitted" : text);
    notes->count++;
}
