#include <criterion/criterion.h>

#include "node/write/mqtt/mqtt_retry.h"

static struct mqtt_retry retry;
static uint64_t now_ms = 1000;

static void begin(void)
{
    mqtt_retry_init(&retry, now_ms);
}

TestSuite(mqtt_retry, .init = begin);

/* Returns the pause, which then passes. */
static uint64_t fail(enum mqtt_retry_end end)
{
    uint64_t before_ms = now_ms;

    cr_assert(mqtt_retry_after(&retry, end, now_ms));
    now_ms = retry.next_ms;
    return now_ms - before_ms;
}

Test(mqtt_retry, pauses_double_until_a_connection_has_lasted)
{
    static const uint64_t pauses_ms[] = {100, 200, 400, 800, 1600, 3200, 5000, 5000};

    cr_assert_eq(retry.next_ms, now_ms);
    for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++)
        cr_assert_eq(fail(i % 2 ? MQTT_RETRY_REFUSED : MQTT_RETRY_UNREACHED), pauses_ms[i]);
    retry.accepted_ms = now_ms;
    now_ms += MQTT_RETRY_STABLE_MS - 1;
    cr_assert_eq(fail(MQTT_RETRY_LOST), 5000);
    cr_assert_eq(fail(MQTT_RETRY_UNREACHED), 5000, "only the end of that connection counts");
    retry.accepted_ms = now_ms;
    now_ms += MQTT_RETRY_STABLE_MS;
    cr_assert_eq(fail(MQTT_RETRY_LOST), 100);
}

Test(mqtt_retry, a_session_that_was_taken_over_is_not_taken_back_at_once)
{
    now_ms += MQTT_RETRY_STABLE_MS;
    cr_assert_eq(fail(MQTT_RETRY_TAKEN_OVER), 1000);
}

Test(mqtt_retry, version_5_comes_first_and_3_1_1_without_a_pause)
{
    cr_assert_eq(retry.version, MQTT_V5);
    fail(MQTT_RETRY_REFUSED);
    cr_assert_eq(retry.version, MQTT_V5, "a wrong password is no matter of the version");
    cr_assert_not(mqtt_retry_after(&retry, MQTT_RETRY_NO_CONNACK, now_ms));
    cr_assert_eq(retry.version, MQTT_V311);
    cr_assert_eq(retry.next_ms, now_ms);
    fail(MQTT_RETRY_UNREACHED);
    cr_assert_eq(retry.version, MQTT_V311, "that was another address of the name");
    cr_assert_gt(fail(MQTT_RETRY_NO_CONNACK), 0);
    cr_assert_eq(retry.version, MQTT_V5);
}

Test(mqtt_retry, gives_up_after_30_s_and_once_in_five_minutes)
{
    cr_assert_not(mqtt_retry_gives_up(&retry, 0, now_ms + 29999));
    cr_assert(mqtt_retry_gives_up(&retry, 0, now_ms + 30000));
    cr_assert_not(mqtt_retry_gives_up(&retry, now_ms, now_ms + 299999));
    cr_assert(mqtt_retry_gives_up(&retry, now_ms, now_ms + 300000));
    retry.heard_ms = now_ms + 299000;
    cr_assert_not(mqtt_retry_gives_up(&retry, now_ms, now_ms + 300000));
}

/* Whether a pause begins if the connection ends this long after a rebirth request. */
static bool closes(struct mqtt_retry_rebirth *rebirth, uint64_t after_ms, bool is_own)
{
    cr_assert(mqtt_retry_may_request(rebirth, ++now_ms));
    return mqtt_retry_pauses_requests(rebirth, is_own, now_ms += after_ms);
}

Test(mqtt_retry, rebirth_requests_pause_ever_longer_if_the_broker_closes_after_them)
{
    static const uint64_t minutes[] = {10, 40, 160, 640, 1440, 1440};
    struct mqtt_retry_rebirth rebirth = {0};

    for (int round = 0; round < 2; round++) {
        cr_assert_not(closes(&rebirth, 10, false));
        cr_assert_not(closes(&rebirth, 10, true), "this node could not store a message");
        for (size_t i = 0; i < sizeof minutes / sizeof *minutes; i++) {
            cr_assert(closes(&rebirth, 10, false));
            now_ms += minutes[i] * 60000 - 1;
            cr_assert_not(mqtt_retry_may_request(&rebirth, now_ms));
            cr_assert_not(mqtt_retry_pauses_requests(&rebirth, false, now_ms));
        }
        cr_assert_not(closes(&rebirth, MQTT_RETRY_SUSPECT_MS, false));
    }
}

static bool is_contested_after(uint32_t closes)
{
    while (closes-- > 0) {
        retry.accepted_ms = now_ms;
        retry.closes++;
        (void)fail(MQTT_RETRY_LOST);
    }
    return mqtt_retry_is_contested(&retry, now_ms);
}

Test(mqtt_retry, only_short_connections_without_a_failed_attempt_make_a_contest)
{
    cr_assert_not(is_contested_after(MQTT_RETRY_CLOSES_MIN - 1));
    (void)fail(MQTT_RETRY_UNREACHED);
    cr_assert_not(is_contested_after(MQTT_RETRY_CLOSES_MIN - 1));
    cr_assert(is_contested_after(1));
    now_ms += MQTT_RETRY_STABLE_MS;
    cr_assert_not(is_contested_after(0));
    (void)fail(MQTT_RETRY_LOST);
    cr_assert_not(is_contested_after(1));
}
