#include <criterion/criterion.h>

#include "storage/query/columns_cells.h"
#include "tests/support/seed.h"

enum { COLUMNS = 40, ROWS = 200 };

Test(columns_cells, lists_exactly_the_present_cells_of_any_range_in_order)
{
    static uint8_t present[COLUMNS][ROWS];
    uint64_t seed = seed_of_run("columns_cells");
    struct column columns[COLUMNS];
    const struct column *list[COLUMNS];
    struct columns_cells cells = {0};

    for (uint32_t round = 0; round < 300; round++) {
        uint32_t count = round % (COLUMNS + 1), first = (uint32_t)seed_below(&seed, ROWS + 1);
        uint32_t rows = (uint32_t)seed_below(&seed, ROWS + 1 - first), at = 0;

        for (uint32_t i = 0; i < count; i++) {
            uint64_t share = UINT64_C(1) << seed_below(&seed, 9);

            for (uint32_t row = 0; row < ROWS; row++)
                present[i][row] = seed_below(&seed, share) == 0;
            columns[i] = (struct column){.present = present[i]};
            list[i] = &columns[i];
        }
        cr_assert(columns_cells_list(&cells, list, count, first, rows));
        for (uint32_t row = 0; row < rows; row++) {
            cr_assert_eq(cells.starts[row], at);
            for (uint32_t i = 0; i < count; i++)
                if (present[i][first + row])
                    cr_assert_eq(cells.places[at++], i);
        }
        cr_assert_eq(cells.starts[rows], at);
    }
    columns_cells_fini(&cells);
}
