#include "client/gateway/gateway_files.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/disk/file.h"

#define SOURCES "scrape: [{job: a, targets: [\"127.0.0.1:1\"], token_file: keys/a}]\n"

static char dir[] = "/tmp/test_gateway_files.XXXXXX";

static void set_up(void)
{
    cr_assert(mkdtemp(dir) != NULL && chdir(dir) == 0 && mkdir("etc", 0700) == 0);
}

static void tear_down(void)
{
    char command[80];

    (void)snprintf(command, sizeof command, "rm -r %s", dir);
    cr_assert_eq(system(command), 0);
}

TestSuite(gateway_files, .init = set_up, .fini = tear_down);

static void put(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static bool has(const char *path, const char *text)
{
    uint8_t *bytes;
    size_t size;
    bool is_same;

    if (disk_read_all(disk_system(), path, 999, &bytes, &size) != ERR_OK)
        return false;
    is_same = strcmp((const char *)bytes, text) == 0;
    free(bytes);
    return is_same;
}

static enum err unpack(struct slice files)
{
    return gateway_files_unpack(files, "etc/gateway.yaml", getegid(), stderr);
}

Test(gateway_files, the_golden_files_are_unpacked_and_packed_again)
{
    struct gateway_config config;
    struct bytes packed = {0};
    struct slice golden;
    uint8_t *bytes;

    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/gateway_files_v1.bin", 999, &bytes, &golden.size),
        ERR_OK);
    golden.data = (const char *)bytes;
    put("etc/gateway.yaml", "log_level: info\n");
    cr_assert_eq(unpack((struct slice){golden.data, golden.size - 1}), ERR_CORRUPT);
    cr_assert_neq(access("etc/keys", F_OK), 0);
    cr_assert_eq(unpack(golden), ERR_OK, "%s", err_detail());
    cr_assert(has("etc/gateway.yaml", SOURCES) && has("etc/keys/a", "secret"));
    cr_assert_eq(gateway_config_load(&config, "etc/gateway.yaml"), ERR_OK, "%s", err_detail());
    cr_assert_eq(gateway_files_pack(&config, &packed), ERR_OK);
    cr_assert(slice_equal(bytes_text(&packed), golden));
    cr_assert_eq(truncate("etc/keys/a", GATEWAY_FILES_SIZE_MAX), 0);
    cr_assert_eq(gateway_files_pack(&config, &packed), ERR_TOO_LARGE);
    gateway_config_fini(&config);
    bytes_fini(&packed);
    free(bytes);
}

Test(gateway_files, nothing_is_written_outside_the_folder_or_over_an_operators_file)
{
    char outside[80];
    const char *const names[] = {outside, "../beside", "token", "any.yaml"};
    struct bytes files = {0};

    (void)snprintf(outside, sizeof outside, "%s/outside", dir);
    put("etc/gateway.yaml", SOURCES);
    put("etc/token", "newer");
    bytes_put_u8(&files, GATEWAY_FILES_VERSION);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        bytes_put_slice(&files, slice_from_text(names[i]));
        bytes_put_slice(&files, slice_from_text("x"));
    }
    cr_assert_eq(unpack(bytes_text(&files)), ERR_OK, "%s", err_detail());
    cr_assert(access(outside, F_OK) != 0 && access("beside", F_OK) != 0);
    cr_assert(has("etc/gateway.yaml", SOURCES) && has("etc/token", "newer"));
    cr_assert(has("etc/gateway.yaml.saved", "x") && has("etc/token.saved", "x") &&
              has("etc/.._beside.saved", "x"));
    bytes_fini(&files);
}
