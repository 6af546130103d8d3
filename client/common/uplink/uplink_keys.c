#include "client/common/uplink/uplink_keys.h"

#include <stdlib.h>

#include "client/common/protocol/access.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"

#define EVERY_MIN_NS  (200 * NS_PER_MS)
#define EVERY_NS      (10 * NS_PER_S)
#define EVERY_MAX_NS  (24 * 3600 * NS_PER_S)
#define NAME_LETTERS  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define CAP_MIN_BYTES 1000

static const char *read_name(struct yaml_value value, const char *otherwise)
{
    const char *name = yaml_config_text(value, otherwise);

    if (name != NULL && strlen(name) > NAME_SIZE_MAX)
        yaml_config_fail(value, "is longer than %d bytes", NAME_SIZE_MAX);
    return name;
}

static void read_tables(struct yaml_value list, struct uplink_keys *keys)
{
    uint32_t count = yaml_config_items(list, UPLINK_TABLES_MAX);

    if (count == 0) {
        if (yaml_config_has(list))
            yaml_config_fail(list, "list at least one table, or omit the key to send all");
        return;
    }
    keys->tables = yaml_config_alloc(list.yaml, count, sizeof *keys->tables);
    if (keys->tables == NULL)
        return;
    keys->table_count = count;
    for (uint32_t i = 0; i < count; i++)
        keys->tables[i] = read_name(yaml_config_at(list, i), "default");
    qsort(keys->tables, count, sizeof *keys->tables, array_compare_text);
}

static const char *read_tag(struct yaml_value value)
{
    const char *text = yaml_config_text(value, NULL);
    struct tag tag;

    if (text != NULL && !access_split_tag(slice_from_text(text), &tag))
        yaml_config_fail(value, "invalid tag \"%s\": " ACCESS_TAG_RULE,
                         quote(slice_from_text(text)).text);
    return text;
}

void uplink_keys_read(struct yaml_value uplink, enum uplink_deletes deletes,
                      struct uplink_keys *ret_keys)
{
    struct uplink_keys keys = {0};

    keys.database = read_name(yaml_config_need(uplink, "database"), "default");
    read_tables(yaml_config_get(uplink, "tables"), &keys);
    keys.into = read_name(yaml_config_get(uplink, "into"), NULL);
    keys.tag = read_tag(yaml_config_get(uplink, "tag"));
    keys.bytes_per_second = yaml_config_size(yaml_config_get(uplink, "bytes_per_second"),
                                             CAP_MIN_BYTES, UINT64_C(1) << 40, 0);
    keys.every_ns = yaml_config_duration(yaml_config_get(uplink, "every"), EVERY_MIN_NS,
                                         EVERY_MAX_NS, EVERY_NS);
    keys.deletes = (enum uplink_deletes)yaml_config_choice(
        yaml_config_get(uplink, "deletes"), "ignore, forward-except-pruning, forward", deletes);
    *ret_keys = keys;
}

enum err uplink_keys_check_name(const char *name)
{
    if (strlen(name) > UPLINK_NAME_MAX || name[strspn(name, NAME_LETTERS)] != '\0')
        return err_set(ERR_INVALID, "expected up to %d letters, digits, '.', '_' and '-'",
                       UPLINK_NAME_MAX);
    return ERR_OK;
}
