#include "tests/sitesim/runtime/library/readiness.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/select.h>
#include <sys/time.h>

#include "storage/base/integers.h"
#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/clocks.h"
#include "tests/sitesim/runtime/library/descriptors.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

/* A loop that always finds an event lets others run after this many turns. */
enum { BUSY_TURNS_MAX = 8 };

/* How to wait for the descriptors that were examined. The thread is already among their waiters. */
struct wait {
    uintptr_t key;
    int64_t deadline_ns;
};

static int collect(int fd, struct epoll_event *events, int capacity, struct wait *wait);

/* ---- One descriptor ---- */

static int readable_from(int64_t time_ns, struct wait *wait)
{
    if (time_ns <= simulation->now_ns)
        return POLLIN;
    wait->deadline_ns = min_i64(wait->deadline_ns, time_ns);
    return 0;
}

static int socket_bits(const struct descriptor *socket, struct wait *wait)
{
    struct port *port = &simulation->network.ports[socket->port];

    if (socket->kind == DESCRIPTOR_CONNECTION) {
        scheduler_enlist(&tcp_end(socket->end)->waiters);
        return tcp_readiness(socket->end);
    }
    scheduler_enlist(&port->waiters);
    if (socket->kind == DESCRIPTOR_UDP)
        return POLLOUT | readable_from(udp_arrival_ns(socket->port), wait);
    if (port->backlog_max == 0)
        return POLLOUT | POLLHUP;
    return port->backlog > 0 ? POLLIN : 0;
}

static int simulated_bits(int fd, struct descriptor *descriptor, struct wait *wait)
{
    struct epoll_event any;

    scheduler_enlist(&descriptor->waiters);
    switch (descriptor->kind) {
    case DESCRIPTOR_EVENT:
        return POLLOUT | (descriptor->count > 0 ? POLLIN : 0);
    case DESCRIPTOR_TIMER:
        return readable_from(descriptor->due_ns, wait);
    case DESCRIPTOR_EPOLL:
        return collect(fd, &any, 1, wait) > 0 ? POLLIN : 0;
    case DESCRIPTOR_RANDOM:
        return POLLIN;
    default:
        return socket_bits(descriptor, wait);
    }
}

static int ready_bits(int fd, int wanted, struct wait *wait)
{
    struct descriptor *descriptor = descriptors_find(fd);
    struct pollfd real = {.fd = fd, .events = (short)wanted};

    if (descriptor != NULL)
        return simulated_bits(fd, descriptor, wait) & (wanted | POLLERR | POLLHUP);
    wait->key = KEY_KERNEL;
    (void)KERNEL(poll, &real, 1, 0);
    return real.revents;
}

bool readiness_is_ready(int fd, short event)
{
    return ready_bits(fd, event, &(struct wait){0}) != 0;
}

static int64_t timeout_ns(int fd, short event)
{
    struct timeval limit = {0};

    (void)KERNEL(getsockopt, fd, SOL_SOCKET, event == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO, &limit,
                 &(socklen_t){sizeof limit});
    return timerisset(&limit) ? limit.tv_sec * NS_PER_S + limit.tv_usec * NS_PER_US : -1;
}

int readiness_await(int fd, short event, int flags)
{
    int64_t deadline_ns;

    if ((flags & MSG_DONTWAIT) || (KERNEL(fcntl, fd, F_GETFL) & O_NONBLOCK))
        return -EAGAIN;
    deadline_ns = self_after(timeout_ns(fd, event));
    for (;;) {
        struct wait wait = {KEY_DESCRIPTORS, deadline_ns};

        if (ready_bits(fd, event, &wait) != 0)
            return 0;
        if (simulation->now_ns >= deadline_ns)
            return -EAGAIN;
        if (self_wait(wait.key, wait.deadline_ns) == SELF_INTERRUPTED)
            return -EINTR;
    }
}

/* ---- poll() and select() ---- */

static int64_t ns_of_ms(int ms)
{
    return ms < 0 ? -1 : ms * NS_PER_MS;
}

/* Time passes only between the turns of threads, so one that never has to wait must yield. */
static void take_turn(void)
{
    static _Thread_local int busy_turns;
    static _Thread_local unsigned long switches;

    (void)self_thread();
    busy_turns = switches == simulation->scheduler.switches ? busy_turns + 1 : 0;
    if (busy_turns == BUSY_TURNS_MAX)
        self_sleep_until(simulation->now_ns);
    switches = simulation->scheduler.switches - (busy_turns == BUSY_TURNS_MAX);
}

static int poll_for(struct pollfd *list, nfds_t count, int64_t duration_ns)
{
    const int64_t deadline_ns = self_after(duration_ns);

    take_turn();
    for (;;) {
        struct wait wait = {KEY_DESCRIPTORS, deadline_ns};
        int ready = 0;

        for (struct pollfd *one = list; one < list + count; one++) {
            one->revents = (short)(one->fd < 0 ? 0 : ready_bits(one->fd, one->events, &wait));
            ready += one->revents != 0;
        }
        if (ready > 0 || simulation->now_ns >= deadline_ns)
            return ready;
        if (self_wait(wait.key, wait.deadline_ns) >= SELF_RESTARTED)
            return -EINTR;
    }
}

HOOK(int, poll, struct pollfd *list, nfds_t count, int timeout_ms)
{
    return hook_status(poll_for(list, count, ns_of_ms(timeout_ms)));
}
HOOK_ALIAS(__poll_chk, poll);

