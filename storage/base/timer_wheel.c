#include "storage/base/timer_wheel.h"

#include "storage/base/attrs.h"
#include "storage/base/integers.h"

void timer_wheel_init(struct timer_wheel *wheel)
{
    wheel->run_ms = 0;
    for (unsigned i = 0; i < TIMER_WHEEL_SLOTS; i++)
        list_init(&wheel->slots[i]);
}

void timer_wheel_set(struct timer_wheel *wheel, struct wheel_timer *timer, uint64_t due_ms)
{
    uint64_t slot = max_u64(due_ms, wheel->run_ms) / TIMER_WHEEL_SLOT_MS;

    if (timer->due_ms == due_ms && list_is_linked(&timer->link))
        return;
    list_remove(&timer->link);
    timer->due_ms = due_ms;
    list_append(&wheel->slots[slot % TIMER_WHEEL_SLOTS], &timer->link);
}

void timer_wheel_run(struct timer_wheel *wheel, uint64_t now_ms,
                     void (*expire)(struct wheel_timer *timer, uint64_t now_ms))
{
    uint64_t first = wheel->run_ms / TIMER_WHEEL_SLOT_MS, last;

    wheel->run_ms = max_u64(wheel->run_ms, now_ms);
    last = min_u64(wheel->run_ms / TIMER_WHEEL_SLOT_MS, first + TIMER_WHEEL_SLOTS - 1);
    list_init(&wheel->visited);
    for (uint64_t slot = first; slot <= last; slot++)
        list_splice(&wheel->visited, &wheel->slots[slot % TIMER_WHEEL_SLOTS]);
    while (!list_is_empty(&wheel->visited)) {
        struct list *link = list_pop(&wheel->visited);
        struct wheel_timer *timer = CONTAINER_OF(link, struct wheel_timer, link);

        if (timer->due_ms <= now_ms)
            expire(timer, now_ms);
        else
            timer_wheel_set(wheel, timer, timer->due_ms);
    }
}
