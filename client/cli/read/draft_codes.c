/*
 * draft_codes.c - the columns of draft.h that may hold codes, such as 007, or padded numbers.
 *
 * A number drops the zeros of a code, and a string is of no use to a query that computes. The
 * cells do not tell which is meant, so the column needs a type from its title or from its field.
 */
#include "client/cli/read/draft.h"
#include "storage/text/quote.h"

static bool is_in_doubt(const struct known_column *column)
{
    return column->type == 0 && column->typed == 0 && field_type_is_number(column->shown) &&
           vote_has_padding(&column->vote);
}

static enum err check_column(struct draft *draft, const struct known_column *column)
{
    struct line *row = &draft->row;
    enum err err;

    row->table = column->table;
    row->fields[0] = (struct line_field){.name = column->name};
    row->field_count = 1;
    err = draft->sink->peek(draft->sink->ctx, row, draft->any_bytes);
    row->field_count = 0;
    if (err != ERR_OK || row->fields[0].type != 0)
        return err;
    return err_set(ERR_CANCELED,
                   "column \"%s\" has values with leading zeros, which a number would lose: keep "
                   "them with --tags or the title NAME:string, or confirm numbers with the title "
                   "NAME:float",
                   quote(column->name).text);
}

enum err draft_codes_check(struct draft *draft)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < draft->known.index.used && err == ERR_OK; i++)
        if (is_in_doubt(&draft->known.columns[i]))
            err = check_column(draft, &draft->known.columns[i]);
    return err;
}
