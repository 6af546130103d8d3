#include <criterion/criterion.h>
#include <pthread.h>

#include "storage/disk/read_watch.h"

static void *read_briefly(void *arg)
{
    read_watch_end(read_watch_begin(2000));
    return arg;
}

Test(read_watch, a_read_hangs_until_it_ends_whatever_other_threads_do)
{
    bool is_watched = read_watch_begin(1000);

    for (int i = 0; i < 300; i++) { /* So many that one of them shares the slot. */
        pthread_t thread;

        cr_assert_eq(pthread_create(&thread, NULL, read_briefly, NULL), 0);
        cr_assert_eq(pthread_join(thread, NULL), 0);
    }
    cr_assert_not(read_watch_hangs(999));
    cr_assert_not(read_watch_hangs(999 + READ_WATCH_HANG_MS));
    cr_assert(read_watch_hangs(1000 + READ_WATCH_HANG_MS));
    read_watch_end(is_watched);
    cr_assert_not(read_watch_hangs(9000 + READ_WATCH_HANG_MS));
}
