#include <criterion/criterion.h>
#include <string.h>

#include "node/worker/router_request.h"

/* A response goes to peers and clients with all its members. */
Test(router_request, an_error_keeps_nothing_of_the_memory_before_it)
{
    struct answer response;

    memset(&response, 0xa5, sizeof response);
    answer_set(&response, err_set(ERR_UNAVAILABLE, "no leader is ready"), 0, 50);
    cr_assert_eq(response.code, ERR_UNAVAILABLE);
    cr_assert_eq(response.retry_ms, 50);
    cr_assert_str_eq(response.text, "no leader is ready");
    cr_assert_eq(response.cutoff_ns, 0);
    cr_assert_eq(response.reason, 0);
    cr_assert_eq(response.about, 0);
}
