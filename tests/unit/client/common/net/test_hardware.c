#include "client/common/net/hardware.h"

#include <criterion/criterion.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "storage/disk/file.h"

#define SERIAL "sys/firmware/devicetree/base/serial-number"

static char root[] = "/tmp/millrace-hardware-XXXXXX";

static void put(const char *name, const char *text)
{
    char path[PATH_MAX];
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        (void)mkdir(path, 0700);
    }
    file = fopen(path, "w");
    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static void put_interface(const char *name, const char *address, const char *type, bool has_device)
{
    const char *const files[][2] = {
        {"address", address}, {"addr_assign_type", type}, {has_device ? "device" : "bridge", ""}};
    char path[128];

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        (void)snprintf(path, sizeof path, "sys/class/net/%s/%s", name, files[i][0]);
        put(path, files[i][1]);
    }
}

static enum hardware_match compare(void)
{
    struct hardware hardware = hardware_read(root);

    return hardware_compare(&hardware, root);
}

static void record(void)
{
    struct hardware hardware = hardware_read(root);

    cr_assert_eq(hardware_record(&hardware, root), ERR_OK, "%s", err_detail());
}

static void set_up(void)
{
    cr_assert_not_null(mkdtemp(root));
    put("keys/node.key", "");
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *at)
{
    (void)status;
    (void)type;
    (void)at;
    return remove(path);
}

static void tear_down(void)
{
    (void)nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

TestSuite(hardware, .init = set_up, .fini = tear_down);

Test(hardware, one_part_in_common_is_the_same_machine)
{
    put(SERIAL, "10000000c0ffee00");
    put_interface("eth0", "dc:a6:32:00:00:01\n", "0\n", true);
    cr_assert_eq(compare(), HARDWARE_UNRECORDED);
    record();
    put_interface("eth0", "dc:a6:32:00:00:02\n", "0\n", true);
    cr_assert_eq(compare(), HARDWARE_SAME);
    put(SERIAL, "10000000c0ffee01");
    cr_assert_eq(compare(), HARDWARE_DIFFERENT);
    put_interface("end7", "dc:a6:32:00:00:01\n", "0\n", true);
    cr_assert_eq(compare(), HARDWARE_SAME);
}

Test(hardware, nothing_is_concluded_from_virtual_or_random_addresses)
{
    put("keys/" HARDWARE_FILE, "0123456789abcdef\n");
    put(SERIAL, "0000000000000000");
    put_interface("veth0", "02:42:ac:11:00:02\n", "0\n", false);
    put_interface("wlan0", "76:11:22:33:44:55\n", "1\n", true);
    put_interface("can0", "\n", "0\n", true);
    cr_assert_eq(compare(), HARDWARE_UNKNOWN);
}

Test(hardware, a_corrupt_record_accuses_no_machine)
{
    static const char *const texts[] = {"", "0123", "0123456789abcdef", "0123456789abcdeX\n"};

    put(SERIAL, "1");
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        put("keys/" HARDWARE_FILE, texts[i]);
        cr_assert_eq(compare(), HARDWARE_UNRECORDED, "text %zu", i);
    }
}

Test(hardware, the_golden_record_is_recognized)
{
    uint8_t *text;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), GOLDEN_DIR "/hardware_v1.txt", 99, &text, &size),
                 ERR_OK);
    put("keys/" HARDWARE_FILE, (const char *)text);
    free(text);
    put(SERIAL, "10000000c0ffee00");
    cr_assert_eq(compare(), HARDWARE_SAME);
}

Test(hardware, many_interfaces_fit)
{
    for (int i = 1; i <= 3 * HARDWARE_PARTS_MAX; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "%d", i);
        put_interface(name, name, "0\n", true);
    }
    cr_assert_eq(hardware_read(root).count, HARDWARE_PARTS_MAX);
    record();
    cr_assert_eq(compare(), HARDWARE_SAME);
}
