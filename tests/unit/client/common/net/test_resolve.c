/*
 * Addresses at once, names later, and an answer in any case.
 */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/net/resolve.h"

static uv_loop_t loop;
static unsigned answers;
static enum err how;
static struct sockaddr_storage address;

static void done(struct resolve *resolve, enum err err, const struct sockaddr *found)
{
    cr_assert_not(resolve->running);
    cr_assert_eq(found != NULL, err == ERR_OK);
    answers++;
    how = err;
    if (found != NULL)
        memcpy(&address, found,
               found->sa_family == AF_INET ? sizeof(struct sockaddr_in)
                                           : sizeof(struct sockaddr_in6));
}

static void end_loop(void)
{
    cr_assert_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    cr_assert_eq(uv_loop_close(&loop), 0);
}

Test(resolve, answers_at_once_for_an_address)
{
    struct resolve resolve = {0};

    cr_assert_eq(uv_loop_init(&loop), 0);
    resolve_start(&resolve, &loop, "10.1.2.3", 7400, done);
    cr_assert_eq(answers, 1);
    cr_assert_eq(address.ss_family, AF_INET);
    cr_assert_eq(ntohs(((struct sockaddr_in *)&address)->sin_port), 7400);
    resolve_start(&resolve, &loop, "::1", 7401, done);
    cr_assert_eq(answers, 2);
    cr_assert_eq(address.ss_family, AF_INET6);
    cr_assert_eq(ntohs(((struct sockaddr_in6 *)&address)->sin6_port), 7401);
    end_loop();
}

Test(resolve, finds_a_name_later)
{
    struct resolve resolve = {0};

    cr_assert_eq(uv_loop_init(&loop), 0);
    resolve_start(&resolve, &loop, "localhost", 7400, done);
    cr_assert_eq(answers, 0);
    cr_assert(resolve.running);
    end_loop();
    cr_assert_eq(answers, 1);
    cr_assert_eq(how, ERR_OK, "%s", err_detail());
    cr_assert_eq(ntohs(address.ss_family == AF_INET ? ((struct sockaddr_in *)&address)->sin_port
                                                    : ((struct sockaddr_in6 *)&address)->sin6_port),
                 7400);
}

Test(resolve, answers_once_when_it_is_canceled)
{
    struct resolve resolve = {0};

    cr_assert_eq(uv_loop_init(&loop), 0);
    resolve_cancel(&resolve); /* Nothing runs. */
    resolve_start(&resolve, &loop, "localhost", 7400, done);
    resolve_cancel(&resolve);
    end_loop();
    cr_assert_eq(answers, 1);
}
