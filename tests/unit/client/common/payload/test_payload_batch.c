/*
 * One query gives each history of a batch what its own query would have found.
 */
#include "client/common/payload/payload_batch.h"

#include "storage/catalog/pattern.h"
#include "tests/support/ties_rig.h"

static struct payload_batch *batch;
static struct payload_history *histories[PAYLOAD_BATCH_MAX + 1];
static uint32_t count;
static size_t bytes_max = 1 << 20;
static struct query query;

static void stop(void)
{
    payload_batch_free(batch);
    while (count > 0)
        payload_history_free(histories[--count]);
    store_close();
}

TestSuite(payload_batch, .init = store_open, .fini = stop);

static bool join(const char *topic, int second)
{
    struct payload_history *history = history_at(topic, second, PAYLOAD_TIES_UNKNOWN);

    histories[count++] = history;
    if (batch != NULL)
        return payload_batch_join(batch, history);
    batch = payload_batch_new(history, bytes_max);
    return batch != NULL;
}

/* Respond with three seconds of t/1, of t/2 with a further tag, and of t/3. */
static void respond(void)
{
    const struct columns *columns;

    for (int i = 0; i < 9; i++)
        store.rows[store.count++] = (struct stored_row){
            {'t', '/', (char)('1' + i / 3)}, T + i % 3 * SECOND, i / 3 == 1, {5}};
    cr_assert_eq(payload_batch_query(batch, &query), ERR_OK);
    query.where_count = 0;
    cr_assert_eq(read_store(NULL, &query, &columns), ERR_OK);
    payload_batch_add(batch, columns);
}

Test(payload_batch, each_history_gets_its_own_rows)
{
    static const size_t cells[] = {1, 3, 0, 2};

    cr_assert(join("t/1", 2) && join("t/1", 0) && join("t/2", 0) && join("t/3", 1));
    respond();
    for (uint32_t i = 0; i < 4; i++) {
        cr_assert_eq(histories[i]->cells.size, cells[i] * sizeof(struct payload_ties_cell));
        cr_assert(payload_batch_completes(batch, histories[i], true));
        cr_assert_eq(payload_batch_completes(batch, histories[i], false), i < 2);
    }
}

Test(payload_batch, rows_beyond_its_memory_leave_their_histories_incomplete)
{
    bytes_max = 1;
    cr_assert(join("t/1", 0) && join("t/3", 0));
    respond();
    cr_assert(histories[1]->cells.size == 0 && !payload_batch_completes(batch, histories[1], true));
}

Test(payload_batch, any_values_make_a_set_of_plain_words)
{
    static const char *const topics[] = {"t/a|b",        "t/^(.*)", "t/[\\d]{2}?",
                                         "t/\xc3\xa4 -", "t/\\|a",  "t/a$"};
    struct pattern *pattern;
    struct slice text;
    bool fits;

    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        cr_assert(join(topics[i], 0));
    cr_assert_eq(payload_batch_query(batch, &query), ERR_OK);
    text = slice_from_text(query.where->value);
    cr_assert(query.where->op == QUERY_MATCHES && pattern_is_trivial(text, PATTERN_WHOLE));
    cr_assert_eq(pattern_new(text, PATTERN_WHOLE, "topic", &pattern), ERR_OK);
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        cr_assert(pattern_test(pattern, slice_from_text(topics[i]), &fits) == ERR_OK && fits);
    cr_assert(pattern_test(pattern, slice_from_text("t/a"), &fits) == ERR_OK && !fits);
    pattern_free(pattern);
}

Test(payload_batch, one_value_needs_no_pattern)
{
    cr_assert(join("t/a.b", 0) && join("t/a.b", 1));
    cr_assert_eq(payload_batch_query(batch, &query), ERR_OK);
    cr_assert(query.where->op == QUERY_EQUAL && strcmp(query.where->value, "t/a.b") == 0);
}

Test(payload_batch, a_pattern_stays_within_what_older_nodes_accept)
{
    char topic[200];

    do
        (void)snprintf(topic, sizeof topic, "t/.....%0150u", count);
    while (join(topic, 0));
    cr_assert_eq(payload_batch_query(batch, &query), ERR_OK);
    cr_assert_leq(strlen(query.where->value), QUERY_PATTERN_MAX);
    cr_assert_gt(strlen(query.where->value), QUERY_PATTERN_MAX - sizeof topic);
}

Test(payload_batch, other_tables_and_backlogs_have_other_keys)
{
    cr_assert(join("t/1", 1000) && join("t/2", 999) && join("t/1", 0) && !join("u/1", 1000));
    for (uint32_t i = 1; i < count; i++)
        cr_assert_eq(payload_batch_key(histories[i]) == payload_batch_key(histories[0]), i == 1);
}
