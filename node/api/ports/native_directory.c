/*
 * native_directory.c - tells clients of the site's present members and CA.
 *
 * The node responds from its own state, so this works without a quorum. An uplink may pay for each
 * byte, so it sends one request for each connection, and gets a further response after each change.
 */
#include "node/api/ports/native_internal.h"

void native_directory_serve(struct native_conn *conn, uint64_t number, const struct buf *payload)
{
    struct authority_directory *directory = &conn->server->directory;
    struct reader reader = reader_on(payload->bytes, payload->size);
    uint64_t digest = reader_u64(&reader);
    enum err err = reader_done(&reader)
                       ? authority_directory_refresh(directory, conn->server->worker->node)
                       : err_set(ERR_INVALID, "malformed DIRECTORY request");

    if (err == ERR_OK || err == ERR_NOT_FOUND)
        frame_conn_send(&conn->frames, FRAME_DIRECTORY_OK, number,
                        err == ERR_OK && digest != directory->digest ? directory->text : NULL);
    else
        native_refuse(conn, number, err, err == ERR_INVALID ? 0 : NATIVE_RETRY_MS);
    conn->directory_number = err != ERR_INVALID && err != ERR_NOT_FOUND ? number : 0;
    conn->directory_digest = err == ERR_OK ? directory->digest : digest;
}

void native_directory_push(struct native_conn *conn)
{
    struct authority_directory *directory = &conn->server->directory;

    if (!conn->uplink || conn->directory_number == 0 ||
        authority_directory_refresh(directory, conn->server->worker->node) != ERR_OK ||
        conn->directory_digest == directory->digest)
        return;
    conn->directory_digest = directory->digest;
    if (native_access_judge(conn, ACCESS_ANY, (struct slice){"", 0}) == ERR_OK)
        frame_conn_send(&conn->frames, FRAME_DIRECTORY_OK, conn->directory_number, directory->text);
}
