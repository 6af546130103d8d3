#include "client/cli/setup/cli_machine.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <limits.h>
#include <net/if.h>
#include <pwd.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/common/cli_changes.h"
#include "client/cli/output/cli_file.h"
#include "client/common/net/keyring.h"
#include "client/common/protocol/invitation.h"
#include "storage/disk/file.h"

#define CONFIG       "/etc/millrace/millraced.yaml"
#define LOCAL_CONFIG "/usr/local" CONFIG /* After cmake --install. */

enum { FILE_MAX = 1024 * 1024 };

int cli_machine_report(const struct cli_machine *machine, enum err err)
{
    return err == ERR_OK ? CLI_OK : CLI_MACHINE_FAIL(machine, "%s", err_detail());
}

/* ---- Root's files ---------------------------------------------------------------------------- */

struct cli_machine_path cli_machine_path(const char *folder, const char *name)
{
    struct cli_machine_path path;

    if (snprintf(path.text, sizeof path.text, "%s/%s", folder, name) >= (int)sizeof path.text)
        path.text[0] = '\0'; /* No file has this name. */
    return path;
}

static struct cli_machine_path folder_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    struct cli_machine_path folder;

    if (slash == NULL || slash == path)
        return cli_machine_path(slash == NULL ? "." : "", "");
    (void)snprintf(folder.text, sizeof folder.text, "%.*s", (int)(slash - path), path);
    return folder;
}

void cli_machine_print(struct bytes *out, const char *format, ...)
{
    va_list args;
    char *text;
    int size;

    va_start(args, format);
    size = vasprintf(&text, format, args);
    va_end(args);
    out->failed |= size < 0;
    if (size < 0)
        return;
    bytes_put(out, text, (size_t)size);
    free(text);
}

enum err cli_machine_read(const char *path, struct bytes *out)
{
    uint8_t *text;
    size_t size;
    enum err err = disk_read_all(disk_system(), path, FILE_MAX, &text, &size);

    if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err;
    if (err == ERR_OK) {
        bytes_put(out, text, size);
        free(text);
    }
    bytes_put_u8(out, 0);
    if (out->failed)
        return err_set(ERR_NO_MEMORY, "no memory to read %s", path);
    out->size--;
    return ERR_OK;
}

enum err cli_machine_write(const char *path, const struct bytes *text, mode_t mode, gid_t group)
{
    const struct cli_file_access access = {mode, group};
    struct cli_machine_path folder = folder_of(path);

    if (text->failed)
        return err_set(ERR_NO_MEMORY, "no memory to write %s", path);
    if (cli_file_has(path, bytes_text(text), &access))
        return ERR_OK;
    cli_changes_note();
    if (mkdir(folder.text, 0700) == 0 && (mode & S_IROTH) != 0)
        (void)chmod(folder.text, 0755);
    return cli_file_replace(path, bytes_text(text), &access);
}

/* ---- The image ------------------------------------------------------------------------------- */

/* Containerfile sets it to the volume. */
static const char *image_volume(void)
{
    const char *volume = getenv("MILLRACE_IMAGE_VOLUME");

    return volume != NULL && volume[0] == '/' ? volume : NULL;
}

void cli_machine_prefer_own_node(void)
{
    const char *socket = getenv("MILLRACE_LISTEN_ADMIN_SOCKET"),
               *dir = getenv("MILLRACE_NODE_DATA_DIR");
    struct cli_machine_path own;

    if (image_volume() == NULL || getenv("MILLRACE_CONFIG") != NULL)
        return;
    own = cli_machine_path(dir != NULL ? dir : image_volume(), "admin.sock");
    socket = socket != NULL ? socket : own.text;
    if (access(socket, W_OK) == 0)
        (void)setenv("MILLRACE_NODE", socket, 0);
}

const char *cli_machine_sudo(const struct cli_machine *machine)
{
    return machine->is_image ? "" : "sudo ";
}

static int lock_folder(struct cli_machine *machine, const char *folder)
{
    machine->lock_fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (machine->lock_fd < 0 || access(folder, W_OK) != 0)
        return CLI_MACHINE_FAIL(machine, "cannot write to %s: %s%s", folder, strerror(errno),
                                machine->is_image ? "; mount a volume there that belongs to the "
                                                    "container's user"
                                                  : "");
    if (flock(machine->lock_fd, LOCK_EX | LOCK_NB) != 0)
        return CLI_MACHINE_FAIL(machine, "another millrace init or millrace join is running");
    return CLI_OK;
}

