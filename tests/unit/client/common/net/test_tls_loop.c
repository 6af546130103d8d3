/*
 * Each job takes a millisecond of a fake clock, and is named by a letter.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/net/tls_loop.h"
#include "tests/unit/client/common/net/clk_fake.h"

static uv_loop_t loop;
static struct tls_loop *shared;
static struct tls_job jobs[26];
static char ran[sizeof jobs / sizeof *jobs + 1];
static unsigned takes;

void tls_look(struct tls *tls)
{
    (void)tls;
}

struct tls_keys *tls_take(struct tls *tls)
{
    (void)tls;
    takes++;
    return NULL;
}

static void run(struct tls_job *job)
{
    ran[strlen(ran)] = (char)('a' + (job - jobs));
    now_ns += NS_PER_MS;
    (void)tls_loop_trust(shared, (struct tls *)&takes);
}

static void queue(enum tls_queue to, const char *names)
{
    for (; *names != '\0'; names++)
        tls_loop_queue(shared, to, &jobs[*names - 'a']);
}

static void expect_turn(uint64_t other_work_ms, const char *names)
{
    memset(ran, 0, sizeof ran);
    now_ns += other_work_ms * NS_PER_MS;
    (void)uv_run(&loop, UV_RUN_NOWAIT);
    cr_assert_str_eq(ran, names);
}

static void set_up(void)
{
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++)
        jobs[i].run = run;
    cr_assert_eq(uv_loop_init(&loop), 0);
    shared = tls_loop_join(&loop);
    cr_assert_eq(tls_loop_join(&loop), shared);
    tls_loop_leave(shared);
}

static void tear_down(void)
{
    cr_assert_not(uv_loop_alive(&loop), "a loop without jobs may sleep");
    tls_loop_leave(shared);
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

TestSuite(tls_loop, .init = set_up, .fini = tear_down);

Test(tls_loop, the_share_follows_the_other_work_within_its_limits)
{
    queue(TLS_QUEUE_MQTT, "abcdefghijklma");
    expect_turn(0, "a");
    expect_turn(3, "bcd");
    expect_turn(1000, "efghijkl");
    list_remove(&jobs['m' - 'a'].link);
    expect_turn(1000, "");
}

Test(tls_loop, begun_handshakes_come_first_but_no_port_starves)
{
    queue(TLS_QUEUE_MQTT, "mno");
    queue(TLS_QUEUE_HTTP, "h");
    queue(TLS_QUEUE_BEGUN, "abcd");
    queue(TLS_QUEUE_INPUT, "xyz");
    expect_turn(0, "xyzabchm");
    expect_turn(3, "dno");
}

Test(tls_loop, the_checks_of_a_turn_take_the_keys_once)
{
    queue(TLS_QUEUE_CHECK, "abcd");
    expect_turn(3, "abc");
    cr_assert_eq(takes, 1);
    expect_turn(3, "d");
    cr_assert_eq(takes, 2);
}
