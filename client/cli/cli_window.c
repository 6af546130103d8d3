#include "client/cli/cli_window.h"

#include "client/cli/read/zone.h"

#define SECOND INT64_C(1000000000)

int64_t cli_window_offset_ns(int64_t time_ns)
{
    return zone_offset_s(time_ns / SECOND - (time_ns % SECOND < 0)) * SECOND;
}

static int64_t multiple_after(int64_t time_ns, int64_t every_ns)
{
    return (time_ns / every_ns + (time_ns % every_ns >= 0)) * every_ns;
}

/* When the clock is changed, between two times that have different offsets. */
static int64_t find_change(int64_t before_ns, int64_t after_ns)
{
    int64_t offset_ns = cli_window_offset_ns(before_ns);

    while (after_ns - before_ns > 1) {
        int64_t middle_ns = before_ns + (after_ns - before_ns) / 2;

        if (cli_window_offset_ns(middle_ns) == offset_ns)
            before_ns = middle_ns;
        else
            after_ns = middle_ns;
    }
    return after_ns;
}

int64_t cli_window_next(int64_t start_ns, int64_t every_ns)
{
    int64_t time_ns = start_ns, offset_ns = cli_window_offset_ns(time_ns);
    int64_t wall_ns = multiple_after(time_ns + offset_ns, every_ns);

    while (cli_window_offset_ns(wall_ns - offset_ns) != offset_ns) {
        int64_t old_ns = offset_ns;

        time_ns = find_change(time_ns, wall_ns - offset_ns);
        offset_ns = cli_window_offset_ns(time_ns);
        if (every_ns <= old_ns - offset_ns)
            wall_ns = multiple_after(time_ns + offset_ns - 1, every_ns);
        if (time_ns + offset_ns >= wall_ns)
            return time_ns;
    }
    return wall_ns - offset_ns;
}

int64_t cli_window_start(int64_t time_ns, int64_t every_ns)
{
    /* No window is twice its width, so the steps from here meet a true start in time. */
    int64_t start_ns = time_ns - 4 * every_ns, next_ns;

    while ((next_ns = cli_window_next(start_ns, every_ns)) <= time_ns)
        start_ns = next_ns;
    return start_ns;
}
