/*
 * tcp_internal.h - what the calls of a program (tcp.c) need of the packets (tcp_packets.c).
 */
#ifndef TESTS_SITESIM_RUNTIME_CORE_TCP_INTERNAL_H
#define TESTS_SITESIM_RUNTIME_CORE_TCP_INTERNAL_H

#include "tests/sitesim/runtime/core/tcp.h"

/* The sequence number of the first byte. */
enum { TCP_FIRST_BYTE = 1 };

/** Let tcp_run() examine the connection of an end that has changed. */
void tcp_schedule(int id);

/** Stop an end from sending and taking packets, and give it this error, which may be 0. */
void tcp_abort(int id, int error);

/** Send a reset from an end to its peer. */
void tcp_send_reset(int id);

#endif
