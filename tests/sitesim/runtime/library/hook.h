/*
 * hook.h - replacing the functions of libc.
 *
 * A hook has the symbol of the function that it replaces, but the C name hook_NAME. So it is free
 * of the attributes and inline wrappers that libc's headers give that function. The library's own
 * code never calls a replaced function by its usual name.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_HOOK_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_HOOK_H

#include <dlfcn.h>
#include <errno.h>

#define EXPORTED __attribute__((visibility("default")))

/** Begin the definition of a hook with this return type, name and parameters. */
#define HOOK(type, name, ...)                              \
    EXPORTED type hook_##name(__VA_ARGS__) __asm__(#name); \
    type hook_##name(__VA_ARGS__)

/** Give a hook of this file a further symbol. Further parameters of that function are ignored. */
#define HOOK_ALIAS(name, target) \
    EXPORTED __typeof__(hook_##target) hook_##name __asm__(#name) __attribute__((alias(#target)))

/** The function that a hook of this file replaces. */
#define HOOK_NEXT(name)                     \
    __extension__({                         \
        static void *next;                  \
        if (next == NULL)                   \
            next = dlsym(RTLD_NEXT, #name); \
        (__typeof__(&hook_##name))next;     \
    })

/** Turn a result of the kernel, which may be a negative errno, into one of libc. */
static inline long hook_result(long result)
{
    if (result >= 0)
        return result;
    errno = (int)-result;
    return -1;
}

/** The same for a function that returns an int. */
static inline int hook_status(long result)
{
    return (int)hook_result(result);
}

#endif
