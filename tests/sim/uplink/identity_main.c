/*
 * identity_main.c - millrace-identity-sim: runs uplink_identity.h and the registry between sites in
 * memory, over links that lose requests and responses.
 *
 *     millrace-identity-sim FIRST COUNT [--without-history | --without-cycles | --open-claim]
 *
 * Each seed has one of three stories. Two gateways without a lease serve every uplink.
 *
 *     rivals   A site is restored, reinstalled and cloned, and its copies run side by side. None
 *              may overwrite a value that it has never had, and exactly one sends in the end.
 *     losses   The center of a lone site is rolled back, reinstalled, or loses its database. The
 *              site is never refused, and the center ends up with all of its rows.
 *     cycles   Sites send tables to each other. No cycle stays open, and nothing else is refused.
 *
 * --open-claim scripts a case of rivals that few seeds reach, in place of these stories.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/registry_claim.h"
#include "client/common/protocol/registry_hops.h"
#include "client/uplink/send/uplink_identity.h"
#include "client/uplink/uplink_spans.h"
#include "storage/base/clk.h"
#include "storage/base/fault.h"
#include "tests/support/digest_center.h"

enum { SITES = 6, COPIES = 3, CENTER = COPIES, TIMES = 48, GATEWAYS = 2, STORM_STEPS = 400 };

/* Everything that a backup or a disk image contains. */
struct disk {
    uint64_t id, cluster, incarnation;
    struct bytes registry;
    uint64_t values[TIMES]; /* 0: there is no row. */
    bool is_sent[TIMES];
    uint64_t refills;                  /* The record's `refills` when `is_sent` was last valid. */
    bool has_position;                 /* A row was sent. */
    bool has_had[2 * STORM_STEPS + 2]; /* By value. */
};

struct gateway {
    struct target target; /* Must be first, so that a pointer to it can be cast to this struct. */
    struct uplink_source source;
    struct uplink_identity identity;
    struct site *site;
    uint64_t epoch;
    bool is_running;
};

struct site {
    struct disk disk;
    struct site *center; /* NULL if the site has no uplink. */
    struct uplink_config config;
    struct gateway gateways[GATEWAYS];
    uint64_t fence;
    uint64_t refusal; /* The ID of the source with which the center last refused it; or 0. */
};

static struct {
    struct rand random;
    bool is_calm, without_cycles, checks_overwrites, loses_claims;
    uint64_t now_ns, numbers, values;
    struct site sites[SITES];
    struct disk image, center_image;
    const char *finding;
} world;

/* Of the site CENTER. */
static struct digest_center rows, rows_image;

static uint32_t below(uint32_t bound)
{
    return (uint32_t)rand_below(&world.random, bound);
}

static bool chance(uint32_t times)
{
    return !world.is_calm && below(times) == 0;
}

static void step(struct gateway *gateway);

/* Meanwhile the site's other gateway may do anything. */
static enum err maybe_fail(struct gateway *gateway)
{
    if (chance(12))
        step(&gateway->site->gateways[below(GATEWAYS)]);
    return chance(25) ? err_set(ERR_UNAVAILABLE, "a message was lost") : ERR_OK;
}

/* Each request goes through the saved form, as it would after a restart. */
static struct registry open_registry(const struct disk *disk)
{
    struct registry registry = {0};

    if (disk->registry.size > 0)
        CHECK(registry_get(bytes_text(&disk->registry), &registry) == ERR_OK);
    return registry;
}

static void close_registry(struct disk *disk, struct registry *registry)
{
    bytes_clear(&disk->registry);
    registry_put(registry, &disk->registry);
    registry_fini(registry);
}

static uint64_t place_of(const struct disk *disk)
{
    return registry_place(disk->id, disk->cluster, slice_from_text("d"));
}

/* ---- A gateway's own site ------------------------------------------------------------------ */

static struct gateway *gateway_of(struct uplink_source *source)
{
    return CONTAINER_OF(source, struct gateway, source);
}

static struct uplink_clock read_clock(struct uplink_source *source)
{
    (void)source;
    return (struct uplink_clock){world.now_ns, TIMES * NS_PER_S};
}

static enum err read_mark(struct uplink_source *source, const struct mark_request *request,
                          struct mark_reply *reply)
{
    static struct uplink_spans spans;

