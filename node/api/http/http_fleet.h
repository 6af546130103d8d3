/*
 * http_fleet.h - /page/fleet, where the web UI reads a page of the sites that send to this one.
 *
 * A job passes a FRAME_FLEET to the meta leader, and responds with its JSON as it is. The parameter
 * `after` is the member "next" of the previous page. Only admins may use it.
 *
 * Thread   The worker's. The job's steps run on the pool, one at a time.
 */
#ifndef NODE_API_HTTP_HTTP_FLEET_H
#define NODE_API_HTTP_HTTP_FLEET_H

struct http_conn;

/** The `end` of the route. */
void http_fleet_end(struct http_conn *conn);

#endif
