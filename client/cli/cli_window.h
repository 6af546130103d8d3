/*
 * cli_window.h - windows of --every that go by the clock of --zone.
 *
 * A window begins when that clock shows a multiple of its width since 1970, or jumps over one. So
 * the day of a clock change has 23 or 25 hours. Where the clock goes back, windows that fit into
 * the repeated time come twice, and a wider one is longer.
 *
 * Times and widths are within the limits below, so that nothing overflows.
 */
#ifndef CLIENT_CLI_CLI_WINDOW_H
#define CLIENT_CLI_CLI_WINDOW_H

#include <stdint.h>

#define CLI_WINDOW_TIME_MAX  INT64_C(7258118400000000000) /* The year 2200; as long before 1970. */
#define CLI_WINDOW_WIDTH_MAX INT64_C(316224000000000000)  /* Ten years. */

/** When the window begins that has this time. */
int64_t cli_window_start(int64_t time_ns, int64_t every_ns);
/** When the window after the one that begins at `start_ns` begins. */
int64_t cli_window_next(int64_t start_ns, int64_t every_ns);
/** How far the zone's clock is ahead of UTC. For any time. */
int64_t cli_window_offset_ns(int64_t time_ns);

#endif
