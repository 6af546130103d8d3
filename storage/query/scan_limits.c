#include "storage/query/scan_limits.h"

#include <stdbool.h>
#include <stddef.h>

#include "storage/base/clk.h"

static _Thread_local scan_pause_cb pause_of_thread;
static _Thread_local void *pause_arg;

static bool is_set(const atomic_bool *flag)
{
    /* Relaxed: nothing else is handed over with it. */
    return flag != NULL && atomic_load_explicit(flag, memory_order_relaxed);
}

void scan_set_pause(scan_pause_cb pause, void *arg)
{
    pause_of_thread = pause;
    pause_arg = arg;
}

enum err scan_check(const struct scan_limits *limits)
{
    if (pause_of_thread != NULL)
        pause_of_thread(pause_arg, limits);
    if (is_set(limits->cancel) || is_set(limits->stop))
        return err_set(ERR_CANCELED, "the query was canceled");
    if (limits->deadline_ns != 0 && clk_now_ns() > limits->deadline_ns)
        return err_set(ERR_TIMEOUT, "the query took too long: narrow the time range, select fewer "
                                    "series, or raise the timeout");
    return ERR_OK;
}

enum err scan_charge(const struct scan_limits *limits, double values)
{
    if (limits->values_left == NULL)
        return ERR_OK;
    *limits->values_left -= values;
    return *limits->values_left < 0 ? err_set(ERR_TOO_LARGE, "the scan would read too many values")
                                    : ERR_OK;
}
