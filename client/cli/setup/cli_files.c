#include "client/cli/setup/cli_files.h"

#include <inttypes.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/common/net/site_ca.h"

#define WRITTEN    "# Written by millrace init or millrace join"
#define CA_BEGIN   "# The site's CA. millrace init and millrace join replace these lines.\n"
#define CA_END     "# End of the site's CA.\n"
#define PEM_BEGIN  "-----BEGIN CERTIFICATE-----\n"
#define PEM_END    "-----END CERTIFICATE-----\n"
#define GATEWAY    WRITTEN " for site "
#define GATEWAY_CA "gateway-site.crt"
#define TOKEN_KEY  "\n  token: "
#define WORD       "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

#define SAME_GROUP ((gid_t)-1)

static bool consists_of(const char *text, size_t size, const char *characters)
{
    return memchr(text, '\0', size) != NULL && text[0] != '\0' &&
           text[strspn(text, characters)] == '\0';
}

/* Write a file, and free its text. */
static enum err write_text(const char *path, struct bytes *text, mode_t mode, gid_t group)
{
    enum err err = cli_machine_write(path, text, mode, group);

    bytes_wipe(text);
    return err;
}

/* ---- The node -------------------------------------------------------------------------------- */

enum err cli_files_format_member(const struct cli_machine_settings *settings,
                                 const struct member_file *member, bool is_on_flash,
                                 struct bytes *out)
{
    enum err err;

    if (member_file_is_valid(member))
        bytes_put_text(out,
                       WRITTEN ". Do not edit it: millrace join writes it again.\n"
                               "# It replaces the sections cluster and tls of millraced.yaml.\n");
    err = member_file_put_settings(member, settings->listen_host, out);
    if (err != ERR_OK)
        return err;
    if (is_on_flash && !settings->has_budget)
        bytes_put_text(out, "log: {writes_per_day: 5GB}\n");
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory for " CLI_MACHINE_MEMBER_FILE) : ERR_OK;
}

/* ---- Clients --------------------------------------------------------------------------------- */

static enum err check_ca(const struct cli_files_site *site)
{
    if (!consists_of(site->ca, sizeof site->ca, WORD "+/=- \n") ||
        !text_starts_with(site->ca, PEM_BEGIN) || !text_has_suffix(site->ca, PEM_END))
        return err_set(ERR_INVALID, "the site's CA is not a certificate in PEM");
    return ERR_OK;
}

/* Append text, without the certificate of the package's CA, whose key was discarded. */
static void put_without_packaged_ca(const char *text, struct bytes *out)
{
    const char *begin, *end;

    while ((begin = strstr(text, PEM_BEGIN)) != NULL && (end = strstr(begin, PEM_END)) != NULL) {
        bool is_packaged;

        end += strlen(PEM_END);
        is_packaged = site_ca_is_packaged((struct slice){begin, (size_t)(end - begin)});
        bytes_put(out, text, (size_t)((is_packaged ? begin : end) - text));
        text = end;
    }
    bytes_put_text(out, text);
}

/* Cut out what an earlier call has written. After a revocation, local clients must stop trusting
 * the former CA. */
static void remove_site_ca(char *text)
{
    char *begin = strstr(text, CA_BEGIN);
    const char *end = begin != NULL ? strstr(begin, CA_END) : NULL;

    if (end != NULL)
        memmove(begin, end + strlen(CA_END), strlen(end + strlen(CA_END)) + 1);
}

/* Java's keytool, and many devices, take only the first certificate of a file. Until member.yaml
 * exists, the node needs the package's CA to start. */
enum err cli_files_write_ca(const struct cli_machine *machine, const struct cli_files_site *site)
{
    struct cli_machine_path path = cli_machine_path(machine->folder, "tls/ca.crt");
    struct cli_machine_path member = cli_machine_path(machine->folder, CLI_MACHINE_MEMBER_FILE);
    struct bytes old = {0}, text = {0};
    enum err err = check_ca(site);

