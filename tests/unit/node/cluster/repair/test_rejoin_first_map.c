/*
 * What a node with an empty log concludes if it joins, or if its site has a map.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/protocol/fetch.h"
#include "node/cluster/repair/rejoin_internal.h"
#include "node/worker/worker.h"
#include "storage/base/buf.h"
#include "storage/base/log_line.h"
#include "tests/support/mem_disk.h"

enum outcome { WAITS, FOUNDS, COPIES };
enum { OWN = 2, GIVE_UP_MS = 8000, STEP_MS = 400 };

static struct node node;
static struct site_map map;
static struct mem_disk *memory;
static struct rejoin *rejoin;
static const char *responses; /* By id, from 1. E: empty; B: has begun; K: knows us; -: away. */
static uint64_t now_ms;
static char waited_for[ERR_DETAIL_MAX];

/* Time advances with each reading of the clock, until the node finally stops. */
uint64_t worker_now_ms(void)
{
    now_ms += STEP_MS;
    if (now_ms > GIVE_UP_MS)
        rejoin->stopping = true;
    return now_ms;
}

enum err fetcher_piece(struct fetcher *fetcher, uint64_t server, const struct fetch_piece *piece,
                       uint32_t tries, struct buf **ret_bytes)
{
    char response = responses[server - 1];
    struct bytes bytes = {0};

    (void)fetcher;
    (void)tries;
    cr_assert_eq(piece->kind, FETCH_KIND_KNOWN);
    if (response == '-')
        return err_set(ERR_UNAVAILABLE, "away");
    fetch_put_known(&(struct fetch_known){server, response == 'K', response == 'E'}, &bytes);
    *ret_bytes = buf_from(&bytes);
    bytes_fini(&bytes);
    return ERR_OK;
}

static void init(void)
{
    log_line_set_level(LOG_ERROR);
    memcpy(node.options.node.data_dir, "data", sizeof "data");
    node.server = node.options.node.id = OWN;
    node.options.cluster.shards = 1;
    node.groups = 2;
    node.options.cluster.node_count = 3;
    for (uint32_t i = 0; i < 3; i++)
        node.options.cluster.nodes[i].id = i + 1;
    members_init(&node.members, &node.options);
    members_map(&node.members, &map);
    map.site = 500;
}

TestSuite(rejoin_first_map, .init = init, .timeout = 60);

static void set_map(void)
{
    map.version++;
    cr_assert(members_set_map(&node.members, &map));
}

static enum outcome conclude(const char *of_others, bool has_state)
{
    struct rejoin_thread thread = {.node = &node};
    enum outcome outcome;

    memory = mem_disk_new();
    node.disk = mem_disk_table(memory);
    cr_assert_eq(node.disk->make_dir(node.disk->ctx, "data"), ERR_OK);
    responses = of_others;
    now_ms = 0;
    cr_assert_eq(rejoin_open(&node, false, &rejoin), ERR_OK);
    thread.rejoin = node.rejoin = rejoin;
    rejoin_hold(rejoin, has_state);
    cr_assert_eq(rejoin_known(rejoin, 1, 1).start == 0, rejoin->first.joins, "it abstains");
    outcome = rejoin_first_ask(&thread) ? COPIES : rejoin_holds(rejoin) ? WAITS : FOUNDS;
    memcpy(waited_for, rejoin->first.what, sizeof waited_for);
    rejoin_free(rejoin);
    mem_disk_free(memory);
    return outcome;
}

Test(rejoin_first_map, a_majority_of_empty_nodes_founds_nothing)
{
    cr_assert_eq(conclude("E -", false), WAITS);
    cr_assert_not_null(strstr(waited_for, "from node 3; a new site"), "%s", waited_for);
    cr_assert_eq(conclude("E E", false), FOUNDS);
    cr_assert_eq(conclude("B E", false), FOUNDS, "another founder has already heard from all");
    cr_assert_eq(conclude("K -", false), COPIES);
    set_map();
    cr_assert_eq(conclude("E -", false), WAITS);
    cr_assert_eq(conclude("E K", false), COPIES);
}

Test(rejoin_first_map, a_slow_founder_begins_only_if_all_confirm_that_it_never_took_part)
{
    set_map();
    cr_assert_eq(conclude("B B", false), FOUNDS);
    cr_assert_eq(conclude("B -", false), COPIES);
    cr_assert_eq(conclude("B K", false), COPIES);
}

Test(rejoin_first_map, a_slow_founder_copies_once_the_site_has_changed)
{
    map.groups[1].index = 40;
    set_map();
    cr_assert_eq(conclude("B B", false), COPIES);
    map.groups[1].index = 1;
    map.retired[map.retired_count++] = 9; /* It may have been the only one that knew this node. */
    set_map();
    cr_assert_eq(conclude("B B", false), COPIES);
}

Test(rejoin_first_map, restored_nodes_begin_when_all_have_responded)
{
    node.options.cluster.join = true;
    map.groups[1].index = 40;
    set_map();
    cr_assert_eq(conclude("E -", true), WAITS);
    cr_assert_eq(conclude("E E", true), FOUNDS);
    cr_assert_eq(conclude("E B", true), COPIES);
}

Test(rejoin_first_map, a_node_that_joins_founds_nothing_and_waits_to_be_listed)
{
    node.options.cluster.join = true;
    cr_assert_eq(conclude("E E", false), WAITS);
    cr_assert_eq(conclude("B -", false), WAITS);
    cr_assert_eq(conclude("B E", false), FOUNDS, "a late founder of a site without a map");
    cr_assert_eq(conclude("K -", false), COPIES);
    map.nodes[OWN - 1].id = 4;
    set_map();
    cr_assert_eq(conclude("B BB", false), WAITS);
    cr_assert_not_null(strstr(waited_for, "cluster add 2"), "%s", waited_for);
    map.nodes[map.node_count++].id = OWN;
    set_map();
    cr_assert_eq(conclude("- --", false), COPIES);
}

Test(rejoin_first_map, the_id_of_a_site_in_the_directory_forbids_founding)
{
    node.site_id = 500;
    cr_assert_eq(conclude("E E", false), WAITS);
    cr_assert_eq(conclude("E E", true), WAITS);
}
