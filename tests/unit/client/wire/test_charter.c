/*
 * Charters as text, and what their comparison names.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "client/wire/charter.h"

static bool parse(const char *text, struct charter *ret_charter)
{
    return charter_parse((struct slice){text, strlen(text)}, ret_charter);
}

Test(charter, the_largest_goes_there_and_back_whatever_the_order_of_its_nodes)
{
    struct charter charter = {.shards = UINT32_MAX, .producers_max = UINT32_MAX}, back;
    char text[CHARTER_TEXT_MAX];

    for (uint64_t i = 0; i < CHARTER_NODES_MAX; i++)
        charter_add_node(&charter, UINT64_MAX - i * 4 % CHARTER_NODES_MAX);
    charter_print(&charter, text);
    cr_assert(parse(text, &back), "%s", text);
    cr_assert_eq(charter_compare(&charter, &back, ""), ERR_OK);
}

Test(charter, is_not_found_in_words_that_are_missing_or_malformed)
{
    static const char *const texts[] = {"",
                                        "millrace 0.1.0",
                                        "shards=4 producers=64 nodes=",
                                        "xshards=4 producers=64 nodes=1",
                                        "shards=4294967297 producers=64 nodes=1",
                                        "shards=4 producers=-1 nodes=1",
                                        "shards=4 producers=64 nodes=1,1",
                                        "shards=4 producers=64 nodes=1,,2",
                                        "shards=4 producers=64 nodes=1,2,3,4,5,6,7,8,9,10"};
    struct charter charter;

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        cr_assert_not(parse(texts[i], &charter), "%s", texts[i]);
}

Test(charter, a_node_under_a_new_id_is_a_difference)
{
    struct charter here, there;

    cr_assert(parse("millrace 9 shards=4 new=x producers=64 nodes=1,2,3 level 2", &here));
    cr_assert(parse("nodes=1,2,4 producers=64 shards=4", &there));
    cr_assert_eq(charter_compare(&here, &there, "there"), ERR_INVALID);
    cr_assert_str_eq(err_detail(), "cluster.nodes has the ids 1,2,3 here, but 1,2,4 there");
}
