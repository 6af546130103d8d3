/*
 * audit_request.h - describes a request of the native protocol for the audit trail.
 *
 * A description has names and numbers. It never has a token, a hash, or the body of a document.
 *
 * Thread   The worker's.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_REQUEST_H
#define NODE_SITE_AUDIT_AUDIT_REQUEST_H

#include "node/site/audit/audit_entry.h"

struct worker;

/** Whether some requests of this frame type are actions that audit_request_describe() knows. */
bool audit_request_knows(uint16_t type);

/**
 * Describe a request, whose payload is untrusted. One of an unknown type, or a malformed one, is
 * described by its type alone.
 *
 * worker   to find out which settings a request changes; NULL: they are not named
 * Returns  false: it only reads, is a dry run, or is routine, and `ret_action` is undefined
 */
bool audit_request_describe(const struct worker *worker, uint16_t type, struct slice payload,
                            struct audit_action *ret_action);

/** How a request with this action's name has ended, if it got a response instead of an error. */
enum err audit_request_result(const char *name, struct slice response);

/** Whether a client repeats the action of this name after its success, to follow its progress. Such
 * a repeat changes nothing. */
bool audit_request_is_polled(const char *name);

/** The text to record for a request's error. That for a document might quote a secret from it. */
const char *audit_request_error(uint16_t type, enum err code, const char *detail);

/** Describe the join that a FRAME_JOIN_OK acknowledges. */
void audit_request_join(struct slice response, struct audit_action *ret_action);

#endif
