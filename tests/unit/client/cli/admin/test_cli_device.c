/* A temporary directory stands in for /proc, /sys and /dev, with the links that the kernel has. */
#include "client/cli/admin/cli_device.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

static char root[] = "/tmp/millrace-device.XXXXXX";

static const char machine[] = "mkdir -p proc/self dev/mapper sys/dev/block sys/class/block\n"
                              /* device DIRECTORY NUMBER */
                              "device() {\n"
                              "  mkdir -p sys/devices/$1\n"
                              "  ln -s ../../devices/$1 sys/dev/block/$2\n"
                              "  ln -s ../../devices/$1 sys/class/block/\n"
                              "}\n"
                              /* disk NAME NUMBER TYPE NUMBER_OF_ITS_PARTITION */
                              "disk() {\n"
                              "  device bus-$1/block/$1 $2\n"
                              "  ln -s ../../../bus-$1 sys/class/block/$1/device\n"
                              "  echo $3 >sys/devices/bus-$1/type\n"
                              "  device bus-$1/block/$1/$1p1 $4\n"
                              "  echo 1 >sys/class/block/$1p1/partition\n"
                              "}\n"
                              /* stacked NAME NUMBER SLAVE... */
                              "stacked() {\n"
                              "  device virtual/block/$1 $2\n"
                              "  slaves=sys/class/block/$1/slaves\n"
                              "  mkdir $slaves\n"
                              "  shift 2\n"
                              "  for name; do ln -s $PWD/sys/class/block/$name $slaves; done\n"
                              "}\n"
                              "disk mmcblk0 179:0 SD 179:1\n"
                              "disk mmcblk1 179:8 MMC 179:9\n"
                              "disk sda 8:0 0 8:1\n"
                              "stacked dm-0 254:0 sdap1 mmcblk1p1\n"
                              "stacked dm-1 254:1 dm-0\n"
                              "stacked dm-2 254:2 sdap1\n"
                              "stacked dm-3 254:3 dm-3\n"
                              "touch dev/dm-1\n"
                              "ln -s ../dm-1 dev/mapper/data\n"
                              "cat >proc/self/mountinfo <<'END'\n"
                              "20 1 179:1 / / rw shared:1 - ext4 /dev/root rw,nobarrier\n"
                              "21 20 179:8 / /whole rw - xfs /dev/mmcblk1 rw\n"
                              "22 20 8:1 / /ssd rw - ext4 /dev/sdap1 rw\n"
                              "23 20 254:1 / /lvm rw - ext4 /dev/mapper/data rw\n"
                              "24 20 254:2 / /lvm/ssd rw - ext4 /dev/mapper/fast rw\n"
                              "25 20 0:31 /@data /btrfs rw - btrfs /dev/mmcblk0p1 rw\n"
                              "26 20 0:32 / /luks rw - btrfs /dev/mapper/data rw\n"
                              "27 20 8:1 / /my\\040disk rw - ext4 /dev/sdap1 rw\n"
                              "28 20 179:9 / /hidden rw - ext4 /dev/mmcblk1p1 rw\n"
                              "29 28 0:33 / /hidden rw - tmpfs mmcblk0 rw\n"
                              "30 20 254:3 / /cycle rw - ext4 /dev/dm-3 rw\n"
                              "31 20 259:7 / /gone rw - ext4 /dev/nvme0n1p7 rw\n"
                              "not a mount\n"
                              "END\n";

static void shell(const char *script)
{
    FILE *input = popen("sh -e", "we");

    cr_assert_not_null(input);
    cr_assert_gt(fprintf(input, "cd %s\n%s", root, script), 0);
    cr_assert_eq(pclose(input), 0);
}

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(root));
    shell(machine);
}

static void tear_down(void)
{
    shell("rm -r \"$PWD\"\n");
}

TestSuite(cli_device, .init = set_up, .fini = tear_down);

static const char *flash_of(const char *path)
{
    struct cli_device_mount mount;
    const char *flash;

    cr_assert(cli_device_find_mount(root, path, &mount), "%s", path);
    flash = cli_device_flash(root, &mount);
    return flash != NULL ? flash : "none";
}

Test(cli_device, recognizes_cards_and_their_partitions)
{
    cr_assert_str_eq(flash_of("/var/lib/millrace"), "SD");
    cr_assert_str_eq(flash_of("/whole"), "eMMC");
    cr_assert_str_eq(flash_of("/ssd/millrace"), "none");
    cr_assert_str_eq(flash_of("/gone"), "none");
}

Test(cli_device, looks_below_stacked_devices)
{
    cr_assert_str_eq(flash_of("/lvm/millrace"), "eMMC");
    cr_assert_str_eq(flash_of("/lvm/ssd/millrace"), "none");
    cr_assert_str_eq(flash_of("/cycle"), "none");
}

Test(cli_device, finds_an_anonymous_device_by_its_source)
{
    cr_assert_str_eq(flash_of("/btrfs/subvolume"), "SD");
    cr_assert_str_eq(flash_of("/luks"), "eMMC");
}

Test(cli_device, takes_the_mount_that_is_visible_at_the_path)
{
    struct cli_device_mount mount;

    cr_assert_str_eq(flash_of("/my disk/millrace"), "none");
    cr_assert_str_eq(flash_of("/hidden"), "none");
    cr_assert(cli_device_find_mount(root, "/ssd2", &mount));
    cr_assert_str_eq(mount.type, "ext4");
    cr_assert_str_eq(mount.options, "rw,nobarrier");
    shell("rm proc/self/mountinfo\n");
    cr_assert_not(cli_device_find_mount(root, "/", &mount));
}
