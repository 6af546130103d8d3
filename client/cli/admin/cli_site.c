#include "client/cli/admin/cli_site.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/output/cli_file.h"
#include "storage/base/huge.h"

enum { SEEDS_MAX = 16, POLL_MS = 10, NAMES_MAX = 64 };

/* ---- Paths --------------------------------------------------------------------------------- */

enum err cli_site_init(struct cli_site *site, const char *dir)
{
    const char *given = getenv("MILLRACED");
    char self[CLI_SITE_PATH_MAX - NAMES_MAX];
    char absolute[PATH_MAX]; /* realpath() may fill that much. */
    ssize_t size;

    if (mkdir(dir, 0755) != 0 && errno != EEXIST)
        return err_set(ERR_IO, "cannot create %s: %s", dir, strerror(errno));
    if (!realpath(dir, absolute) || strlen(absolute) >= sizeof self - NAMES_MAX)
        return err_set(ERR_IO, "%s: %s", dir, errno ? strerror(errno) : "the path is too long");
    snprintf(site->dir, sizeof site->dir, "%s", absolute);

    size = readlink("/proc/self/exe", self, sizeof self - 1);
    self[size > 0 ? size : 0] = '\0';
    if (strrchr(self, '/'))
        *strrchr(self, '/') = '\0';
    if (given && *given)
        snprintf(site->program, sizeof site->program, "%s", given);
    else
        snprintf(site->program, sizeof site->program, "%s/millraced", self);
    if (access(site->program, X_OK) != 0)
        return err_set(ERR_NOT_FOUND, "%s: %s; set MILLRACED to the path of millraced",
                       site->program, strerror(errno));
    return ERR_OK;
}

void cli_site_path(const struct cli_site *site, uint32_t node, const char *name,
                   char out[CLI_SITE_PATH_MAX])
{
    snprintf(out, CLI_SITE_PATH_MAX, "%.900s/node%u/%.32s", site->dir, (unsigned)node, name);
}

void cli_site_addresses(const struct cli_site *site, bool only_running, char out[CLI_SITE_PATH_MAX])
{
    size_t used = 0;

    out[0] = '\0';
    for (uint32_t i = 0, count = 0; i < site->nodes && count < SEEDS_MAX; i++)
        if (!site->removed[i] && (!only_running || cli_site_pid(site, i) != 0))
            used += (size_t)snprintf(out + used, CLI_SITE_PATH_MAX - used, "%s127.0.0.1:%u",
                                     count++ ? "," : "", cli_site_port(site, i));
}

/* ---- site.json ----------------------------------------------------------------------------- */

static void describe_path(const struct cli_site *site, char out[CLI_SITE_PATH_MAX])
{
    snprintf(out, CLI_SITE_PATH_MAX, "%.900s/site.json", site->dir);
}

/* "nodes" counts the founders. */
enum err cli_site_save(const struct cli_site *site)
{
    char path[CLI_SITE_PATH_MAX], *text;
    json_t *removed = json_array(), *json;
    enum err err;

    for (uint32_t i = 0; i < site->nodes; i++)
        if (site->removed[i])
            json_array_append_new(removed, json_integer(i));
    json = json_pack("{s:i, s:i, s:i, s:i, s:i, s:o, s:i, s:s}", "nodes",
                     (int)(site->nodes - site->added), "base_port", (int)site->base_port, "shards",
                     (int)site->shards, "workers", (int)site->workers, "added", (int)site->added,
                     "removed", removed, "mqtt_port", (int)site->mqtt_port, "mqtt_host",
                     site->mqtt_host);
    describe_path(site, path);
    text = json_dumps(json, JSON_INDENT(2));
    err = text != NULL ? cli_file_replace(path, slice_from_text(text), NULL)
                       : err_set(ERR_NO_MEMORY, "no memory to write %s", path);
    free(text);
    json_decref(json);
    return err;
}

enum err cli_site_load(struct cli_site *site)
{
    char path[CLI_SITE_PATH_MAX];
    int nodes, base_port, shards, workers, added = 0, mqtt_port = 0;
    json_t *json, *removed = NULL;
    const char *mqtt_host = "";
    json_error_t error;
    int bad;

    describe_path(site, path);
    if (access(path, F_OK) != 0)
        return err_set(ERR_NOT_FOUND, "there is no site in %s: create one with millrace local up",
                       site->dir);
    json = json_load_file(path, 0, &error);
    bad =
        json_unpack(json, "{s:i, s:i, s:i, s:i, s?i, s?o, s?i, s?s}", "nodes", &nodes, "base_port",
                    &base_port, "shards", &shards, "workers", &workers, "added", &added, "removed",
                    &removed, "mqtt_port", &mqtt_port, "mqtt_host", &mqtt_host);
    bad |= snprintf(site->mqtt_host, sizeof site->mqtt_host, "%s", mqtt_host) >= INET6_ADDRSTRLEN;
    for (int i = 0; i < CLI_SITE_NODES_MAX; i++)
        site->removed[i] = cli_json_has(removed, i);
    json_decref(json);
    if (bad || nodes < 1 || nodes > CLI_SITE_FOUNDERS_MAX || added < 0 ||
        added > CLI_SITE_NODES_MAX - nodes || base_port < 1 || base_port > UINT16_MAX ||
        shards < 1 || workers < 1 || mqtt_port < 0 || mqtt_port > UINT16_MAX)
        return err_set(ERR_INVALID, "%s is invalid: remove it and run millrace local up", path);
    site->nodes = (uint32_t)(nodes + added);
    site->added = (uint32_t)added;
    site->base_port = (uint16_t)base_port;
    site->mqtt_port = (uint16_t)mqtt_port;
    site->shards = (uint32_t)shards;
    site->workers = (uint32_t)workers;
    return ERR_OK;
}

