/*
 * cpu.h - which instructions may be used, of those that not every CPU has.
 *
 *     MILLRACE_SIMD=scalar|avx2|avx512 millraced ...     the level to use; default: the fastest
 *                                                        one of the CPU
 *
 * The hottest loops are compiled once for each level (storage/codec/simd.h) and give the same bytes
 * on all of them. The variable is for comparing levels, and for a CPU that turns out to be broken.
 *
 * The fastest level is not always the highest. Before Ice Lake, AVX-512 lowers the clock of the
 * whole core, so the default there is AVX2, except for threads that only run queries
 * (docs/adr/segments.md).
 *
 * The variable is read before main(). If it names an unknown level, or one that the CPU does not
 * have, the program does not start (exit 64).
 */
#ifndef STORAGE_BASE_CPU_H
#define STORAGE_BASE_CPU_H

#include "storage/base/attrs.h"
#include "storage/base/err.h"

enum cpu_level {
    CPU_SCALAR, /* What every CPU of this architecture has. */
    CPU_AVX2,   /* x86-64: AVX2, FMA, BMI1, BMI2, LZCNT */
    CPU_AVX512, /* x86-64: those, and AVX-512 F, DQ, CD, BW, VL */
    CPU_LEVELS
};

/** The level to use on this thread. */
enum cpu_level cpu_level(void);

/** Let this thread use the highest level by default. That is for a thread which spends so much of
 * its time in those loops that they make up for a lower clock. */
void cpu_prefer_highest(void);

/** The highest level of this CPU. */
enum cpu_level cpu_level_max(void);

const char *cpu_level_name(enum cpu_level level);

/**
 * Use this level from now on, on all threads.
 *
 * Errors   ERR_INVALID: there is no such level, or this CPU does not have it
 * Thread   before other threads start, or in tests
 */
MUST_CHECK enum err cpu_use(const char *name);

#endif