    if (err == ERR_OK)
        err = cli_machine_read(path.text, &old);
    if (err == ERR_OK) {
        char *others = (char *)old.data;

        remove_site_ca(others);
        cli_machine_print(&text, CA_BEGIN "%s" CA_END, site->ca);
        if (access(member.text, F_OK) == 0)
            put_without_packaged_ca(others, &text);
        else
            bytes_put_text(&text, others);
        err = write_text(path.text, &text, 0644, SAME_GROUP);
    }
    bytes_fini(&old);
    return err;
}

enum err cli_files_write_client(const struct cli_machine *machine, bool explains)
{
    const struct passwd *root = machine->is_packaged ? getpwuid(0) : NULL;
    struct cli_machine_path path = cli_machine_path(machine->folder, "client.conf");
    struct cli_machine_path ca = cli_machine_path(machine->folder, "tls/ca.crt");
    struct bytes old = {0}, text = {0};
    enum err err;

    if (machine->is_packaged) {
        const char *home = root != NULL ? root->pw_dir : "/root";

        (void)mkdir(cli_machine_path(home, ".config").text, 0700);
        path = cli_machine_path(home, ".config/millrace/client.conf");
    }
    err = cli_machine_read(path.text, &old);
    if (err == ERR_OK && old.size > 0 && !text_starts_with((const char *)old.data, WRITTEN)) {
        if (explains)
            printf("%s is kept as it is. To administer this node, add --node %s.\n", path.text,
                   machine->settings.socket);
    } else if (err == ERR_OK) {
        cli_machine_print(&text, WRITTEN ".\nnode = %s\n", machine->settings.socket);
        if (access(ca.text, F_OK) == 0)
            cli_machine_print(&text, "tls-ca = %s\n", ca.text);
        err = write_text(path.text, &text, 0600, SAME_GROUP);
    }
    bytes_wipe(&old);
    return err;
}

/* ---- The gateway ----------------------------------------------------------------------------- */

enum err cli_files_read_gateway(const struct cli_machine *machine, const char *name,
                                struct cli_files_gateway *ret_gateway)
{
    struct bytes file = {0};
    enum err err = cli_machine_read(cli_machine_path(machine->folder, name).text, &file);
    const char *text = err == ERR_OK ? (const char *)file.data : "";
    const char *token = strstr(text, TOKEN_KEY);

    *ret_gateway = (struct cli_files_gateway){0};
    if (text_starts_with(text, GATEWAY) && token != NULL &&
        strspn(token + strlen(TOKEN_KEY), WORD "_") == TOKEN_SIZE) {
        char *origin;

        ret_gateway->site = strtoull(text + strlen(GATEWAY), &origin, 16);
        origin += strspn(origin, ", ");
        (void)snprintf(ret_gateway->origin, sizeof ret_gateway->origin, "%.*s",
                       (int)strcspn(origin, ".\n"), origin);
        memcpy(ret_gateway->token, token + strlen(TOKEN_KEY), TOKEN_SIZE);
    }
    bytes_wipe(&file);
    return err;
}

static enum err write_gateway_ca(const struct cli_machine *machine,
                                 const struct cli_files_site *site)
{
    struct bytes text = {0};
    enum err err = check_ca(site);

    if (err == ERR_OK && !consists_of(site->nodes, sizeof site->nodes, WORD ".-_:[],"))
        err = err_set(ERR_INVALID, "the addresses of the site's nodes are malformed");
    if (err != ERR_OK)
        return err;
    bytes_put_text(&text, site->ca);
    return write_text(cli_machine_path(machine->folder, GATEWAY_CA).text, &text, 0644, SAME_GROUP);
}

enum err cli_files_write_gateway(const struct cli_machine *machine, const char *name,
                                 const struct cli_files_gateway *gateway,
                                 const struct cli_files_site *site)
{
    struct bytes text = {0};
    enum err err = site != NULL ? write_gateway_ca(machine, site) : ERR_OK;

    if (err != ERR_OK)
        return err;
    cli_machine_print(&text, GATEWAY "%016" PRIx64 ", %s.\nsite:" TOKEN_KEY "%s\n", gateway->site,
                      gateway->origin, gateway->token);
    if (site != NULL)
        cli_machine_print(&text, "  nodes: \"%s\"\n  tls_ca: " GATEWAY_CA "\n", site->nodes);
    return write_text(cli_machine_path(machine->folder, name).text, &text,
                      site != NULL ? 0640 : 0600, machine->gateway_group);
}