    uplink_spans_init(&spans);
    spans.target = gateway_of(source)->site->disk.has_position;
    reply->mark = mark_initial(request->mark.key);
    return uplink_spans_write(&spans, &reply->mark, &reply->bytes);
}

static enum err call_own(struct uplink_source *source, const struct registry_request *request,
                         struct bytes *response)
{
    struct disk *disk = &gateway_of(source)->site->disk;
    const struct registry_uplink *uplink;
    struct registry_view view = {.exists = true};
    struct bytes upstream = {0};
    struct registry registry;

    if (maybe_fail(gateway_of(source)) != ERR_OK)
        return ERR_UNAVAILABLE;
    registry = open_registry(disk);
    if (request->op == REGISTRY_SET)
        view.conflict = registry_set_uplink(&registry, request, ++world.numbers) != ERR_OK;
    uplink = registry_find_uplink(&registry, request->database, request->name);
    registry_hops_upstream(&registry, request->database, &upstream);
    view.installation = registry_installation(disk->id, disk->cluster, 0);
    view.place = place_of(disk);
    view.incarnation = disk->incarnation;
    view.version = uplink != NULL ? uplink->version : 0;
    view.state = uplink != NULL ? uplink->state : view.state;
    view.upstream = bytes_text(&upstream);
    registry_wire_put_view(&view, response);
    bytes_fini(&upstream);
    close_registry(disk, &registry);
    return maybe_fail(gateway_of(source));
}

/* ---- Its center ---------------------------------------------------------------------------- */

static enum err connect_center(struct target *target)
{
    return maybe_fail((struct gateway *)target);
}

static enum err claim_center(struct target *target)
{
    struct gateway *gateway = (struct gateway *)target;

    gateway->epoch = ++world.numbers;
    /* Copies of a site have the same producer. In the story of cycles no rows flow. */
    gateway->site->center->fence = gateway->epoch;
    return maybe_fail(gateway);
}

static void release_center(struct target *target)
{
    (void)target;
}

static void store_value(void *ctx, struct digest_value value)
{
    const struct digest_value *old = digest_center_find(&rows, value);

    if (world.checks_overwrites && old != NULL && !((struct disk *)ctx)->has_had[old->bits])
        world.finding = "a site overwrote a value that it has never had";
    digest_center_store(&rows, value);
}

static enum err write_center(struct target *target, const struct target_page *page)
{
    struct gateway *gateway = (struct gateway *)target;

    if (gateway->epoch != gateway->site->center->fence)
        return err_set(ERR_SEQUENCE, "another sender has claimed the uplink");
    digest_center_read_page(page, store_value, &gateway->site->disk);
    target->state.settled = target->state.written;
    return ERR_OK;
}

static enum err query_all(struct target *target, const struct query *queries, uint32_t count,
                          struct millrace_result *results)
{
    for (uint32_t i = 0; i < count; i++)
        digest_center_respond(&rows, &target->state.tag, &queries[i], &results[i]);
    return chance(100) ? err_set(ERR_UNAVAILABLE, "a response was lost") : ERR_OK;
}

static enum err query_one(struct target *target, const struct query *query,
                          struct millrace_result *result)
{
    return query_all(target, query, 1, result);
}

static enum err call_center(struct target *target, const struct registry_request *request,
                            struct bytes *response, struct registry_source *ret_source)
{
    struct gateway *gateway = (struct gateway *)target;
    struct disk *disk = &gateway->site->center->disk;
    struct registry_request claim = *request;
    struct registry registry;
    struct reader reader;

    if (world.loses_claims)
        return err_set(ERR_UNAVAILABLE, "a claim was lost");
    if (maybe_fail(gateway) != ERR_OK)
        return ERR_UNAVAILABLE;
    registry = open_registry(disk);
    claim.source.storage = claim.source.into;
    claim.source.incarnation = disk->incarnation;
    CHECK(registry_claim_decide(&registry, &claim,
                                registry_hops_include(claim.source.hops, place_of(disk)) &&
                                    !world.without_cycles,
                                ret_source) == ERR_OK);
    if (ret_source->state != REGISTRY_CLONE || claim.insists)
        gateway->site->refusal = ret_source->state != REGISTRY_ACTIVE ? ret_source->id : 0;
    bytes_clear(response);
    registry_wire_put_source(ret_source, response);
    reader = reader_on(response->data, response->size);
    registry_wire_get_source(&reader, ret_source);
    close_registry(disk, &registry);
    return maybe_fail(gateway);
}

