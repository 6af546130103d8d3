/*
 * sockets.h - creating, connecting and configuring IPv4 sockets.
 *
 * Unix sockets are real, and other families do not exist. transfers.c moves the bytes.
 */
#ifndef TESTS_SITESIM_RUNTIME_LIBRARY_SOCKETS_H
#define TESTS_SITESIM_RUNTIME_LIBRARY_SOCKETS_H

/** Return the port of a simulated socket, which is bound if it has none, or a negative errno. */
int sockets_port_of(int fd);

#endif
