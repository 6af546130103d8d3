/*
 * cli_doctor.c - `millrace doctor`: check this machine and the health of its site.
 *
 * Each check reports one or more findings. Nothing is changed, except that the disk check writes
 * and removes a file of 1 MiB.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/timex.h>
#include <unistd.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_cluster.h"
#include "client/cli/admin/cli_device.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_problems.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_size.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/client.h"
#include "client/lib/login.h"
#include "storage/base/cgroup.h"
#include "storage/base/clk.h"
#include "storage/base/ram.h"

#define DATA_DIR "/var/lib/millrace"

static const char usage[] =
    "millrace doctor [options] [DATA_DIR]    check this machine and the site of its node\n"
    "\n"
    "Checks the disk, clock, memory and ports. If a node is running, also checks its open file\n"
    "limit and the releases of all nodes, and lists the site's problems. Each check prints one\n"
    "line: ok, warn or fail, and what to do. The disk is tested with a 1 MiB file in DATA_DIR\n"
    "(default: " DATA_DIR "). If that is on SD or eMMC, the node should have a write budget.\n"
    "A source that has stopped, or a loss, is only a warning here; it fails millrace status.\n"
    "\n" CLI_SITE_HELP
    "  --port PORT             first of the four ports that must be free (default: 7400)\n"
    "  --json                  print a JSON array of objects with check, result and detail\n"
    "\n"
    "Examples\n"
    "  sudo millrace doctor\n"
    "  millrace doctor --json /data | jq '.[] | select(.result != \"ok\")'\n"
    "\n"
    "Exit codes: 0 success or only warnings, 1 a check failed, 2 usage error\n";

enum {
    PATH_SIZE = 4096,
    PORTS = 4,
    PORT_DEFAULT = 7400,
    PORT_MAX = 65535,
    FILES_MIN = 65536, /* A node keeps its segments open. */
    CLOCK_OFF_MS = 1000,
    PAGE = 4096,
    FILE_BYTES = 1 << 20,
    SYNCS = 64,
    SYNC_FAST_NS = 15000,    /* Faster than a write to any real flash device. */
    SYNC_SLOW_NS = 20000000, /* Every write waits for a sync on two nodes. */
    FREE_PERCENT_MIN = 10,
};

#define MEMORY_MIN (UINT64_C(320) << 20) /* Three quarters of it are the default of memory.limit. */

enum result {
    RESULT_OK,
    RESULT_WARN, /* It works, but not as well or as safely as it could. */
    RESULT_FAIL, /* A node cannot run here, or data is at risk. */
};

struct doctor {
    bool json;
    unsigned findings;
    enum result worst;
    const char *flash; /* "SD" or "eMMC" if the data directory is on such a device, else NULL. */
};

/* Report what a check found, and what to do about it. */
PRINTF_LIKE(4, 5)
static void report(struct doctor *doctor, enum result result, const char *check, const char *format,
                   ...)
{
    static const char *const names[] = {"ok", "warn", "fail"};
    char text[2048];
    va_list list;

    va_start(list, format);
    (void)vsnprintf(text, sizeof text, format, list);
    va_end(list);
    doctor->worst = result > doctor->worst ? result : doctor->worst;
    if (doctor->json) {
        printf("%s{\"check\": \"%s\", \"result\": \"%s\", \"detail\": ",
               doctor->findings > 0 ? ",\n " : "[", check, names[result]);
        cli_print_json_string(stdout, text, strlen(text));
        putchar('}');
    } else {
        printf("%-4s  %-14s  %s\n", names[result], check, text);
    }
    doctor->findings++;
}

/* ---- File system --------------------------------------------------------------------------- */

static void check_mount(struct doctor *doctor, const char *dir)
{
    static const char *const good[] = {"ext4", "xfs", NULL};
    static const char *const lost[] = {"tmpfs", "ramfs", "overlay", NULL};
    struct cli_device_mount mount;
    char path[PATH_MAX];
    bool found = realpath(dir, path) != NULL && cli_device_find_mount("", path, &mount);

    doctor->flash = found ? cli_device_flash("", &mount) : NULL;
    if (!found)
        report(doctor, RESULT_WARN, "file system",
               "not found in /proc/self/mountinfo: check that it is ext4 or xfs");
    else if (slice_is_one_of(slice_from_text(mount.type), lost))
        report(doctor, RESULT_FAIL, "file system",
               "%s is not persistent: use ext4 or xfs on a disk", mount.type);
    else if (strstr(mount.options, "nobarrier") != NULL ||
             strstr(mount.options, "barrier=0") != NULL)
        report(doctor, RESULT_FAIL, "file system",
               "%s without barriers can lose data after fsync: mount it without that option",
               mount.type);
    else if (!slice_is_one_of(slice_from_text(mount.type), good))
        report(doctor, RESULT_WARN, "file system", "%s: Millrace is tested on ext4", mount.type);
    else
        report(doctor, RESULT_OK, "file system", "%s", mount.type);
}

