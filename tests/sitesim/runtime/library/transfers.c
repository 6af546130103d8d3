/*
 * Reading and writing any descriptor. Each call becomes a message, which is tried without waiting,
 * since a call that blocked in the kernel would keep the token.
 */
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/descriptors.h"
#include "tests/sitesim/runtime/library/disk.h"
#include "tests/sitesim/runtime/library/events.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/readiness.h"
#include "tests/sitesim/runtime/library/self.h"
#include "tests/sitesim/runtime/library/sockets.h"

static struct msghdr message_of(const struct iovec *parts, int count)
{
    return (struct msghdr){.msg_iov = (struct iovec *)parts, .msg_iovlen = (size_t)count};
}

static bool is_file(int fd)
{
    return descriptors_find(fd) == NULL && !descriptors_is_channel(fd);
}

/* ---- Receiving ---- */

static long try_receive_real(int fd, struct msghdr *message, int flags)
{
    long result = KERNEL(recvmsg, fd, message, flags | MSG_DONTWAIT);

    if (result == -ENOTSOCK) {
        result = readiness_is_ready(fd, POLLIN)
                     ? KERNEL(readv, fd, message->msg_iov, message->msg_iovlen)
                     : -EAGAIN;
    }
    if (result > 0)
        scheduler_wake_kernel();
    return result;
}

static long try_receive(int fd, struct msghdr *message, int flags)
{
    struct descriptor *descriptor = descriptors_find(fd);

    if (descriptor == NULL)
        return try_receive_real(fd, message, flags);
    switch (descriptor->kind) {
    case DESCRIPTOR_CONNECTION:
        message->msg_namelen = 0;
        message->msg_controllen = 0;
        message->msg_flags = 0;
        return tcp_receive(descriptor->end, message->msg_iov, message->msg_iovlen,
                           flags & MSG_PEEK);
    case DESCRIPTOR_UDP:
        return udp_receive(descriptor->port, message, flags);
    case DESCRIPTOR_EVENT:
    case DESCRIPTOR_TIMER:
        return events_read(descriptor, message->msg_iov->iov_base);
    case DESCRIPTOR_RANDOM:
        simulation_fill_random(message->msg_iov->iov_base, message->msg_iov->iov_len);
        return (long)message->msg_iov->iov_len;
    default:
        return -ENOTCONN;
    }
}

HOOK(ssize_t, recvmsg, int fd, struct msghdr *message, int flags)
{
    long result;

    do {
        result = try_receive(fd, message, flags);
    } while (result == -EAGAIN && (result = readiness_await(fd, POLLIN, flags)) == 0);
    return hook_result(result);
}

HOOK(ssize_t, recvfrom, int fd, void *bytes, size_t size, int flags, void *ret_from,
     socklen_t *from_size)
{
    size_t done = 0;
    ssize_t result;

    do {
        struct iovec rest = {(char *)bytes + done, size - done};
        struct msghdr message = message_of(&rest, 1);

        message.msg_name = ret_from;
        message.msg_namelen = ret_from != NULL ? *from_size : 0;
        result = hook_recvmsg(fd, &message, flags);
        if (ret_from != NULL && result >= 0)
            *from_size = message.msg_namelen;
        done += (size_t)max_i64(result, 0);
    } while ((flags & MSG_WAITALL) && result > 0 && done < size);
    return done > 0 ? (ssize_t)done : result;
}

HOOK(ssize_t, recv, int fd, void *bytes, size_t size, int flags)
{
    return hook_recvfrom(fd, bytes, size, flags, NULL, NULL);
}

HOOK(ssize_t, __recv_chk, int fd, void *bytes, size_t size, size_t capacity, int flags)
{
    CHECK(size <= capacity);
    return hook_recv(fd, bytes, size, flags);
}

HOOK(ssize_t, readv, int fd, const struct iovec *parts, int count)
{
    struct msghdr message = message_of(parts, count);

    if (is_file(fd))
        return hook_result(KERNEL(readv, fd, parts, count));
    return hook_recvmsg(fd, &message, 0);
}

HOOK(ssize_t, read, int fd, void *bytes, size_t size)
{
    return hook_readv(fd, &(struct iovec){bytes, size}, 1);
}
HOOK_ALIAS(__read_chk, read);

HOOK(int, eventfd_read, int fd, uint64_t *ret_count)
{
    return hook_read(fd, ret_count, sizeof *ret_count) < 0 ? -1 : 0;
}

/* ---- Sending ---- */

/* A pipe that is ready takes PIPE_BUF bytes without blocking. */
static long try_write_pipe(int fd, const struct msghdr *message)
{
    const struct iovec *part = message->msg_iov;

    while (part->iov_len == 0 && part + 1 < message->msg_iov + message->msg_iovlen)
        part++;
    if (!readiness_is_ready(fd, POLLOUT))
        return -EAGAIN;
    return KERNEL(write, fd, part->iov_base, min_size(part->iov_len, PIPE_BUF));
}

