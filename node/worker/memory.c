#include "node/worker/memory.h"

#include <inttypes.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/metric.h"

enum { WANTED_S = 3 };         /* This is longer than the retry interval of waiting requests. */
enum { SHORT_MS_MAX = 10000 }; /* A burst must not take every node out of a load balancer. */

static struct {
    uint64_t limit;
    _Atomic uint64_t available, peer_available;
    _Atomic enum memory_pressure pressure;
    _Atomic uint64_t short_ns;   /* Since when the pressure is MEMORY_SHORT; 0: it is not. */
    _Atomic uint64_t peer_limit; /* The lowest limit that a peer has reported. */
    struct {
        alignas(CACHE_LINE) struct buf_account account;
        _Atomic uint64_t wanted_ns; /* Until when the budget counts as wanted. */
        _Atomic uint64_t exempt;
    } used[BUDGETS];
} memory = {.limit = BUDGET_LIMIT_MAX,
            .available = BUDGET_LIMIT_MAX,
            .peer_available = UINT64_MAX,
            .peer_limit = UINT64_MAX};

void memory_open(uint64_t limit)
{
    CHECK(limit >= BUDGET_LIMIT_MIN);
    memory.limit = limit;
    memory_set_available(limit);
}

uint64_t memory_limit(void)
{
    return memory.limit;
}

void memory_set_available(uint64_t bytes)
{
    CHECK(bytes >= BUDGET_LIMIT_MIN && bytes <= memory.limit);
    if (bytes != memory_available()) /* All workers keep reading this cache line. */
        atomic_store_explicit(&memory.available, bytes, memory_order_relaxed);
}

uint64_t memory_available(void)
{
    return atomic_load_explicit(&memory.available, memory_order_relaxed);
}

/* The largest request must always fit into the budget for ingest, or its sender would lose it. */
uint64_t memory_budget(enum budget budget)
{
    return budget_bytes(budget == BUDGET_INGEST ? memory.limit : memory_available(), budget);
}

/* ---- Counting ------------------------------------------------------------------------------ */

uint64_t memory_used(enum budget budget)
{
    return atomic_load_explicit(&memory.used[budget].account.bytes, memory_order_relaxed);
}

static void want(enum budget budget)
{
    atomic_store_explicit(&memory.used[budget].wanted_ns,
                          clk_now_ns() + WANTED_S * (uint64_t)NS_PER_S, memory_order_relaxed);
}

bool memory_is_wanted(enum budget budget)
{
    return clk_now_ns() <
           atomic_load_explicit(&memory.used[budget].wanted_ns, memory_order_relaxed);
}

bool memory_has_space(enum budget budget, uint64_t more)
{
    uint64_t exempt = atomic_load_explicit(&memory.used[budget].exempt, memory_order_relaxed);

    return memory_used(budget) + more <= memory_budget(budget) + exempt;
}

void memory_exempt(enum budget budget, uint64_t bytes)
{
    atomic_store_explicit(&memory.used[budget].exempt, bytes, memory_order_relaxed);
}

bool memory_fits(enum budget budget, uint64_t more)
{
    if (!memory_is_short() && memory_has_space(budget, more))
        return true;
    want(budget);
    return false;
}

void memory_hold(enum budget budget, uint64_t *counted, uint64_t bytes)
{
    if (bytes != *counted) /* If the amount falls, the difference and the sum both wrap. */
        atomic_fetch_add_explicit(&memory.used[budget].account.bytes, bytes - *counted,
                                  memory_order_relaxed);
    *counted = bytes;
}

void memory_charge(enum budget budget, struct buf *buf)
{
    buf_charge(buf, &memory.used[budget].account);
}

enum err memory_refuse(enum budget budget)
{
    want(budget);
    metric_add(METRIC_MEMORY_REFUSED, 1);
    if (memory_is_short())
        return err_set(ERR_BUSY, "the node is near its memory.limit of %" PRIu64 " MiB",
                       memory.limit >> 20);
    return err_set(ERR_BUSY, "the \"%s\" budget of memory.limit is temporarily exhausted",
                   budget_name(budget));
}

void memory_set_pressure(enum memory_pressure pressure)
{
    if (pressure != MEMORY_SHORT || !memory_is_short())
        atomic_store_explicit(&memory.short_ns, pressure == MEMORY_SHORT ? clk_now_ns() : 0,
                              memory_order_relaxed);
    atomic_store_explicit(&memory.pressure, pressure, memory_order_relaxed);
}

enum memory_pressure memory_pressure(void)
{
    return atomic_load_explicit(&memory.pressure, memory_order_relaxed);
}

bool memory_is_short(void)
{
    return memory_pressure() == MEMORY_SHORT;
}

enum err memory_check_ready(void)
{
    uint64_t since_ns = atomic_load_explicit(&memory.short_ns, memory_order_relaxed);

    if (since_ns == 0 || (clk_now_ns() - since_ns) / NS_PER_MS < SHORT_MS_MAX)
        return ERR_OK;
    return err_set(ERR_UNAVAILABLE,
                   "the node is near its memory.limit of %" PRIu64 " MiB and is rejecting writes",
                   memory.limit >> 20);
}

/* ---- Other nodes --------------------------------------------------------------------------- */

void memory_set_peer_limit(uint64_t limit)
{
    atomic_store_explicit(&memory.peer_limit, limit, memory_order_relaxed);
}

uint64_t memory_site_limit(void)
{
    uint64_t peer_limit = atomic_load_explicit(&memory.peer_limit, memory_order_relaxed);

    return peer_limit < memory.limit ? peer_limit : memory.limit;
}

void memory_set_peer_available(uint64_t bytes)
{
    atomic_store_explicit(&memory.peer_available, bytes, memory_order_relaxed);
}

uint64_t memory_site_available(void)
{
    uint64_t peers = atomic_load_explicit(&memory.peer_available, memory_order_relaxed);

    return min_u64(min_u64(peers, memory_available()), memory_site_limit());
}
