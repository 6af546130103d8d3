/*
 * first_process.h - lets a program stop at a signal even as process 1 of a container.
 *
 * The kernel discards a signal to that process unless it has a handler, so `docker stop` would wait
 * for its timeout, and then kill the program.
 *
 * Thread   The main thread, before it starts others.
 */
#ifndef STORAGE_BASE_FIRST_PROCESS_H
#define STORAGE_BASE_FIRST_PROCESS_H

/** If this is process 1, exit at SIGTERM and SIGINT, with the code that a shell would report. A
 * handler that the program sets later replaces this one. */
void first_process_take_signals(void);

#endif
