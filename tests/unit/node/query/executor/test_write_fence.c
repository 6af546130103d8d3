/* An epoch is an index of the meta group's log. This file replaces the router and the ingest. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/health/trust.h"
#include "node/cluster/routing/router.h"
#include "node/query/executor/write_fence.h"
#include "node/worker/worker.h"
#include "node/write/ingest/ingest.h"
#include "storage/block/entry.h"
#include "tests/support/boundaries.h"

enum { SHARDS = 2 };

static struct node node = {.shards = SHARDS};
static struct worker worker = {.node = &node};
static uint64_t claim_index;
static uint32_t opened_epochs[SHARDS], ingest_epoch;

void router_order(struct worker *from, struct order_request *request)
{
    (void)from;
    bytes_put_u64(&request->answer, claim_index);
    request->route.done(&request->route);
}

void router_write(struct worker *from, struct write_request *request)
{
    struct entry_header header;

    (void)from;
    memcpy(&header, request->entry->bytes, sizeof header);
    opened_epochs[request->shard] = header.epoch;
    request->route.done(&request->route);
}

void router_free_order(struct order_request *request)
{
    bytes_fini(&request->answer);
    free(request);
}

void router_free_write(struct write_request *request)
{
    buf_unref(request->entry);
    free(request);
}

uint32_t trust_generation(const struct node *of)
{
    (void)of;
    return 0;
}

enum err ingest_open_fenced(struct worker *of, struct ingest **ret_ingest)
{
    (void)of;
    *ret_ingest = NULL;
    return ERR_OK;
}

bool ingest_set_fence(struct ingest *ingest, uint64_t producer, uint32_t epoch)
{
    (void)ingest;
    (void)producer;
    ingest_epoch = epoch;
    return true;
}

static enum err claim(struct write_fence *fence, uint64_t index, struct job_fence *ret_held)
{
    claim_index = index;
    write_fence_drop(fence);
    cr_assert_eq(write_fence_get(fence, ret_held), ERR_END);
    return write_fence_get(fence, ret_held);
}

Test(write_fence, epochs_pass_every_boundary_and_end_with_an_error_instead_of_wrapping)
{
    struct write_fence fence;
    struct job_fence held;

    cr_assert_eq(write_fence_open(&fence, &worker, "test"), ERR_OK);
    for (unsigned i = 0; i < 2 * BOUNDARIES_64; i++) {
        uint64_t index = boundary(i / 2) - 1 + i % 2;
        uint32_t epoch = index <= UINT32_MAX ? (uint32_t)index : UINT32_MAX;

        if (index <= UINT32_MAX) {
            cr_assert_eq(claim(&fence, index, &held), ERR_OK, "%s", err_detail());
        } else {
            cr_assert_eq(claim(&fence, index, &held), ERR_LIMIT);
            cr_assert_not_null(strstr(err_detail(), "into a new site"), "%s", err_detail());
        }
        cr_assert(held.epoch == epoch && ingest_epoch == epoch);
        cr_assert(opened_epochs[0] == epoch && opened_epochs[1] == epoch);
    }
}
