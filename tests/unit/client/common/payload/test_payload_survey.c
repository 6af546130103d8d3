/*
 * When one read of a table stands in for those of its series, and when it must not.
 */
#include "client/common/payload/payload_survey.h"

#include "tests/support/ties_rig.h"

static struct payload_surveys surveys;
static bool is_failing;

static void stop(void)
{
    payload_surveys_expire(&surveys, UINT64_MAX);
    store_close();
}

TestSuite(payload_survey, .init = store_open, .fini = stop);

/* Whether a survey serves the read for a row, after running one if it is due. */
static bool is_served(const char *topic, int second, enum payload_ties_verdict verdict)
{
    struct payload_history *history = history_at(topic, second, verdict);
    struct payload_survey *survey = NULL;
    const struct columns *columns;
    struct query query;
    bool served;

    if (!(served = payload_surveys_serve(&surveys, history)))
        survey = payload_surveys_count(&surveys, history, 0);
    if (survey != NULL) {
        payload_survey_query(history, &query);
        cr_assert_eq(read_store(NULL, &query, &columns), ERR_OK);
        payload_survey_add(survey, columns);
        payload_survey_end(survey, !is_failing);
        served = payload_surveys_serve(&surveys, history);
    }
    payload_history_free(history);
    return served;
}

/* How many reads from this second on go to the store before a survey serves one, up to 1,000. */
static unsigned count_reads(int second)
{
    unsigned reads = 0;

    while (reads < 1000 && !is_served("t/0", second, PAYLOAD_TIES_UNKNOWN))
        reads++;
    return reads;
}

Test(payload_survey, each_series_learns_its_own_rows)
{
    int64_t moved_ns;

    cr_assert(send_at("t/1", 0, "\"a\":1") == 0 && send_at("t/2", 1, "\"a\":1") == 0);
    moved_ns = send_at("t/1", 0, "\"a\":2");
    store.rows[store.count++] = (struct stored_row){"t/3", T + SECOND, true, {5}};
    restart(1 << 24);
    cr_assert_eq(count_reads(0), PAYLOAD_SURVEY_AFTER);
    store.reads = 0;
    for (int i = 1; i <= 3; i++)
        cr_assert(is_served((char[]){'t', '/', (char)('0' + i), 0}, 0, PAYLOAD_TIES_UNKNOWN));
    cr_assert_eq(send_at("t/1", 0, "\"a\":2"), moved_ns);
    cr_assert(send_at("t/2", 0, "\"a\":2") == 0 && send_at("t/2", 1, "\"a\":2") != 0);
    cr_assert(send_at("t/3", 1, "\"a\":2") == 0 && store.reads == 0);
}

Test(payload_survey, it_serves_only_what_it_has_covered)
{
    cr_assert_eq(count_reads(0), PAYLOAD_SURVEY_AFTER);
    cr_assert_not(is_served("t/1", 0, PAYLOAD_TIES_FORGOTTEN));
    cr_assert_not(is_served("t/1", 0, PAYLOAD_TIES_WATCHED));
    cr_assert_not(is_served("u/1", 0, PAYLOAD_TIES_UNKNOWN));
    cr_assert_eq(count_reads(-1), PAYLOAD_SURVEY_AFTER - 1);
    payload_surveys_expire(&surveys, PAYLOAD_SURVEY_MS);
    cr_assert_eq(count_reads(0), PAYLOAD_SURVEY_AFTER);
    reconnect();
    cr_assert_eq(count_reads(0), PAYLOAD_SURVEY_AFTER);
}

Test(payload_survey, it_does_not_vouch_for_rows_that_were_written_and_forgotten_since)
{
    cr_assert_eq(count_reads(0), PAYLOAD_SURVEY_AFTER);
    for (int second = 0; second < 1000; second++)
        cr_assert_eq(send_at("t/1", second, "\"a\":1"), 0);
    cr_assert(is_served("t/1", 1000, PAYLOAD_TIES_UNKNOWN));
    cr_assert_neq(send_at("t/1", 0, "\"a\":2"), 0);
}

Test(payload_survey, one_that_fails_is_not_repeated_before_it_expires)
{
    is_failing = true;
    cr_assert(count_reads(0) == 1000 && store.reads == 1);
}
