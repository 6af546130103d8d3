/*
 * The document of client identifiers. Whatever it has, each broker gets one, and keeps it once the
 * resulting document is stored.
 */
#include "client/common/protocol/restore_record.h"
#include "node/write/mqtt/mqtt_client_ids.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assign(struct slice body, struct options_mqtt *options, struct bytes *next)
{
    const struct document_edit edit = {.name = slice_from_text(RESTORE_RECORD_CLIENT_IDS),
                                       .body = body};
    struct documents documents = {0};

    options->broker_count = 2;
    options->brokers[0] = (struct options_broker){.name = "a", .host = "X", .port = 1883};
    options->brokers[1] = (struct options_broker){.name = "c", .host = "X", .port = 1883};
    if (documents_apply(&documents, &(struct documents_change){0, 0, {"", 0}, &edit, 1}) == ERR_OK)
        CHECK(mqtt_client_ids_version(&documents) == 1);
    mqtt_client_ids_assign(&documents, "site", options, next);
    documents_fini(&documents);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct options_mqtt first, second;
    struct bytes next = {0};

    assign((struct slice){size > 0 ? (const char *)data : "", size}, &first, &next);
    if (next.size > 0)
        assign(bytes_text(&next), &second, NULL);
    for (uint32_t at = 0; at < first.broker_count; at++) {
        CHECK(first.brokers[at].client_id[0] != '\0');
        CHECK(next.size == 0 ||
              strcmp(first.brokers[at].client_id, second.brokers[at].client_id) == 0);
    }
    bytes_fini(&next);
    return 0;
}
