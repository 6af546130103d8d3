#include "client/cli/output/cli_csv.h"

#include "client/cli/read/formula.h"
#include "storage/text/number_text.h"
#include "storage/text/plain_text.h"
#include "storage/text/quoted_text.h"

void cli_csv_time(struct cli_csv *line, struct slice text)
{
    line->time_at = line->out->size;
    line->time_size = text.size;
    bytes_put(line->out, text.data, text.size);
}

void cli_csv_begin_cell(struct cli_csv *line, uint32_t column)
{
    uint8_t *at = bytes_add(line->out, column - line->column);

    if (at != NULL && column == line->column + 1)
        *at = (uint8_t)line->separator;
    else if (at != NULL)
        memset(at, line->separator, column - line->column);
    line->column = column;
}

/* A spreadsheet may split at all usual separators, which would start a cell after them. */
static bool has_inner_formula(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if ((text.data[i] == ',' || text.data[i] == ';' || text.data[i] == '\t') &&
            formula_needs_escape((struct slice){text.data + i + 1, text.size - i - 1}))
            return true;
    return false;
}

void cli_csv_text(struct cli_csv *line, uint32_t column, struct slice text, bool quote)
{
    bool escape = !line->verbatim && formula_needs_escape(text);
    char *at;

    cli_csv_begin_cell(line, column);
    line->has_formula |= escape;
    quote |= escape || text.size == 0;
    if (!quote && (at = number_text_reserve(line->out, text.size)) != NULL &&
        plain_text_copy(at, text, false))
        line->out->size += text.size;
    else if (quote || (!line->verbatim && has_inner_formula(text)))
        quoted_text_csv(line->out, escape ? FORMULA_ESCAPE : '\0', text);
    else
        quoted_text_csv_if_needed(line->out, line->separator, text);
}

void cli_csv_number(struct cli_csv *line, uint32_t column, enum field_type type, uint64_t bits)
{
    if (column > line->column + 1)
        cli_csv_begin_cell(line, column - 1);
    number_text_put(line->out, (struct slice){&line->separator, column - line->column}, type, bits);
    line->column = column;
}

void cli_csv_end(struct cli_csv *line, uint32_t columns)
{
    struct bytes *out = line->out;

    cli_csv_begin_cell(line, columns - 1);
    bytes_put_u8(out, '\n');
    if (line->has_formula && line->time_size > 0 && bytes_add(out, 2) != NULL) {
        uint8_t *time = out->data + line->time_at, *rest = time + line->time_size;

        memmove(rest + 2, rest, (size_t)(out->data + out->size - 2 - rest));
        memmove(time + 1, time, line->time_size);
        time[0] = rest[1] = '"';
    }
}