static long try_send_real(int fd, const struct msghdr *message, int flags)
{
    long result = KERNEL(sendmsg, fd, message, flags | MSG_DONTWAIT);

    if (result == -ENOTSOCK)
        result = try_write_pipe(fd, message);
    if (result > 0)
        scheduler_wake_kernel();
    return result;
}

static long send_datagram(int fd, const struct msghdr *message)
{
    const struct sockaddr_in *to =
        message->msg_name != NULL ? message->msg_name : &descriptors_find(fd)->peer;
    int port = to->sin_port != 0 ? sockets_port_of(fd) : -EDESTADDRREQ;

    return port < 0 ? port : udp_send(port, to, message);
}

static long try_send(int fd, const struct msghdr *message, int flags)
{
    struct descriptor *descriptor = descriptors_find(fd);
    long result = -EPIPE;

    if (descriptor == NULL)
        return try_send_real(fd, message, flags);
    if (descriptor->kind == DESCRIPTOR_EVENT)
        return events_write(descriptor, message->msg_iov->iov_base);
    if (descriptor->kind == DESCRIPTOR_UDP)
        return send_datagram(fd, message);
    if (descriptor->kind == DESCRIPTOR_CONNECTION)
        result = tcp_send(descriptor->end, message->msg_iov, message->msg_iovlen);
    if (result == -EPIPE && !(flags & MSG_NOSIGNAL))
        (void)raise(SIGPIPE);
    return result;
}

static long send_some(int fd, const struct msghdr *message, int flags)
{
    long result;

    do {
        result = try_send(fd, message, flags);
    } while (result == -EAGAIN && (result = readiness_await(fd, POLLOUT, flags)) == 0);
    return result;
}

/* Send the parts from the byte `done` on, until that would block or fails. Returns the total. */
static size_t send_rest(int fd, const struct msghdr *message, int flags, size_t done)
{
    size_t part_end = 0;

    for (size_t i = 0; i < message->msg_iovlen; i++) {
        const struct iovec *part = &message->msg_iov[i];

        for (part_end += part->iov_len; done < part_end;) {
            size_t left = part_end - done;
            struct iovec rest = {(char *)part->iov_base + part->iov_len - left, left};
            struct msghdr next = message_of(&rest, 1);
            long result = send_some(fd, &next, flags | MSG_NOSIGNAL);

            if (result < 0)
                return done;
            done += (size_t)result;
        }
    }
    return done;
}

HOOK(ssize_t, sendmsg, int fd, const struct msghdr *message, int flags)
{
    long result;

    if (descriptors_find_kind(fd, DESCRIPTOR_CONNECTION) != NULL)
        self_maybe_preempt();
    result = send_some(fd, message, flags);
    return result <= 0 ? hook_result(result)
                       : (ssize_t)send_rest(fd, message, flags, (size_t)result);
}

HOOK(ssize_t, sendto, int fd, const void *bytes, size_t size, int flags, const void *to,
     socklen_t to_size)
{
    struct iovec part = {(void *)bytes, size};
    struct msghdr message = message_of(&part, 1);

    message.msg_name = (void *)to;
    message.msg_namelen = to_size;
    return hook_sendmsg(fd, &message, flags);
}

HOOK(ssize_t, send, int fd, const void *bytes, size_t size, int flags)
{
    return hook_sendto(fd, bytes, size, flags, NULL, 0);
}

HOOK(ssize_t, writev, int fd, const struct iovec *parts, int count)
{
    struct msghdr message = message_of(parts, count);

    if (is_file(fd))
        return hook_result(disk_write(fd, parts, count, DISK_AT_POSITION));
    return hook_sendmsg(fd, &message, 0);
}

HOOK(ssize_t, write, int fd, const void *bytes, size_t size)
{
    return hook_writev(fd, &(struct iovec){(void *)bytes, size}, 1);
}

HOOK(int, eventfd_write, int fd, uint64_t count)
{
    return hook_write(fd, &count, sizeof count) < 0 ? -1 : 0;
}

/* ---- The standard streams. libc calls the kernel for them, which would block on a pipe. ---- */

static ssize_t read_stream(void *fd, char *bytes, size_t size)
{
    return hook_read((int)(intptr_t)fd, bytes, size);
}

static ssize_t write_stream(void *fd, const char *bytes, size_t size)
{
    return max_i64(hook_write((int)(intptr_t)fd, bytes, size), 0);
}

static int close_stream(void *fd)
{
    return hook_status(descriptors_close((int)(intptr_t)fd));
}

static void replace_stream(FILE **stream, int fd, const char *mode)
{
    const cookie_io_functions_t functions = {read_stream, write_stream, NULL, close_stream};

    if (!descriptors_is_channel(fd))
        return;
    *stream = fopencookie((void *)(intptr_t)fd, mode, functions);
    CHECK(*stream != NULL);
    (*stream)->_fileno = fd;
    if (fd == STDERR_FILENO)
        CHECK(setvbuf(*stream, NULL, _IONBF, 0) == 0);
}

__attribute__((constructor)) static void replace_streams(void)
{
    replace_stream(&stdin, STDIN_FILENO, "r");
    replace_stream(&stdout, STDOUT_FILENO, "w");
    replace_stream(&stderr, STDERR_FILENO, "w");
}
