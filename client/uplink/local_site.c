#include "client/uplink/local_site.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/common/net/tls.h"
#include "client/lib/client.h"
#include "client/lib/known_site.h"
#include "client/lib/login.h"
#include "client/lib/session.h"
#include "storage/base/clk.h"
#include "storage/base/types.h"
#include "storage/text/secret_text.h"

#define JOINED_HEADING  "# Written by millrace init or millrace join for site "
#define PACKAGED_FOLDER "/etc/millrace/"
#define PACKAGED_STATE  "/var/lib/millrace-gateway"

enum { BUFFER_MIN = 64 * 1024, BUFFER_BYTES = 64 * 1024 * 1024, BUFFER_MAX = 1024 * 1024 * 1024 };

const char *local_site_nodes(struct yaml_value value)
{
    bool list = !yaml_config_is_scalar(value);
    uint32_t count = list ? yaml_config_items(value, IO_SEEDS_MAX) : 1;
    const char *nodes = NULL;

    for (uint32_t i = 0; i < count; i++) {
        const char *node = yaml_config_text(list ? yaml_config_at(value, i) : value, "");
        size_t size = (nodes != NULL ? strlen(nodes) + 1 : 0) + strlen(node) + 1;
        char *joined = yaml_config_alloc(value.yaml, size, 1);

        if (joined == NULL)
            return NULL;
        (void)snprintf(joined, size, "%s%s%s", i > 0 ? nodes : "", i > 0 ? "," : "", node);
        nodes = joined;
    }
    for (const char *at = nodes; at != NULL && *at != '\0';) {
        size_t size = strcspn(at, ",");
        struct session_address address;

        if (session_address_parse(at, size, 1, &address) != ERR_OK)
            yaml_config_fail(value, "%s", err_detail());
        at += size + (at[size] == ',');
    }
    return nodes;
}

const char *local_site_token(struct yaml_value value)
{
    return yaml_config_secret(value, SECRET_TEXT_FIRST_WORD, LOGIN_FILE_MAX);
}

void local_site_read(struct yaml_value section, struct local_site *ret_site)
{
    struct millrace_login *login = &ret_site->login;

    yaml_config_keys(section, "nodes, tls_ca, tls_cert, tls_key, token_file, buffer, drain");
    ret_site->nodes = local_site_nodes(yaml_config_get(section, "nodes"));
    login->size = sizeof *login;
    login->tls_ca = yaml_config_path(yaml_config_get(section, "tls_ca"), NULL);
    login->tls_cert = yaml_config_path(yaml_config_get(section, "tls_cert"), NULL);
    login->tls_key = yaml_config_path(yaml_config_get(section, "tls_key"), NULL);
    login->token = local_site_token(yaml_config_get(section, "token_file"));
    ret_site->buffer_bytes = (size_t)yaml_config_size(yaml_config_get(section, "buffer"),
                                                      BUFFER_MIN, BUFFER_MAX, BUFFER_BYTES);
    ret_site->drain_ns =
        yaml_config_duration(yaml_config_get(section, "drain"), 0, 60 * NS_PER_S, 20 * NS_PER_S);
}

/* Returns NULL if memory is short, which the YAML document remembers. */
static const char *concatenate(struct yaml_config *yaml, struct slice start, const char *end)
{
    size_t size = start.size + strlen(end) + 1;
    char *text = yaml_config_alloc(yaml, size, 1);

    if (text != NULL)
        (void)snprintf(text, size, "%.*s%s", (int)start.size, start.data, end);
    return text;
}

/* The packaged gateway may not write to /etc. The CLI reads its file too, without its
 * environment. */
static const char *choose_learned(struct yaml_config *yaml, struct slice folder)
{
    static const char name[] = "/gateway-site" KNOWN_SITE_SUFFIX;
    const char *state = getenv("STATE_DIRECTORY");

    if (state != NULL && state[0] == '/')
        return concatenate(yaml, (struct slice){state, strcspn(state, ":")}, name);
    if (slice_is(folder, PACKAGED_FOLDER))
        return concatenate(yaml, slice_from_text(PACKAGED_STATE), name);
    return concatenate(yaml, folder, name + 1);
}

