/*
 * readiness.h - poll(), select() and epoll, over simulated and real descriptors alike.
 *
 * Only level-triggered epoll is simulated. Any other ends the run.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_READINESS_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_READINESS_H

#include <stdbool.h>

/** Whether a call on `fd` for POLLIN or POLLOUT would return at once. */
bool readiness_is_ready(int fd, short event);

/**
 * Wait as a blocking call does, with the descriptor's flags and timeouts and these MSG_* flags.
 * Returns 0 once it is ready, -EAGAIN or -EINTR.
 */
int readiness_await(int fd, short event, int flags);

#endif