static void check_space(struct doctor *doctor, const char *dir)
{
    char text[CLI_SIZE_SIZE];
    struct statvfs space;
    uint64_t left;
    bool little;

    if (statvfs(dir, &space) != 0 || space.f_blocks == 0)
        return;
    left = (uint64_t)space.f_bavail * space.f_frsize;
    little = (uint64_t)space.f_bavail * 100 < (uint64_t)space.f_blocks * FREE_PERCENT_MIN;
    cli_size_format(left, text);
    report(doctor, little ? RESULT_WARN : RESULT_OK, "space", "%s free%s", text,
           little ? ": a node with a full disk rejects writes" : "");
}

/* ---- Write cache --------------------------------------------------------------------------- */

/* A partition has no queue of its own, but its disk has. */
static void check_cache(struct doctor *doctor, dev_t device)
{
    char path[128], mode[32] = "";

    for (int parent = 0; parent <= 1 && mode[0] == '\0'; parent++) {
        FILE *file;

        (void)snprintf(path, sizeof path, "/sys/dev/block/%u:%u/%squeue/write_cache", major(device),
                       minor(device), parent ? "../" : "");
        file = fopen(path, "re");
        if (file != NULL && fgets(mode, sizeof mode, file) != NULL)
            mode[strcspn(mode, "\n")] = '\0';
        if (file != NULL)
            (void)fclose(file);
    }
    if (strcmp(mode, "write back") == 0)
        report(doctor, RESULT_OK, "write cache", "it is flushed at each sync");
    else if (mode[0] != '\0')
        report(doctor, RESULT_OK, "write cache", "%s: the disk says that it needs no flush", mode);
}

/* ---- Syncs --------------------------------------------------------------------------------- */

static bool write_and_sync(int fd, const uint8_t *page, unsigned at, uint64_t *ret_ns)
{
    uint64_t start_ns = clk_now_ns();

    if (pwrite(fd, page, PAGE, (off_t)at * PAGE) != PAGE || fdatasync(fd) != 0)
        return false;
    *ret_ns = clk_now_ns() - start_ns;
    return true;
}

/* Time syncs in the way that the log writes: into a preallocated file, bypassing the page cache. */
static bool time_syncs(int fd, uint64_t times_ns[SYNCS])
{
    uint8_t *page = aligned_alloc(PAGE, PAGE);
    uint64_t ignored;
    bool good = page != NULL;

    if (good)
        memset(page, 0xa5, PAGE);
    for (unsigned i = 0; i < FILE_BYTES / PAGE && good; i++)
        good = pwrite(fd, page, PAGE, (off_t)i * PAGE) == PAGE;
    good = good && fsync(fd) == 0 && write_and_sync(fd, page, 0, &ignored);
    for (unsigned i = 0; i < SYNCS && good; i++)
        good = write_and_sync(fd, page, i, &times_ns[i]);
    free(page);
    return good;
}

static void report_syncs(struct doctor *doctor, uint64_t times_ns[SYNCS])
{
    double median_ms, most_ms;

    qsort(times_ns, SYNCS, sizeof *times_ns, array_compare_u64);
    median_ms = (double)times_ns[SYNCS / 2] / 1e6; /* NOLINT(bugprone-integer-division) */
    most_ms = (double)times_ns[SYNCS - 1] / 1e6;
    if (times_ns[SYNCS / 2] < SYNC_FAST_NS)
        report(doctor, RESULT_WARN, "sync",
               "%.3f ms, which is faster than a disk: check whether a cache or a virtual "
               "machine ignores fsync",
               median_ms);
    else if (times_ns[SYNCS / 2] > SYNC_SLOW_NS)
        report(doctor, RESULT_WARN, "sync",
               "%.1f ms, at most %.1f: every write waits this long; use an SSD", median_ms,
               most_ms);
    else
        report(doctor, RESULT_OK, "sync", "%.2f ms, at most %.1f", median_ms, most_ms);
}

