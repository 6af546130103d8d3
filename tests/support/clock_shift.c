/*
 * An LD_PRELOAD library that lets a test set the clocks of one process, through the file
 * $CLOCK_SHIFT_FILE. The file holds four i64: the seconds to add to the wall clock, the seconds
 * spent suspended, whether NTP synchronizes the clock, and whether the wall clock shows only whole
 * seconds. Nothing here allocates memory, because the allocator itself reads clocks.
 */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

struct shift {
    int64_t wall_s, slept_s, synchronized, coarse;
};

static const struct shift none;
static const volatile struct shift *shift = &none;

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("CLOCK_SHIFT_FILE");
    int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    void *mapped = mmap(NULL, sizeof none, PROT_READ, MAP_SHARED, fd, 0);

    if (mapped == MAP_FAILED)
        abort();
    shift = mapped;
    (void)close(fd);
}

int clock_gettime(clockid_t id, struct timespec *now)
{
    if (syscall(SYS_clock_gettime, id, now) != 0)
        return -1;
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)
        now->tv_sec += shift->wall_s;
    if (id == CLOCK_REALTIME && shift->coarse)
        now->tv_nsec = 0;
    if (id == CLOCK_BOOTTIME)
        now->tv_sec += shift->slept_s;
    return 0;
}

time_t time(time_t *ret_time)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (ret_time != NULL)
        *ret_time = now.tv_sec;
    return now.tv_sec;
}

int adjtimex(struct timex *clock)
{
    clock->status = shift->synchronized ? 0 : STA_UNSYNC;
    return shift->synchronized ? TIME_OK : TIME_ERROR;
}
