/* The thread that renews leases, with a fake client library. Each request takes a second. */
#include "client/gateway/gateway_lease.h"

#include <criterion/criterion.h>
#include <semaphore.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/common/protocol/lease_wire.h"
#include "client/lib/call.h"
#include "client/lib/client.h"
#include "client/lib/known_site.h"
#include "storage/base/log_line.h"

static const struct local_site site;
static const struct gateway_lease names[] = {{"bus=a", "a", NULL, "plant"},
                                             {"bus=b", "b", NULL, "plant"}};
static struct gateway_leases *leases;
static sem_t at_rest, goes_on;

/* The thread uses these only while the test waits in play(). */
static _Atomic uint64_t boot_ns = NS_PER_S;
static unsigned requests_left, opens, site_id = 1, client_site_id;
static bool refuses_open, has_quorum = true;
static enum lease_op last_op;
static enum lease_verdict verdict = LEASE_GRANTED;
static bool has_begun;

uint64_t clk_boot_ns(void)
{
    return boot_ns;
}

uint64_t clk_now_ns(void)
{
    return boot_ns;
}

int64_t clk_wall_ns(void)
{
    return 0;
}

/* Pauses are over at once. */
uint64_t clk_coarse_ms(void)
{
    static uint64_t now_ms;

    return now_ms += 1000;
}

static void take_turn(void)
{
    if (!has_begun || requests_left == 0) {
        if (has_begun)
            sem_post(&at_rest);
        has_begun = true;
        sem_wait(&goes_on);
    }
    requests_left--;
    boot_ns += NS_PER_S;
}

enum err known_site_load(const char *path, const char *invitation, const char *addresses,
                         const char *ca_path, struct known_site **ret_known)
{
    (void)path, (void)invitation, (void)addresses, (void)ca_path;
    *ret_known = NULL;
    return ERR_OK;
}

enum millrace_code client_open_known(const struct millrace_options *options,
                                     const struct millrace_login *login, struct known_site *known,
                                     const char *fallback, struct millrace **ret)
{
    static struct io io = {.mutex = PTHREAD_MUTEX_INITIALIZER};

    (void)options, (void)login, (void)known, (void)fallback;
    take_turn();
    if (refuses_open)
        return (enum millrace_code)err_set(ERR_UNAVAILABLE, "no node responds");
    opens++;
    client_site_id = site_id;
    *ret = calloc(1, sizeof **ret);
    (*ret)->io = &io;
    return MILLRACE_OK;
}

enum millrace_code millrace_close(struct millrace *client)
{
    free(client);
    return MILLRACE_OK;
}

enum err io_call_with(struct io *io, struct call *call, struct bytes *bytes, const char *what)
{
    struct lease_response response = {.time_ns = 1};
    struct lease_request request;
    enum err err;

    (void)io, (void)what;
    CHECK(lease_wire_get_request(bytes->data, bytes->size, &request) == ERR_OK);
    last_op = request.items[0].op;
    take_turn();
    response.count = request.count;
    response.verdicts[0] = (uint8_t)verdict;
    bytes_clear(bytes);
    lease_wire_put_response(&response, bytes);
    err = has_quorum && client_site_id == site_id
              ? call->on_answer(call->ctx, FRAME_LEASE_OK, bytes->data, bytes->size)
              : err_set(ERR_TIMEOUT, "no response");
    bytes_fini(bytes);
    return err == ERR_END ? ERR_OK : err;
}

/* Let this many seconds pass. Returns whether the lease is held then. */
static bool play(unsigned seconds)
{
    requests_left = seconds;
    sem_post(&goes_on);
    sem_wait(&at_rest);
    return gateway_lease_held(leases, 0);
}

static void start(void)
{
    log_line_set_level(LOG_ERROR);
    sem_init(&at_rest, 0, 0);
    sem_init(&goes_on, 0, 0);
    cr_assert_eq(gateway_leases_start(&site, names, 1, &leases), ERR_OK);
    cr_assert(play(3));
}

/* Its last request releases the lease. */
static void stop(void)
{
    requests_left = UINT32_MAX;
    sem_post(&goes_on);
    gateway_leases_stop(leases);
    cr_assert_eq(last_op, LEASE_RELEASE);
}

Test(gateway_lease, a_restored_site_gets_a_new_client, .init = start)
{
    site_id++;
    cr_assert_not(play(3));
    cr_assert(play(10));
    cr_assert_eq(opens, 2);
    stop();
}

Test(gateway_lease, the_client_stays_while_the_configured_nodes_are_down, .init = start)
{
    refuses_open = true;
    has_quorum = false;
    cr_assert_not(play(20));
    has_quorum = true;
    cr_assert(play(4));
    stop();
}