/* ---- Gateways ------------------------------------------------------------------------------ */

static void restart(struct site *site)
{
    static const struct uplink_source_ops own = {
        .clock = read_clock, .mark = read_mark, .registry = call_own};
    static const struct target_ops center = {.connect = connect_center,
                                             .claim = claim_center,
                                             .release = release_center,
                                             .write = write_center,
                                             .query = query_one,
                                             .queries = query_all,
                                             .registry = call_center};

    for (struct gateway *g = site->gateways; g < site->gateways + GATEWAYS; g++) {
        uplink_identity_fini(&g->identity);
        *g = (struct gateway){
            .target = {.ops = &center,
                       .options.into = "d",
                       .state = {.is_site = true, .tag = {"site", "7"}}},
            .source = {.ops = &own, .storage = "d", .shards = 1, .history = 1, .host = "gateway"},
            .site = site};
        if (!world.checks_overwrites && site - world.sites > 0)
            g->target.state.tag.value[0] = (char)('a' + (site - world.sites));
        uplink_identity_init(&g->identity, &site->config, &g->source, &g->target,
                             rand_next(&world.random));
    }
}

/* What a sender does with the position: a change of `refills` makes it verify the center. */
static void send_row(struct gateway *gateway)
{
    struct disk *disk = &gateway->site->disk;
    uint32_t first = below(TIMES), at = 0;
    struct columns page = {0};

    if (disk->refills != gateway->identity.record.refills)
        memset(disk->is_sent, 0, sizeof disk->is_sent);
    disk->refills = gateway->identity.record.refills;
    for (uint32_t i = 0; i < TIMES && page.rows == 0; i++) {
        at = (first + i) % TIMES;
        if (disk->values[at] != 0 && !disk->is_sent[at])
            digest_center_add_to_page(
                &page, (struct digest_value){'1', 'a', at * NS_PER_S, disk->values[at]});
    }
    if (page.rows > 0 &&
        uplink_identity_write(&gateway->identity,
                              &(struct target_page){slice_from_text("t"), &page, 0, 1},
                              false) == ERR_OK)
        disk->is_sent[at] = disk->has_position = true;
    columns_fini(&page);
}

static void step(struct gateway *gateway)
{
    enum err err;

    if (gateway->is_running || gateway->site->center == NULL)
        return;
    gateway->is_running = true;
    world.now_ns += NS_PER_S / 4;
    err = gateway->target.state.claimed ? uplink_identity_check(&gateway->identity, true, 0)
                                        : uplink_identity_claim(&gateway->identity);
    CHECK(gateway->target.state.claimed == (err == ERR_OK));
    if (err == ERR_OK)
        send_row(gateway);
    gateway->is_running = false;
}

static void settle(void)
{
    world.is_calm = true;
    for (uint32_t i = 0; i < 4 * TIMES * SITES; i++)
        step(&world.sites[i % SITES].gateways[0]);
}

/* ---- Events -------------------------------------------------------------------------------- */

static void copy_disk(struct disk *to, const struct disk *from)
{
    struct bytes registry = to->registry;

    *to = *from;
    bytes_clear(&registry);
    bytes_put(&registry, from->registry.data, from->registry.size);
    to->registry = registry;
}

static void install(struct site *site)
{
    copy_disk(&site->disk, &(struct disk){.id = ++world.numbers, .cluster = 1});
    restart(site);
}

static void write_row(struct site *site, uint32_t at)
{
    site->disk.values[at] = ++world.values;
    site->disk.has_had[world.values] = true;
    site->disk.is_sent[at] = false;
}

static void resolve(struct site *site, enum registry_op op, uint64_t id)
{
    struct registry registry = open_registry(&site->center->disk);
    enum err err = registry_claim_resolve(&registry, &(struct registry_request){.op = op, .id = id},
                                          ++world.numbers);

    CHECK(err == ERR_OK || err == ERR_NOT_FOUND);
    close_registry(&site->center->disk, &registry);
}

