#include <criterion/criterion.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/offline/cli_destination.h"
#include "client/cli/offline/cli_target.h"

static char top[] = "/tmp/test_cli_destination.XXXXXX";
static char data_dir[PATH_MAX];
static struct cli_destination destination;

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(top));
    cr_assert_eq(chdir(top), 0);
    cr_assert(mkdir("data", 0700) == 0 && mkdir("usb", 0700) == 0 && mkdir("usb/to", 0700) == 0);
    cr_assert_not_null(realpath("data", data_dir));
    destination = (struct cli_destination){
        .to = "usb/to", .name = "n", .data_dir = data_dir, .fstab = "fstab"};
}

static void tear_down(void)
{
    cli_target_remove(top);
}

TestSuite(cli_destination, .init = set_up, .fini = tear_down);

static void expect_refused(const char *reason)
{
    cr_assert_eq(cli_destination_check(&destination), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), reason), "%s", err_detail());
}

static void write_fstab(const char *name)
{
    FILE *file = fopen("fstab", "we");

    (void)fprintf(file, "/dev/a / ext4 defaults\n/dev/b none swap sw\n/dev/c %.*s%s ext4 nofail\n",
                  (int)(strlen(data_dir) - strlen("data")), data_dir, name);
    cr_assert_eq(fclose(file), 0);
}

Test(cli_destination, refuses_a_missing_directory_and_the_data_directory)
{
    cr_assert_eq(cli_destination_check(&destination), ERR_OK, "%s", err_detail());
    cr_assert(destination.on_data_disk);
    destination.to = "usb/missing";
    expect_refused("mount its disk");
    cr_assert_eq(symlink("data", "link"), 0);
    destination.to = "link";
    expect_refused("inside the node's data directory");
}

Test(cli_destination, refuses_a_disk_that_is_listed_but_not_mounted)
{
    write_fstab("us");
    cr_assert_eq(cli_destination_check(&destination), ERR_OK, "%s", err_detail());
    write_fstab("usb/");
    expect_refused("not mounted");
}

Test(cli_destination, refuses_the_root_disk_after_another_until_its_directory_exists)
{
    cr_assert_eq(cli_destination_check(&destination), ERR_OK, "%s", err_detail());
    if (!destination.on_root_disk)
        cr_skip_test("/tmp is not on the root disk");
    destination.was_mounted = true;
    expect_refused("is on the root disk");
    cr_assert_eq(mkdir("usb/to/n", 0700), 0);
    cr_assert_eq(cli_destination_check(&destination), ERR_OK, "%s", err_detail());
}
