#include <criterion/criterion.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "storage/base/huge.h"
#include "storage/base/thread.h"

Test(huge, scratch_has_what_was_asked_for_small_and_large)
{
    static const size_t sizes[] = {1, 100, 5000, (2 << 20) - 1, 2 << 20, (5 << 20) + 3};
    struct huge_scratch scratch = {0};

    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        cr_assert(huge_scratch_reserve(&scratch, sizes[i]));
        cr_assert_geq(scratch.size, sizes[i]);
        cr_assert_eq((uintptr_t)scratch.bytes % sizeof(uint64_t), 0);
        memset(scratch.bytes, 0x5a, sizes[i]);
    }
    huge_scratch_fini(&scratch);
}

Test(huge, scratch_stays_where_it_is_while_it_suffices)
{
    struct huge_scratch scratch = {0};
    void *bytes;

    cr_assert(huge_scratch_reserve(&scratch, 3 << 20));
    bytes = scratch.bytes;
    cr_assert(huge_scratch_reserve(&scratch, 1000));
    cr_assert_eq(scratch.bytes, bytes);
    cr_assert(huge_scratch_reserve(&scratch, scratch.size));
    cr_assert_eq(scratch.bytes, bytes);
    huge_scratch_fini(&scratch);
    cr_assert_null(scratch.bytes);
    huge_scratch_fini(&scratch); /* An empty one. */
}

Test(huge, scratch_says_that_there_is_no_memory)
{
    struct huge_scratch scratch = {0};

    cr_assert_not(huge_scratch_reserve(&scratch, SIZE_MAX / 8 * 7));
    cr_assert_null(scratch.bytes);
    cr_assert(huge_scratch_reserve(&scratch, 10));
    huge_scratch_fini(&scratch);
}

/* The kernel's flags for the mapping at this address: " hg" requests huge pages, " nh" refuses. */
static bool has_flag(uintptr_t address, const char *flag)
{
    FILE *smaps = fopen("/proc/self/smaps", "re");
    bool is_inside = false, found = false;
    char line[PATH_MAX], *rest;

    cr_assert_not_null(smaps);
    while (fgets(line, sizeof line, smaps) != NULL) {
        uint64_t first = strtoull(line, &rest, 16);

        if (*rest == '-')
            is_inside = first <= address && address < strtoull(rest + 1, NULL, 16);
        else if (is_inside && strncmp(line, "VmFlags:", 8) == 0)
            found = strstr(line, flag) != NULL;
    }
    (void)fclose(smaps);
    return found;
}

static void look_at_stack(void *ret_is_avoided)
{
    *(bool *)ret_is_avoided = has_flag((uintptr_t)__builtin_frame_address(0), " nh");
}

Test(huge, pages_go_only_to_what_requests_them_and_only_until_it_is_freed)
{
    enum { SIZE = 3 << 20 };
    bool is_avoided = false;
    struct thread thread;
    uintptr_t address;
    void *bytes;

    if (prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L) != 0 ||
        access("/sys/kernel/mm/transparent_hugepage", F_OK) != 0)
        return; /* An emulator, or a machine without huge pages. */
    huge_suspend();
    huge_free(huge_alloc(1000), 1000);
    cr_assert_eq(prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L), 1);
    bytes = huge_alloc(SIZE);
    address = (uintptr_t)bytes;
    cr_assert_eq(prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L), 0);
    cr_assert(has_flag(address, " hg"));
    huge_free(bytes, SIZE);
    cr_assert_not(has_flag(address, " hg"));

    cr_assert_eq(thread_start(&thread, "stack", 0, look_at_stack, &is_avoided), ERR_OK);
    thread_join(&thread);
    cr_assert(is_avoided);
}
