/*
 * gateway_try.h - `millrace-gateway try DEVICE`: polls once, and stores nothing.
 *
 * Standard output gets each request, its raw words, each value in all four orders, and the row.
 * It needs no site and takes no lease, but it respects the lock of a serial port.
 *
 * Thread   The main one.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_TRY_H
#define CLIENT_GATEWAY_GATEWAY_TRY_H

#include "client/gateway/gateway_bus.h"

/** Errors: ERR_NOT_FOUND: there is no such device; ERR_IO: the poll failed, or fields were refused;
 * ERR_NO_MEMORY. */
MUST_CHECK enum err gateway_try(const struct gateway_buses *buses, const char *name);

#endif
