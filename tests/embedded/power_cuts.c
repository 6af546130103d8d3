/* power_cuts CUTS UNIT PAGES DROP_OLDEST - runs flash_rig.h, and prints its counts. */
#include "client/embedded/millrace_outbox.h"

#include "tests/support/flash_rig.h"

int main(int argc, char **argv)
{
    static struct rig rig;
    uint32_t unit;

    if (argc != 5)
        return 2;
    unit = (uint32_t)strtoul(argv[2], NULL, 10);
    rig_init(&rig, unit > 32 ? 8 * unit : 256, (uint32_t)strtoul(argv[3], NULL, 10), unit);
    rig.random = seed_of_run("power_cuts");
    rig.device.drop_oldest = argv[4][0] == '1';
    rig_cut_power(&rig, strtoull(argv[1], NULL, 10));
    printf("%" PRIu64 " cuts, %" PRIu64 " torn erases, %" PRIu64 " rows, %" PRIu64
           " estimated, %" PRIu64 " repeats, %" PRIu64 " missing\n",
           rig.cuts, rig.torn_erases, rig.delivered, rig.estimated, rig.repeated, rig.missing);
    return 0;
}
