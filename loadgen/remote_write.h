/*
 * remote_write.h - formats the rows of the workload `metrics` as a request of Prometheus's remote
 * write 1.0.
 *
 *     load_metric_00017{device="d00000003",job="load"} 1.25 1800000000000
 *
 * A request is a WriteRequest with one TimeSeries for each row, in Snappy's block format. The
 * generator shares its cores with the nodes, so it does not search for repetitions. All rows have
 * the same size, and a part that equals that of the row before becomes a copy of it.
 *
 * Errors   out->failed is set if memory is short.
 * Thread   Any.
 */
#ifndef LOADGEN_REMOTE_WRITE_H
#define LOADGEN_REMOTE_WRITE_H

#include "loadgen/workload.h"
#include "storage/base/bytes.h"

#define REMOTE_WRITE_HEADERS                                               \
    "Content-Encoding: snappy\r\nContent-Type: application/x-protobuf\r\n" \
    "X-Prometheus-Remote-Write-Version: 0.1.0\r\n"

/** Begin a request, to which exactly `row_count` rows have to be appended. */
void remote_write_begin(uint32_t row_count, struct bytes *out);
/** Append the rows of a batch. */
void remote_write_put(const struct workload *workload, const struct workload_batch *batch,
                      struct bytes *out);

#endif
