/* There is one case for each rule. The identity simulator combines them at random. */
#include "client/common/protocol/registry_claim.h"

#include <criterion/criterion.h>

static struct registry registry;
static struct registry_source outcome;
static uint64_t numbers;

static void free_registry(void)
{
    registry_fini(&registry);
}

TestSuite(registry_claim, .fini = free_registry);

static struct registry_source site(uint64_t installation, const char *tag)
{
    return (struct registry_source){.into = {"fleet", 5},
                                    .storage = {"fleet", 5},
                                    .tag = slice_from_text(tag),
                                    .name = {"hq", 2},
                                    .installation = installation};
}

static enum registry_state repeat(const struct registry_source *claim, bool insists)
{
    struct registry_request request = {.op = REGISTRY_CLAIM, .source = *claim, .insists = insists};

    cr_assert_eq(registry_claim_decide(&registry, &request, false, &outcome), ERR_OK);
    return outcome.state;
}

static enum registry_state advance(struct registry_source *claim)
{
    claim->counter++;
    claim->previous = claim->nonce;
    claim->nonce = ++numbers;
    if (repeat(claim, true) == REGISTRY_ACTIVE)
        claim->token = outcome.token;
    return outcome.state;
}

static enum err resolve(enum registry_op op, uint64_t id)
{
    return registry_claim_resolve(&registry, &(struct registry_request){.op = op, .id = id},
                                  ++numbers);
}

Test(registry_claim, the_token_lasts_until_the_center_loses_a_claim_or_the_database)
{
    struct registry_source ship = site(1, "site=7");
    uint64_t token;

    cr_assert(advance(&ship) == REGISTRY_ACTIVE && outcome.is_first && outcome.takeover == 0);
    token = ship.token;
    cr_assert(advance(&ship) == REGISTRY_ACTIVE && ship.token == token);
    ship.counter++;
    ship.nonce = ++numbers;
    cr_assert(advance(&ship) == REGISTRY_ACTIVE && ship.token != token);
    token = ship.token;
    ship.incarnation = 9;
    cr_assert(advance(&ship) == REGISTRY_ACTIVE && ship.token != token);
    cr_assert_eq(registry.count, 1);
}

Test(registry_claim, a_reinstalled_site_supersedes_the_old_one_until_that_is_accepted)
{
    struct registry_source old = site(1, "site=7"), fresh = site(2, "site=7");
    struct registry_source other = site(3, "site=8"), second = old;
    uint64_t id;

    cr_assert(advance(&old) == REGISTRY_ACTIVE && advance(&other) == REGISTRY_ACTIVE);
    cr_assert(advance(&fresh) == REGISTRY_ACTIVE && outcome.takeover != 0);
    second.name = slice_from_text("second");
    cr_assert_eq(advance(&second), REGISTRY_REFUSED, "another name is no way around it");
    cr_assert_eq(advance(&old), REGISTRY_REFUSED);
    id = outcome.id;
    cr_assert_eq(resolve(REGISTRY_DISMISS, id), ERR_OK);
    cr_assert_eq(registry_find_source(&registry, id)->state, REGISTRY_SUPERSEDED);
    cr_assert_eq(repeat(&old, false), REGISTRY_REFUSED);
    cr_assert_eq(resolve(REGISTRY_ACCEPT, id), ERR_OK);
    cr_assert(repeat(&old, false) == REGISTRY_ACTIVE && outcome.takeover != 0);
    cr_assert(advance(&fresh) == REGISTRY_REFUSED && advance(&other) == REGISTRY_ACTIVE);
    cr_assert_eq(resolve(REGISTRY_ACCEPT, 12345), ERR_NOT_FOUND);
}

Test(registry_claim, the_second_copy_to_advance_is_a_clone_and_can_be_chosen)
{
    struct registry_source ship = site(1, "site=7"), stale, clone;

    cr_assert_eq(advance(&ship), REGISTRY_ACTIVE);
    stale = clone = ship;
    cr_assert(advance(&ship) == REGISTRY_ACTIVE && advance(&ship) == REGISTRY_ACTIVE);
    cr_assert(repeat(&stale, false) == REGISTRY_CLONE && registry.count == 1);
    cr_assert_eq(advance(&clone), REGISTRY_CLONE);
    cr_assert_eq(resolve(REGISTRY_ACCEPT, outcome.id), ERR_OK);
    cr_assert(repeat(&clone, false) == REGISTRY_ACTIVE && outcome.parent == clone.token);
    cr_assert_eq(advance(&ship), REGISTRY_REFUSED, "despite its higher counter");
}

Test(registry_claim, nobody_is_refused_without_a_tag_or_with_a_shared_one)
{
    struct registry_source a = site(1, ""), b = site(2, ""), clone = a;

    cr_assert(advance(&a) == REGISTRY_ACTIVE && advance(&b) == REGISTRY_ACTIVE);
    cr_assert(advance(&clone) == REGISTRY_ACTIVE && advance(&a) == REGISTRY_ACTIVE);
    a = site(1, "region=north");
    b = site(2, "region=north");
    clone = site(3, "region=north");
    cr_assert(advance(&a) == REGISTRY_ACTIVE && advance(&b) == REGISTRY_ACTIVE);
    cr_assert_eq(advance(&a), REGISTRY_REFUSED);
    cr_assert_eq(resolve(REGISTRY_SHARE, outcome.id), ERR_OK);
    cr_assert(advance(&clone) == REGISTRY_ACTIVE && repeat(&a, false) == REGISTRY_ACTIVE);
    cr_assert_eq(advance(&b), REGISTRY_ACTIVE);
}

Test(registry_claim, a_cycle_cannot_be_accepted_and_ends_by_itself)
{
    struct registry_request request = {.op = REGISTRY_CLAIM, .source = site(1, "")};

    request.source.counter = request.source.nonce = 1;
    request.source.hops = slice_from_text("0123456789abcdef");
    cr_assert_eq(registry_claim_decide(&registry, &request, true, &outcome), ERR_OK);
    cr_assert(outcome.state == REGISTRY_CYCLE && outcome.hops.size == 0);
    cr_assert_eq(resolve(REGISTRY_ACCEPT, outcome.id), ERR_INVALID);
    cr_assert(repeat(&request.source, false) == REGISTRY_ACTIVE && outcome.hops.size == 16);
}

Test(registry_claim, a_takeover_settles_old_conflicts_but_a_later_claim_does_not)
{
    struct registry_source ship = site(1, "site=7"), fresh = site(2, "site=7"), clone;
    uint64_t id;

    cr_assert_eq(advance(&ship), REGISTRY_ACTIVE);
    clone = ship;
    cr_assert(advance(&ship) == REGISTRY_ACTIVE && advance(&clone) == REGISTRY_CLONE);
    id = outcome.id;
    cr_assert_eq(advance(&fresh), REGISTRY_ACTIVE);
    registry_claim_settle(&registry, &outcome);
    cr_assert_eq(registry_find_source(&registry, id)->state, REGISTRY_SUPERSEDED);
    cr_assert(advance(&clone) == REGISTRY_REFUSED && advance(&fresh) == REGISTRY_ACTIVE);
    registry_claim_settle(&registry, &outcome);
    cr_assert_eq(registry_find_source(&registry, id)->state, REGISTRY_REFUSED);
}
