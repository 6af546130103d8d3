/* The records of a gateway. Those that are accepted survive a round trip. */
#include <stddef.h>

#include "client/common/protocol/gateway_flows.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct gateway_flows_list list = {0};
    struct bytes records = {0}, again = {0};
    struct gateway_flows flows;

    if (gateway_flows_get((struct slice){size > 0 ? (const char *)data : "", size}, &flows) !=
        ERR_OK)
        return 0;
    gateway_flows_each(flows.records, size, gateway_flows_add, &list);
    gateway_flows_finish(&list, "host", &records);
    flows.records = bytes_text(&records);
    gateway_flows_put(&flows, &again);
    CHECK(gateway_flows_get(bytes_text(&again), &flows) == ERR_OK);
    bytes_fini(&again);
    bytes_fini(&records);
    return 0;
}
