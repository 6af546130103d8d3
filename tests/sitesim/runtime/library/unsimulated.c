/* Functions of libc that would give wrong results beside the simulated ones. They end the run. */
#include "tests/sitesim/runtime/library/hook.h"
#include "tests/sitesim/runtime/library/self.h"

#define UNSIMULATED(name)                             \
    HOOK(void, name, void)                            \
    {                                                 \
        (void)self_thread();                          \
        simulation_fail(#name "() is not simulated"); \
    }

UNSIMULATED(posix_spawn)
UNSIMULATED(posix_spawnp)
UNSIMULATED(pthread_cancel)
UNSIMULATED(pthread_kill)
UNSIMULATED(pthread_mutex_clocklock)
UNSIMULATED(pthread_mutex_timedlock)
UNSIMULATED(pthread_rwlock_clockrdlock)
UNSIMULATED(pthread_rwlock_clockwrlock)
UNSIMULATED(pthread_rwlock_timedrdlock)
UNSIMULATED(pthread_rwlock_timedwrlock)