/* ---- Processes ----------------------------------------------------------------------------- */

/* Numbers of fields in /proc/PID/stat. */
enum { STAT_STATE = 3, STAT_THREADS = 20, STAT_START_TIME = 22 };

/* Read a numeric field, given the position of the state. 0: it is missing. */
static uint64_t stat_field(const char *at, int number)
{
    for (int field = STAT_STATE; at && field < number; field++) {
        at = strchr(at, ' ');
        at = at ? at + 1 : NULL;
    }
    return at ? strtoull(at, NULL, 10) : 0;
}

/* When a process started, in ticks since boot. 0: all of its threads have exited. */
static uint64_t start_ticks(pid_t pid)
{
    char path[64], text[1024];
    const char *at;
    size_t size;
    FILE *file;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    file = fopen(path, "re");
    if (!file)
        return 0;
    size = fread(text, 1, sizeof text - 1, file);
    fclose(file);
    text[size] = '\0';
    /* The line is "PID (NAME) STATE ...", and the name may contain blanks and brackets. */
    at = strrchr(text, ')');
    if (!at || strlen(at) < 3)
        return 0;
    at += 2;
    /* The main thread is a zombie as soon as it has exited itself. The process keeps its locks and
     * ports until the last thread has, which takes a while if there is much memory to free. */
    if ((*at == 'Z' || *at == 'X') && stat_field(at, STAT_THREADS) <= 1)
        return 0;
    return stat_field(at, STAT_START_TIME);
}

pid_t cli_site_pid(const struct cli_site *site, uint32_t node)
{
    char path[CLI_SITE_PATH_MAX];
    uint64_t ticks = 0;
    int pid = 0;
    FILE *file;

    cli_site_path(site, node, "pid", path);
    file = fopen(path, "re");
    if (!file)
        return 0;
    if (fscanf(file, "%d %" SCNu64, &pid, &ticks) != 2 || pid <= 1)
        pid = 0;
    fclose(file);
    /* If the process is our own child, collect its exit status: until then its pid stays in use. */
    if (pid > 0 && waitpid(pid, NULL, WNOHANG) == pid)
        return 0;
    return pid > 0 && start_ticks(pid) == ticks ? pid : 0;
}

static enum err write_pid(const struct cli_site *site, uint32_t node, pid_t pid)
{
    char path[CLI_SITE_PATH_MAX], text[NAMES_MAX];

    cli_site_path(site, node, "pid", path);
    snprintf(text, sizeof text, "%d %" PRIu64 "\n", (int)pid, start_ticks(pid));
    return cli_file_replace(path, slice_from_text(text), NULL);
}

enum err cli_site_signal(const struct cli_site *site, uint32_t node, int number)
{
    pid_t pid = cli_site_pid(site, node);

    if (pid == 0)
        return err_set(ERR_NOT_FOUND, "node %u is not running", (unsigned)node);
    if (kill(pid, number) != 0)
        return err_set(ERR_IO, "cannot signal node %u (pid %d): %s", (unsigned)node, (int)pid,
                       strerror(errno));
    return ERR_OK;
}

bool cli_site_wait_gone(const struct cli_site *site, uint32_t node, uint32_t timeout_ms)
{
    struct timespec pause = {.tv_nsec = POLL_MS * 1000000};

    for (uint32_t waited = 0; cli_site_pid(site, node) != 0; waited += POLL_MS) {
        if (waited >= timeout_ms)
            return false;
        nanosleep(&pause, NULL);
    }
    return true;
}

/* ---- Starting ------------------------------------------------------------------------------ */

/* Once the members have changed, the list is only seeds, and no node may found a site again. */
static void write_members(const struct cli_site *site, uint32_t node, FILE *file)
{
    bool changed = site->added > 0;
    uint32_t others = 0;

    fputs("  nodes:\n", file);
    for (uint32_t i = 0; i < site->nodes; i++) {
        unsigned port = cli_site_port(site, i);

        changed |= site->removed[i];
        if (i != node && (site->removed[i] || others == SEEDS_MAX))
            continue;
        others += i != node;
        fprintf(file,
                "    - {id: %u, host: 127.0.0.1, native_port: %u, http_port: %u, peer_port: %u}\n",
                (unsigned)i + 1, port, port + 1, port + 2);
    }
    if (changed && others > 0)
        fputs("  join: true\n", file);
}

static void settings_path(const struct cli_site *site, char out[CLI_SITE_PATH_MAX])
{
    snprintf(out, CLI_SITE_PATH_MAX, "%.900s/settings.yaml", site->dir);
}

