/*
 * machine.h - what the generator runs on, and what it takes of it.
 *
 * Thread   Any.
 */
#ifndef LOADGEN_MACHINE_H
#define LOADGEN_MACHINE_H

#include <stddef.h>
#include <stdint.h>

/** The number of cores that this process may run on; at least 1. */
uint32_t machine_cores(void);
/** CPU time of this process so far, user and system. */
double machine_own_cpu_s(void);
/** Raise the limit of open files as far as allowed, and return it. */
uint64_t machine_raise_descriptors(void);
/** Name, processor, memory and kernel, as a line for people. */
void machine_describe(char *room, size_t size);

#endif
