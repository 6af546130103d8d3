/*
 * cli_machine.h - the machine that `millrace init` and `millrace join` set up: its paths, its
 * users and its services.
 *
 *    root         reads the configuration, writes files beside it, and runs systemctl
 *      '-- step   a child that runs as the node's user; it uses the network and the data directory
 *
 * INVARIANT  Root opens no path that the node's user can change, and starts no thread.
 * PACKAGED   With the default configuration file, the paths are those of the packages' units. With
 *            any other file, nothing outside of its folder and the data directory is changed.
 * IMAGE      In the container image, only the volume outlasts the container, so nothing else is
 *            written. Any user may run the commands, and the image's entry point starts the node.
 * Errors     A function that returns an exit code has printed the reason.
 * Thread     The main thread.
 */
#ifndef CLIENT_CLI_SETUP_CLI_MACHINE_H
#define CLIENT_CLI_SETUP_CLI_MACHINE_H

#include <sys/types.h>

#include "client/cli/common/cli.h"
#include "client/common/protocol/site_map.h"
#include "storage/base/bytes.h"

#define CLI_MACHINE_NODE_UNIT    "millraced.service"
#define CLI_MACHINE_GATEWAY_UNIT "millrace-gateway.service"
#define CLI_MACHINE_MEMBER_FILE  "member.yaml"

enum { CLI_MACHINE_PATH_MAX = 1024, CLI_MACHINE_TIMEOUT_MS = 60000 };

/** The options that both commands have. */
struct cli_machine_options {
    const char *config; /* NULL: that of the package. */
    const char *host;   /* NULL: it is not given. */
    bool no_start, set_aside;
    uint32_t timeout_ms; /* For a wait in which nothing advances. */
};

/* clang-format off */
#define CLI_MACHINE_OPTIONS(options) \
    {"config", .text = &(options)->config}, {"host", .text = &(options)->host}, \
    {"no-start", .flag = &(options)->no_start}, {"set-aside", .flag = &(options)->set_aside}, \
    {"timeout", .seconds_ms = &(options)->timeout_ms}
/* clang-format on */

/** What millraced.yaml and the environment say, or else the node's defaults. */
struct cli_machine_settings {
    struct site_node node;                                   /* Its ID and ports. */
    char cluster[SITE_HOST_MAX], listen_host[SITE_HOST_MAX]; /* Empty if they are not set. */
    uint32_t shards;                                         /* 0: not set. */
    bool lists_others; /* It names other nodes, or sets cluster.join. */
    bool has_budget;   /* It sets log.writes_per_day. */
    char data_dir[CLI_MACHINE_PATH_MAX], socket[CLI_MACHINE_PATH_MAX + 16];
    char membership_file[CLI_MACHINE_PATH_MAX + 16];
    char tls_cert[CLI_MACHINE_PATH_MAX], tls_key[CLI_MACHINE_PATH_MAX];
};

struct cli_machine {
    const char *command;
    struct cli_machine_options options;
    char config[CLI_MACHINE_PATH_MAX], folder[CLI_MACHINE_PATH_MAX]; /* Both are absolute. */
    bool is_packaged, is_image, has_gateway;
    bool has_member_file; /* In the image: the volume has a member. */
    uid_t user;           /* The node's user, and its group. */
    gid_t group, gateway_group;
    int lock_fd;                          /* Keeps a second command out, until the process ends. */
    struct cli_machine_settings settings; /* Only for a node. */
};

/** Check the privileges and the packages, and read the configuration if `is_node`. */
int cli_machine_open(struct cli_machine *machine, const char *command,
                     const struct cli_machine_options *options, bool is_node);
/** In the image, let commands reach the container's own node unless the user has named another. */
void cli_machine_prefer_own_node(void);
/** What precedes a command that the user is to run as an admin: "sudo ", or nothing in the
 * image. */
const char *cli_machine_sudo(const struct cli_machine *machine);
/** The node's configuration file: `given`, or that of the package if this is NULL. */
const char *cli_machine_config(const char *given);
/** Whether a member.yaml lies beside this file. It needs no privileges. */
bool cli_machine_is_member(const char *config);
/** For cli_machine_open(), in cli_machine_settings.c. */
MUST_CHECK enum err cli_machine_settings_read(struct cli_machine *machine);

/** Print an error of the command. Returns CLI_FAILED. */
#define CLI_MACHINE_FAIL(machine, ...) cli_error((machine)->command, CLI_FAILED, __VA_ARGS__)
/** Print err_detail() unless `err` is ERR_OK. Returns an exit code. */
int cli_machine_report(const struct cli_machine *machine, enum err err);

/** A step returns an exit code. Its result has no pointers, and is zeroed at first. */
typedef int (*cli_machine_step)(const struct cli_machine *machine, const void *input, void *result);
/** Run a step in a child, which ends if this process does. `ret_result` is set even after a
 * failure, and may be NULL. Returns the step's exit code. */
int cli_machine_run(const struct cli_machine *machine, cli_machine_step step, const void *input,
                    void *ret_result, size_t result_size);

/** Run `systemctl VERB --quiet UNIT`, unless --no-start was given. */
int cli_machine_systemctl(const struct cli_machine *machine, const char *verb, const char *unit);
/** Enable and start a unit, as far as that is needed. If it runs and `reloads`, have it read its
 * files again. With --no-start, do nothing. */
int cli_machine_activate(const struct cli_machine *machine, const char *unit, bool reloads);
/** Have millraced check the configuration, unless --no-start was given. */
int cli_machine_check_config(const struct cli_machine *machine);
/** Check that no other program has the node's ports. */
int cli_machine_check_ports(const struct cli_machine *machine);
/** Get --host, or else the machine's only address. */
int cli_machine_choose_host(const struct cli_machine *machine, char ret_host[SITE_HOST_MAX]);

/* ---- Root's files ---------------------------------------------------------------------------- */

struct cli_machine_path {
    char text[2 * CLI_MACHINE_PATH_MAX];
};
struct cli_machine_path cli_machine_path(const char *folder, const char *name);

/** Append a file's text, with a NUL that `size` does not count. A missing file is empty. */
MUST_CHECK enum err cli_machine_read(const char *path, struct bytes *out);
/** Replace a file atomically and durably, unless it would stay the same. Its folder is created if
 * that is missing. */
MUST_CHECK enum err cli_machine_write(const char *path, const struct bytes *text, mode_t mode,
                                      gid_t group);
/** Append formatted text. */
void cli_machine_print(struct bytes *out, const char *format, ...) PRINTF_LIKE(2, 3);

#endif
