/* old_rows FLASH_FILE < pressures - fills the flash of the examples with day-old rows. */
#include "client/embedded/examples/host.h"

int main(int argc, char **argv)
{
    uint64_t time_ms = read_clock_ms(CLOCK_REALTIME) - 86400000;
    struct millrace_outbox box;

    return !(argc == 2 && open_outbox(&box, argv[1]) &&
             succeeded("set the time", millrace_outbox_set_time(&box, time_ms)) && measure(&box));
}
