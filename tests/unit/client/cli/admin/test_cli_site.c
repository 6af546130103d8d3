/*
 * Processes of a local site: only the right one is ever signalled.
 */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/admin/cli_site.h"

/* A site whose millraced is a script that sleeps. */
static void make_site(struct cli_site *site)
{
    char dir[] = "/tmp/cli_site_XXXXXX";
    char program[64];
    FILE *file;

    cr_assert_not_null(mkdtemp(dir));
    snprintf(program, sizeof program, "%s/millraced", dir);
    file = fopen(program, "w");
    fputs("#!/bin/sh\necho \"started with $*\"\nexec sleep 60\n", file);
    fclose(file);
    cr_assert_eq(chmod(program, 0755), 0);
    cr_assert_eq(setenv("MILLRACED", program, 1), 0);
    *site = (struct cli_site){0};
    cr_assert_eq(cli_site_init(site, dir), ERR_OK, "%s", err_detail());
    site->nodes = 3;
    site->shards = 4;
    site->workers = 1;
    site->base_port = 7400;
}

static void remove_site(const struct cli_site *site)
{
    char command[CLI_SITE_PATH_MAX + 16];

    snprintf(command, sizeof command, "rm -r '%s'", site->dir);
    cr_assert_eq(system(command), 0);
}

Test(cli_site, starts_and_ends_a_node)
{
    struct cli_site site;

    make_site(&site);
    cr_assert_eq(cli_site_pid(&site, 0), 0);
    cr_assert_eq(cli_site_start(&site, 0), ERR_OK, "%s", err_detail());
    cr_assert_gt(cli_site_pid(&site, 0), 0);
    cr_assert_eq(cli_site_start(&site, 0), ERR_BUSY);
    cr_assert_eq(cli_site_pid(&site, 1), 0);
    cr_assert_eq(cli_site_signal(&site, 0, SIGKILL), ERR_OK);
    cr_assert(cli_site_wait_gone(&site, 0, 10000));
    cr_assert_eq(cli_site_signal(&site, 0, SIGKILL), ERR_NOT_FOUND);
    remove_site(&site);
}

Test(cli_site, never_signals_a_process_that_got_an_old_number)
{
    struct cli_site site;
    char path[CLI_SITE_PATH_MAX], node_dir[CLI_SITE_PATH_MAX];
    pid_t stranger = fork();
    FILE *file;

    if (stranger == 0) {
        pause();
        _exit(0);
    }
    make_site(&site);
    cli_site_path(&site, 1, "", node_dir);
    cr_assert_eq(mkdir(node_dir, 0755), 0);
    cli_site_path(&site, 1, "pid", path);
    file = fopen(path, "w");
    fprintf(file, "%d %d\n", (int)stranger, 12345); /* Not when the stranger was started. */
    fclose(file);
    cr_assert_eq(cli_site_pid(&site, 1), 0);
    cr_assert_eq(cli_site_signal(&site, 1, SIGKILL), ERR_NOT_FOUND);
    cr_assert_eq(waitpid(stranger, NULL, WNOHANG), 0, "it still lives");
    kill(stranger, SIGKILL);
    waitpid(stranger, NULL, 0);
    remove_site(&site);
}

static void *wait_for_signal(void *unused)
{
    pause();
    return unused;
}

/* The state of a process' main thread, and its start time. */
static char read_stat(pid_t pid, char ticks[32])
{
    char path[64], state = 0;
    FILE *file;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    file = fopen(path, "r");
    cr_assert_eq(fscanf(file, "%*d (%*[^)]) %c", &state), 1);
    for (int field = 4; field <= 22; field++)
        cr_assert_eq(fscanf(file, "%31s", ticks), 1);
    fclose(file);
    return state;
}

Test(cli_site, a_node_runs_until_its_last_thread_has_exited)
{
    struct cli_site site;
    char path[CLI_SITE_PATH_MAX], ticks[32];
    pid_t node = fork();
    pthread_t thread;
    FILE *file;

    if (node == 0) {
        alarm(60);
        pthread_create(&thread, NULL, wait_for_signal, NULL);
        syscall(SYS_exit, 0); /* Only the main thread. */
    }
    while (read_stat(node, ticks) != 'Z')
        usleep(1000);
    make_site(&site);
    cli_site_path(&site, 0, "", path);
    cr_assert_eq(mkdir(path, 0755), 0);
    cli_site_path(&site, 0, "pid", path);
    file = fopen(path, "w");
    fprintf(file, "%d %s\n", (int)node, ticks);
    fclose(file);
    cr_expect_eq(cli_site_pid(&site, 0), node);
    kill(node, SIGKILL);
    cr_assert(cli_site_wait_gone(&site, 0, 10000));
    remove_site(&site);
}

Test(cli_site, remembers_what_it_was_made_of)
{
    struct cli_site site, loaded;
    char addresses[CLI_SITE_PATH_MAX];

    make_site(&site);
    loaded = site;
    cr_assert_eq(cli_site_load(&loaded), ERR_NOT_FOUND);
    site.shards = 16;
    cr_assert_eq(cli_site_save(&site), ERR_OK);
    cr_assert_eq(cli_site_load(&loaded), ERR_OK, "%s", err_detail());
    cr_assert_eq(loaded.shards, 16);
    cr_assert_eq(loaded.base_port, 7400);
    cli_site_addresses(&loaded, false, addresses);
    cr_assert_str_eq(addresses, "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420");
    remove_site(&site);
}

Test(cli_site, remembers_added_and_removed_nodes_and_lists_at_most_16_addresses)
{
    char addresses[CLI_SITE_PATH_MAX];
    struct cli_site site, loaded = {0};

    make_site(&site);
    site.nodes = 40;
    site.added = 37;
    site.removed[0] = site.removed[39] = true;
    cr_assert_eq(cli_site_save(&site), ERR_OK);
    cr_assert_eq(cli_site_init(&loaded, site.dir), ERR_OK);
    cr_assert_eq(cli_site_load(&loaded), ERR_OK, "%s", err_detail());
    cr_assert(loaded.nodes == 40 && loaded.added == 37);
    cr_assert_arr_eq(loaded.removed, site.removed, sizeof site.removed);
    cli_site_addresses(&loaded, false, addresses);
    cr_assert_eq(strlen(addresses), 16 * sizeof "127.0.0.1:7410" - 1);
    cr_assert_eq(strncmp(addresses, "127.0.0.1:7410,", 15), 0);
    cli_site_addresses(&loaded, true, addresses);
    cr_assert_str_empty(addresses);
    remove_site(&site);
}
