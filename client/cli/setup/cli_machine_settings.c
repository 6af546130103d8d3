/*
 * cli_machine_settings.c - reads the few settings of the node that setting up a machine needs.
 *
 * The file need not be complete, since member.yaml supplies the rest. So the node's own parser
 * cannot be used. As there, a variable MILLRACE_SECTION_KEY overrides the file.
 */
#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/setup/cli_machine.h"
#include "client/common/yaml/yaml_config.h"

/* These are set by millraced.service. */
#define UNIT_SOCKET          "/run/millrace/admin.sock"
#define UNIT_MEMBERSHIP_FILE "/var/lib/millrace-membership/site"

enum { NATIVE_PORT = 7400, HTTP_PORT = 7401, PEER_PORT = 7402 };

/* `path` is "SECTION.KEY", which the file may also have as one key. */
static struct yaml_value find(struct yaml_value root, const char *path)
{
    size_t dot = strcspn(path, ".");
    char variable[64], *section = yaml_config_alloc(root.yaml, dot + 1, 1);
    struct yaml_value flat = yaml_config_get(root, path);
    const char *text;

    (void)snprintf(variable, sizeof variable, "MILLRACE_%s", path);
    for (char *at = variable; *at != '\0'; at++)
        *at = *at == '.' ? '_' : (char)toupper((unsigned char)*at);
    text = getenv(variable);
    if (text != NULL && text[0] != '\0')
        return yaml_config_parse(root.yaml, variable, slice_from_text(text));
    if (section == NULL || yaml_config_has(flat))
        return flat;
    return yaml_config_get(yaml_config_get(root, memcpy(section, path, dot)), path + dot + 1);
}

static void copy_text(struct yaml_value value, const char *otherwise, char *ret_text, size_t size)
{
    const char *text = yaml_config_text(value, otherwise);

    if (snprintf(ret_text, size, "%s", text) >= (int)size)
        yaml_config_fail(value, "is longer than %zu bytes", size - 1);
}

/* The node resolves a relative path from its working directory, which a step may leave. */
static void copy_path(struct yaml_value value, const char *otherwise, char *ret_path, size_t size)
{
    const char *path = yaml_config_text(value, otherwise);
    char folder[PATH_MAX] = "";

    if (path[0] != '/' && path[0] != '\0' && getcwd(folder, sizeof folder) == NULL)
        yaml_config_fail(value, "is relative, but there is no working directory");
    if (snprintf(ret_path, size, "%s%s%s", folder, folder[0] ? "/" : "", path) >= (int)size)
        yaml_config_fail(value, "is longer than %zu bytes", size - 1);
    for (size_t end = strlen(ret_path); end > 1 && ret_path[end - 1] == '/'; end--)
        ret_path[end - 1] = '\0';
}

/* `path` is "listen.KEY", whose default is KEY of the node's own item in cluster.nodes. */
static uint16_t read_port(struct yaml_value root, struct yaml_value own, const char *path,
                          uint16_t otherwise)
{
    int64_t listed =
        yaml_config_int(yaml_config_get(own, strchr(path, '.') + 1), 1, UINT16_MAX, otherwise);

    return (uint16_t)yaml_config_int(find(root, path), 1, UINT16_MAX, listed);
}

static void read_cluster(struct yaml_value root, struct cli_machine_settings *settings)
{
    struct yaml_value nodes = find(root, "cluster.nodes"), own = {.yaml = root.yaml, .key = ""};
    uint32_t count = yaml_config_items(nodes, SITE_NODES_MAX);
    int64_t id = yaml_config_int(find(root, "node.id"), 1, UINT16_MAX, 1);

    for (uint32_t i = 0; i < count; i++)
        if (yaml_config_int(yaml_config_get(yaml_config_at(nodes, i), "id"), 0, INT64_MAX, 0) == id)
            own = yaml_config_at(nodes, i);
    settings->node.id = (uint64_t)id;
    settings->node.native_port = read_port(root, own, "listen.native_port", NATIVE_PORT);
    settings->node.http_port = read_port(root, own, "listen.http_port", HTTP_PORT);
    settings->node.peer_port = read_port(root, own, "listen.peer_port", PEER_PORT);
    settings->lists_others =
        count > 1 || slice_is_any_case(
                         slice_from_text(yaml_config_text(find(root, "cluster.join"), "")), "true");
    settings->shards = (uint32_t)yaml_config_int(find(root, "cluster.shards"), 1, 1024, 0);
    copy_text(find(root, "cluster.id"), "", settings->cluster, sizeof settings->cluster);
    copy_text(find(root, "listen.host"), "", settings->listen_host, sizeof settings->listen_host);
}

static void read_paths(struct yaml_value root, bool is_packaged,
                       struct cli_machine_settings *settings)
{
    char socket[sizeof settings->socket], membership[sizeof settings->membership_file];

    copy_path(find(root, "node.data_dir"), "", settings->data_dir, sizeof settings->data_dir);
    if (settings->data_dir[0] == '\0')
        yaml_config_fail(root, "node.data_dir is not set");
    (void)snprintf(socket, sizeof socket, "%s/admin.sock", settings->data_dir);
    (void)snprintf(membership, sizeof membership, "%s.membership", settings->data_dir);
    copy_path(find(root, "listen.admin_socket"), socket, settings->socket, sizeof socket);
    copy_path(find(root, "node.membership_file"), membership, settings->membership_file,
              sizeof membership);
    if (is_packaged && access("/run/systemd/system", F_OK) == 0) {
        memcpy(settings->socket, UNIT_SOCKET, sizeof UNIT_SOCKET);
        memcpy(settings->membership_file, UNIT_MEMBERSHIP_FILE, sizeof UNIT_MEMBERSHIP_FILE);
    }
}

/* These may be set to an empty text, which yaml_config_text() refuses. */
static void read_tls_path(struct yaml_value value, char ret_path[CLI_MACHINE_PATH_MAX])
{
    if (yaml_config_has(value) && value.node->text.size > 0)
        copy_path(value, "", ret_path, CLI_MACHINE_PATH_MAX);
}

enum err cli_machine_settings_read(struct cli_machine *machine)
{
    struct cli_machine_settings *settings = &machine->settings;
    struct yaml_config *yaml = yaml_config_new();
    struct yaml_value root;
    enum err err;

    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read %s", machine->config);
    root = yaml_config_parse(yaml, machine->config, yaml_config_load(yaml, machine->config));
    read_cluster(root, settings);
    read_paths(root, machine->is_packaged, settings);
    read_tls_path(find(root, "tls.cert"), settings->tls_cert);
    read_tls_path(find(root, "tls.key"), settings->tls_key);
    settings->has_budget = yaml_config_has(find(root, "log.writes_per_day"));
    err = yaml_config_error(yaml);
    yaml_config_free(yaml);
    return err;
}
