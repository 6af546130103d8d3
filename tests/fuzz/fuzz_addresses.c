/*
 * Fuzzes FRAME_ADDRESSES, and the files "address" and "peer-hints". Whatever is accepted must be a
 * valid host, and a peer's frame alone must never change the site map.
 */
#include <string.h>

#include "client/common/protocol/invitation.h"
#include "node/cluster/membership/address_book.h"
#include "node/cluster/membership/own_address.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_frame(struct slice payload)
{
    static struct site_map map = {
        .node_count = 2,
        .nodes = {{.id = 2, .host = "b", .key = {2}}, {.id = 3, .host = "c", .key = {3}}}};
    struct address_book book = {.self = 1};

    address_book_set_peers(&book, map.nodes, map.node_count);
    if (address_book_receive(&book, 2, payload) != ERR_OK)
        return;
    for (uint32_t at = 0; at < book.count; at++) {
        address_book_step(&book, at, LINK_FAILED, ADDRESS_BOOK_DIAL_MS);
        CHECK(invitation_is_host(address_book_host(&book, &map.nodes[at])));
    }
    CHECK(!address_book_update_map(&book, "a", &map));
}

static void read_own(struct slice file)
{
    char again[OWN_ADDRESS_FILE_MAX];
    struct own_address own;

    own_address_init(&own, "10.0.1.7", "", file);
    own_address_format(&own, again);
    CHECK(again[0] == '\0' || slice_is(file, again));
}

static void read_hints(struct slice file)
{
    struct peer_hints hints;

    if (peer_hints_parse(file, &hints) != ERR_OK)
        return;
    CHECK(hints.count <= PEER_HINTS_MAX);
    for (uint32_t i = 0; i < hints.count; i++)
        CHECK(invitation_is_host(hints.hosts[i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = {(const char *)data, size};

    read_frame(input);
    read_own(input);
    read_hints(input);
    return 0;
}
