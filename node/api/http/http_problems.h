/*
 * http_problems.h - the callbacks (struct http_route) of /page/problems, where an admin
 * acknowledges a problem from the web UI.
 *
 *     GET                       {"may_acknowledge": true}
 *     POST ?id=ID               acknowledge it, as `millrace acknowledge` does
 *     POST ?id=ID&undo=true     make it count again
 *
 * PERMISSIONS  Only an authenticated admin may POST. On a site without authentication, that leaves
 *              the admin socket, as for the command.
 * LIMITS       Those of leader_call.h. An unknown ID is refused after about three seconds.
 * Thread       The worker's.
 */
#ifndef NODE_API_HTTP_HTTP_PROBLEMS_H
#define NODE_API_HTTP_HTTP_PROBLEMS_H

struct http_conn;

void http_problems_begin(struct http_conn *conn);
void http_problems_end(struct http_conn *conn);

#endif
