/*
 * sim_clock.h - wrong and jumping clocks, judged by the product's site_clock.h.
 *
 * A minority of the clocks takes any time. Every other one may be far behind after a start. One
 * machine, or all, may be suspended. Each node is also played as a site of its own.
 *
 * This is part of every run. It has its own random numbers, and changes nothing else.
 */
#ifndef TESTS_SIM_SIM_CLOCK_H
#define TESTS_SIM_SIM_CLOCK_H

#include <stdbool.h>

struct sim;

/** Leave a rule out in all runs of this process. False: there is none of that name.
 *
 *    MEDIAN    Retention and stamps go by the clocks of the others, too.
 *    WRITTEN   A clock before the time that was written down does not count.
 *    FRESH     An old answer does not count.
 *    SLEPT     The time is not counted on through a suspension.
 *    RAN       A single node drops by the time that it ran.
 */
bool sim_clock_switch_off(const char *rule);

void sim_clock_begin(struct sim *sim);
/** Each ms. */
void sim_clock_turn(struct sim *sim);

#endif
