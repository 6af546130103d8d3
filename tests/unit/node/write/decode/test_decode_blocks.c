/* A row of a block is stored or rejected as its line is, and a malformed body fails the request. */
#include <criterion/criterion.h>
#include <math.h>

#include "client/common/protocol/statement_block.h"
#include "node/write/decode/decode_blocks.h"
#include "storage/query/columns.h"
#include "tests/unit/node/write/decode/runs_rig.h"

enum { ROWS_MAX = 32 };

struct row {
    const char *head;
    int64_t time;
    double v;      /* 0: null. */
    const char *s; /* NULL: null. */
};

/* The field `name` has the floats, and the field s the strings. The first row has both. */
static void put_block(struct bytes *out, const char *name, const struct row *rows, uint32_t count)
{
    uint64_t bits[3][ROWS_MAX] = {0};
    uint8_t present[3][ROWS_MAX];
    int64_t times[ROWS_MAX];
    struct points columns[3];
    struct bytes text = {0};

    for (uint32_t i = 0; i < count; i++) {
        const char *strings[] = {rows[i].head, NULL, rows[i].s};

        times[i] = rows[i].time;
        for (unsigned c = 0; c < 3; c++) {
            present[c][i] = strings[c] != NULL;
            if (strings[c] != NULL) {
                bits[c][i] = column_string_make((uint32_t)text.size, (uint32_t)strlen(strings[c]));
                bytes_put_text(&text, strings[c]);
            }
        }
        if (i > 0 && rows[i].head == rows[i - 1].head) /* These share an entry. */
            bits[0][i] = bits[0][i - 1];
        bits[1][i] = float_to_bits(rows[i].v);
        present[1][i] = bits[1][i] != 0;
    }
    for (unsigned c = 0; c < 3; c++)
        columns[c] = (struct points){.type = c == 1 ? FIELD_FLOAT : FIELD_STRING,
                                     .bits = bits[c],
                                     .present = present[c],
                                     .text = (const char *)text.data};
    statement_put_item(
        &(struct statement_item){.kind = STATEMENT_COLUMN, .name = slice_from_text(name)}, out);
    statement_put_item(&(struct statement_item){.kind = STATEMENT_COLUMN, .name = {"s", 1}}, out);
    statement_block_put(times, columns, (uint32_t[]){0, 1, 2}, 3, 0, count, out);
    bytes_fini(&text);
}

static struct rig_outcome store(struct bytes *body, unsigned manner)
{
    struct rig_outcome outcome = rig_store(bytes_text(body), RIG_BLOCKS, manner, 7, true);

    bytes_fini(body);
    return outcome;
}

Test(decode_blocks, stores_and_rejects_what_the_lines_would)
{
    static const char *const head = "t,k=a\\ b";
    const struct row first[] = {{head, 1, 1.5, "x"},    {head, 2, 0, ""},
                                {head, 3, 0, NULL},     {head, 3000, -2, NULL},
                                {"t,k=1,k=2", 5, 1, 0}, {"u", 9, 4, "\xc3\xa4"}};
    const struct row second[] = {{head, 3000, 8, "y"}};
    static const char lines[] = "t,k=a\\ b v=1.5,s=\"x\" 1\nt,k=a\\ b s=\"\" 2\n\n"
                                "t,k=a\\ b v=-2 3000\nt,k=1,k=2 v=1 5\nu v=4,s=\"\xc3\xa4\" 9\n"
                                "t,k=a\\ b w=8,s=\"y\" 3000\n";
    static const unsigned manners[] = {0, RIG_SECONDS, RIG_FORGETS, RIG_TIME_LIMITS};

    for (size_t i = 0; i < sizeof manners / sizeof *manners; i++) {
        struct bytes body = {0};
        struct rig_outcome outcome;

        put_block(&body, "v", first, 6);
        put_block(&body, "w", second, 1);
        outcome = store(&body, manners[i]);
        cr_assert(rig_is_same(outcome,
                              rig_store(slice_from_text(lines), RIG_LINES, manners[i], 0, false)),
                  "manner %u", manners[i]);
        cr_assert_eq(outcome.stored + outcome.rejected, 6 * RIG_ROUNDS);
        cr_assert_geq(outcome.rejected, RIG_ROUNDS);
    }
}

Test(decode_blocks, rejects_a_row_whose_head_time_or_size_is_wrong)
{
    static const char *const heads[] = {"",      "#t",   "t v=1", "t v=1,w\\",
                                        "t w\\", "t\nu", "t\\",   "t v=1 1\nu"};
    struct row rows[ROWS_MAX] = {{"t", 1, 1, "x"},
                                 {"t", INT64_MAX, 1, NULL},
                                 {"t", 2, 1, "this string exceeds the limit for a line"}};
    struct bytes body = {0};
    struct rig_outcome outcome;
    uint32_t count = 3;

    for (size_t i = 0; i < sizeof heads / sizeof *heads; i++)
        rows[count++] = (struct row){heads[i], 3, 1, NULL};
    put_block(&body, "v", rows, count);
    outcome = store(&body, RIG_SHORT_LINES);
    cr_assert_eq(outcome.stored, RIG_ROUNDS);
    cr_assert_eq(outcome.rejected, (count - 1) * RIG_ROUNDS);
}

Test(decode_blocks, skips_a_nan)
{
    struct bytes body = {0};
    struct rig_outcome outcome;
    uint8_t *value;

    put_block(&body, "v", (struct row[]){{"t", 1, 2, "x"}, {"t", 2, 0.1, NULL}}, 2);
    value = memmem(body.data, body.size, &(double){0.1}, sizeof(double));
    memcpy(value, &(double){NAN}, sizeof(double));
    outcome = store(&body, 0);
    cr_assert_eq(outcome.stored, RIG_ROUNDS);
    cr_assert_eq(outcome.rejected, 0);
}

Test(decode_blocks, fails_a_body_that_is_cut_or_misnamed)
{
    const struct row row = {"t", 1, 1, "x"};
    struct bytes body = {0};

    put_block(&body, "v", &row, 1);
    for (size_t size = 1; size < body.size; size++) {
        struct slice cut = {(const char *)body.data, size};

        cr_assert_eq(rig_store(cut, RIG_BLOCKS, 0, 7, true).failure, ERR_INVALID, "%zu", size);
    }
    /* The block has more columns than there are names. */
    cr_assert_eq(rig_store((struct slice){(const char *)body.data + 3, body.size - 3}, RIG_BLOCKS,
                           0, 7, true)
                     .failure,
                 ERR_INVALID);
    cr_assert_eq(store(&body, 0).failure, ERR_OK);
    put_block(&body, "", &row, 1);
    cr_assert_eq(store(&body, 0).failure, ERR_INVALID);
}

Test(decode_blocks, counts_a_shared_head_for_each_row)
{
    static char head[40000];
    struct row rows[ROWS_MAX];
    struct bytes body = {0};

    memset(head, 't', sizeof head - 1);
    for (uint32_t i = 0; i < ROWS_MAX; i++)
        rows[i] = (struct row){head, i, 1, "x"};
    put_block(&body, "v", rows, ROWS_MAX);
    cr_assert_lt(body.size, 2 * sizeof head);
    cr_assert_eq(store(&body, 0).failure, ERR_TOO_LARGE);
}