static void check_syncs(struct doctor *doctor, const char *dir)
{
    uint64_t times_ns[SYNCS] = {0};
    char path[PATH_SIZE];
    int flags = O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, fd;

    (void)snprintf(path, sizeof path, "%s/doctor-%ld.tmp", dir, (long)getpid());
    fd = open(path, flags | O_DIRECT, 0600);
    if (fd < 0 && errno == EINVAL) {
        (void)unlink(path);
        fd = open(path, flags, 0600);
        report(doctor, RESULT_WARN, "direct I/O",
               "not supported by the file system, so the log uses the page cache");
    }
    if (fd < 0) {
        report(doctor, RESULT_FAIL, "sync",
               "%s: %s: run this command as root or as the node's user", path, strerror(errno));
        return;
    }
    (void)unlink(path);
    if (time_syncs(fd, times_ns))
        report_syncs(doctor, times_ns);
    else
        report(doctor, RESULT_FAIL, "sync", "writing to %s: %s", dir, strerror(errno));
    (void)close(fd);
}

/* Only a power cut shows whether a disk keeps what it has synced. This looks for warning signs: a
 * file system in memory, disabled barriers, and syncs that are faster than any disk. */
static void check_disk(struct doctor *doctor, const char *dir)
{
    struct stat found;

    if (stat(dir, &found) != 0) {
        report(doctor, RESULT_FAIL, "data directory",
               "%s: %s; create it, or pass the node's DATA_DIR", dir, strerror(errno));
        return;
    }
    check_mount(doctor, dir);
    check_space(doctor, dir);
    check_cache(doctor, found.st_dev);
    check_syncs(doctor, dir);
}

/* ---- The machine --------------------------------------------------------------------------- */

static void check_clock(struct doctor *doctor)
{
    struct timex clock = {0};
    int state = adjtimex(&clock);

    if (state < 0)
        report(doctor, RESULT_WARN, "clock", "cannot read the clock status from the kernel: %s",
               strerror(errno));
    else if (state == TIME_ERROR || (clock.status & STA_UNSYNC) != 0)
        report(doctor, RESULT_WARN, "clock",
               "not synchronized: run chrony or systemd-timesyncd; retention and rows "
               "without a timestamp depend on the clocks of the site");
    else if ((long)(clock.maxerror / 1000) > CLOCK_OFF_MS)
        report(doctor, RESULT_WARN, "clock", "it may be off by %ld ms: check its time servers",
               (long)(clock.maxerror / 1000));
    else
        report(doctor, RESULT_OK, "clock", "synchronized, off by at most %ld ms",
               (long)(clock.maxerror / 1000));
}

static void check_memory(struct doctor *doctor)
{
    uint64_t total = ram_total_bytes(""), bytes = cgroup_memory_bytes("", total);
    char text[CLI_SIZE_SIZE];
    bool little = total < MEMORY_MIN || bytes < MEMORY_MIN / 4 * 3;

    cli_size_format(bytes, text);
    report(doctor, little ? RESULT_WARN : RESULT_OK, "memory", "%s%s%s", text,
           bytes < total ? ", by the limit of the container or service" : "",
           little ? ": enough for a small site only; see Sizing in the manual" : "");
}

static void check_port(struct doctor *doctor, uint16_t port)
{
    if (cli_port_is_free(INADDR_ANY, port))
        report(doctor, RESULT_OK, "port", "%u is free", port);
    else
        report(doctor, RESULT_FAIL, "port",
               "%u: %s: find the process with ss -ltnp, or set another port in the listen section",
               port, strerror(errno));
}

/* ---- The node that runs here --------------------------------------------------------------- */

/* Return the process that holds the lock of the data directory, or 0. Lines of /proc/locks are "N:
 * FLOCK ADVISORY WRITE PID MAJOR:MINOR:INODE START END". */
static long find_node(const char *dir)
{
    char path[PATH_SIZE], line[256];
    struct stat lock;
    FILE *file;
    long found = 0;

    (void)snprintf(path, sizeof path, "%s/lock", dir);
    if (stat(path, &lock) != 0)
        return 0;
    file = fopen("/proc/locks", "re");
    while (file != NULL && found == 0 && fgets(line, sizeof line, file) != NULL) {
        unsigned major_number, minor_number;
        unsigned long long inode;
        long pid;

        if (sscanf(line, "%*s FLOCK %*s %*s %ld %x:%x:%llu", &pid, &major_number, &minor_number,
                   &inode) == 4 &&
            makedev(major_number, minor_number) == lock.st_dev && inode == lock.st_ino)
            found = pid;
    }
    if (file != NULL)
        (void)fclose(file);
    return found;
}

