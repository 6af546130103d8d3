/* A client follows its site forward, and never back. */
#include "client/common/net/site_directory.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/rand.h"
#include "storage/disk/file.h"
#include "tests/support/rotating_site.h"

enum { CAS = 6, VERSIONS = 4 };

static struct rotating_site site;
static struct site_directory known, offered;
static struct bytes text;

static void setup(void)
{
    rotating_site_init(&site, CAS);
    offered = rotating_site_directory(&site, 0, 1);
    cr_assert_eq(site_directory_init(&known, "a", "b", slice_from_text(offered.ca)), ERR_OK);
}

static void teardown(void)
{
    rotating_site_fini(&site);
    bytes_fini(&text);
}

TestSuite(site_directory, .init = setup, .fini = teardown);

static enum err round_trip(const struct site_directory *directory)
{
    bytes_clear(&text);
    site_directory_put(directory, &text);
    return site_directory_get(bytes_text(&text), &known);
}

Test(site_directory, responses_in_any_order_leave_the_newest)
{
    const char *given = getenv("SEED");
    uint64_t seed = given != NULL ? strtoull(given, NULL, 0) : 1;
    static struct site_directory states[CAS * VERSIONS];
    const struct site_directory invited = known;
    struct rand rand;

    rand_init(&rand, seed);
    for (uint32_t i = 0; i < CAS * VERSIONS; i++)
        states[i] = rotating_site_directory(&site, i / VERSIONS, i + 1);
    for (int round = 0; round < 200; round++) {
        int newest = -1;

        known = invited;
        for (int step = 0; step < 10; step++) {
            int at = (int)rand_below(&rand, CAS * VERSIONS);
            bool has_changed = site_directory_learn(&known, &states[at]);

            if (at > newest || at / VERSIONS != newest / VERSIONS)
                cr_assert_eq(has_changed, at > newest, "seed %llu", (unsigned long long)seed);
            newest = at > newest ? at : newest;
            if (at == newest)
                cr_assert_str_eq(known.nodes, states[newest].nodes);
            cr_assert(text_starts_with(known.nodes, states[newest].nodes));
            cr_assert_str_eq(known.ca, states[newest].ca);
            cr_assert_eq(known.invitation, invited.invitation);
        }
    }
}

Test(site_directory, a_fresh_invitation_takes_neither_an_earlier_ca_nor_another_sites)
{
    struct site_directory later = rotating_site_directory(&site, 2, 1);
    struct rotating_site other;

    cr_assert_eq(site_directory_init(&known, "a", "b", slice_from_text(later.ca)), ERR_OK);
    cr_assert_not(site_directory_learn(&known, &offered));
    rotating_site_init(&other, 2);
    offered = rotating_site_directory(&other, 1, 9);
    rotating_site_fini(&other);
    cr_assert_not(site_directory_learn(&known, &offered));
}

Test(site_directory, a_restored_site_or_a_new_ca_may_have_a_lower_version)
{
    struct site_directory highest = rotating_site_directory(&site, 0, UINT32_MAX);

    cr_assert(site_directory_learn(&known, &highest));
    offered.origin++;
    cr_assert(site_directory_learn(&known, &offered));
    cr_assert(site_directory_learn(&known, &highest));
    offered = rotating_site_directory(&site, 1, 1);
    cr_assert(site_directory_learn(&known, &offered));
    cr_assert_str_eq(known.nodes, "node-1:7400");
}

Test(site_directory, a_site_whose_disks_went_back_adds_its_members_up_to_the_limit)
{
    struct site_directory before = rotating_site_directory(&site, 0, 100);

    cr_assert(site_directory_learn(&known, &before));
    cr_assert(site_directory_learn(&known, &offered));
    cr_assert_not(site_directory_learn(&known, &offered));
    cr_assert_str_eq(known.nodes, "node-100:7400,node-1:7400");
    for (uint32_t count = 2; count < 40; count++) {
        offered = rotating_site_directory(&site, 0, count);
        cr_assert_eq(site_directory_learn(&known, &offered), count < SITE_DIRECTORY_NODES_MAX);
    }
    cr_assert_eq(round_trip(&known), ERR_OK);
    offered = rotating_site_directory(&site, 0, 101);
    cr_assert(site_directory_learn(&known, &offered));
    cr_assert_str_eq(known.nodes, "node-101:7400");
}