static int open_image(struct cli_machine *machine, bool is_node)
{
    const char *data_dir = machine->settings.data_dir;

    machine->is_image = machine->options.no_start = true;
    (void)snprintf(machine->config, sizeof machine->config, "%s",
                   cli_machine_config(machine->options.config));
    (void)snprintf(machine->folder, sizeof machine->folder, "%s", image_volume());
    if (is_node && cli_machine_settings_read(machine) != ERR_OK)
        return CLI_MACHINE_FAIL(machine, "%s", err_detail());
    machine->has_member_file = keyring_state(is_node ? data_dir : machine->folder) != KEYRING_NONE;
    /* The container's own address is usually that of a bridge, which no other machine reaches. */
    if (is_node && !machine->has_member_file && machine->options.host == NULL)
        return cli_usage(machine->command,
                         "in a container, add --host with the address at which other machines "
                         "reach this one's published ports");
    return lock_folder(machine, machine->folder);
}

/* ---- Opening --------------------------------------------------------------------------------- */

const char *cli_machine_config(const char *given)
{
    if (given != NULL)
        return given;
    return access(CONFIG, F_OK) != 0 && access(LOCAL_CONFIG, F_OK) == 0 ? LOCAL_CONFIG : CONFIG;
}

bool cli_machine_is_member(const char *config)
{
    struct cli_machine_path folder = folder_of(config);

    return access(cli_machine_path(folder.text, CLI_MACHINE_MEMBER_FILE).text, F_OK) == 0;
}

/* The node looks for member.yaml beside the name that it is given, even if that is a link. */
static int find_config(struct cli_machine *machine)
{
    const char *given = machine->options.config, *config = cli_machine_config(given);
    const char *slash = strrchr(config, '/');
    char folder[PATH_MAX], packaged[PATH_MAX];

    if (realpath(folder_of(config).text, folder) == NULL)
        return CLI_MACHINE_FAIL(machine, "%s: %s%s", config, strerror(errno),
                                given ? "" : "; install the package millrace, or give --config");
    if (snprintf(machine->config, sizeof machine->config, "%s/%s", folder,
                 slash == NULL ? config : slash + 1) >= CLI_MACHINE_PATH_MAX ||
        strpbrk(folder, "\r\n") != NULL)
        return CLI_MACHINE_FAIL(machine, "the path %s is too long, or has a line break", config);
    memcpy(machine->folder, folder, strlen(folder) + 1);
    machine->is_packaged = realpath(folder_of(cli_machine_config(NULL)).text, packaged) != NULL &&
                           strcmp(folder, packaged) == 0;
    machine->has_member_file = cli_machine_is_member(machine->config);
    if (!machine->is_packaged && !machine->options.no_start)
        return cli_usage(machine->command, "the services do not read %s; add --no-start", config);
    return CLI_OK;
}

static int find_package_users(struct cli_machine *machine)
{
    const struct group *gateway = getgrnam("millrace-gateway");
    const struct passwd *user;

    machine->has_gateway &= gateway != NULL;
    machine->gateway_group = gateway != NULL ? gateway->gr_gid : 0;
    if (geteuid() != 0)
        return CLI_MACHINE_FAIL(machine, "this needs root; run it with sudo");
    user = getpwnam("millrace");
    if (user == NULL)
        return CLI_MACHINE_FAIL(machine, "there is no user millrace; run systemd-sysusers");
    machine->user = user->pw_uid;
    machine->group = user->pw_gid;
    if (!machine->options.no_start && access("/run/systemd/system", F_OK) != 0)
        return CLI_MACHINE_FAIL(machine, "systemd is not running; add --no-start");
    return CLI_OK;
}

/* Whoever can change a folder on the way to root's files could redirect them. */
static int check_folder(const struct cli_machine *machine)
{
    struct cli_machine_path path = cli_machine_path(machine->folder, "tls");

    for (bool is_own = true; machine->user != geteuid(); path = folder_of(path.text)) {
        struct stat status;

        if (lstat(path.text, &status) == 0 &&
            (status.st_uid == machine->user ||
             (!S_ISLNK(status.st_mode) && (is_own || (status.st_mode & S_ISVTX) == 0) &&
              (status.st_mode & (status.st_gid == machine->group ? 022U : 002U)) != 0)))
            return CLI_MACHINE_FAIL(machine,
                                    "the node's user can change %s, so root does not write below "
                                    "it; give it to root, or run the command as that user",
                                    path.text);
        is_own = is_own && strcmp(path.text, machine->folder) != 0;
        if (strcmp(path.text, "/") == 0)
            break;
    }
    return CLI_OK;
}

