/*
 * The choice of a node's own address, on machines that are described as "INTERFACE=ADDRESS ...".
 */
#include "node/cluster/membership/own_address.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/disk/file.h"

#define HOME "10.0.1.7"

static struct own_address own;
static struct own_address_facts facts;
static uint64_t now_ms = 1000;

/* An address after "~" is transient, and an interface may have none. */
static void describe(const char *machine)
{
    char *copy = strdup(machine), *rest = copy;

    facts.machine.count = 0;
    facts.has_interface = false;
    for (char *word; (word = strsep(&rest, " ")) != NULL;) {
        struct local_address *address = &facts.machine.list[facts.machine.count];
        const char *interface = strsep(&word, "=");

        facts.has_interface |= strcmp(interface, own.interface) == 0;
        if (word == NULL)
            continue;
        address->is_transient = word[0] == '~';
        (void)snprintf(address->host, sizeof address->host, "%s", word + address->is_transient);
        (void)snprintf(address->interface, sizeof address->interface, "%s", interface);
        facts.machine.count++;
    }
    free(copy);
}

/* Restart with the file that the last run has left. */
static const char *boot(const char *configured, const char *mapped, const char *machine)
{
    char file[OWN_ADDRESS_FILE_MAX];

    own_address_format(&own, file);
    own_address_init(&own, configured, mapped, slice_from_text(file));
    describe(machine);
    (void)own_address_update(&own, &facts, now_ms);
    return own.host;
}

/* Returns the number of moves. */
static uint32_t run(const char *machine, uint32_t seconds)
{
    uint32_t moves = 0;

    describe(machine);
    for (uint32_t i = 0; i < seconds; i++)
        moves += own_address_update(&own, &facts, now_ms += 1000);
    return moves;
}

static void set_up_on_eth0(void)
{
    cr_assert_str_eq(boot(HOME, HOME, "lo=127.0.0.1 eth0=" HOME), HOME);
}

TestSuite(own_address, .init = set_up_on_eth0);

Test(own_address, writes_and_reads_the_golden_file)
{
    char text[OWN_ADDRESS_FILE_MAX];
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/address_v1.txt", OWN_ADDRESS_FILE_MAX,
                               &golden, &size),
                 ERR_OK);
    own_address_format(&own, text);
    cr_assert(slice_is((struct slice){(const char *)golden, size}, text));
    for (size_t cut = 0; cut <= size; cut++) {
        own_address_init(&own, HOME, "", (struct slice){(const char *)golden, cut});
        cr_assert_str_eq(own.interface, cut == size ? "eth0" : "");
    }
    free(golden);
}

Test(own_address, follows_its_interface_among_several)
{
    cr_assert_str_eq(boot(HOME, HOME, "docker0=172.17.0.1 eth0=10.0.2.9 wwan0=100.64.0.1"),
                     "10.0.2.9");
    cr_assert_eq(own.state, OWN_ADDRESS_LOCAL);
    cr_assert_str_eq(boot(HOME, "10.0.2.9", "eth0=10.0.3.1"), "10.0.3.1");
    cr_assert_str_eq(boot(HOME, "10.0.3.1", "eth0=10.0.9.9 eth0=10.0.3.1"), "10.0.3.1");
    cr_assert_str_eq(boot(HOME, "10.0.3.1", "eth0=10.0.3.1 eth0=" HOME), HOME);
}

Test(own_address, keeps_a_name_and_a_translated_address)
{
    cr_assert_str_eq(boot("node-1.example", HOME, "eth0=10.0.2.9"), "node-1.example");
    cr_assert_eq(own.state, OWN_ADDRESS_NAME);
    set_up_on_eth0();
    cr_assert_str_eq(boot("203.0.113.5", HOME, "eth0=" HOME), "203.0.113.5");
    cr_assert_eq(run("eth0=10.0.2.9", 1000), 0);
    cr_assert_str_eq(boot("203.0.113.5", "203.0.113.5", "eth0=10.0.2.9"), "203.0.113.5");
    cr_assert_eq(own.state, OWN_ADDRESS_EXTERNAL);
}

Test(own_address, waits_for_an_interface_that_comes_up_late)
{
    cr_assert_str_eq(boot(HOME, HOME, "eth0 docker0=172.17.0.1"), HOME);
    cr_assert_eq(run("eth0=169.254.3.3 docker0=172.17.0.1", 600), 0);
    cr_assert_eq(own.state, OWN_ADDRESS_GONE);
    cr_assert_eq(run("eth0=10.0.2.9 docker0=172.17.0.1", 5), 1);
    cr_assert_str_eq(own.host, "10.0.2.9");
}

Test(own_address, takes_the_only_address_of_other_hardware_until_its_interface_appears)
{
    cr_assert_str_eq(boot(HOME, HOME, "lo=127.0.0.1"), HOME);
    cr_assert_str_eq(boot(HOME, HOME, "end0=10.0.2.9 end1=10.0.3.9"), HOME);
    cr_assert_str_eq(boot(HOME, HOME, "lo=127.0.0.1 end0=10.0.2.9 end0=fd00::9"), "10.0.2.9");
    cr_assert_eq(run("end0=10.0.2.9 eth0=10.0.4.4", 5), 1);
    cr_assert_str_eq(own.host, "10.0.4.4");
}

Test(own_address, prefers_the_address_from_which_it_reaches_a_peer)
{
    (void)snprintf(facts.source, sizeof facts.source, "10.0.3.9");
    cr_assert_str_eq(boot(HOME, HOME, "eth0 eth1=10.0.2.9 eth2=10.0.3.9"), "10.0.3.9");
    facts.source[0] = '\0';
    cr_assert_eq(run("eth0 eth1=10.0.2.9 eth2=10.0.3.9", 600), 0);
}

Test(own_address, takes_no_transient_address)
{
    cr_assert_str_eq(boot("fd00::7", "", "eth0=fd00::7"), "fd00::7");
    cr_assert_str_eq(boot("fd00::7", "", "eth0=10.0.2.9 eth0=fe80::1 eth0=~fd01::1 eth0=fd01::7"),
                     "fd01::7");
}

Test(own_address, ignores_a_short_outage_and_slows_down_when_it_flaps)
{
    uint32_t moves = 0;

    cr_assert_eq(run("eth0=10.0.2.9", 2) + run("eth0=" HOME, 60), 0);
    for (int minute = 0; minute < 60; minute++)
        moves += run("eth0=10.0.2.9", 30) + run("eth0=" HOME, 30);
    cr_assert_geq(moves, 2);
    cr_assert_leq(moves, 20);
    (void)run("eth0=" HOME, 2 * OWN_ADDRESS_CALM_MS / 1000);
    cr_assert_eq(run("eth0=10.0.2.9", 5), 1);
}
