/*
 * leader_call.h - a request that a job of the web UI sends to the meta leader.
 *
 *     leader_call_identify()  -->  leader_call_config()  -->  leader_call_continue() ...
 *
 * Each of these is one step of the job. While a call is in flight, the job passes its steps to
 * leader_call_continue(). After that, the response is in env->command.response.
 *
 * RETRIES   A request is sent again while no leader can take it, so it must be safe to repeat. A
 *           change is, because it names the version that it replaces.
 * LIMITS    The attempts outlast an election, and none begins after 10 s.
 * SECRETS   A message may hold some, so it is erased when it is replaced or freed.
 * Thread    That of its job.
 */
#ifndef NODE_API_HTTP_LEADER_CALL_H
#define NODE_API_HTTP_LEADER_CALL_H

#include "client/common/protocol/config_wire.h"
#include "node/query/core/job.h"

/** Zero it before the first use. It can be reused once it is no longer in flight. */
struct leader_call {
    enum { LEADER_CALL_IDLE, LEADER_CALL_SENT, LEADER_CALL_PAUSED } state;
    uint16_t frame;
    uint32_t attempts;
    uint64_t until_ns;
    struct bytes message; /* Owned. */
};

static inline bool leader_call_is_in_flight(const struct leader_call *call)
{
    return call->state != LEADER_CALL_IDLE;
}

/** The first step of a job, after which env->client is set. */
enum job_next leader_call_identify(struct job_env *env, bool changes);

/** Send a frame, and take over its payload. ERR_NO_MEMORY. */
MUST_CHECK enum err leader_call_send(struct leader_call *call, struct job_env *env, uint16_t frame,
                                     struct bytes payload, enum job_next *ret_next);

/** Send a FRAME_CONFIG in the name of the job's client. The leader checks the permission for all
 * but a read, which is always privileged: the job chooses its prefix, and filters the result.
 * ERR_NO_MEMORY. */
MUST_CHECK enum err leader_call_config(struct leader_call *call, struct job_env *env,
                                       const struct config_request *request,
                                       enum job_next *ret_next);

/** Step a call that is in flight. The errors are those of the last attempt. */
MUST_CHECK enum err leader_call_continue(struct leader_call *call, struct job_env *env,
                                         enum job_next *ret_next);

/** Write the response to a change of the document `name` into env->out, as {"changed": true}.
 * ERR_SEQUENCE: a document has another version; ERR_INVALID. */
MUST_CHECK enum err leader_call_put_outcome(struct job_env *env, const char *name);

void leader_call_fini(struct leader_call *call);

#endif