static int read_node(struct cli_machine *machine)
{
    const char *data_dir = machine->settings.data_dir;
    struct stat status;

    if (cli_machine_settings_read(machine) != ERR_OK)
        return CLI_MACHINE_FAIL(machine, "%s", err_detail());
    if (text_starts_with(machine->config, cli_machine_path(data_dir, "").text))
        return CLI_MACHINE_FAIL(machine, "%s must not be in the data directory", machine->config);
    /* If root has linked the directory to another disk, the owner of the target counts. */
    if (!machine->is_packaged && geteuid() == 0 && lstat(data_dir, &status) == 0 &&
        (status.st_uid != 0 || stat(data_dir, &status) == 0)) {
        machine->user = status.st_uid;
        machine->group = status.st_gid;
    }
    return CLI_OK;
}

int cli_machine_open(struct cli_machine *machine, const char *command,
                     const struct cli_machine_options *options, bool is_node)
{
    int code;

    *machine = (struct cli_machine){command, *options, .user = geteuid(), .group = getegid(),
                                    .gateway_group = getegid()};
    if (options->host != NULL &&
        (strlen(options->host) >= SITE_HOST_MAX || !invitation_is_host(options->host) ||
         strspn(options->host, "0.:") == strlen(options->host) ||
         (strchr(options->host, ':') != NULL &&
          inet_pton(AF_INET6, options->host, &(struct in6_addr){0}) != 1)))
        return cli_usage(command, "--host expects this machine's address or name, without a port");
    if (image_volume() != NULL)
        return open_image(machine, is_node);
    code = find_config(machine);
    machine->has_gateway =
        access(cli_machine_path(machine->folder, "gateway.yaml").text, F_OK) == 0;
    if (code == CLI_OK && machine->is_packaged)
        code = find_package_users(machine);
    if (code == CLI_OK && is_node)
        code = read_node(machine);
    if (code == CLI_OK)
        code = check_folder(machine);
    return code == CLI_OK ? lock_folder(machine, machine->folder) : code;
}

/* ---- Children -------------------------------------------------------------------------------- */

static int wait_for(const struct cli_machine *machine, pid_t child)
{
    int status;

    if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) < 0)
        return CLI_MACHINE_FAIL(machine, "cannot run a child process: %s", strerror(errno));
    if (WIFSIGNALED(status))
        return CLI_MACHINE_FAIL(machine, "a child process got signal %d; run the command again",
                                WTERMSIG(status));
    return WEXITSTATUS(status);
}

/* Root's client file and variables are not meant for this site. */
static int become_user(const struct cli_machine *machine, pid_t parent)
{
    static const char *const variables[] = {"MILLRACE_TOKEN", "MILLRACE_TLS_CA",
                                            "MILLRACE_TLS_CERT", "MILLRACE_TLS_KEY"};

    (void)close(machine->lock_fd);
    (void)umask(077);
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        (void)unsetenv(variables[i]);
    (void)setenv("MILLRACE_CONFIG", "", 1);
    if (machine->user != geteuid() &&
        (setgroups(0, NULL) != 0 || setgid(machine->group) != 0 || setuid(machine->user) != 0 ||
         prctl(PR_SET_DUMPABLE, 0) != 0 || chdir("/") != 0))
        return CLI_MACHINE_FAIL(machine, "cannot become the node's user: %s", strerror(errno));
    /* A change of user clears this signal, so it is set afterward. */
    return prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent ? CLI_OK : CLI_FAILED;
}

int cli_machine_run(const struct cli_machine *machine, cli_machine_step step, const void *input,
                    void *ret_result, size_t result_size)
{
    void *shared =
        mmap(NULL, result_size + 1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pid_t parent = getpid(), child;
    int code;

    if (ret_result != NULL)
        memset(ret_result, 0, result_size);
    if (shared == MAP_FAILED)
        return CLI_MACHINE_FAIL(machine, "out of memory");
    (void)fflush(NULL);
    child = fork();
    if (child == 0) {
        code = become_user(machine, parent);
        if (code == CLI_OK)
            code = step(machine, input, shared);
        _exit(fflush(NULL) == 0 ? code : CLI_FAILED);
    }
    code = wait_for(machine, child);
    if (ret_result != NULL)
        memcpy(ret_result, shared, result_size);
    (void)munmap(shared, result_size + 1);
    return code;
}

static bool run_systemctl(const struct cli_machine *machine, const char *verb, const char *unit)
{
    pid_t child;

    (void)fflush(NULL);
    child = fork();
    if (child == 0) {
        (void)execlp("systemctl", "systemctl", verb, "--quiet", unit, (char *)NULL);
        _exit(CLI_MACHINE_FAIL(machine, "systemctl: %s", strerror(errno)));
    }
    return wait_for(machine, child) == CLI_OK;
}

int cli_machine_systemctl(const struct cli_machine *machine, const char *verb, const char *unit)
{
    if (machine->options.no_start)
        return CLI_OK;
    cli_changes_note();
    if (run_systemctl(machine, verb, unit))
        return CLI_OK;
    return CLI_MACHINE_FAIL(machine,
                            "systemctl %s %s failed; see journalctl -eu %s, and then run this "
                            "command again",
                            verb, unit, unit);
}

int cli_machine_activate(const struct cli_machine *machine, const char *unit, bool reloads)
{
    int code = CLI_OK;

    if (machine->options.no_start)
        return CLI_OK;
    if (!run_systemctl(machine, "is-enabled", unit))
        code = cli_machine_systemctl(machine, "enable", unit);
    if (code == CLI_OK && (reloads || !run_systemctl(machine, "is-active", unit)))
        code = cli_machine_systemctl(machine, reloads ? "reload-or-restart" : "start", unit);
    return code;
}

/* The node's user can trace a program that it executes, so that must not keep root's terminal. */
static int check_config(const struct cli_machine *machine, const void *program, void *result)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    (void)result;
    if (setsid() >= 0 && dup2(null, STDIN_FILENO) >= 0 && dup2(null, STDOUT_FILENO) >= 0)
        (void)execl(program, "millraced", "--config", machine->config, "--check", (char *)NULL);
    return CLI_MACHINE_FAIL(machine, "%s: %s", (const char *)program, strerror(errno));
}