bool cli_site_has_old_settings(const struct cli_site *site, uint32_t node)
{
    char settings[CLI_SITE_PATH_MAX], config[CLI_SITE_PATH_MAX];
    struct stat changed, started;

    settings_path(site, settings);
    cli_site_path(site, node, "millraced.yaml", config);
    if (stat(settings, &changed) != 0 || stat(config, &started) != 0)
        return false;
    return changed.st_mtim.tv_sec != started.st_mtim.tv_sec
               ? changed.st_mtim.tv_sec > started.st_mtim.tv_sec
               : changed.st_mtim.tv_nsec > started.st_mtim.tv_nsec;
}

/* The user's own settings are the same for all nodes. */
static enum err append_settings(const struct cli_site *site, FILE *out)
{
    char path[CLI_SITE_PATH_MAX];
    enum err err = ERR_OK;
    FILE *file;

    settings_path(site, path);
    file = fopen(path, "re");
    if (file == NULL && errno == ENOENT)
        return ERR_OK;
    for (int byte; file != NULL && (byte = getc(file)) != EOF;)
        putc(byte, out);
    if (file == NULL || ferror(file))
        err = err_set(ERR_IO, "cannot read %s: %s", path, strerror(errno));
    if (file != NULL)
        fclose(file);
    return err;
}

static enum err write_config(const struct cli_site *site, uint32_t node, const char *path)
{
    unsigned port = cli_site_port(site, node);
    struct cli_output output;
    enum err err = cli_output_open(path, &output);
    FILE *file = output.stream;

    if (err != ERR_OK)
        return err;
    fprintf(file,
            "# Written by millrace local at each start. Use millrace config or ../settings.yaml.\n"
            "node:\n"
            "  id: %u\n"
            "  data_dir: \"%s/node%u/data\"\n"
            "cluster:\n"
            "  id: local\n"
            "  shards: %u\n",
            (unsigned)node + 1, site->dir, (unsigned)node, (unsigned)site->shards);
    write_members(site, node, file);
    fprintf(file,
            "listen:\n"
            "  host: 127.0.0.1\n"
            "  native_port: %u\n"
            "  http_port: %u\n"
            "  peer_port: %u\n"
            "  admin_host: 127.0.0.1\n"
            "  admin_port: %u\n"
            "workers: %u\n",
            port, port + 1, port + 2, port + 3, (unsigned)site->workers);
    err = append_settings(site, file);
    if (err == ERR_OK)
        return cli_output_commit(&output);
    cli_output_abort(&output);
    return err;
}

/* Runs in the child process: replace it by the node. */
static _Noreturn void become(const struct cli_site *site, uint32_t node, const char *config,
                             int log)
{
    char port[NAMES_MAX], host[NAMES_MAX];
    int null = open("/dev/null", O_RDWR);
    sigset_t none;

    setsid(); /* A Ctrl-C for this command must not reach the nodes. */
    huge_resume();
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    dup2(null, STDIN_FILENO);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    /* These are for clients, not for nodes. */
    unsetenv("MILLRACE_NODE");
    unsetenv("MILLRACE_TLS_CA");
    unsetenv("MILLRACE_TLS_CERT");
    unsetenv("MILLRACE_TLS_KEY");
    /* A file has each section only once, and the one for MQTT is left to the user. */
    snprintf(port, sizeof port, "mqtt.port=%u", cli_site_mqtt_port(site, node));
    snprintf(host, sizeof host, "mqtt.host=%s", site->mqtt_host);
    execl(site->program, site->program, "--config", config, site->mqtt_port != 0 ? "--set" : NULL,
          port, site->mqtt_host[0] != '\0' ? "--set" : NULL, host, (char *)NULL);
    dprintf(STDERR_FILENO, "millrace local: %s: %s\n", site->program, strerror(errno));
    _exit(127);
}

enum err cli_site_start(const struct cli_site *site, uint32_t node)
{
    char path[CLI_SITE_PATH_MAX], config[CLI_SITE_PATH_MAX];
    enum err err;
    pid_t pid;
    int log;

    pid = cli_site_pid(site, node);
    if (pid != 0)
        return err_set(ERR_BUSY, "node %u is already running (pid %d)", (unsigned)node, (int)pid);
    cli_site_path(site, node, "", path);
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return err_set(ERR_IO, "cannot create %s: %s", path, strerror(errno));
    cli_site_path(site, node, "data", path);
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return err_set(ERR_IO, "cannot create %s: %s", path, strerror(errno));
    cli_site_path(site, node, "millraced.yaml", config);
    err = write_config(site, node, config);
    if (err != ERR_OK)
        return err;
    cli_site_path(site, node, "millraced.log", path);
    log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (log < 0)
        return err_set(ERR_IO, "cannot open %s: %s", path, strerror(errno));
    pid = fork();
    if (pid == 0)
        become(site, node, config, log);
    close(log);
    if (pid < 0)
        return err_set(ERR_IO, "cannot start node %u: %s", (unsigned)node, strerror(errno));
    return write_pid(site, node, pid);
}
