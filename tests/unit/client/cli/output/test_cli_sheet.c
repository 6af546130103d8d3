#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/output/cli_sheet.h"

/* Each word is an item: a letter for its kind, then its name, text or number. */
static enum err print(const char *format, const char *words, char **ret_text)
{
    static const char kinds[] = "-fiubs_________tSTCWR";
    size_t size;
    struct cli_sheet sheet = {.out = open_memstream(ret_text, &size),
                              .format = format,
                              .plot = {.width = 40, .height = 2}};
    enum err err = ERR_OK;

    for (; *words != '\0' && err == ERR_OK; words += strspn(words, " ")) {
        struct slice rest = {words + 1, strcspn(words + 1, " ")};

        err = cli_sheet_take(
            &sheet, &(struct statement_item){.kind = (uint32_t)(strchr(kinds, *words) - kinds),
                                             .bits = strtoull(rest.data, NULL, 10),
                                             .name = rest,
                                             .text = rest});
        words = rest.data + rest.size;
    }
    cr_assert_eq(fclose(sheet.out), 0);
    cli_sheet_fini(&sheet);
    return err;
}

Test(cli_sheet, series_with_the_same_columns_make_one_table_whatever_their_types)
{
    static const char *const cases[][3] = {
        {"csv", "Sa Ctime Cv t0 - Sb Ctime Cv t0 sx R",
         "time,table,v\n1970-01-01T00:00:00Z,a,\n1970-01-01T00:00:00Z,b,x\n"},
        {"json", "S Cv i1 sx b1 - R R",
         "[\n{\"v\":1},\n{\"v\":\"x\"},\n{\"v\":true},\n{}\n]\n[]\n"},
        {"table", "S Cv i100 sx i2 R", "  v\n100\nx\n  2\n(3 rows)\n"},
        {"csv", "Sa Th Cv i1 Sb Cv i2 R", "table,h,v\na,h,1\n\ntable,v\nb,2\n"},
        {"csv", "S C0 C0 Cv i1 i2 i3 R", "0::field,0,v\n1,2,3\n"},
        {"csv", "Sa Cname Cv t0 i1 R", "name,table,v\n1970-01-01T00:00:00Z,a,1\n"},
        {"json", "S Ca Cb Cc sx - i1 sy i2 sz - sw i3 R",
         "[\n{\"a\":\"x\",\"c\":1},\n{\"a\":\"y\",\"b\":2,\"c\":\"z\"},\n{\"b\":\"w\",\"c\":3}\n]"
         "\n"},
        {"table", "S Cuser R", "user\n(0 rows)\n"},
        {"csv", "S Cv i1 -", ""},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char *text;

        cr_assert_eq(print(cases[i][0], cases[i][1], &text), ERR_OK, "%s", cases[i][1]);
        cr_assert_str_eq(text, cases[i][2], "%s: %s", cases[i][1], text);
        free(text);
    }
}

Test(cli_sheet, takes_the_rest_of_a_block_between_rows_if_its_types_fit)
{
    static const struct statement_item items[] = {{.kind = STATEMENT_SERIES, .name = {"a", 1}},
                                                  {.kind = STATEMENT_COLUMN, .name = {"t", 1}},
                                                  {.kind = STATEMENT_COLUMN, .name = {"v", 1}},
                                                  {.kind = STATEMENT_TIME},
                                                  {.kind = FIELD_INT, .bits = 7}};
    static const uint64_t values[] = {0, 1, 2};
    struct statement_block_column columns[] = {
        {.kind = STATEMENT_TIME, .values = (const uint8_t *)values},
        {.kind = FIELD_INT, .present = (uint8_t[]){1, 0, 1}, .values = (const uint8_t *)values}};
    struct statement_block block = {.rows = 3, .count = 2, .columns = columns};
    char *text;
    size_t size;
    struct cli_sheet sheet = {.out = open_memstream(&text, &size), .format = "csv"};

    for (size_t i = 0; i < sizeof items / sizeof *items; i++) {
        cr_assert_not(cli_sheet_fits(&sheet, &block));
        cr_assert_eq(cli_sheet_take(&sheet, &items[i]), ERR_OK);
    }
    cr_assert(cli_sheet_fits(&sheet, &block));
    cr_assert_eq(cli_sheet_take_block(&sheet, &block, 1), ERR_OK);
    columns[1].kind = FIELD_FLOAT;
    cr_assert_not(cli_sheet_fits(&sheet, &block));
    cr_assert_eq(cli_sheet_take(&sheet, &(struct statement_item){.kind = STATEMENT_RESULT}),
                 ERR_OK);
    cr_assert_eq(fclose(sheet.out), 0);
    cr_assert_str_eq(text, "t,table,v\n1970-01-01T00:00:00Z,a,7\n"
                           "1970-01-01T00:00:00.000000001Z,a,\n"
                           "1970-01-01T00:00:00.000000002Z,a,2\n");
    cli_sheet_fini(&sheet);
    free(text);
}

Test(cli_sheet, any_order_of_items_is_printed_or_refused)
{
    static const char *const words[] = {"Sa", "Th", "Ctime", "t7", "sx", "R"};
    enum { KINDS = 6, ORDERS = KINDS * KINDS * KINDS * KINDS * KINDS };
    unsigned refused = 0;

    for (unsigned order = 0; order < 2 * ORDERS; order++) {
        char line[64], *text;
        size_t size = 0;
        enum err err;

        for (unsigned digit = 1; digit < ORDERS; digit *= KINDS)
            size += (size_t)snprintf(line + size, sizeof line - size, "%s ",
                                     words[order / digit % KINDS]);
        err = print(order < ORDERS ? "table" : "plot", line, &text);
        cr_assert(err == ERR_OK || err == ERR_INVALID, "%s", line);
        refused += err != ERR_OK;
        free(text);
    }
    cr_assert(refused > ORDERS && refused < 2 * ORDERS);
}
