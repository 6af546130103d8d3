/*
 * What a center reads of its fleet. The same bytes are a site's report, a node's contacts and the
 * stored record. Whatever a site has sent, the page that lists it is valid JSON.
 */
#include "node/site/fleet/fleet_view.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct options_fleet options = {.patience_ms = 1000};
    struct slice bytes = {(const char *)data, size};
    struct slice name = {bytes.data, size < REGISTRY_NAME_MAX ? size : REGISTRY_NAME_MAX};
    struct registry_entry entry = {.source = {.id = 1, .nonce = 2, .tag = name, .host = name}};
    struct fleet_contact contact = {.id = 1, .nonce = 2, .reporting = FLEET_REPORTED};
    struct reader reader = reader_on(data, size);
    struct fleet_table table = {0};
    struct bytes out = {0};
    json_t *json;

    if (fleet_table_start(&table, bytes, 1) != ERR_OK)
        CHECK(table.count == 0);
    CHECK(fleet_table_follow(&table, &(struct registry){.entries = &entry, .count = 1},
                             &(struct access){0}, 1) == ERR_OK);
    if (fleet_wire_get_report(bytes, &contact.report) == ERR_OK)
        fleet_table_note(&table, &contact, 2, 1);
    while (reader_left(&reader) > 0 && fleet_wire_get_contact(&reader, &contact) == ERR_OK)
        fleet_table_note(&table, &contact, 2, 1);
    (void)fleet_table_check(&table, &options, 60000);
    fleet_view_put_page(&table, 0, 60000, &out);
    json = json_loadb((const char *)out.data, out.size, 0, NULL);
    CHECK(json_array_size(json_object_get(json, "sites")) == 1);
    fleet_view_add_findings(&table, json_object_get(json, "sites"));
    json_decref(json);
    bytes_clear(&out);
    fleet_table_put_record(&table, 60000, &out);
    CHECK(fleet_table_start(&table, bytes_text(&out), 1) == ERR_OK);
    fleet_table_fini(&table);
    bytes_fini(&out);
    return 0;
}
