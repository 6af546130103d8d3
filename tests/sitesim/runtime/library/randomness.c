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
