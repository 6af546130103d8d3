#include "tests/sitesim/runtime/launcher/isolation.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/sitesim/runtime/core/simulation.h"

/* Whoever starts a simulation is this ordinary user in it, so root gets the same run. */
#define USER_ID "1000"

static const struct {
    const char *path, *text;
} fixed_files[] = {
    {"/proc/stat", "cpu  0 0 0 0 0 0 0 0 0 0\n"},
    {"/proc/loadavg", "0.00 0.00 0.00 1/100 100\n"},
    {"/proc/uptime", "1000.00 1000.00\n"},
    {"/proc/meminfo", "MemTotal:        4194304 kB\nMemAvailable:    3145728 kB\n"},
    {"/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n"},
    {"/etc/passwd", "root:x:0:0::/root:/bin/sh\nuser:x:" USER_ID ":" USER_ID "::/tmp:/bin/sh\n"},
    {"/etc/group", "root:x:0:\nuser:x:" USER_ID ":\n"},
};

static bool succeeded(int result, const char *action, const char *object)
{
    if (result < 0)
        fprintf(stderr, "sitesim: cannot %s %s: %s\n", action, object, strerror(errno));
    return result >= 0;
}

static bool write_file(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    bool is_written = succeeded(fd < 0 ? -1 : (int)write(fd, text, strlen(text)), "write", path);

    if (fd >= 0)
        (void)close(fd);
    return is_written;
}

bool isolation_enter(void)
{
    const int kinds = CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWUTS;
    char users[64], groups[64];

    (void)snprintf(users, sizeof users, USER_ID " %u 1\n", geteuid());
    (void)snprintf(groups, sizeof groups, USER_ID " %u 1\n", getegid());
    return succeeded(unshare(kinds), "create", "a user namespace") &&
           write_file("/proc/self/setgroups", "deny") && write_file("/proc/self/uid_map", users) &&
           write_file("/proc/self/gid_map", groups) &&
           succeeded(sethostname("sitesim", strlen("sitesim")), "set", "the host name");
}

static bool make_folders(const char *path)
{
    char prefix[PATH_MAX];

    for (size_t size = 1; size <= strlen(path) && size < sizeof prefix; size++) {
        if (path[size] != '/' && path[size] != '\0')
            continue;
        (void)snprintf(prefix, sizeof prefix, "%.*s", (int)size, path);
        if (mkdir(prefix, 0755) != 0 && errno != EEXIST)
            return succeeded(-1, "create", prefix);
    }
    return true;
}

static bool mount_new(const char *type, const char *path)
{
    return succeeded(mount("sitesim", path, type, 0, NULL), "mount", path);
}

static bool mount_over(const char *source, const char *target)
{
    return succeeded(mount(source, target, NULL, MS_BIND | MS_REC, NULL), "mount", target);
}

static bool replace_file(const char *path, const char *text)
{
    char source[PATH_MAX];

    (void)snprintf(source, sizeof source, SIMULATION_DIR "%s", strrchr(path, '/'));
    return access(path, F_OK) != 0 || (write_file(source, text) && mount_over(source, path));
}

static bool replace_files(void)
{
    char text[HOSTS * 32] = "127.0.0.1 localhost sitesim\n";

    for (size_t i = 0; i < sizeof fixed_files / sizeof *fixed_files; i++) {
        if (!replace_file(fixed_files[i].path, fixed_files[i].text))
            return false;
    }
    for (int host = 1; host < HOSTS; host++) {
        size_t size = strlen(text);

        (void)snprintf(text + size, sizeof text - size, "10.0.0.%d host%d\n", host, host);
    }
    if (!replace_file("/etc/hosts", text))
        return false;
    (void)snprintf(text, sizeof text, "0-%d\n", SIMULATION_CORES - 1);
    return make_folders("/sys/devices/system/cpu") &&
           write_file("/sys/devices/system/cpu/online", text) &&
           write_file("/sys/devices/system/cpu/possible", text) &&
           write_file(SIMULATION_STATM, "50000 8000 2000 1000 0 20000 0\n");
}

/* The new /tmp would hide a source that is below the old one, so the sources are opened first. */
static bool mount_tmp(const struct isolation_bind *binds, size_t count)
{
    int sources[ISOLATION_BINDS_MAX];

    for (size_t i = 0; i < count; i++) {
        sources[i] = open(binds[i].source, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (!succeeded(sources[i], "open", binds[i].source))
            return false;
    }
    if (!mount_new("tmpfs", "/tmp"))
        return false;
    for (size_t i = 0; i < count; i++) {
        char source[32];

        (void)snprintf(source, sizeof source, "/proc/self/fd/%d", sources[i]);
        if (!make_folders(binds[i].target) || !mount_over(source, binds[i].target))
            return false;
        (void)close(sources[i]);
    }
    return make_folders(SIMULATION_DIR);
}

bool isolation_mount(const struct isolation_bind *binds, size_t count)
{
    return succeeded(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), "detach", "the mounts") &&
           mount_new("proc", "/proc") && mount_new("tmpfs", "/sys") && mount_tmp(binds, count) &&
           replace_files();
}
