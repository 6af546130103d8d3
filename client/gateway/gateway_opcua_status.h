/*
 * gateway_opcua_status.h - the table opcua_servers, which has the state of each OPC UA server.
 *
 * Besides informing people, its last row tells the next holder of the lease where to continue.
 * So do the last rows of the variables. It also tells why nothing is collected, since the gateway
 * that meets the end of a gap is often not the one that saw it begin.
 *
 * Thread   Any.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_OPCUA_STATUS_H
#define CLIENT_GATEWAY_GATEWAY_OPCUA_STATUS_H

#include "client/gateway/gateway_writer.h"
#include "client/gateway/opcua/opcua_collector.h"

/** Why a server is not being collected. */
enum gateway_opcua_pause {
    GATEWAY_OPCUA_UNEXPLAINED, /* It is being collected, or its last holder has failed. */
    GATEWAY_OPCUA_RESTART,     /* Its last holder was told to stop. */
    GATEWAY_OPCUA_OUTAGE,      /* It is unreachable. */
    GATEWAY_OPCUA_FAULT,       /* Something else has lasted, which no later outage excuses. */
};

/** A gateway that is away for longer than this is not just restarting with its machine. */
enum { GATEWAY_OPCUA_RESTART_MAX_S = 900 };

struct gateway_opcua_status {
    const struct opcua_server *server;
    const char *state; /* A constant text, or NULL before the first attempt has ended. */
    char error[ERR_DETAIL_MAX];
    bool is_unreachable; /* The error is that nothing accepts a connection. */
    bool has_read;       /* `pause` is known. Otherwise it is left out of the row. */
    enum gateway_opcua_pause pause;
    bool is_holder;     /* This gateway is the one that should collect. */
    bool is_collecting; /* It also receives samples. */
    bool is_standby;    /* It is the standby, and could take over without a gap. */
    uint32_t variables, refused, queue_size;
    int64_t offset_s;
    int64_t collected_ns; /* The site has all samples before it. 0 is left out of the row. */
    uint64_t counters[OPCUA_COUNTERS];
};

/** Queue a row. A failure is counted by the writer, and logged. */
void gateway_opcua_status_write(struct gateway_feed *feed,
                                const struct gateway_opcua_status *status, int64_t now_ns);

/** Read `collected_ns`, `offset_s` and `pause` from the last rows of a server. All are 0 if it has
 * none. It blocks for a few seconds at most. ERR_DENIED: the gateway lacks the role reader. */
MUST_CHECK enum err gateway_opcua_status_read(const struct local_site *site, int64_t now_ns,
                                              struct gateway_opcua_status *status);
/** Add the last row of each series of a server to `stored`. The errors and the duration are those
 * of gateway_opcua_status_read(). */
MUST_CHECK enum err gateway_opcua_status_recall(const struct local_site *site,
                                                const struct opcua_server *server,
                                                struct opcua_stored *stored);

#endif