int cli_machine_check_config(const struct cli_machine *machine)
{
    char own[PATH_MAX];

    if (machine->options.no_start || machine->has_member_file ||
        realpath("/proc/self/exe", own) == NULL ||
        cli_machine_run(machine, check_config,
                        cli_machine_path(folder_of(own).text, "millraced").text, NULL, 0) == CLI_OK)
        return CLI_OK;
    return CLI_MACHINE_FAIL(machine, "nothing was changed; correct %s first", machine->config);
}

/* ---- The network ----------------------------------------------------------------------------- */

int cli_machine_check_ports(const struct cli_machine *machine)
{
    const struct cli_machine_settings *settings = &machine->settings;
    const uint16_t ports[] = {settings->node.native_port, settings->node.http_port,
                              settings->node.peer_port};
    struct in_addr address;

    if (inet_pton(AF_INET, settings->listen_host, &address) != 1 ||
        address.s_addr == htonl(INADDR_LOOPBACK))
        address.s_addr = htonl(INADDR_ANY);
    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++)
        if (!cli_port_is_free(ntohl(address.s_addr), ports[i]) && errno == EADDRINUSE)
            return CLI_MACHINE_FAIL(machine,
                                    "another program uses TCP port %u; stop it, or choose other "
                                    "ports under listen in %s",
                                    ports[i], machine->config);
    return CLI_OK;
}

/* Count the addresses of one family that other machines could reach, and list them. */
static uint32_t list_addresses(const struct ifaddrs *all, int family, struct bytes *out)
{
    uint32_t count = 0;

    for (const struct ifaddrs *at = all; at != NULL; at = at->ifa_next) {
        const struct sockaddr_in *v4 = (const void *)at->ifa_addr;
        const struct sockaddr_in6 *v6 = (const void *)at->ifa_addr;
        char text[INET6_ADDRSTRLEN];

        if (v4 == NULL || v4->sin_family != family ||
            (at->ifa_flags & (IFF_RUNNING | IFF_LOOPBACK)) != IFF_RUNNING ||
            (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&v6->sin6_addr)))
            continue;
        if (inet_ntop(family, family == AF_INET ? (const void *)&v4->sin_addr : &v6->sin6_addr,
                      text, sizeof text) != NULL)
            cli_machine_print(out, "%s%s", count++ > 0 ? ", " : "", text);
    }
    return count;
}

/* Most machines with one IPv4 address also have some of IPv6, which often change. */
int cli_machine_choose_host(const struct cli_machine *machine, char ret_host[SITE_HOST_MAX])
{
    struct bytes list = {0};
    struct ifaddrs *all;
    uint32_t count = 0;
    int code = CLI_OK;

    if (machine->options.host != NULL) {
        (void)snprintf(ret_host, SITE_HOST_MAX, "%s", machine->options.host);
        return CLI_OK;
    }
    if (getifaddrs(&all) == 0) {
        count = list_addresses(all, AF_INET, &list);
        count = count > 0 ? count : list_addresses(all, AF_INET6, &list);
        freeifaddrs(all);
    }
    if (count == 1 && !list.failed)
        (void)snprintf(ret_host, SITE_HOST_MAX, "%.*s", (int)list.size, bytes_text(&list).data);
    else
        code =
            CLI_MACHINE_FAIL(machine,
                             "this machine has %" PRIu32 " network addresses%s%.*s; give the "
                             "one at which others reach it with --host",
                             count, count > 0 ? ": " : "", (int)list.size, bytes_text(&list).data);
    bytes_fini(&list);
    return code;
}
