/*
 * A copy of the audit spool, the texts of an entry, and the description of a request, whose frame
 * type is the first byte.
 */
#include "node/site/audit/audit_request.h"
#include "node/site/audit/audit_spool.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = {(const char *)data, size};
    struct reader reader = reader_on(data, size);
    struct audit_spool spool = {0};
    struct audit_entry entry;
    char text[64] = "";

    if (size == 0)
        return 0;
    if (audit_spool_decode(input, &spool) == ERR_OK)
        bytes_fini(&spool.entries);
    audit_entry_get(&reader, &entry);
    AUDIT_APPEND(text, input);
    for (const char *at = text; *at != '\0'; at++)
        CHECK((uint8_t)*at >= ' ');
    if (audit_request_describe(NULL, data[0], (struct slice){input.data + 1, size - 1},
                               &entry.action))
        CHECK(entry.action.name[0] != '\0');
    audit_request_join(input, &entry.action);
    return 0;
}
