/*
 * kernel.h - system calls that the simulation itself makes.
 *
 * The launcher's seccomp filter ends the run at a call that waits, reads a clock or is random. It
 * lets such a call pass if its sixth argument is KERNEL_PERMIT, so these calls have at most five.
 * They do not go through libc, whose functions the library replaces. Any thread may make them.
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_KERNEL_H
#define TESTS_SITESIM_RUNTIME_CORE_KERNEL_H

#include <sys/syscall.h>

#define KERNEL_PERMIT 0x51735171

/** Make the system call `name`, and return its result or a negative errno. */
#define KERNEL(...) KERNEL_PADDED(__VA_ARGS__, 0, 0, 0, 0, 0, 0)
#define KERNEL_PADDED(name, a, b, c, d, e, ...) \
    kernel_call(SYS_##name, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e))

/** Make a system call with six arguments, which the filter checks like those of a program. */
static inline long kernel_call_filtered(long number, const long words[6])
{
    register long fourth __asm__("r10") = words[3];
    register long fifth __asm__("r8") = words[4];
    register long sixth __asm__("r9") = words[5];

    /* A permit must not stay in its register, or the program's next call would have it too. */
    __asm__ volatile("syscall\n\txor %%r9d, %%r9d"
                     : "+a"(number), "+r"(sixth)
                     : "D"(words[0]), "S"(words[1]), "d"(words[2]), "r"(fourth), "r"(fifth)
                     : "rcx", "r11", "cc", "memory");
    return number;
}

static inline long kernel_call(long number, long a, long b, long c, long d, long e)
{
    return kernel_call_filtered(number, (const long[]){a, b, c, d, e, KERNEL_PERMIT});
}

#endif
