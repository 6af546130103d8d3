/*
 * The C library's struct tcp_info lacks the newer members, and the kernel's header conflicts with
 * it. So this file must not include libuv.
 */
#include "replication/link/link_tcp.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "client/common/net/connect_limits.h"
#include "storage/base/integers.h"

struct link_tcp link_tcp_read(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    int queued = 0;

    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        ioctl(fd, TIOCOUTQ, &queued) != 0)
        return (struct link_tcp){0};
    return (struct link_tcp){.acked_bytes = info.tcpi_bytes_acked,
                             .queued_bytes = info.tcpi_bytes_acked > 0 ? (uint64_t)queued : 0,
                             .peer_limit_us = info.tcpi_rwnd_limited,
                             .sent = info.tcpi_data_segs_out,
                             .lost = info.tcpi_total_retrans - info.tcpi_dsack_dups,
                             .round_trip_ms = info.tcpi_rtt / 1000,
                             .is_stuck = info.tcpi_retransmits >= 2 || info.tcpi_probes >= 2};
}

uint64_t link_tcp_grace_ms(int fd)
{
    return (CONNECT_LIMIT_RETRY_TRIPS + 1) *
           min_u64(link_tcp_read(fd).round_trip_ms, CONNECT_LIMIT_TRIP_MS);
}
