/*
 * Line protocol over UDP, on the last worker. Each datagram becomes one piece of the port's queue
 * (line_queue.h).
 *
 * UDP has no backpressure. The socket is read even while the queue is full, so that every dropped
 * datagram is counted against its sender (node/api/status/line_source.h).
 */
#include <stdlib.h>

#include "client/common/net/datagrams.h"
#include "node/api/ports/line_queue.h"
#include "node/api/ports/ports.h"
#include "node/worker/memory.h"

enum { KERNEL_BYTES_MAX = 4 * 1024 * 1024 };

struct line_udp {
    struct part part;
    struct line_queue queue;
    struct datagrams port;
    uint64_t counted; /* What memory_hold() has counted for this struct. */
};

static void take(struct datagrams *port, const struct sockaddr_storage *from, struct slice text)
{
    struct line_queue *queue = &CONTAINER_OF(port, struct line_udp, port)->queue;
    struct line_source source;

    if (!line_queue_admits(queue, from, &source))
        return;
    line_source_add(&source, LINE_BYTES, text.size);
    if (text.size > line_queue_space(queue))
        line_source_drop(&source, text.size, "the queue is full; use TCP or HTTP for backpressure");
    else
        (void)line_queue_add(queue, &source, text, (struct slice){0}, NULL);
}

/* ---- Life cycle ------------------------------------------------------------------------------ */

static void tick(struct part *part, uint64_t now_ms)
{
    struct line_udp *udp = CONTAINER_OF(part, struct line_udp, part);

    line_queue_tick(&udp->queue, now_ms);
    if (udp->queue.worker->phase == WORKER_RUNNING)
        line_source_lose(udp->queue.options->database, datagrams_lost(&udp->port));
}

static void closed(struct datagrams *port)
{
    CONTAINER_OF(port, struct line_udp, port)->queue.worker->closing--;
}

static void drain(struct part *part)
{
    struct line_udp *udp = CONTAINER_OF(part, struct line_udp, part);

    udp->queue.worker->closing++;
    datagrams_close(&udp->port);
}

static bool has_writes(struct part *part)
{
    return CONTAINER_OF(part, struct line_udp, part)->queue.bytes > 0;
}

static void cancel(struct part *part)
{
    line_queue_fini(&CONTAINER_OF(part, struct line_udp, part)->queue);
}

static void free_udp(struct part *part)
{
    struct line_udp *udp = CONTAINER_OF(part, struct line_udp, part);

    memory_hold(BUDGET_INGEST, &udp->counted, 0);
    free(udp);
}

enum err line_udp_open(struct worker *worker)
{
    static const struct part_ops ops = {
        .tick = tick, .drain = drain, .has_writes = has_writes, .cancel = cancel, .free = free_udp};
    const struct options *options = &worker->node->options;
    struct line_udp *udp;
    enum err err;

    if (options->udp.port == 0 || worker->number != worker->node->worker_count - 1)
        return ERR_OK;
    udp = calloc(1, sizeof *udp);
    if (udp == NULL)
        return err_set(ERR_NO_MEMORY, "udp.port");
    line_queue_init(&udp->queue, worker, LINE_UDP, 1);
    udp->port.take = take;
    udp->port.closed = closed;
    err = datagrams_open(&udp->port, &worker->loop, options->listen.host, options->udp.port,
                         udp->queue.bytes_max < KERNEL_BYTES_MAX ? (int)udp->queue.bytes_max
                                                                 : KERNEL_BYTES_MAX);
    if (err != ERR_OK) {
        free(udp);
        return err_wrap(err, "udp.port");
    }
    memory_hold(BUDGET_INGEST, &udp->counted, sizeof *udp);
    part_add(&worker->parts, &udp->part, &ops);
    return ERR_OK;
}
