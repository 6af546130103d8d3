/* Replacing a file. tests/integration/operate/test_command_safety.py has the cases of exports. */
#include "client/cli/output/cli_file.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static void expect_file(const char *path, const char *content, mode_t mode)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat found;
    char text[16] = "";

    cr_assert(fd >= 0 && fstat(fd, &found) == 0 && read(fd, text, sizeof text - 1) >= 0);
    cr_assert_str_eq(text, content);
    cr_assert_eq(found.st_mode & ACCESSPERMS, mode);
    (void)close(fd);
}

Test(cli_file, a_replacement_has_the_right_permissions_and_reuses_no_leftover)
{
    static const struct cli_file_access owner = {.mode = 0600, .group = (gid_t)-1};
    char folder[] = "/tmp/cli_file.XXXXXX", byte;
    int leftover;

    cr_assert(mkdtemp(folder) != NULL && chdir(folder) == 0);
    leftover = open("a.gz.tmp", O_RDWR | O_CREAT | O_CLOEXEC, 0666);
    cr_assert_eq(cli_file_replace("a.gz", slice_from_text("secret"), &owner), ERR_OK);
    expect_file("a.gz", "secret", 0600);
    cr_assert_eq(read(leftover, &byte, 1), 0);
    (void)close(leftover);

    cr_assert_eq(chmod("a.gz", 0640), 0);
    cr_assert_eq(cli_file_replace("a.gz", slice_from_text("new"), NULL), ERR_OK);
    expect_file("a.gz", "new", 0640);

    cr_assert_eq(mkdir("folder", 0700), 0);
    cr_assert_eq(cli_file_replace("folder", slice_from_text("x"), NULL), ERR_IO);
    cr_assert(rmdir("folder") == 0 && unlink("a.gz") == 0);
    cr_assert_eq(rmdir(folder), 0, "a temporary file was left behind");
}
