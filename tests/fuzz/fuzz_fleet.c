/*
 * What a center reads of its fleet. The same bytes are a site's report, a node's contacts and the
 * stored record, and also the stored watermarks and those of a site. Whatever a site has sent, the
 * page that lists it is valid JSON.
 */
#include "node/site/fleet/fleet_view.h"
#include "node/site/fleet/fleet_watermarks.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_watermarks(struct slice bytes, const struct registry *registry)
{
    struct fleet_contact contact = {.id = 1, .nonce = 2, .has_progress = true, .progress = bytes};
    struct watermarks_end end = WATERMARKS_NO_END;
    struct fleet_watermarks table = {0};
    struct watermarks *index;
    struct bytes list = {0};

    if (fleet_watermarks_start(&table, bytes, 77, 1) != ERR_OK)
        CHECK(table.count == 0);
    CHECK(fleet_watermarks_follow(&table, registry, &(struct schema_map){0}) == ERR_OK);
    fleet_watermarks_note(&table, &contact, 2, 1000);
    fleet_watermarks_put(&table, (struct slice){"", 0}, 4096, &list);
    CHECK(list.size <= 4096);
    CHECK(watermarks_new(bytes_text(&list), &index) == ERR_OK);
    watermarks_unref(index);
    if (watermarks_new(bytes, &index) == ERR_OK) {
        watermarks_find(index, "fleet", &(struct tag){{"site", 4}, {"north", 5}}, 1, &end);
        watermarks_unref(index);
    }
    fleet_watermarks_fini(&table);
    bytes_fini(&list);
}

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

    read_watermarks(bytes, &(struct registry){.entries = &entry, .count = 1});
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
