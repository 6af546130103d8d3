/*
 * What is read from the store when a series is unknown, and what is assumed if that fails.
 */
#include "client/common/payload/payload_history.h"

#include "tests/support/ties_rig.h"

TestSuite(payload_history, .init = store_open, .fini = store_close);

Test(payload_history, a_resent_second_message_does_not_replace_the_first)
{
    int64_t moved_ns;

    cr_assert_eq(send_at("t", 0, "\"a\":1"), 0);
    moved_ns = send_at("t", 0, "\"a\":2");
    restart(1 << 24);
    cr_assert_eq(send_at("t", 0, "\"a\":2"), moved_ns);
    restart(1 << 24);
    cr_assert_eq(send_at("t", 0, "\"a\":1"), 0);
    cr_assert(store.count == 2 && store.rows[0].values[0] == 1);
}

Test(payload_history, a_batch_with_the_newest_record_first_takes_few_reads)
{
    struct bytes text = {0};

    for (int i = 9999; i >= 0; i--) {
        char record[48];

        (void)snprintf(record, sizeof record, "%c{\"ts\":%d,\"a\":1}", i == 9999 ? '[' : ',',
                       1799900000 + i);
        bytes_put_text(&text, record);
    }
    bytes_put(&text, "]", 2);
    (void)send_text("t", (const char *)text.data);
    cr_assert(store.count == 10000 && store.reads == 1);
    restart(1 << 24);
    (void)send_text("t", (const char *)text.data);
    cr_assert(store.count == 10000 && store.reads == 1 + 5, "%u", store.reads);
    (void)send_text("u", "[{\"ts\":1799999002,\"a\":1},{\"ts\":1799999001,\"a\":1}]");
    cr_assert_eq(store.reads, 1 + 5 + 1);
    bytes_fini(&text);
}

Test(payload_history, a_long_message_chains_the_reads_of_its_series)
{
    struct payload_history_row row = {rig.payload, 0, {"db", 2}, rig.arrival_ns, &rig.row};
    struct payload_history *history;
    unsigned count = 0;

    use_rules("[{topic: t, tags: [id]}]");
    (void)decode_bytes("t", slice_from_text(repeated("[",
                                                     "{\"id\":#,\"ts\":1799999000,\"a\":1},"
                                                     "{\"id\":#,\"ts\":1799999000,\"a\":2},",
                                                     320, "]")));
    payload_row(rig.payload, 0, rig.arrival_ns, &rig.row);
    history = payload_history_new(&store.source, &row, PAYLOAD_TIES_UNKNOWN);
    payload_history_look_ahead(history, &row);
    for (const struct payload_history *each = history; each != NULL; each = each->next)
        cr_assert_eq(strtoul(each->where[0].value, NULL, 10), count++);
    cr_assert_eq(count, 256);
    payload_history_free(history);
}

Test(payload_history, a_long_backlog_is_read_in_pieces)
{
    for (int round = 0; round < 2; round++) {
        restart(1 << 24);
        store.reads = 0;
        for (int i = -5000; i < 0; i++)
            cr_assert_eq(send_at("t", i, "\"a\":1"), 0);
        cr_assert(store.count == 5000 && store.reads == (round == 0 ? 1 : 3), "%u", store.reads);
    }
}

Test(payload_history, series_with_further_tags_neither_count_nor_hide_a_row)
{
    for (int i = 0; i < 3000; i++)
        store.rows[store.count++] = (struct stored_row){"t", T + i, true, {5}};
    store.rows[store.count++] = (struct stored_row){"t", T + SECOND, false, {5}};
    cr_assert_eq(send_at("t", 0, "\"a\":1"), 0);
    cr_assert_neq(send_at("t", 1, "\"a\":1"), 0);
}

Test(payload_history, without_the_store_an_old_timestamp_is_taken_to_be_in_use)
{
    int64_t moved_ns;

    cr_assert_eq(send_at("t", 0, "\"a\":1"), 0);
    restart(1 << 24);
    store.refusal = ERR_DENIED;
    moved_ns = send_at("t", 0, "\"a\":2");
    cr_assert(moved_ns / 1000 == 1 && send_at("t", 0, "\"a\":2") == moved_ns);
    cr_assert_eq(send_at("t", 1, "\"a\":3"), 0);
    cr_assert_eq(send_at("u", 1001, "\"a\":1"), 0, "it is after the restart");
}