static void check_files(struct doctor *doctor, long pid)
{
    char path[64], line[256];
    unsigned long long files = 0;
    FILE *file;

    (void)snprintf(path, sizeof path, "/proc/%ld/limits", pid);
    file = fopen(path, "re");
    while (file != NULL && files == 0 && fgets(line, sizeof line, file) != NULL)
        (void)sscanf(line, "Max open files %llu", &files);
    if (file != NULL)
        (void)fclose(file);
    if (files == 0)
        return; /* It has ended, or it is another user's. */
    report(
        doctor, files < FILES_MIN ? RESULT_WARN : RESULT_OK, "open files",
        "the node may have %llu%s", files,
        files < FILES_MIN
            ? ": set LimitNOFILE=1048576 in its unit, or --ulimit nofile=1048576 for its container"
            : "");
}

/* ---- The site ------------------------------------------------------------------------------ */

static const char *string(const json_t *node, const char *key)
{
    const char *value = json_string_value(json_object_get(node, key));

    return value ? value : "?";
}

static void check_node(struct doctor *doctor, const json_t *node, const json_t *first)
{
    const char *version = string(node, "version"), *name = string(node, "name");

    if (strcmp(version, string(first, "version")) != 0)
        report(doctor, RESULT_WARN, "node", "%s runs release %s, %s runs %s: upgrade all nodes",
               name, version, string(first, "name"), string(first, "version"));
    else if (cli_json_flag(node, "ready"))
        report(doctor, RESULT_OK, "node", "%s is ready, release %s", name, version);
}

/* The site lists a problem only if the address does harm, which a single node cannot tell. */
static void check_address(struct doctor *doctor, const json_t *node)
{
    const json_t *address = json_object_get(node, "address");

    if (strcmp(string(address, "state"), "external") == 0 && !cli_json_flag(address, "at_fault"))
        report(doctor, RESULT_WARN, "address",
               "%s is not an address of the machine of %s: unless it is translated, as by NAT, "
               "run sudo millrace join --host ADDRESS there",
               string(address, "host"), string(node, "name"));
}

/* Playbooks stop at a check that fails, and a PLC that is switched off must not keep them from
 * running. So only the problems of the nodes themselves fail. */
static void check_problem(struct doctor *doctor, const json_t *problem)
{
    bool is_of_node = problem_is(problem, PROBLEM_NODE_DOWN) ||
                      problem_is(problem, PROBLEM_NOT_READY) ||
                      problem_is(problem, PROBLEM_CORRUPT_FILE);
    bool fails = is_of_node || (problem_fails(problem) && !problem_is_of_flow(problem));
    const char *part = problem_string(problem, "part");

    report(doctor, fails ? RESULT_FAIL : RESULT_WARN, is_of_node ? "node" : string(problem, "kind"),
           "%s: %s%s%s; %s%s", string(problem, "subject"), part, part[0] != '\0' ? ": " : "",
           string(problem, "cause"), string(problem, "remedy"),
           problem_flag(problem, "acknowledged") ? " (acknowledged)" : "");
}

/* `node` is the status of this machine's node, or NULL if none has responded. */
static void check_wear(struct doctor *doctor, const json_t *node)
{
    const json_t *budget = json_object_get(json_object_get(node, "write_budget"), "bytes_per_day");

    if (json_integer_value(budget) > 0)
        report(doctor, RESULT_OK, "flash wear", "%s, with a write budget of %.1f GB a day",
               doctor->flash, json_number_value(budget) / 1e9);
    else
        report(doctor, RESULT_WARN, "flash wear",
               "%s wears out under frequent small writes, and %s: set log.writes_per_day, for "
               "example to 5GB; see Flash storage in the manual",
               doctor->flash,
               node != NULL ? "the node has no write budget" : "no node reports a write budget");
}

/* The status of the node that the command connects to, or NULL. The caller owns it. */
static json_t *own_status(const struct millrace_options *connect)
{
    struct millrace *m = NULL;
    json_t *node = NULL;

    if (millrace_open(connect, &m) == MILLRACE_OK)
        (void)client_status(m, false, &node);
    millrace_close(m);
    return node;
}