HOOK(int, ppoll, struct pollfd *list, nfds_t count, const struct timespec *timeout,
     const sigset_t *mask)
{
    sigset_t old;
    int result;

    (void)pthread_sigmask(SIG_SETMASK, mask, &old);
    result = poll_for(list, count, clocks_ns_of(timeout));
    (void)pthread_sigmask(SIG_SETMASK, &old, NULL);
    return hook_status(result);
}
HOOK_ALIAS(__ppoll_chk, ppoll);

/* Leave a descriptor in a set only if it is ready, and return whether it is left there. */
static int keep_if(fd_set *set, int fd, bool is_ready)
{
    if (set != NULL && !is_ready)
        FD_CLR(fd, set);
    return set != NULL && FD_ISSET(fd, set);
}

HOOK(int, select, int count, fd_set *reads, fd_set *writes, fd_set *exceptions,
     struct timeval *timeout)
{
    struct pollfd list[FD_SETSIZE];
    int ready;

    for (int fd = 0; fd < count; fd++) {
        int events = keep_if(reads, fd, true) * POLLIN | keep_if(writes, fd, true) * POLLOUT;

        list[fd] = (struct pollfd){.fd = events != 0 ? fd : -1, .events = (short)events};
    }
    ready =
        poll_for(list, (nfds_t)count,
                 timeout == NULL ? -1 : timeout->tv_sec * NS_PER_S + timeout->tv_usec * NS_PER_US);
    if (ready < 0)
        return hook_status(ready);
    ready = 0;
    for (int fd = 0; fd < count; fd++) {
        ready += keep_if(reads, fd, list[fd].revents & ~POLLOUT);
        ready += keep_if(writes, fd, list[fd].revents & ~POLLIN);
        ready += keep_if(exceptions, fd, false);
    }
    return ready;
}

/* ---- epoll. Real descriptors are in the real epoll behind a simulated one. ---- */

HOOK(int, epoll_create1, int flags)
{
    return hook_status(descriptors_add(KERNEL(epoll_create1, flags), DESCRIPTOR_EPOLL));
}

HOOK(int, epoll_create, int size)
{
    (void)size;
    return hook_epoll_create1(0);
}

HOOK(int, epoll_ctl, int epoll_fd, int operation, int fd, struct epoll_event *event)
{
    struct descriptor *epoll = descriptors_find_kind(epoll_fd, DESCRIPTOR_EPOLL);
    struct watch *watch;

    if (epoll == NULL)
        return hook_status(-EBADF);
    scheduler_notify(&epoll->waiters);
    if (operation != EPOLL_CTL_DEL && (event->events & (EPOLLET | EPOLLONESHOT)))
        simulation_fail("only level-triggered epoll is simulated");
    if (descriptors_find(fd) == NULL) {
        epoll->checked_events = 0;
        return hook_status(KERNEL(epoll_ctl, epoll_fd, operation, fd, event));
    }
    watch = descriptors_find_watch(epoll, fd);
    if ((watch == NULL) != (operation == EPOLL_CTL_ADD))
        return hook_status(watch == NULL ? -ENOENT : -EEXIST);
    if (operation == EPOLL_CTL_ADD)
        watch = &epoll->watches[epoll->watch_count++];
    *watch = operation == EPOLL_CTL_DEL ? epoll->watches[--epoll->watch_count]
                                        : (struct watch){fd, *event};
    return 0;
}

static int collect(int fd, struct epoll_event *events, int capacity, struct wait *wait)
{
    struct descriptor *epoll = descriptors_find(fd);
    int count = 0;

    scheduler_enlist(&epoll->waiters);
    wait->key = KEY_KERNEL;
    if (epoll->checked_events != simulation->scheduler.kernel_events) {
        count = (int)max_i64(KERNEL(epoll_wait, fd, events, capacity, 0), 0);
        if (count == 0)
            epoll->checked_events = simulation->scheduler.kernel_events;
    }
    for (int seen = 0; seen < epoll->watch_count; seen++) {
        const int at = (epoll->next_watch + seen) % epoll->watch_count;
        const struct watch *watch = &epoll->watches[at];
        int bits = ready_bits(watch->fd, (int)watch->event.events, wait);

        if (bits != 0 && count == capacity) { /* It comes first the next time, so none starves. */
            epoll->next_watch = at;
            break;
        }
        if (bits != 0)
            events[count++] = (struct epoll_event){(uint32_t)bits, watch->event.data};
    }
    return count;
}

HOOK(int, epoll_wait, int fd, struct epoll_event *events, int capacity, int timeout_ms)
{
    const int64_t deadline_ns = self_after(ns_of_ms(timeout_ms));

    take_turn();
    while (descriptors_find_kind(fd, DESCRIPTOR_EPOLL) != NULL) {
        struct wait wait = {KEY_DESCRIPTORS, deadline_ns};
        int count = collect(fd, events, capacity, &wait);

        if (count > 0 || simulation->now_ns >= deadline_ns)
            return count;
        if (self_wait(wait.key, wait.deadline_ns) >= SELF_RESTARTED)
            return hook_status(-EINTR);
    }
    return hook_status(-EBADF);
}

HOOK(int, epoll_pwait, int fd, struct epoll_event *events, int capacity, int timeout_ms,
     const sigset_t *mask)
{
    if (mask != NULL)
        simulation_fail("epoll_pwait() with a signal mask is not simulated");
    return hook_epoll_wait(fd, events, capacity, timeout_ms);
}
