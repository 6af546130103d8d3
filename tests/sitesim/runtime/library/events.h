/*
 * events.h - eventfd and timerfd.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_EVENTS_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_EVENTS_H

#include "tests/sitesim/runtime/library/descriptors.h"

/** Read the counter of an event or a timer into 8 bytes. Returns 8, or -EAGAIN. */
long events_read(struct descriptor *descriptor, void *bytes);

/** Add the number in 8 bytes to the counter of an event. Returns 8. */
long events_write(struct descriptor *event, const void *bytes);

#endif
