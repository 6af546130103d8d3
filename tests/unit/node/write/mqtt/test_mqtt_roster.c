#include <criterion/criterion.h>

#include "node/write/mqtt/mqtt_roster.h"

static struct allowance allowances[2];
static struct node node = {.allowances = allowances};
static struct worker workers[2] = {{.node = &node}, {.node = &node}};
static struct worker *older;
static struct mqtt_roster_entry *last_replaced;

uint64_t worker_now_ms(void)
{
    return 1;
}

/* `client` 0: the device is anonymous. */
static enum err join(struct mqtt_roster_entry *entry, unsigned worker, char client,
                     const char *identifier)
{
    struct access_key key = {client != 0 ? ACCESS_CERTIFICATE : ACCESS_TRUSTED, {client}, {0}};

    for (const char *name = "ab"; *name != '\0'; name++) {
        struct access_order set = {.op = ACCESS_SET, .name = {name, 1}, .roles = ACCESS_WRITER};

        cr_assert_eq(access_apply(&workers[worker].access, &set), ERR_OK);
    }
    return mqtt_roster_join(entry, &workers[worker], &key, slice_from_text(identifier), 4, &older);
}

static void note(struct mqtt_roster_entry *entry, uint64_t since_ms)
{
    cr_assert_eq(since_ms, 1);
    last_replaced = entry;
}

static struct mqtt_roster_entry *replaced_on(unsigned worker)
{
    last_replaced = NULL;
    mqtt_roster_each_replaced(&workers[worker], note);
    return last_replaced;
}

Test(mqtt_roster, only_the_same_client_and_identifier_take_over_even_when_it_is_full)
{
    struct mqtt_roster_entry entries[6] = {0};

    cr_assert(join(&entries[0], 0, 'a', "press") == ERR_OK && older == NULL);
    cr_assert(join(&entries[1], 0, 'b', "press") == ERR_OK && older == NULL);
    cr_assert(join(&entries[2], 0, 0, "press") == ERR_OK && older == NULL);
    cr_assert(join(&entries[3], 0, 'a', "pump") == ERR_OK && older == NULL);
    cr_assert_eq(join(&entries[4], 1, 'b', "pump"), ERR_LIMIT);
    cr_assert(join(&entries[5], 1, 'b', "press") == ERR_OK && older == &workers[0]);
    cr_assert(replaced_on(0) == &entries[1] && replaced_on(1) == NULL);

    mqtt_roster_leave(&entries[1]);
    cr_assert_null(replaced_on(0));
    cr_assert_eq(join(&entries[4], 1, 'b', "pump"), ERR_LIMIT);
    mqtt_roster_leave(&entries[2]);
    cr_assert_eq(join(&entries[4], 1, 'b', "pump"), ERR_OK);
}

Test(mqtt_roster, a_stale_session_does_not_lock_its_client_out)
{
    struct mqtt_roster_entry stale = {0}, newer = {0}, other = {0};

    allowance_set(&node.allowances[0], (uint64_t[ACCESS_LIMITS]){[ACCESS_CONNECTIONS] = 1});
    cr_assert_eq(join(&stale, 0, 'a', "press"), ERR_OK);
    cr_assert_eq(join(&other, 0, 'a', "pump"), ERR_BUSY);
    cr_assert_eq(join(&newer, 1, 'a', "press"), ERR_OK);
    cr_assert_eq(mqtt_roster_reseat(&stale, &(struct access_key){ACCESS_CERTIFICATE, "a", {0}}),
                 ERR_OK);
    mqtt_roster_leave(&stale);
    mqtt_roster_leave(&other);
    cr_assert_eq(node.allowances[0].connections, 1);
    mqtt_roster_leave(&newer);
    cr_assert_eq(node.allowances[0].connections, 0);
}
