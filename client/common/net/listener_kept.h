/*
 * listener_kept.h - listening sockets that outlive the process: who connects while it restarts
 * waits in the kernel, and is not refused.
 *
 *     listener_kept_begin()   once, before the first listener: shared ones are kept from now on
 *     listener_kept_add()     each socket that the process before has left
 *     listener_open()         takes the kept socket with its address, or else makes a new one
 *     listener_kept_end()     all are open: the sockets that nobody took are closed, since
 *                             connections would wait there for ever
 *     listener_kept_each()    those in use, for whoever keeps them while no process runs
 *     listener_close()        keeps the socket, for a next start in this process
 *
 * LIMITS   LISTENER_KEPT_MAX sockets. Others are not kept, but work.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_NET_LISTENER_KEPT_H
#define CLIENT_COMMON_NET_LISTENER_KEPT_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

enum { LISTENER_KEPT_MAX = 256 };

void listener_kept_begin(void);
/** Takes over the descriptor. Closes it if it is no listening socket. */
void listener_kept_add(int fd);
void listener_kept_end(void);
/** `fd` is borrowed during the call. */
void listener_kept_each(void (*each)(void *arg, int fd), void *arg);

/* ---- For listener.c ------------------------------------------------------------------------- */

/** A kept socket with that address, which is the caller's now; -1: there is none. */
int listener_kept_take(const struct sockaddr_storage *address);
/** Whether a kept socket has that port, at any address. */
bool listener_kept_has(uint16_t port);
/** The port of a socket; 0: it has none. */
uint16_t listener_kept_port(int fd);
/** The caller has a shared socket, and is going to close it after listener_kept_leave(). */
void listener_kept_use(int fd);
void listener_kept_leave(int fd);
/** The caller's socket is not to be kept after all. */
void listener_kept_forget(int fd);

#endif
