/* Random bytes come from the seed. descriptors.h has those of /dev/urandom. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/rand.h>
#include <sys/types.h>

#include "storage/base/check.h"
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

HOOK(ssize_t, getrandom, void *bytes, size_t size, unsigned flags)
{
    (void)flags;
    (void)self_thread();
    simulation_fill_random(bytes, size);
    return (ssize_t)size;
}

HOOK(int, getentropy, void *bytes, size_t size)
{
    (void)hook_getrandom(bytes, size, 0);
    return 0;
}

HOOK(void, arc4random_buf, void *bytes, size_t size)
{
    (void)hook_getrandom(bytes, size, 0);
}

HOOK(uint32_t, arc4random, void)
{
    uint32_t number;

    hook_arc4random_buf(&number, sizeof number);
    return number;
}

static int openssl_bytes(unsigned char *bytes, int size)
{
    (void)hook_getrandom(bytes, (size_t)size, 0);
    return 1;
}

static int openssl_status(void)
{
    return 1;
}

/* OpenSSL's own generator mixes addresses into its seed, which depend on the length of paths. */
__attribute__((constructor)) static void replace_openssl_generator(void)
{
    static const RAND_METHOD method = {
        .bytes = openssl_bytes, .pseudorand = openssl_bytes, .status = openssl_status};

    (void)self_thread();
    CHECK(RAND_set_rand_method(&method) == 1);
}

/* ---- The stack protector ---- */

/* The kernel draws each program's canary, and copies of it stay on the stack. A program that sends
 * or writes uninitialized bytes would thus not replay. Only the dynamic loader is on the stack now,
 * and it checks no canary. */
__attribute__((constructor, no_stack_protector)) static void fix_canary(void)
{
    const uint64_t canary = UINT64_C(0x5f3c9a71e4d2b800);

    __asm__ volatile("movq %0, %%fs:0x28" : : "r"(canary));
}
