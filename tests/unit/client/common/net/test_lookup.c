/*
 * Lookups while the resolver hangs for some names.
 */
#include <criterion/criterion.h>
#include <netdb.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/common/net/lookup.h"
#include "client/common/net/resolve.h"

static sem_t entered, released;
static atomic_uint hung;
static atomic_bool is_repaired;

/* Replaces the C library's. Names that begin with "dead" hang until they are released. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *req,
                struct addrinfo **pai)
{
    static struct sockaddr_in address = {.sin_family = AF_INET};
    static struct addrinfo found = {.ai_addr = (struct sockaddr *)&address,
                                    .ai_addrlen = sizeof address};

    (void)service, (void)req;
    if (strncmp(name, "dead", 4) != 0 || is_repaired) {
        *pai = &found;
        return 0;
    }
    hung++;
    (void)sem_post(&entered);
    (void)sem_wait(&released);
    return EAI_FAIL;
}

void freeaddrinfo(struct addrinfo *ai)
{
    (void)ai;
}

static void set_up(void)
{
    cr_assert_eq(sem_init(&entered, 0, 0), 0);
    cr_assert_eq(sem_init(&released, 0, 0), 0);
}

TestSuite(lookup, .init = set_up, .timeout = 120);

static int await_status(struct lookup *lookup)
{
    struct lookup_result result;

    while (!lookup_take(lookup, &result))
        (void)usleep(1000);
    return result.status;
}

static int look_up(const char *host)
{
    struct lookup lookup = {0};

    lookup_start(&lookup, host, 0, NULL);
    return await_status(&lookup);
}

/* Leave a thread that hangs, with nobody waiting for it. */
static void abandon(uint32_t number)
{
    struct lookup lookup = {0};
    char host[16];

    (void)snprintf(host, sizeof host, "dead%u", (unsigned)number);
    lookup_start(&lookup, host, 0, NULL);
    (void)sem_wait(&entered);
    lookup_cancel(&lookup);
}

Test(lookup, names_that_hang_delay_no_other_until_the_threads_are_used_up)
{
    for (uint32_t i = 1; i < LOOKUP_THREADS_MAX; i++)
        abandon(i);
    cr_assert_eq(look_up("live"), 0);
    abandon(0);
    cr_assert_eq(look_up("live"), EAI_AGAIN);
    (void)sem_post(&released);
    while (look_up("live") != 0)
        (void)usleep(1000);
}

Test(lookup, retries_of_a_name_share_its_thread_and_its_result)
{
    struct lookup lookups[3] = {0};
    struct lookup_result result;

    abandon(0);
    for (size_t i = 0; i < 3; i++)
        lookup_start(&lookups[i], "dead0", 0, NULL);
    lookup_cancel(&lookups[1]);
    (void)sem_post(&released);
    cr_assert_eq(await_status(&lookups[0]), EAI_FAIL);
    cr_assert_eq(await_status(&lookups[2]), EAI_FAIL);
    cr_assert_not(lookup_take(&lookups[1], &result));
    cr_assert_eq(hung, 1);
    is_repaired = true;
    cr_assert_eq(look_up("dead0"), 0);
}

Test(lookup, rejects_a_name_that_is_too_long)
{
    char host[300] = "";

    memset(host, 'h', sizeof host - 1);
    cr_assert_eq(look_up(host), EAI_NONAME);
}

/* TSan and qemu-user abort when the child of a process with several threads starts a thread. */
#if !defined(__SANITIZE_THREAD__) && !defined(EMULATED)
Test(lookup, a_child_process_does_not_wait_for_the_threads_of_its_parent)
{
    int status;
    pid_t child;

    abandon(0);
    child = fork();
    if (child == 0) {
        (void)alarm(100);
        is_repaired = true;
        _exit(look_up("dead0") != 0);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
}
#endif

static enum err outcome = ERR_END;

static void resolved(struct resolve *resolve, enum err err, const struct sockaddr *address)
{
    (void)resolve, (void)address;
    outcome = err;
}

Test(lookup, a_loop_ends_although_its_canceled_lookup_still_hangs)
{
    struct resolve resolve = {0};
    uv_loop_t loop;

    cr_assert_eq(uv_loop_init(&loop), 0);
    resolve_start(&resolve, &loop, "dead0", 7400, resolved);
    (void)sem_wait(&entered);
    resolve_cancel(&resolve);
    resolve_cancel(&resolve);
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert_eq(uv_loop_close(&loop), 0);
    cr_assert_eq(outcome, ERR_IO);
}
