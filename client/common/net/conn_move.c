#include "client/common/net/conn_move.h"

#include <fcntl.h>
#include <unistd.h>

#include "client/common/net/conn_tls.h"
#include "storage/base/check.h"

/* libuv gives up a descriptor only by closing it, so the socket lives on in a duplicate. */
bool conn_move_out(struct conn *conn, struct conn_move *ret_move)
{
    uv_os_fd_t fd;

    THREAD_OWNED(&conn->owner);
    CHECK(!conn->local);
    if (conn->closing || conn->queued_bytes > 0 || uv_fileno(&conn->handle, &fd) != 0 ||
        (conn->tls != NULL && !conn_tls_is_idle(conn->tls)))
        return false;
    fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return false;
    if (conn->tls != NULL)
        conn_tls_detach(conn->tls);
    *ret_move = (struct conn_move){fd, conn->tls};
    conn->tls = NULL;
    return true;
}

enum err conn_move_in(struct conn *conn, struct conn_move move)
{
    int status = uv_tcp_open(&conn->tcp, move.fd);

    if (status != 0) {
        conn_move_drop(move);
        return err_set(ERR_IO, "moving a connection: %s", uv_strerror(status));
    }
    if (move.tls != NULL && !conn_tls_attach(move.tls, conn)) {
        conn_tls_free(move.tls);
        return err_set(ERR_NO_MEMORY, "TLS");
    }
    conn->tls = move.tls;
    return ERR_OK;
}

void conn_move_drop(struct conn_move move)
{
    conn_tls_free(move.tls);
    (void)close(move.fd);
}
