/* The site's documents: names, budgets and history. */
#include "client/common/protocol/documents.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/support/boundaries.h"

static struct documents documents;
static char large[DOCUMENT_SIZE_MAX + 1];

static void free_documents(void)
{
    documents_fini(&documents);
}

TestSuite(documents, .fini = free_documents);

static enum err apply(const struct document_edit *edits, uint32_t count)
{
    return documents_apply(
        &documents, &(struct documents_change){documents.version, 7, {"me", 2}, edits, count});
}

static enum err put(const char *name, size_t size)
{
    return apply(&(struct document_edit){slice_from_text(name), {large, size}, false}, 1);
}

static enum err drop(const char *name)
{
    return apply(&(struct document_edit){.name = slice_from_text(name), .drop = true}, 1);
}

Test(documents, a_name_cannot_leave_a_folder)
{
    static const char *const bad[] = {"",     "/a",   "a/",    "a/b/c", "a/..",
                                      "../a", "a/-b", "a/b c", "a//b",  "a/\xc3\xa4"};

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(put(bad[i], 1), ERR_INVALID, "%s", bad[i]);
    cr_assert_eq(documents_check_name((struct slice){"a\0b", 3}), ERR_INVALID);
    cr_assert(put("settings", 0) == ERR_OK && put("rules/7_a-b.yml", 1) == ERR_OK);
    cr_assert_eq(documents.version, 2);
}

Test(documents, a_prefix_finds_its_documents_in_order)
{
    static const char *const names[] = {"rules/b", "settings", "rules/a", "rule/c", "rules/b"};
    const struct document *first;
    uint32_t count;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        cr_assert_eq(put(names[i], i), ERR_OK);
    first = documents_with_prefix(&documents, "rules/", &count);
    cr_assert(count == 2 && first[0].body->size == 2 && first[1].version == 5);
    cr_assert_eq(drop("rules/a"), ERR_OK);
    cr_assert_null(documents_find(&documents, slice_from_text("rules/a")));
    cr_assert(documents_with_prefix(&documents, "z", &count) == NULL && count == 0);
}

Test(documents, a_change_that_is_impossible_in_part_changes_nothing)
{
    struct document_edit edits[] = {{{"a", 1}, {"x", 1}, false},
                                    {{"b", 1}, {large, sizeof large}, false}};

    cr_assert_eq(apply(edits, 2), ERR_TOO_LARGE);
    edits[1] = edits[0];
    cr_assert_eq(apply(edits, 2), ERR_INVALID);
    cr_assert_eq(documents_apply(&documents,
                                 &(struct documents_change){.base = 1, .edits = edits, .count = 1}),
                 ERR_BUSY);
    cr_assert(documents.version == 0 && documents.count == 0 && documents.history_count == 0);
}

Test(documents, users_cannot_fill_the_budget_of_the_site)
{
    char name[16];

    for (int i = 0; i < DOCUMENTS_SIZE_MAX / DOCUMENT_SIZE_MAX; i++) {
        (void)snprintf(name, sizeof name, "rules/%d", i);
        cr_assert_eq(put(name, DOCUMENT_SIZE_MAX), ERR_OK);
    }
    cr_assert_eq(put("rules/more", 1), ERR_LIMIT);
    cr_assert_eq(put("rules/0", DOCUMENT_SIZE_MAX), ERR_OK, "a replacement needs no more room");
    cr_assert_eq(put("site/ca", 1000), ERR_OK);
}

Test(documents, history_has_the_earlier_bodies_but_no_secret)
{
    cr_assert(put("secrets/a", 1) == ERR_OK && put("secrets/a", 2) == ERR_OK);
    cr_assert(put("site/ca", 1) == ERR_OK && drop("rules/none") == ERR_OK);
    cr_assert_eq(documents.history_count, 0);
    cr_assert(put("rules/a", 3) == ERR_OK && drop("rules/a") == ERR_OK);
    cr_assert(documents.history_count == 2 && documents.history[0].before == NULL);
    cr_assert(documents.history[1].dropped && documents.history[1].before->size == 3);
    cr_assert_str_eq(documents.history[1].client, "me");
}

Test(documents, the_oldest_changes_are_forgotten_as_a_whole)
{
    const struct document_edit edits[] = {{{"a", 1}, {large, 300000}, false},
                                          {{"b", 1}, {large, 1}, false}};

    for (int i = 0; i < 20; i++) {
        cr_assert_eq(apply(edits, 2), ERR_OK);
        cr_assert_eq(documents.history_count % 2, 0);
        cr_assert_leq(documents_size(&documents), DOCUMENTS_HISTORY_MAX + 300001);
    }
    cr_assert(documents.history_count == 12 && documents.history[11].version == 20);
}

Test(documents, versions_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        documents_fini(&documents);
        documents = (struct documents){.version = boundary(i) - 2};
        for (size_t size = 1; size <= 3; size++)
            cr_assert_eq(put("a", size), ERR_OK);
        cr_assert_eq(documents_find(&documents, slice_from_text("a"))->version, boundary(i) + 1);
    }
}
