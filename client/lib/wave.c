#include "client/lib/wave.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

void wave_sent(struct wave *wave, uint32_t rows)
{
    CHECK(wave->waiting >= rows);
    wave->waiting -= rows;
    wave->in_flight += rows;
}

void wave_completed(struct wave *wave, uint32_t rows)
{
    CHECK(wave->in_flight >= rows);
    wave->in_flight -= rows;
}

bool wave_check_late(struct wave *wave, uint64_t since_ns, uint64_t now_ns)
{
    if (wave->seen != wave->added) {
        wave->seen = wave->added;
        wave->seen_ns = now_ns;
    }
    if (now_ns < wave->seen_ns + WAVE_PAUSE_NS && now_ns < since_ns + WAVE_WAIT_NS_MAX)
        return false;
    /* The caller's window may have shrunk. More often its thread has merely had no core, so the
     * estimate falls by small steps. */
    wave->window = max_u64(wave->window - wave->window / 16, wave->waiting + wave->in_flight);
    return true;
}
