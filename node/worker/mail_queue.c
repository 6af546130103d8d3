#include "node/worker/mail_queue.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/log_line.h"

void mail_queue_add(struct worker *from, const struct worker *to, mail_run run, void *arg)
{
    struct mail_spill *queue = &from->spill[to->number];

    THREAD_OWNED(&from->owner);
    CHECK(from != to);
    if (!ARRAY_GROW(queue->items, queue->capacity, queue->count, 64)) {
        log_error("no memory for a message between workers");
        abort();
    }
    queue->items[queue->count++] = (struct mail){run, arg};
}
