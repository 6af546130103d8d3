#include "client/common/net/listener_kept.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

/* One socket. A free one is our own descriptor; one in use is its listener's. */
struct kept {
    int fd;
    bool in_use;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
/* Guarded by `lock`. */
static struct kept kept[LISTENER_KEPT_MAX];
static unsigned count;
static bool keeps;

static void add(int fd, bool in_use)
{
    if (count < LISTENER_KEPT_MAX)
        kept[count++] = (struct kept){fd, in_use};
    else if (!in_use)
        (void)close(fd);
}

static bool is_same(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
    const struct sockaddr_in *a4 = (const struct sockaddr_in *)a;
    const struct sockaddr_in *b4 = (const struct sockaddr_in *)b;
    const struct sockaddr_in6 *a6 = (const struct sockaddr_in6 *)a;
    const struct sockaddr_in6 *b6 = (const struct sockaddr_in6 *)b;

    if (a->ss_family != b->ss_family)
        return false;
    if (a->ss_family == AF_INET)
        return a4->sin_port == b4->sin_port && a4->sin_addr.s_addr == b4->sin_addr.s_addr;
    return a->ss_family == AF_INET6 && a6->sin6_port == b6->sin6_port &&
           memcmp(&a6->sin6_addr, &b6->sin6_addr, sizeof a6->sin6_addr) == 0;
}

void listener_kept_begin(void)
{
    (void)pthread_mutex_lock(&lock);
    keeps = true;
    (void)pthread_mutex_unlock(&lock);
}

void listener_kept_add(int fd)
{
    int listens = 0;
    socklen_t size = sizeof listens;

    if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) != 0 || !listens ||
        fcntl(fd, F_SETFD, FD_CLOEXEC) != 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0) {
        (void)close(fd);
        return;
    }
    (void)pthread_mutex_lock(&lock);
    add(fd, false);
    (void)pthread_mutex_unlock(&lock);
}

void listener_kept_end(void)
{
    unsigned left = 0;

    (void)pthread_mutex_lock(&lock);
    for (unsigned i = 0; i < count; i++) {
        if (kept[i].in_use)
            kept[left++] = kept[i];
        else
            (void)close(kept[i].fd);
    }
    count = left;
    (void)pthread_mutex_unlock(&lock);
}

void listener_kept_each(void (*each)(void *arg, int fd), void *arg)
{
    (void)pthread_mutex_lock(&lock);
    for (unsigned i = 0; i < count; i++) {
        if (kept[i].in_use)
            each(arg, kept[i].fd);
    }
    (void)pthread_mutex_unlock(&lock);
}

int listener_kept_take(const struct sockaddr_storage *address)
{
    int found = -1;

    (void)pthread_mutex_lock(&lock);
    for (unsigned i = 0; i < count && found < 0; i++) {
        struct sockaddr_storage own = {0};
        socklen_t size = sizeof own;

        if (kept[i].in_use || getsockname(kept[i].fd, (struct sockaddr *)&own, &size) != 0 ||
            !is_same(&own, address))
            continue;
        found = kept[i].fd;
        kept[i] = kept[--count];
    }
    (void)pthread_mutex_unlock(&lock);
    return found;
}

uint16_t listener_kept_port(int fd)
{
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;

    (void)getsockname(fd, (struct sockaddr *)&address, &size);
    if (address.ss_family == AF_INET)
        return ntohs(((const struct sockaddr_in *)&address)->sin_port);
    return address.ss_family == AF_INET6 ? ntohs(((const struct sockaddr_in6 *)&address)->sin6_port)
                                         : 0;
}

bool listener_kept_has(uint16_t port)
{
    bool found = false;

    (void)pthread_mutex_lock(&lock);
    for (unsigned i = 0; i < count && !found; i++)
        found = listener_kept_port(kept[i].fd) == port;
    (void)pthread_mutex_unlock(&lock);
    return found;
}

void listener_kept_use(int fd)
{
    (void)pthread_mutex_lock(&lock);
    if (keeps)
        add(fd, true);
    (void)pthread_mutex_unlock(&lock);
}

void listener_kept_leave(int fd)
{
    (void)pthread_mutex_lock(&lock);
    for (unsigned i = 0; i < count; i++) {
        int copy;

        if (!kept[i].in_use || kept[i].fd != fd)
            continue;
        copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
        if (copy >= 0)
            kept[i] = (struct kept){copy, false};
        else
            kept[i] = kept[--count];
        break;
    }
    (void)pthread_mutex_unlock(&lock);
}

void listener_kept_forget(int fd)
{
    (void)pthread_mutex_lock(&lock);
    for (unsigned i = 0; i < count; i++) {
        if (kept[i].in_use && kept[i].fd == fd)
            kept[i] = kept[--count];
    }
    (void)pthread_mutex_unlock(&lock);
}
