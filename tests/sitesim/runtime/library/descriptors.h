/*
 * descriptors.h - the simulated descriptors of this process.
 *
 * Each is backed by a real one, which holds its number, its flags and its socket options. Files,
 * pipes and Unix sockets are only real: they change within the calls of the token's holder. A child
 * does not inherit simulated descriptors.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_DESCRIPTORS_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_DESCRIPTORS_H

#include <sys/epoll.h>

#include "tests/sitesim/runtime/core/simulation.h"

enum { DESCRIPTORS_MAX = 16384 };

enum descriptor_kind {
    DESCRIPTOR_TCP, /* Not connected, though it may be bound or listen. */
    DESCRIPTOR_CONNECTION,
    DESCRIPTOR_UDP,
    DESCRIPTOR_EVENT,
    DESCRIPTOR_TIMER,
    DESCRIPTOR_EPOLL,
    DESCRIPTOR_RANDOM,
};

struct watch {
    int fd;
    struct epoll_event event;
};

struct descriptor {
    enum descriptor_kind kind;
    int references;         /* How many numbers it has; 0 in an unused entry. */
    struct waiters waiters; /* Of an event, a timer or an epoll. */

    int host;                /* That of the thread which has created it. */
    int port;                /* Of a socket that is bound and not a connection, or 0. */
    int end;                 /* Of a connection. */
    struct sockaddr_in peer; /* Of a UDP socket that is connected. */

    uint64_t count;      /* Of an event. */
    clockid_t clock;     /* Of a timer, as are the next two. */
    int64_t due_ns;      /* NEVER if it is not armed. */
    int64_t interval_ns; /* 0 if it expires once. */

    struct watch *watches; /* Of an epoll: its simulated descriptors. Owned. */
    int watch_count;
    int next_watch;          /* Where the next search for ready ones begins. */
    uint64_t checked_events; /* The `kernel_events` at which its real ones were not ready. */
};

/** Return the simulated descriptor with this number, or NULL for a real one. */
struct descriptor *descriptors_find(int fd);

/** Return it only if it has this kind. */
struct descriptor *descriptors_find_kind(int fd, enum descriptor_kind kind);

/** Simulate the descriptor that the kernel has just returned. Returns `fd`, also if negative. */
long descriptors_add(long fd, enum descriptor_kind kind);

/** Check that a number which the kernel has just returned is not simulated, and return it. */
long descriptors_add_real(long fd);

/** Close a descriptor. Returns 0 or a negative errno. */
long descriptors_close(int fd);

/** In a new child, turn the simulated descriptors into the real ones behind them. */
void descriptors_forget_all(void);

/** Whether a real descriptor is a pipe or a socket between processes of the simulation. */
bool descriptors_is_channel(int fd);

/** Return the watch of an epoll for a simulated descriptor, or NULL. */
struct watch *descriptors_find_watch(const struct descriptor *epoll, int fd);

#endif
