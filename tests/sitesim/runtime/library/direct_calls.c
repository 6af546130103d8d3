/* The system calls that libuv and others make through syscall(). The filter checks the rest. */
#include <stdarg.h>

#include "tests/sitesim/runtime/core/kernel.h"
#include "tests/sitesim/runtime/library/descriptors.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

enum { ARGUMENT_COUNT = 6 };

HOOK(long, syscall, long number, ...)
{
    long words[ARGUMENT_COUNT];
    va_list arguments;

    va_start(arguments, number);
    for (int i = 0; i < ARGUMENT_COUNT; i++)
        words[i] = va_arg(arguments, long);
    va_end(arguments);
    switch (number) {
    case SYS_close:
        return hook_result(descriptors_close((int)words[0]));
    case SYS_getrandom:
        (void)self_thread();
        simulation_fill_random((void *)words[0], (size_t)words[1]);
        return words[1];
    case SYS_io_uring_setup:
    case SYS_recvmmsg:
    case SYS_sendmmsg: /* libuv does without these. */
        return hook_result(-ENOSYS);
    default:
        return hook_result(kernel_call_filtered(number, words));
    }
}