Test(site_directory, a_full_site_fits_without_its_arbiters_and_revoked_nodes)
{
    static struct site_map map = {.site = 1, .version = 1, .node_count = SITE_NODES_MAX};

    for (uint32_t i = 0; i < SITE_NODES_MAX; i++) {
        map.nodes[i] = (struct site_node){.id = i + 1, .native_port = UINT16_MAX, .key = {1}};
        memset(map.nodes[i].host, ':', SITE_HOST_MAX - 1);
    }
    site_directory_set_members(&offered, &map, 0);
    offered.formers.count = SITE_CA_CROSS_KEPT;
    cr_assert_eq(round_trip(&offered), ERR_OK);
    cr_assert(text_has_suffix(known.nodes, ":]:65535"));
    cr_assert_eq(strlen(known.nodes), sizeof known.nodes - 1);

    map.node_count = 4;
    map.nodes[0].arbiter = true;
    map.nodes[1].key[0] = 0;
    (void)snprintf(map.nodes[2].host, SITE_HOST_MAX, "/run/socket");
    (void)snprintf(map.nodes[3].host, SITE_HOST_MAX, "fd00::4");
    site_directory_set_members(&offered, &map, 0);
    cr_assert_str_eq(offered.nodes, "[fd00::4]:65535");
}

Test(site_directory, malformed_addresses_are_refused)
{
    static const char *const lists[] = {
        "/run/admin.sock", "a",    "a:0",      "a:65536", ":1", "a:1,",
        "a:1 b:2",         "[a:1", "::1:7400", "a:1\n# x"};

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        (void)snprintf(offered.nodes, sizeof offered.nodes, "%s", lists[i]);
        cr_assert_eq(round_trip(&offered), ERR_INVALID, "%s", lists[i]);
    }
    offered.nodes[0] = '\0';
    for (int count = 1; count <= SITE_DIRECTORY_NODES_MAX + 1; count++) {
        size_t size = strlen(offered.nodes);

        (void)snprintf(offered.nodes + size, sizeof offered.nodes - size, "%sa:%d",
                       count > 1 ? "," : "", count);
        cr_assert_eq(round_trip(&offered),
                     count <= SITE_DIRECTORY_NODES_MAX ? ERR_OK : ERR_INVALID);
    }
}

Test(site_directory, a_cut_text_and_a_second_ca_are_refused)
{
    cr_assert_eq(round_trip(&offered), ERR_OK);
    for (size_t size = 0; size < text.size; size++)
        cr_assert_eq(site_directory_get((struct slice){(char *)text.data, size}, &known),
                     ERR_INVALID);
    bytes_put_text(&text, offered.ca);
    cr_assert_eq(site_directory_get(bytes_text(&text), &known), ERR_INVALID);
}

/* The hashes are saved too, so they must stay the same. */
Test(site_directory, the_golden_file_belongs_to_its_invitation_and_its_record)
{
    uint8_t *golden, *record;
    size_t size, record_size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/directory_v1.txt", 8192, &golden, &size),
                 ERR_OK);
    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/site_ca_v2.bin", 8192, &record, &record_size),
        ERR_OK);
    cr_assert_eq(site_directory_get((struct slice){(char *)golden, size}, &offered), ERR_OK);
    cr_assert_str_eq(offered.nodes, "node-3:7400");
    cr_assert_eq(offered.version, 3);
    cr_assert_eq(round_trip(&offered), ERR_OK);
    cr_assert(slice_equal(bytes_text(&text), (struct slice){(char *)golden, size}));
    cr_assert_eq(site_directory_init(&known, "5f0c11d2", "hq:7400", slice_from_text(offered.ca)),
                 ERR_OK);
    cr_assert_eq(known.invitation, offered.invitation);
    cr_assert_eq(known.addresses, offered.addresses);

    cr_assert_eq(site_ca_check_key(&site.key, (struct slice){(char *)record, record_size}), ERR_OK);
    cr_assert_eq(site_directory_describe(&known, (struct slice){(char *)record, record_size}),
                 ERR_OK);
    cr_assert_str_eq(known.ca, offered.ca);
    cr_assert_eq(known.formers.count, 5);
    cr_assert_arr_eq(known.formers.ids, offered.formers.ids, sizeof known.formers.ids);
    free(record);
    free(golden);
}
