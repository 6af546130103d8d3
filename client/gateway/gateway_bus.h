/*
 * gateway_bus.h - Modbus buses and their devices: the section `modbus`.
 *
 *     modbus:
 *       - bus: tcp://10.0.0.20:502
 *         devices: [{name: press-7, unit: 3, profile: meter, every: 1s}]
 *
 * docs/write/modbus.md describes the keys.
 *
 * Memory   That of the yaml_config, which also keeps the errors.
 * Thread   Any, once it is read.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_BUS_H
#define CLIENT_GATEWAY_GATEWAY_BUS_H

#include "client/gateway/gateway_profile.h"

enum {
    GATEWAY_BUSES_MAX = 256,
    GATEWAY_DEVICES_MAX = 4096, /* The limit for all buses together. */
    GATEWAY_BUS_NAME_MAX = 256, /* In bytes, including the NUL. */
};

struct gateway_device {
    const char *name; /* It is unique among all devices. */
    uint8_t unit;
    bool may_be_off; /* It is no problem if it does not respond. */
    int64_t every_ns;
    const struct gateway_profile *profile;
    uint32_t tag_count;
    struct tag *tags; /* The first is `device`. */
};

struct gateway_bus {
    char name[GATEWAY_BUS_NAME_MAX]; /* "tcp://HOST:PORT", "rtu+tcp://HOST:PORT" or "rtu:PATH". */
    bool serial;
    bool is_transparent; /* A converter passes RTU frames through a TCP connection. */
    const char *address; /* The host, or the path of the serial port. */
    uint16_t port;
    int baud, stop_bits;
    char parity;         /* 'N', 'E' or 'O'. */
    const char *machine; /* The host name of the only machine that polls it, or NULL for any. */
    const char *database;
    int64_t timeout_ns, pause_ns, settle_ns;
    bool may_be_off;       /* The default of its devices. */
    uint32_t device_count; /* At least 1. */
    struct gateway_device *devices;
};

struct gateway_buses {
    struct gateway_bus *all;
    uint32_t count;
};

/** Read the sections `modbus` and `profiles` of a file. Both may be absent. */
void gateway_buses_read(struct yaml_value root, struct gateway_buses *ret_buses);

/** Find the device of this name, and its bus. Returns NULL if there is none. */
const struct gateway_device *gateway_buses_find(const struct gateway_buses *buses, const char *name,
                                                const struct gateway_bus **ret_bus);

#endif