/* An image is taken while the machine is off, so its gateways claim again afterward. */
static void change_site(struct site *site)
{
    uint32_t kind = below(6);

    if (kind < 2) {
        copy_disk(&world.image, &site->disk);
    } else if (kind == 2) {
        install(site);
    } else if (kind == 3) {
        site->disk.incarnation = ++world.numbers;
        site->disk.has_position = false;
        memset(site->disk.values, 0, sizeof site->disk.values);
        memset(site->disk.has_had, 0, sizeof site->disk.has_had);
    } else if (world.image.id != 0) {
        copy_disk(&site->disk, &world.image);
        if (kind == 4 || !world.checks_overwrites)
            site->disk.cluster = ++world.numbers; /* A restore, and no clone. */
    }
    restart(site);
}

static void change_center(void)
{
    struct site *center = &world.sites[CENTER];
    uint32_t kind = below(4);

    if (kind == 0 || world.center_image.id == 0) {
        copy_disk(&world.center_image, &center->disk);
        rows_image = rows;
    } else if (kind == 1) {
        copy_disk(&center->disk, &world.center_image);
        rows = rows_image;
    } else {
        if (kind == 2)
            install(center);
        center->disk.incarnation = ++world.numbers;
        rows.count = 0;
    }
    restart(&world.sites[0]);
}

/* ---- Stories ------------------------------------------------------------------------------- */

static void check_has_all(const struct site *site)
{
    for (uint32_t at = 0; at < TIMES; at++) {
        if (site->disk.values[at] != 0 &&
            digest_center_find(&rows, (struct digest_value){'1', 'a', at * NS_PER_S, 0}) == NULL)
            world.finding = "the center lacks a row";
    }
}

static void tell_rivals(void)
{
    struct site *chosen = &world.sites[below(COPIES)];
    const struct digest_value *newest;

    for (uint32_t i = 0; i < STORM_STEPS; i++) {
        struct site *site = &world.sites[below(COPIES)];

        if (chance(2))
            write_row(site, below(i * (TIMES - 1) / STORM_STEPS + 1));
        if (chance(25))
            change_site(site);
        if (chance(15) && site->refusal != 0)
            resolve(site, chance(3) ? REGISTRY_DISMISS : REGISTRY_ACCEPT, site->refusal);
        step(&site->gateways[chance(8)]);
    }
    for (uint32_t i = 0; i < COPIES; i++)
        restart(&world.sites[i]);
    settle();
    step(&chosen->gateways[1]);
    resolve(chosen, REGISTRY_ACCEPT, chosen->refusal);
    for (uint32_t i = 0; i < COPIES; i++) {
        restart(&world.sites[i]);
        write_row(&world.sites[i], TIMES - 1);
    }
    step(&chosen->gateways[0]); /* Copies of a refused site have one ID, and the first gets it. */
    settle();
    newest = digest_center_find(&rows, (struct digest_value){'1', 'a', (TIMES - 1) * NS_PER_S, 0});
    if (newest == NULL || newest->bits != chosen->disk.values[TIMES - 1])
        world.finding = "the new row of the chosen site did not arrive";
    for (struct site *site = world.sites; site < world.sites + COPIES; site++) {
        if ((site->refusal == 0) != (site == chosen))
            world.finding = "not exactly the chosen site is accepted";
    }
    if (world.finding == NULL)
        check_has_all(chosen);
}

/* A site is cloned while its claim has no response, so both copies present the same claim. Each
 * then writes the same row. */
static void tell_open_claim(void)
{
    struct site *original = &world.sites[0], *clone = &world.sites[1];
    const struct uplink_record *record = &original->gateways[0].identity.record;

    world.is_calm = true;
    step(&original->gateways[0]);
    restart(original);
    world.loses_claims = true;
    step(&original->gateways[0]);
    world.loses_claims = false;
    CHECK(record->counter > 1);
    CHECK(!record->accepted);
    copy_disk(&clone->disk, &original->disk);
    for (struct site *site = original; site <= clone; site++) {
        restart(site);
        write_row(site, 0);
        step(&site->gateways[0]);
    }
    if (world.finding == NULL && (!original->disk.is_sent[0] || clone->refusal == 0))
        world.finding = "not exactly the first copy is accepted";
}

static void tell_losses(void)
{
    struct site *site = &world.sites[0];

    for (uint32_t i = 0; i < STORM_STEPS; i++) {
        if (chance(3))
            write_row(site, below(TIMES));
        if (chance(60))
            change_site(site);
        if (chance(50))
            change_center();
        step(&site->gateways[chance(8)]);
        if (site->refusal != 0)
            world.finding = "a lone site was refused";
    }
    restart(site);
    settle();
    check_has_all(site);
}

