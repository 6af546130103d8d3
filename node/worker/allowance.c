#include "node/worker/allowance.h"

#include <inttypes.h>
#include <sys/mman.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/huge.h"
#include "storage/base/metric.h"

/* Debt is capped at a year, which keeps the sums far from overflowing. */
#define DEBT_MAX_NS (NS_PER_S * 365 * 24 * 3600)
#define TABLE_SIZE  (ACCESS_SLOTS * sizeof(struct allowance))

static uint64_t load(const _Atomic uint64_t *value)
{
    return atomic_load_explicit(value, memory_order_relaxed);
}

static uint64_t period_ns(enum access_limit rate)
{
    return rate == ACCESS_SERIES ? 60 * NS_PER_S : NS_PER_S;
}

static enum err refuse(const struct allowance *allowance, enum access_limit limit)
{
    metric_add(METRIC_ACCESS_LIMITED, 1);
    return err_set(ERR_BUSY,
                   "this client has reached its %s limit of %" PRIu64 "; see millrace role set",
                   access_limit_name(limit), load(&allowance->limits[limit]));
}

struct allowance *allowance_table_new(void)
{
    void *table = mmap(NULL, TABLE_SIZE, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    if (table == MAP_FAILED)
        return NULL;
    huge_avoid(table, TABLE_SIZE); /* Otherwise the first client could take 2 MiB. */
    return table;
}

void allowance_table_free(struct allowance *table)
{
    if (table != NULL)
        (void)munmap(table, TABLE_SIZE);
}

void allowance_set(struct allowance *allowance, const uint64_t limits[ACCESS_LIMITS])
{
    for (size_t i = 0; i < ACCESS_LIMITS; i++) {
        uint64_t old =
            atomic_exchange_explicit(&allowance->limits[i], limits[i], memory_order_relaxed);

        if (old != limits[i] && i < ACCESS_CONNECTIONS)
            atomic_store_explicit(&allowance->paid_ns[i], 0, memory_order_relaxed);
    }
}

enum err allowance_check(const struct allowance *allowance, enum access_limit rate, uint64_t now_ns,
                         uint32_t *retry_ms)
{
    uint64_t paid_ns, wait_ms;

    CHECK(rate < ACCESS_CONNECTIONS);
    if (allowance == NULL || load(&allowance->limits[rate]) == 0)
        return ERR_OK;
    paid_ns = load(&allowance->paid_ns[rate]);
    if (paid_ns < now_ns + period_ns(rate))
        return ERR_OK;
    wait_ms = (paid_ns - now_ns - period_ns(rate)) / 1000000 + 1;
    *retry_ms = wait_ms < ALLOWANCE_RETRY_MS_MAX ? (uint32_t)wait_ms : ALLOWANCE_RETRY_MS_MAX;
    return refuse(allowance, rate);
}

void allowance_charge(struct allowance *allowance, enum access_limit rate, uint64_t amount,
                      uint64_t now_ns)
{
    uint64_t limit, paid_ns, next_ns;
    double cost_ns;

    CHECK(rate < ACCESS_CONNECTIONS);
    limit = allowance == NULL ? 0 : load(&allowance->limits[rate]);
    if (limit == 0 || amount == 0)
        return;
    cost_ns = (double)amount * (double)period_ns(rate) / (double)limit;
    paid_ns = load(&allowance->paid_ns[rate]);
    do {
        double debt_ns = (double)(paid_ns > now_ns ? paid_ns - now_ns : 0) + cost_ns;

        next_ns = now_ns + (debt_ns < (double)DEBT_MAX_NS ? (uint64_t)debt_ns : DEBT_MAX_NS);
    } while (!atomic_compare_exchange_weak_explicit(&allowance->paid_ns[rate], &paid_ns, next_ns,
                                                    memory_order_relaxed, memory_order_relaxed));
}

enum err allowance_enter(struct allowance *allowance)
{
    uint64_t limit = load(&allowance->limits[ACCESS_CONNECTIONS]);
    uint64_t open = atomic_fetch_add_explicit(&allowance->connections, 1, memory_order_relaxed);

    if (limit == 0 || open < limit)
        return ERR_OK;
    allowance_leave(allowance);
    return refuse(allowance, ACCESS_CONNECTIONS);
}

void allowance_leave(struct allowance *allowance)
{
    if (allowance != NULL)
        (void)atomic_fetch_sub_explicit(&allowance->connections, 1, memory_order_relaxed);
}
