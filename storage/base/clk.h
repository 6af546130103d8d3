/*
 * clk.h - the four clocks, each for one purpose.
 *
 *   clk_now_ns     steady, for durations and deadlines. Never compared between machines.
 *   clk_coarse_ms  the same clock, up to 4 ms late but five times cheaper: once a turn of a loop.
 *   clk_boot_ns    steady as well, but it runs on while the machine is suspended.
 *   clk_wall_ns    the time of day, for what users see and for rows without a time. May jump.
 *
 * Any thread. A call takes about 30 ns (coarse: 6): too much for each point of a batch.
 */
#ifndef STORAGE_BASE_CLK_H
#define STORAGE_BASE_CLK_H

#include <stdbool.h>
#include <stdint.h>

#define NS_PER_S  INT64_C(1000000000)
#define NS_PER_MS INT64_C(1000000)
#define NS_PER_US INT64_C(1000)

/** Nanoseconds since an arbitrary moment, such as the machine's start. Never goes back. */
uint64_t clk_now_ns(void);

/** Milliseconds on the scale of clk_now_ns(), never ahead of it. */
uint64_t clk_coarse_ms(void);

/** Nanoseconds since the machine's start, suspensions included. Never goes back. */
uint64_t clk_boot_ns(void);

/** Milliseconds that this thread has run, for limits that other load must not use up. */
int64_t clk_thread_ms(void);

/** Nanoseconds since 1970 UTC. */
int64_t clk_wall_ns(void);

/** Whether the kernel says that NTP keeps the time of day. A system call. */
bool clk_is_synchronized(void);

#endif