/* Whether rows of a table come back to a site; with `open`, through uplinks that are accepted. */
static bool circulates(const struct site *first, const char *table, bool open)
{
    const struct site *site = first;

    for (uint32_t i = 0; i < SITES && site->center != NULL; i++) {
        if (!uplink_config_has_table(&site->config, table) || (open && site->refusal != 0))
            return false;
        site = site->center;
        if (site == first)
            return true;
    }
    return false;
}

static void check_cycles(void)
{
    for (const struct site *site = world.sites; site < world.sites + SITES; site++) {
        if (circulates(site, "t", true) || circulates(site, "u", true))
            world.finding = "a cycle is open";
        if (site->center != NULL && site->refusal != 0 && !circulates(site, "t", false) &&
            !circulates(site, "u", false))
            world.finding = "an uplink that closes no cycle is refused";
    }
}

static void tell_cycles(void)
{
    static const char *tables[] = {"t", "u"};
    struct site *removed = &world.sites[below(SITES)];
    struct registry registry;

    for (struct site *site = world.sites; site < world.sites + SITES; site++) {
        site->center = &world.sites[chance(2) ? below(SITES) : (site - world.sites + 1) % SITES];
        site->config.tables = &tables[below(2)];
        site->config.table_count = chance(4);
    }
    for (uint32_t i = 0; i < STORM_STEPS / 4; i++)
        step(&world.sites[below(SITES)].gateways[chance(8)]);
    settle();
    check_cycles();
    registry = open_registry(&removed->center->disk);
    for (uint32_t i = 0; i < registry.count; i++) {
        if (registry.entries[i].source.installation ==
            registry_installation(removed->disk.id, removed->disk.cluster, 0))
            resolve(removed, REGISTRY_DISMISS, registry.entries[i].source.id);
    }
    registry_fini(&registry);
    removed->center = NULL;
    settle();
    check_cycles();
}

static const char *run_seed(uint64_t seed, bool without_cycles, bool open_claim)
{
    uint64_t story = open_claim ? 0 : seed % 3;

    memset(&world, 0, sizeof world);
    rows.count = 0;
    rand_init(&world.random, seed);
    world.without_cycles = without_cycles;
    world.checks_overwrites = story == 0;
    for (uint32_t i = 0; i < SITES; i++) {
        world.sites[i].config = (struct uplink_config){.target.name = "hq", .every_ns = NS_PER_S};
        world.sites[i].center = i < (story == 0 ? COPIES : 1) ? &world.sites[CENTER] : NULL;
        install(&world.sites[i]);
    }
    if (open_claim)
        tell_open_claim();
    else
        (story == 0 ? tell_rivals : story == 1 ? tell_losses : tell_cycles)();
    for (uint32_t i = 0; i < SITES; i++) {
        restart(&world.sites[i]);
        bytes_fini(&world.sites[i].disk.registry);
    }
    bytes_fini(&world.image.registry);
    bytes_fini(&world.center_image.registry);
    return world.finding;
}

int main(int argc, char **argv)
{
    const char *option = argc > 3 ? argv[3] : "";
    bool without_history = strcmp(option, "--without-history") == 0;
    bool without_cycles = strcmp(option, "--without-cycles") == 0;
    bool open_claim = strcmp(option, "--open-claim") == 0;
    uint64_t first, count, findings = 0;

    if (argc != 3 + (without_history || without_cycles || open_claim)) {
        fputs("usage: millrace-identity-sim FIRST COUNT [--without-history | --without-cycles | "
              "--open-claim]\n",
              stderr);
        return 2;
    }
    CHECK(fault_arm(without_history ? "rule.history:broken:1" : "") == ERR_OK);
    first = strtoull(argv[1], NULL, 10);
    count = strtoull(argv[2], NULL, 10);
    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *finding = run_seed(seed, without_cycles, open_claim);

        if (finding != NULL && findings++ < 10)
            printf("seed %" PRIu64 ": %s\n", seed, finding);
    }
    printf("%" PRIu64 " seeds: %" PRIu64 " findings\n", count, findings);
    return findings > 0;
}
