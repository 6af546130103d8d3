#include "client/gateway/gateway_config.h"

static void read_sections(struct gateway_config *config, struct yaml_value root)
{
    yaml_config_keys(
        root,
        "log_level, site, modbus, profiles, opcua, opcua_identity, coap, scrape, uplinks, metrics");
    config->log_level = (enum log_level)yaml_config_choice(yaml_config_get(root, "log_level"),
                                                           "error, warn, info, debug", LOG_INFO);
    local_site_read(yaml_config_get(root, "site"), &config->site);
    gateway_buses_read(root, &config->buses);
    gateway_coap_config_read(yaml_config_get(root, "coap"), &config->coap);
    scrape_config_read(yaml_config_get(root, "scrape"), &config->scrape);
    uplink_config_read(yaml_config_get(root, "uplinks"), &config->uplinks);
    gateway_exporter_read(yaml_config_get(root, "metrics"), &config->metrics);
}

/* If `text` is NULL, it is read from the file. */
static enum err read_config(struct gateway_config *config, const char *path,
                            const struct slice *text)
{
    struct yaml_value root;
    size_t named_size;
    enum err err;

    *config = (struct gateway_config){.yaml = yaml_config_new()};
    if (config->yaml == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read %s", path);
    if (text != NULL)
        yaml_config_deny_files(config->yaml);
    root = yaml_config_parse(config->yaml, path,
                             text != NULL ? *text : yaml_config_load(config->yaml, path));
    read_sections(config, root);
    opcua_config_read(root, path, &config->opcua);
    named_size = yaml_config_paths(config->yaml).size;
    if (text == NULL)
        local_site_load_joined(config->yaml, path, &config->site);
    config->files = (struct slice){yaml_config_paths(config->yaml).data, named_size};
    config->path = root.file != NULL ? root.file->name : "";
    err = yaml_config_error(config->yaml);
    if (err == ERR_OK)
        err = gateway_coap_config_rules(&config->coap, yaml_config_get(root, "coap"));
    if (err != ERR_OK)
        gateway_config_fini(config);
    return err;
}

enum err gateway_config_load(struct gateway_config *config, const char *path)
{
    return read_config(config, path, NULL);
}

enum err gateway_config_parse(struct gateway_config *config, const char *path, struct slice text)
{
    return read_config(config, path, &text);
}

bool gateway_config_has_sources(const struct gateway_config *config)
{
    return config->buses.count > 0 || config->opcua.count > 0 || config->scrape.count > 0 ||
           config->uplinks.count > 0 || config->coap.port != 0;
}

void gateway_config_fini(struct gateway_config *config)
{
    gateway_coap_config_fini(&config->coap);
    yaml_config_free(config->yaml);
    *config = (struct gateway_config){0};
}
