#include "tests/sitesim/runtime/library/events.h"

#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/clocks.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

HOOK(int, eventfd, unsigned count, int flags)
{
    long fd = descriptors_add(KERNEL(eventfd2, 0, flags), DESCRIPTOR_EVENT);

    if (flags & EFD_SEMAPHORE)
        simulation_fail("EFD_SEMAPHORE is not simulated");
    if (fd >= 0)
        descriptors_find((int)fd)->count = count;
    return hook_status(fd);
}

HOOK(int, timerfd_create, clockid_t clock, int flags)
{
    long fd = descriptors_add(KERNEL(timerfd_create, clock, flags), DESCRIPTOR_TIMER);

    if (fd >= 0)
        descriptors_find((int)fd)->clock = clock;
    return hook_status(fd);
}

HOOK(int, timerfd_settime, int fd, int flags, const struct itimerspec *setting,
     struct itimerspec *ret_old)
{
    struct descriptor *timer = descriptors_find_kind(fd, DESCRIPTOR_TIMER);
    int64_t value_ns = clocks_ns_of(&setting->it_value);

    if (timer == NULL)
        return hook_status(-EBADF);
    if (ret_old != NULL)
        simulation_fail("the old setting of a timerfd is not simulated");
    if (value_ns == 0)
        timer->due_ns = NEVER;
    else if (flags & TFD_TIMER_ABSTIME)
        timer->due_ns = clocks_deadline_ns(timer->clock, &setting->it_value);
    else
        timer->due_ns = self_after(value_ns);
    timer->interval_ns = clocks_ns_of(&setting->it_interval);
    scheduler_notify(&timer->waiters);
    return 0;
}

static void count_expirations(struct descriptor *timer)
{
    while (timer->due_ns <= simulation->now_ns) {
        timer->count++;
        timer->due_ns = timer->interval_ns > 0 ? timer->due_ns + timer->interval_ns : NEVER;
    }
}

long events_read(struct descriptor *descriptor, void *bytes)
{
    count_expirations(descriptor);
    if (descriptor->count == 0)
        return -EAGAIN;
    memcpy(bytes, &descriptor->count, sizeof descriptor->count);
    descriptor->count = 0;
    return sizeof descriptor->count;
}

long events_write(struct descriptor *event, const void *bytes)
{
    uint64_t count;

    memcpy(&count, bytes, sizeof count);
    event->count += count;
    scheduler_notify(&event->waiters);
    self_maybe_preempt();
    return sizeof count;
}