static void check_site(struct doctor *doctor, const struct millrace_options *connect)
{
    struct millrace *m = NULL;
    json_t *site = NULL, *problems;
    const json_t *nodes;

    if (millrace_open(connect, &m) == MILLRACE_OK)
        (void)client_status(m, true, &site);
    problems = site != NULL ? cli_problems_of(site) : NULL;
    if (problems == NULL)
        report(doctor, RESULT_FAIL, "site", "%s",
               site == NULL ? millrace_last_error(m) : "its status cannot be read");
    nodes = json_object_get(site, "nodes");
    for (size_t at = 0; at < json_array_size(nodes); at++) {
        check_node(doctor, json_array_get(nodes, at), json_array_get(nodes, 0));
        check_address(doctor, json_array_get(nodes, at));
    }
    for (size_t at = 0; at < json_array_size(problems); at++)
        check_problem(doctor, json_array_get(problems, at));
    json_decref(problems);
    json_decref(site);
    millrace_close(m);
}

/* ---- The command --------------------------------------------------------------------------- */

static bool is_node(const struct millrace_options *connect)
{
    json_t *node = own_status(connect);
    bool found = node != NULL;

    json_decref(node);
    return found;
}

/* Whether the default address is the admin socket of a running node. In a pod, that node's data may
 * be in another directory. */
static bool has_socket(const struct millrace_options *connect)
{
    struct login login;
    bool is_path;

    if (login_init(&login, NULL) != ERR_OK)
        return false;
    is_path = login.values[LOGIN_NODE] != NULL && login.values[LOGIN_NODE][0] == '/';
    login_fini(&login);
    return connect->nodes == NULL && is_path && is_node(connect);
}

/* `dir` is NULL if the user has named none. */
static int run(struct doctor *doctor, const char *dir, const struct millrace_options *connect,
               uint16_t port)
{
    const char *nodes = connect->nodes != NULL ? connect->nodes : getenv("MILLRACE_NODE");
    bool names_local = nodes != NULL && text_starts_with(nodes, "127.0.0.1:");
    struct millrace_options local = *connect;
    char address[32];
    bool elsewhere, is_running = dir == NULL && has_socket(connect);
    long pid;

    /* A node of `millrace local` has its files elsewhere, so only its port reveals it. */
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", port);
    local.nodes = names_local ? nodes : address;
    elsewhere = dir == NULL && access(DATA_DIR, F_OK) != 0 &&
                (names_local || !cli_port_is_free(INADDR_ANY, port)) && is_node(&local);
    dir = dir != NULL ? dir : DATA_DIR;
    pid = find_node(dir);
    is_running |= pid != 0;
    if (elsewhere) {
        report(doctor, RESULT_WARN, "data directory",
               "the node at %s does not use %s: pass its DATA_DIR to check the disk", local.nodes,
               dir);
        connect = connect->nodes != NULL ? connect : &local;
    } else {
        check_disk(doctor, dir);
    }
    if (doctor->flash != NULL) {
        json_t *node = is_running ? own_status(connect) : NULL;

        check_wear(doctor, node);
        json_decref(node);
    }
    check_clock(doctor);
    check_memory(doctor);
    if (pid != 0)
        check_files(doctor, pid);
    for (uint16_t i = 0; i < PORTS && !is_running && !elsewhere; i++)
        check_port(doctor, port + i);
    if (is_running || connect->nodes != NULL)
        check_site(doctor, connect);
    if (doctor->json)
        puts("]");
    return doctor->worst == RESULT_FAIL ? CLI_FAILED : CLI_OK;
}

static int parse_port(const struct cli_option *option, char *value)
{
    if (!cli_number(value, 1, PORT_MAX - PORTS, option->ctx))
        return cli_usage("doctor", "--port: \"%s\" is not a port", value);
    return CLI_OK;
}

int cli_doctor(int argc, char **argv)
{
    struct millrace_options connect = {.timeout_ms = 5000};
    struct doctor doctor = {0};
    uint64_t port = PORT_DEFAULT;
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&connect, "the checks apply to the machine and the whole site"),
        {"port", .parse = parse_port, .ctx = &port},
        {"json", .flag = &doctor.json},
        {0},
    };
    int code = cli_option_parse("doctor", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc > 1)
        return cli_usage("doctor", "expected at most one DATA_DIR");
    return run(&doctor, argc > 0 ? argv[0] : NULL, &connect, (uint16_t)port);
}