Test(gateway_lease, a_kept_lease_and_the_time_survive_a_change, .init = start)
{
    const struct gateway_lease changed[] = {names[1], names[0]};
    int64_t time_ns;

    has_quorum = false;
    cr_assert_not(play(20));
    cr_assert_eq(gateway_leases_change(leases, &site, changed, 2), ERR_OK);
    cr_assert_not(play(20));
    cr_assert_eq(gateway_lease_state(leases, 0), GATEWAY_LEASE_IDLE);
    cr_assert_eq(gateway_lease_state(leases, 1), GATEWAY_LEASE_KEPT);
    cr_assert(gateway_lease_time(leases, &time_ns));
    stop();
}

static void add_cause(void *causes, const struct flow *flow)
{
    cr_assert(flow_has_stopped(flow));
    bytes_put_text(causes, flow->cause);
}

static bool reports(const char *text)
{
    struct bytes causes = {0};
    bool is_found;

    gateway_lease_flows("host", add_cause, &causes);
    is_found = memmem(bytes_text(&causes).data, causes.size, text, strlen(text)) != NULL;
    bytes_fini(&causes);
    return is_found;
}

/* Let some seconds pass, and return whether the log has got the text meanwhile. */
static bool logs(unsigned seconds, const char *text)
{
    FILE *file = tmpfile();
    int saved = dup(STDERR_FILENO);
    char lines[4096] = "";

    cr_assert(file != NULL && saved >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0);
    log_line_set_level(LOG_INFO);
    (void)play(seconds);
    log_line_set_level(LOG_ERROR);
    cr_assert(dup2(saved, STDERR_FILENO) >= 0);
    cr_assert_geq(pread(fileno(file), lines, sizeof lines - 1, 0), 0);
    (void)close(saved);
    (void)fclose(file);
    return strstr(lines, text) != NULL;
}

Test(gateway_lease, only_another_holder_is_logged_as_a_standby, .init = start)
{
    verdict = LEASE_NOT_HELD; /* Each new leader of a site that restarts refuses for a while. */
    cr_assert_not(logs(10, "standby"));
    verdict = LEASE_TAKEN;
    cr_assert(logs(10, "is on standby"));
    cr_assert_not(reports("gets no lease"));
    stop();
}

static bool has_stopped(void)
{
    struct flow flow = {.quiet_ms = UINT32_MAX, .patience_ms = 8000};

    (void)gateway_lease_describe(leases, 0, &flow);
    return flow_has_stopped(&flow);
}

Test(gateway_lease, only_another_holder_excuses_a_source_from_progress, .init = start)
{
    verdict = LEASE_TAKEN;
    cr_assert(!play(20) && !has_stopped());
    verdict = LEASE_NOT_HELD;
    cr_assert(!play(3) && !has_stopped());
    cr_assert(!play(10) && has_stopped());
    stop();
}

static bool counts_success(uint64_t quiet_ms)
{
    struct flow flow = {.has_succeeded = true, .quiet_ms = quiet_ms};

    (void)gateway_lease_describe(leases, 0, &flow);
    return flow.has_succeeded;
}

Test(gateway_lease, a_success_counts_only_under_the_present_lease, .init = start)
{
    verdict = LEASE_TAKEN;
    cr_assert(!play(20) && !counts_success(0));
    verdict = LEASE_GRANTED;
    cr_assert(play(2) && counts_success(0) && !counts_success(UINT32_MAX));
    stop();
}

Test(gateway_lease, a_denial_is_reported_while_it_lasts, .init = start)
{
    verdict = LEASE_DENIED;
    cr_assert(!play(4) && reports("bus=a gets no lease: permission denied"));
    verdict = LEASE_GRANTED;
    cr_assert(play(2) && !reports("gets no lease"));
    stop();
    cr_assert_not(reports("gets no lease"));
}

Test(gateway_lease, a_clone_is_reported_and_stays_idle_in_an_outage, .init = start)
{
    const struct gateway_lease own = {"bus=a", "a", "raspberrypi", "plant"};

    verdict = LEASE_TAKEN;
    cr_assert_eq(gateway_leases_change(leases, &site, &own, 1), ERR_OK);
    cr_assert(!play(4) && !reports("gets no lease")); /* It may be that of a killed process. */
    cr_assert(!play(8) && reports("same machine name"));
    has_quorum = false;
    cr_assert_not(play(5));
    cr_assert_eq(gateway_lease_state(leases, 0), GATEWAY_LEASE_IDLE);
    has_quorum = true;
    verdict = LEASE_GRANTED;
    cr_assert(play(4) && !reports("gets no lease"));
    stop();
}
