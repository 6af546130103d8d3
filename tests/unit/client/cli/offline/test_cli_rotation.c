#include <criterion/criterion.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/offline/cli_rotation.h"
#include "client/cli/offline/cli_target.h"

#define DAY_1 "-1970-01-02T000000Z"
#define DAY_9 "-1970-01-10T000000Z"

enum { DAY_S = 86400 };

static char to[] = "/tmp/test_cli_rotation.XXXXXX";
static struct cli_rotation rotation;

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(to));
    cr_assert_eq(chdir(to), 0);
}

static void tear_down(void)
{
    cli_target_remove(to);
}

TestSuite(cli_rotation, .init = set_up, .fini = tear_down);

static void take(const char *name, int64_t day, bool is_extra, uint32_t keep)
{
    char lock[BACKUP_PATH_MAX + 8];

    cr_assert_eq(cli_rotation_begin(to, name, &rotation), ERR_OK, "%s", err_detail());
    cr_assert_eq(mkdir(rotation.work, 0700), 0);
    (void)snprintf(lock, sizeof lock, "%s/lock", rotation.work);
    cr_assert_eq(close(creat(lock, 0600)), 0);
    cr_assert_eq(cli_rotation_commit(&rotation, day * DAY_S, is_extra), ERR_OK, "%s", err_detail());
    cr_assert_eq(cli_rotation_prune(&rotation, keep), ERR_OK, "%s", err_detail());
}

/* The names in a directory, in order, each followed by a blank. */
static const char *names_in(const char *dir)
{
    static char text[1024];
    struct dirent **entries;
    int count = scandir(dir, &entries, NULL, alphasort);
    size_t size = 0;

    text[0] = '\0';
    for (int i = 0; i < count; i++) {
        if (strcmp(entries[i]->d_name, ".") != 0 && strcmp(entries[i]->d_name, "..") != 0)
            size += (size_t)snprintf(text + size, sizeof text - size, "%s ", entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    return text;
}

Test(cli_rotation, a_clock_that_goes_back_does_not_cost_the_newest_backup)
{
    char target[CLI_ROTATION_NAME_SIZE] = "";

    take("n", 9, false, 2);
    take("n", 9, false, 2);
    take("n", 1, false, 2);
    cr_assert_str_eq(names_in("n"), "00000002" DAY_9 " 00000003" DAY_1 " latest ");
    cr_assert_gt(readlink("n/latest", target, sizeof target - 1), 0);
    cr_assert_str_eq(target, "00000003" DAY_1);
}

Test(cli_rotation, extra_backups_replace_each_other_and_no_regular_one)
{
    take("n", 1, false, 1);
    take("n", 1, true, 1);
    take("n", 1, true, 1);
    cr_assert_str_eq(names_in("n"), "00000001" DAY_1 " 00000003" DAY_1 "-extra latest ");
    take("n", 1, false, 2);
    cr_assert_str_eq(names_in("n"), "00000001" DAY_1 " 00000004" DAY_1 " latest ");
}

Test(cli_rotation, removes_nothing_that_the_schedule_has_not_put_there)
{
    take("other", 9, false, 9);
    take("other", 9, false, 9);
    take("n", 1, false, 9);
    take("n", 1, false, 9);
    cr_assert_eq(rename("n/00000001" DAY_1, "n/00000001" DAY_1 "-keep"), 0);
    cr_assert_eq(rename("other/00000001" DAY_9, "n/00000001" DAY_9), 0);
    cr_assert_eq(mkdir("n/00000001" DAY_1, 0700), 0);
    cr_assert_eq(symlink("../other/00000002" DAY_9, "n/00000002" DAY_9), 0);
    cr_assert_eq(symlink("../../other", "n/00000002" DAY_1 "/link"), 0);
    cr_assert_eq(symlink("../other", "n/.old"), 0);
    take("n", 1, false, 1);
    cr_assert_str_eq(names_in("n"), "00000001" DAY_1 " 00000001" DAY_1 "-keep 00000001" DAY_9
                                    " 00000002" DAY_9 " 00000003" DAY_1 " latest ");
    cr_assert_str_eq(names_in("other/00000002" DAY_9), "lock schedule ");
}

Test(cli_rotation, a_backup_that_is_being_read_stays_until_the_next_time)
{
    int fd;

    take("n", 1, false, 1);
    fd = open("n/latest/lock", O_RDONLY | O_CLOEXEC);
    cr_assert_eq(flock(fd, LOCK_SH), 0);
    take("n", 1, false, 1);
    cr_assert_str_eq(names_in("n"), "00000001" DAY_1 " 00000002" DAY_1 " latest ");
    cr_assert_eq(close(fd), 0);
    take("n", 1, false, 1);
    cr_assert_str_eq(names_in("n"), "00000003" DAY_1 " latest ");
}

Test(cli_rotation, refuses_a_link_a_path_and_a_missing_destination)
{
    cr_assert_eq(symlink(".", "link"), 0);
    cr_assert_eq(cli_rotation_begin(to, "link", &rotation), ERR_INVALID);
    cr_assert_eq(cli_rotation_begin(to, "link/n", &rotation), ERR_INVALID);
    cr_assert_eq(cli_rotation_begin("missing", "n", &rotation), ERR_IO);
    cr_assert_str_eq(names_in("."), "link ");
}
