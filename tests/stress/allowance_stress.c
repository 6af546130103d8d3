/*
 * Several workers share the allowance of one client. No charge may be lost, and the number of
 * connections must never exceed the limit.
 */
#include "node/worker/allowance.h"
#include "storage/base/check.h"
#include "tests/support/threads.h"

enum { TURNS = 50000, CONNECTIONS = 2, ROW_NS = 1000 };

static struct allowance allowance;
static atomic_int inside;

static void run(uint32_t number)
{
    (void)number;
    for (int i = 0; i < TURNS; i++) {
        allowance_charge(&allowance, ACCESS_ROWS, 1, 0);
        if (allowance_enter(&allowance) != ERR_OK)
            continue;
        CHECK(atomic_fetch_add(&inside, 1) < CONNECTIONS);
        (void)atomic_fetch_sub(&inside, 1);
        allowance_leave(&allowance);
    }
}

int main(void)
{
    const uint64_t limits[ACCESS_LIMITS] = {1000000000 / ROW_NS, 0, 0, CONNECTIONS};

    allowance_set(&allowance, limits);
    threads_run(run);
    CHECK(atomic_load(&allowance.paid_ns[ACCESS_ROWS]) == (uint64_t)THREADS * TURNS * ROW_NS);
    CHECK(atomic_load(&allowance.connections) == 0);
    return 0;
}
