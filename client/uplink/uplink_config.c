#include "client/uplink/uplink_config.h"

#include <stdlib.h>

#include "client/common/uplink/uplink_document.h"
#include "client/uplink/local_site.h"

static void read_target(struct yaml_value item, struct uplink_config *config)
{
    struct yaml_value to = yaml_config_need(item, "to"), into = yaml_config_get(item, "into");
    struct yaml_value user = yaml_config_get(item, "user");
    struct target_options *target = &config->target;

    target->to = yaml_config_is_scalar(to) ? yaml_config_text(to, "") : "";
    config->is_http = strstr(target->to, "://") != NULL;
    /* A URL without its scheme may contain a password, so it must not reach the address parser,
     * whose error would quote it. */
    if (!config->is_http && strpbrk(target->to, "?@") == NULL)
        target->to = local_site_nodes(to);
    else if (strncmp(target->to, "http://", 7) != 0 && strncmp(target->to, "https://", 8) != 0)
        yaml_config_fail(to, "expected HOST:PORT, or a URL that begins with http:// or https://");
    if (target->to == NULL)
        yaml_config_fail(to, "list at least one address of the center");
    if (yaml_config_has(into) && config->is_http)
        yaml_config_fail(into, "is not used with a URL: name the database in the URL");
    target->user = yaml_config_text(user, NULL);
    if (target->user != NULL && !config->is_http)
        yaml_config_fail(user, "is only used with a URL: a Millrace site needs only token_file");
    target->tls_ca = yaml_config_path(yaml_config_get(item, "tls_ca"), NULL);
    target->tls_cert = yaml_config_path(yaml_config_get(item, "tls_cert"), NULL);
    target->tls_key = yaml_config_path(yaml_config_get(item, "tls_key"), NULL);
    target->token_file = yaml_config_path(yaml_config_get(item, "token_file"), NULL);
    target->proxy = uplink_document_read_proxy(yaml_config_get(item, "proxy"), "proxy_file");
    target->proxy_file = yaml_config_path(yaml_config_get(item, "proxy_file"), NULL);
    if (target->proxy != NULL && target->proxy_file != NULL)
        yaml_config_fail(yaml_config_get(item, "proxy"), "give either proxy or proxy_file");
}

void uplink_config_take_keys(struct uplink_config *config, const struct uplink_keys *keys)
{
    config->target.database = keys->database;
    config->target.into = keys->into;
    config->target.tag = keys->tag;
    config->target.bytes_per_second = keys->bytes_per_second;
    config->tables = keys->tables;
    config->table_count = keys->table_count;
    config->every_ns = keys->every_ns;
    config->forwards_deletes = keys->deletes != UPLINK_DELETES_NONE;
    config->forwards_pruning = keys->deletes == UPLINK_DELETES_ALL;
}

static void read_uplink(struct yaml_value item, struct uplink_config *config)
{
    struct uplink_keys keys;
    struct yaml_value name;

    yaml_config_keys(item, "name, database, tables, to, into, tag, tls_ca, tls_cert, tls_key, "
                           "token_file, user, every, bytes_per_second, deletes, proxy, proxy_file");
    name = yaml_config_need(item, "name");
    config->target.name = yaml_config_text(name, "");
    if (uplink_keys_check_name(config->target.name) != ERR_OK)
        yaml_config_fail(name, "%s", err_detail());
    (void)yaml_config_need(item, "database");
    read_target(item, config);
    uplink_keys_read(item, config->is_http ? UPLINK_DELETES_NONE : UPLINK_DELETES_EXCEPT_PRUNING,
                     &keys);
    uplink_config_take_keys(config, &keys);
    if (config->forwards_deletes && config->is_http)
        yaml_config_fail(yaml_config_get(item, "deletes"),
                         "line protocol cannot delete: use `ignore` with a URL");
}

void uplink_config_read(struct yaml_value section, struct uplink_configs *ret_configs)
{
    uint32_t count = yaml_config_items(section, UPLINKS_MAX);
    struct uplink_config *all =
        count > 0 ? yaml_config_alloc(section.yaml, count, sizeof *all) : NULL;

    *ret_configs = (struct uplink_configs){all, all != NULL ? count : 0};
    for (uint32_t i = 0; all != NULL && i < count; i++) {
        struct yaml_value item = yaml_config_at(section, i);

        read_uplink(item, &all[i]);
        for (uint32_t k = 0; k < i; k++) {
            if (strcmp(all[k].target.name, all[i].target.name) == 0)
                yaml_config_fail(yaml_config_get(item, "name"), "two uplinks are named %s",
                                 all[i].target.name);
        }
    }
}

enum err uplink_config_load(struct yaml_config *yaml, const char *path, const char *name,
                            struct uplink_config *ret_config)
{
    struct yaml_value root = yaml_config_parse(yaml, path, yaml_config_load(yaml, path));
    struct uplink_configs configs;
    enum err err;

    uplink_config_read(yaml_config_get(root, "uplinks"), &configs);
    err = yaml_config_error(yaml);
    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < configs.count; i++) {
        if (strcmp(configs.all[i].target.name, name) == 0) {
            *ret_config = configs.all[i];
            return ERR_OK;
        }
    }
    return err_set(ERR_NOT_FOUND, "%s has no uplink named %s", path, name);
}

bool uplink_config_has_table(const struct uplink_config *config, const char *table)
{
    return config->table_count == 0 || bsearch(&table, config->tables, config->table_count,
                                               sizeof *config->tables, array_compare_text) != NULL;
}