/* The first address of a node's gateway is that of its node. */
static void read_heading(struct yaml_config *yaml, struct slice text, struct slice folder,
                         struct local_site *site)
{
    const char *end = text.size > 0 ? memchr(text.data, '\n', text.size) : NULL;
    struct slice heading = {text.data, end != NULL ? (size_t)(end - text.data) : 0};
    struct session_address own;
    char port[sizeof ":65535"];

    if (site->nodes == NULL || site->login.tls_ca == NULL ||
        !slice_starts_with(heading, JOINED_HEADING))
        return;
    site->invitation = concatenate(yaml, heading, "");
    site->learned = choose_learned(yaml, folder);
    if (!slice_contains(heading, ", node ") ||
        session_address_parse(site->nodes, strcspn(site->nodes, ","), 0, &own) != ERR_OK)
        return;
    (void)snprintf(port, sizeof port, ":%u", own.port);
    site->loopback = concatenate(yaml, slice_from_text("127.0.0.1"), own.port != 0 ? port : "");
}

void local_site_load_joined(struct yaml_config *yaml, const char *beside, struct local_site *site)
{
    const char *slash = strrchr(beside, '/');
    struct slice folder = {beside, slash == NULL ? 0 : (size_t)(slash + 1 - beside)}, text;
    struct yaml_value root, section;
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%.*sgateway-site.yaml", (int)folder.size, folder.data);
    /* In a container, only the volume keeps what `millrace join` has written. */
    if (access(path, F_OK) != 0 && getenv("MILLRACE_IMAGE_VOLUME") != NULL)
        (void)snprintf(path, sizeof path, "%s/gateway-site.yaml", getenv("MILLRACE_IMAGE_VOLUME"));
    site->has_joined = access(path, F_OK) == 0;
    if (!site->has_joined)
        return;
    text = yaml_config_load(yaml, path);
    root = yaml_config_parse(yaml, path, text);
    yaml_config_keys(root, "site");
    section = yaml_config_need(root, "site");
    yaml_config_keys(section, "nodes, tls_ca, token");
    site->nodes = local_site_nodes(yaml_config_need(section, "nodes"));
    site->login.tls_ca = yaml_config_path(yaml_config_need(section, "tls_ca"), NULL);
    site->login.token = yaml_config_text(yaml_config_need(section, "token"), NULL);
    site->login.tls_cert = site->login.tls_key = ""; /* Not those of client.conf either. */
    read_heading(yaml, text, folder, site);
}

struct local_site *local_site_copy(const struct local_site *site)
{
    struct local_site draft = *site, *copy;
    const char **texts[] = {&draft.nodes,         &draft.login.tls_ca, &draft.login.tls_cert,
                            &draft.login.tls_key, &draft.login.token,  &draft.invitation,
                            &draft.learned,       &draft.loopback};
    size_t size = sizeof *copy;
    char *end;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        size += *texts[i] != NULL ? strlen(*texts[i]) + 1 : 0;
    copy = malloc(size);
    if (copy == NULL)
        return NULL;
    end = (char *)(copy + 1);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        if (*texts[i] == NULL)
            continue;
        size = strlen(*texts[i]) + 1;
        *texts[i] = memcpy(end, *texts[i], size);
        end += size;
    }
    *copy = draft;
    return copy;
}

enum err local_site_load_known(const struct local_site *site, struct known_site **ret_known)
{
    if (site->learned != NULL)
        return known_site_load(site->learned, site->invitation, site->nodes, site->login.tls_ca,
                               ret_known);
    *ret_known = NULL;
    return ERR_OK;
}

enum err local_site_open(const struct local_site *site, const struct millrace_options *options,
                         struct millrace **ret)
{
    struct millrace_options own = *options;
    struct known_site *known = NULL;
    enum err err = local_site_load_known(site, &known);

    own.nodes = site->nodes;
    return err == ERR_OK
               ? (enum err)client_open_known(&own, &site->login, known, site->loopback, ret)
               : err;
}

enum err local_site_check(const struct local_site *site)
{
    struct login login;
    struct tls *tls = NULL;
    enum err err = login_init(&login, &site->login);

    if (err != ERR_OK)
        return err;
    err = login_tls(&login, &tls);
    tls_free(tls);
    login_fini(&login);
    return err;
}

const char *local_site_database(struct yaml_value value)
{
    const char *name = yaml_config_text(value, "default");

    if (strlen(name) > NAME_SIZE_MAX)
        yaml_config_fail(value, "is longer than %d bytes", NAME_SIZE_MAX);
    return name;
}
