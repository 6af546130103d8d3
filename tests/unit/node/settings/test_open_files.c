#include <criterion/criterion.h>

#include "node/settings/open_files.h"

static struct options options = {
    .workers = 2, .pool_threads = 1, .log = {.file_bytes = 64 << 20, .bytes_max = 1 << 30}};

Test(open_files, clients_leave_a_reserve_and_a_part_for_segments)
{
    struct open_files few = open_files_divide(&options, 3, 1024);
    struct open_files many = open_files_divide(&options, 3, 1 << 20);

    cr_assert_eq(few.log, few.log_needed);
    cr_assert_lt(few.shared + few.log, 1024 - 100);
    cr_assert_eq(few.shared - few.connections, few.shared / 4);
    cr_assert_eq(many.shared - many.connections, OPEN_FILES_SEGMENTS_MAX);
    cr_assert_gt(many.connections, 1000000);
    cr_assert_lt(open_files_divide(&options, OPTIONS_NODES_MAX, 1024).shared, few.shared);
}

Test(open_files, reserves_never_lock_clients_out)
{
    struct open_files files = open_files_divide(&options, 3, 64);

    cr_assert_eq(files.log, 32);
    cr_assert_gt(files.connections, 0);
}
