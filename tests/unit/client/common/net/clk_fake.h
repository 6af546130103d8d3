/*
 * clk_fake.h - clocks that only the test moves, in place of storage/base/clk.c.
 */
#ifndef TESTS_UNIT_CLIENT_COMMON_NET_CLK_FAKE_H
#define TESTS_UNIT_CLIENT_COMMON_NET_CLK_FAKE_H

#include "storage/base/clk.h"

static uint64_t now_ns;

uint64_t clk_now_ns(void)
{
    return now_ns;
}

uint64_t clk_coarse_ms(void)
{
    return now_ns / NS_PER_MS;
}

uint64_t clk_boot_ns(void)
{
    return now_ns;
}

int64_t clk_wall_ns(void)
{
    return (int64_t)now_ns;
}

#endif
