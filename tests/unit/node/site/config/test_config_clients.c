#include <criterion/criterion.h>
#include <stdio.h>

#include "node/site/config/config_clients.h"
#include "tests/support/seed.h"

enum { CLIENTS = 40, STEPS = 2000 };

Test(config_clients, notices_exactly_the_changes_and_its_digest_needs_no_history)
{
    static const uint8_t ops[] = {ACCESS_SET, ACCESS_ADD_TOKEN, ACCESS_DROP_TOKEN, ACCESS_DROP};
    uint64_t chance = seed_of_run("config_clients"), count = 0;
    struct config_clients followed = {0};
    struct access access = {0};

    config_clients_follow(&followed, &access, 1);
    cr_assert_eq(followed.index, 1);
    for (uint64_t index = 2; index < STEPS; index++) {
        uint64_t hash[ACCESS_HASH_SIZE / sizeof(uint64_t)] = {index};
        struct access_order order = {.op = ops[seed_below(&chance, sizeof ops)]};
        struct config_clients fresh = {0};
        const struct access_client *client;
        char name[16];
        bool changes;

        (void)snprintf(name, sizeof name, "c%u", (unsigned)seed_below(&chance, CLIENTS));
        order.name = slice_from_text(name);
        if (order.op == ACCESS_SET)
            order.roles = seed_below(&chance, 2) == 0 ? ACCESS_READER : ACCESS_ADMIN;
        if (order.op == ACCESS_ADD_TOKEN)
            order.token = (struct slice){(const char *)hash, sizeof hash};
        client = access_by_name(&access, order.name);
        changes = client == NULL || order.op != ACCESS_SET || order.roles != client->roles;
        changes &= access_apply(&access, &order) == ERR_OK;
        count += changes;
        config_clients_follow(&followed, &access, index);
        cr_assert_eq(followed.index == index, changes, "operation %u", order.op);
        config_clients_follow(&fresh, &access, index);
        cr_assert_eq(fresh.digest, followed.digest);
        config_clients_fini(&fresh);
    }
    cr_assert_gt(count, 0);
    config_clients_fini(&followed);
    access_fini(&access);
}
