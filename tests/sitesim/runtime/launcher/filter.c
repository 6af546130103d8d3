#include "tests/sitesim/runtime/launcher/filter.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/futex.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "tests/sitesim/runtime/core/kernel.h"

/* clang-format off */
#define CALL(name) {SYS_##name, #name}

static const struct {
    int number;
    const char *name;
} held_calls[] = {
    /* Waiting. */
    CALL(futex), CALL(futex_waitv), CALL(nanosleep), CALL(clock_nanosleep), CALL(sched_yield),
    CALL(pause), CALL(poll), CALL(ppoll), CALL(select), CALL(pselect6), CALL(epoll_create),
    CALL(epoll_create1), CALL(epoll_ctl), CALL(epoll_wait), CALL(epoll_pwait), CALL(epoll_pwait2),
    CALL(eventfd), CALL(eventfd2), CALL(wait4), CALL(waitid), CALL(rt_sigsuspend),
    CALL(rt_sigtimedwait), CALL(signalfd), CALL(signalfd4), CALL(flock), CALL(io_setup),
    CALL(io_uring_setup), CALL(semop), CALL(semtimedop), CALL(msgrcv), CALL(mq_open),
    CALL(inotify_init), CALL(inotify_init1),
    /* Clocks and chance. */
    CALL(clock_gettime), CALL(gettimeofday), CALL(time), CALL(times), CALL(getrusage),
    CALL(adjtimex), CALL(clock_adjtime), CALL(alarm), CALL(setitimer), CALL(timer_create),
    CALL(timerfd_create), CALL(getrandom),
    /* Sockets. */
    CALL(bind), CALL(listen), CALL(accept), CALL(accept4), CALL(connect), CALL(shutdown),
    CALL(sendto), CALL(sendmsg), CALL(sendmmsg), CALL(recvfrom), CALL(recvmsg), CALL(recvmmsg),
    /* What a power cut has to know of. */
    CALL(fsync), CALL(fdatasync), CALL(sync), CALL(syncfs), CALL(msync), CALL(pwrite64),
    CALL(pwritev), CALL(pwritev2), CALL(truncate),
    /* Processes and threads. */
    CALL(kill), CALL(vfork), CALL(exit), CALL(exit_group),
};
/* clang-format on */

enum { HELD_COUNT = sizeof held_calls / sizeof *held_calls, OTHER_INSTRUCTIONS_MAX = 32 };

struct program {
    struct sock_filter instructions[2 * HELD_COUNT + OTHER_INSTRUCTIONS_MAX];
    unsigned short count;
};

static void add(struct program *program, uint16_t code, uint32_t operand)
{
    program->instructions[program->count++] = (struct sock_filter){.code = code, .k = operand};
}

/* Of a 64-bit argument, this loads the lower half. */
static void load(struct program *program, size_t offset)
{
    add(program, BPF_LD | BPF_W | BPF_ABS, (uint32_t)offset);
}

static void skip_unless(struct program *program, uint32_t value, uint8_t count)
{
    add(program, BPF_JMP | BPF_JEQ | BPF_K, value);
    program->instructions[program->count - 1].jf = count;
}

static void return_if(struct program *program, uint32_t value, uint32_t action)
{
    skip_unless(program, value, 1);
    add(program, BPF_RET | BPF_K, action);
}

int filter_install(void)
{
    struct program program = {0};

    load(&program, offsetof(struct seccomp_data, args[5]));
    return_if(&program, KERNEL_PERMIT, SECCOMP_RET_ALLOW);
    load(&program, offsetof(struct seccomp_data, nr));
    return_if(&program, SYS_socket, SECCOMP_RET_ERRNO | EAFNOSUPPORT);

    /* Programs then copy with read() and write(), which the library sees. */
    return_if(&program, SYS_sendfile, SECCOMP_RET_ERRNO | ENOSYS);
    return_if(&program, SYS_splice, SECCOMP_RET_ERRNO | ENOSYS);
    return_if(&program, SYS_copy_file_range, SECCOMP_RET_ERRNO | ENOSYS);

    /* libc wakes its own futexes even if no thread waits. */
    skip_unless(&program, SYS_futex, 5);
    load(&program, offsetof(struct seccomp_data, args[1]));
    add(&program, BPF_ALU | BPF_AND | BPF_K, (uint32_t)FUTEX_CMD_MASK);
    return_if(&program, FUTEX_WAKE, SECCOMP_RET_ALLOW);
    add(&program, BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF);

    for (size_t i = 0; i < HELD_COUNT; i++)
        return_if(&program, (uint32_t)held_calls[i].number, SECCOMP_RET_USER_NOTIF);
    add(&program, BPF_RET | BPF_K, SECCOMP_RET_ALLOW);

    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
        return -1;
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                        SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_SPEC_ALLOW,
                        &(struct sock_fprog){program.count, program.instructions});
}

const char *filter_name_of(int number)
{
    for (size_t i = 0; i < HELD_COUNT; i++) {
        if (held_calls[i].number == number)
            return held_calls[i].name;
    }
    return "unknown";
}
