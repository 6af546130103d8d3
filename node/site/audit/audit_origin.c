#include "node/site/audit/audit_origin.h"

#include <pwd.h>
#include <stdio.h>
#include <sys/socket.h>

#include "client/common/net/conn.h"
#include "client/common/net/networks.h"

struct audit_peer audit_origin_peer(const struct conn *conn, const char *port)
{
    struct ucred credentials = {.uid = (uid_t)-1};
    socklen_t size = sizeof credentials;
    struct sockaddr_storage remote;
    uv_os_fd_t fd;

    if (!conn->local) {
        remote = conn_remote(conn);
        return (struct audit_peer){.port = port, .address = networks_address(&remote)};
    }
    if (uv_fileno(&conn->handle, &fd) == 0)
        (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &size);
    return (struct audit_peer){.port = "socket", .is_local = true, .user = credentials.uid};
}

/* getpwuid() may wait for a directory server, which an event loop must not do. */
static void name_user(uid_t user, struct audit_origin *origin)
{
    FILE *file = fopen("/etc/passwd", "re");
    struct passwd entry, *found = NULL;
    char buffer[1024];

    while (file != NULL && fgetpwent_r(file, &entry, buffer, sizeof buffer, &found) == 0 &&
           found->pw_uid != user)
        found = NULL;
    if (found != NULL)
        AUDIT_FORMAT(origin->client, "unix:%s", found->pw_name);
    else
        AUDIT_FORMAT(origin->client, "unix:%u", (unsigned)user);
    if (file != NULL)
        (void)fclose(file);
}

struct audit_origin audit_origin_of(const struct audit_peer *peer, const char *client)
{
    struct audit_origin origin = {0};

    AUDIT_APPEND(origin.port, slice_from_text(peer->port));
    if (peer->is_local)
        name_user(peer->user, &origin);
    else
        AUDIT_APPEND(origin.client, slice_from_text(client));
    if (!IN6_IS_ADDR_UNSPECIFIED(&peer->address))
        (void)networks_format(&peer->address, origin.source);
    return origin;
}
