#include "storage/compaction/compact_allowance.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

uint64_t compact_allowance_bytes(struct compact_allowance allowance, uint64_t needed)
{
    int64_t period_s = 1, periods;

    CHECK(allowance.bytes_per_s >= 1);
    CHECK(needed <= UINT64_C(1) << 62);
    while ((uint64_t)period_s * allowance.bytes_per_s < needed)
        period_s *= 2;
    periods = floor_divide(allowance.now_s, period_s) -
              floor_divide(allowance.now_s - (int64_t)allowance.waited_s, period_s);
    return (uint64_t)(periods * period_s) * allowance.bytes_per_s;
}
