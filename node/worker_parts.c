/*
 * The parts of a worker (node/worker/part.h), in the order in which they open and their hooks run.
 */
#include "node/exec/database_list.h"
#include "node/exec/query_task.h"
#include "node/exec/rollup_runner.h"
#include "node/exec/schema_look.h"
#include "node/ingest/ingest.h"
#include "node/mqtt/mqtt_session.h"
#include "node/mqtt/mqtt_subscriber.h"
#include "node/ports/ports.h"
#include "node/routing/query.h"
#include "node/ruler/ruler.h"
#include "node/worker_turn.h"

#define PORT_ROW(open) open,

/* The ports come last. They use the other parts, and flush after the ingest, so that a response
 * leaves in the turn that completes its write. */
static enum err (*const openers[])(struct worker *worker) = {
    query_open,           database_list_open,  schema_look_open, query_task_open,
    ingest_open,          rollup_runner_open,  ruler_open,       mqtt_session_open_all,
    mqtt_subscriber_open, PORT_TABLE(PORT_ROW)};

enum err worker_open_parts(struct worker *worker)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < sizeof openers / sizeof *openers && err == ERR_OK; i++)
        err = openers[i](worker);
    return err;
}
