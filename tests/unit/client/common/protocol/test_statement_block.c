#include <criterion/criterion.h>
#include <math.h>

#include "client/common/protocol/statement_block.h"
#include "storage/codec/column_string.h"
#include "tests/support/seed.h"

enum { ROWS = 40, COLUMNS = FIELD_TYPE_END };

static const char TEXT[] = "abcdefgh";

static void check_cell(struct statement_item cell, const struct points *points, uint32_t row)
{
    uint64_t bits = points->bits[row];
    bool is_nan = points->type == FIELD_FLOAT && isnan(float_from_bits(bits));

    cr_assert_eq(cell.kind, points->present[row] && !is_nan ? points->type : 0);
    if (cell.kind == FIELD_STRING)
        cr_assert(slice_equal(cell.text, (struct slice){TEXT + column_string_offset(bits),
                                                        column_string_size(bits)}));
    else if (cell.kind != STATEMENT_NULL)
        cr_assert_eq(cell.bits, bits);
}

Test(statement_block, has_the_cells_of_its_rows_and_notices_a_missing_byte)
{
    static const uint32_t terms[COLUMNS] = {5, 4, 3, 2, 1, 0};
    static const double floats[] = {NAN, INFINITY, -INFINITY, 1.5};
    uint64_t chance = seed_of_run("block"), bits[COLUMNS][ROWS];
    uint8_t present[COLUMNS][ROWS];
    int64_t times_ns[ROWS];
    struct points values[COLUMNS];
    struct statement_block block = {0};

    for (int round = 0; round < 100; round++) {
        uint32_t first = (uint32_t)seed_below(&chance, ROWS), rows = ROWS - first;
        struct statement_item item;
        struct bytes out = {0};
        struct reader reader;

        for (unsigned type = 0; type < COLUMNS; type++) {
            uint64_t share = seed_below(&chance, 3);

            values[type] = (struct points){type, bits[type], present[type], TEXT};
            for (uint32_t row = 0; row < ROWS; row++) {
                uint32_t small = (uint32_t)seed_below(&chance, 4);

                times_ns[row] = (int64_t)seed_next(&chance);
                present[type][row] = seed_below(&chance, 2) < share;
                bits[type][row] = type == FIELD_STRING  ? column_string_make(row % 3, small)
                                  : type == FIELD_FLOAT ? float_to_bits(floats[small])
                                  : type == FIELD_BOOL  ? small % 2
                                                        : seed_next(&chance);
            }
        }
        (round % 2 ? statement_block_encode : statement_block_put)(times_ns, values, terms, COLUMNS,
                                                                   first, rows, &out);
        reader = reader_on(out.data, out.size);
        cr_assert(statement_get_item(&reader, &item) == ERR_OK && reader_done(&reader));
        cr_assert_eq(statement_block_get(&item, &block), ERR_OK);
        cr_assert(block.rows == rows && block.count == 1 + COLUMNS);
        for (uint32_t row = 0; row < rows; row++) {
            cr_assert_eq(statement_block_cell(block.columns, row).bits,
                         (uint64_t)times_ns[first + row]);
            for (uint32_t i = 0; i < COLUMNS; i++)
                check_cell(statement_block_cell(&block.columns[1 + i], row), &values[terms[i]],
                           first + row);
        }
        item.text.size =
            1 + seed_below(&chance, round % 2 ? item.text.size - 1 : rows * sizeof *times_ns);
        cr_assert_eq(statement_block_get(&item, &block), ERR_INVALID);
        cr_assert_eq(block.rows, 0);
        bytes_fini(&out);
    }
    statement_block_fini(&block);
}
