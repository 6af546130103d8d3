/*
 * The meaning of members, and of qualities.
 */
#include "client/common/payload/payload_member.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static struct payload_memory memory;
static struct json_tree tree = {.memory = &memory};

static void close_tree(void)
{
    free(tree.nodes);
}

TestSuite(payload_member, .fini = close_tree);

static struct json_node *parse(const char *text)
{
    cr_assert_eq(json_tree_read(&tree, slice_from_text(text), NULL), ERR_OK);
    return tree.nodes;
}

Test(payload_member, the_best_unused_member_of_each_role_counts)
{
    struct json_node *record =
        parse("{\"label\":\"a\",\"Tag_Name\":\"b\",\"type\":\"Int16\",\"x\":1,"
              "\"t\":1,\"ts\":2,\"name\":5}");
    struct payload_members members = payload_member_scan(record);

    cr_assert_eq(members.of[PAYLOAD_ROLE_NAME], record + 2);
    cr_assert_eq(members.of[PAYLOAD_ROLE_SYNTAX], record + 3);
    cr_assert_eq(members.of[PAYLOAD_ROLE_TIME], record + 6);
    cr_assert_eq(members.others, 2);
    record[2].is_used = true;
    members = payload_member_scan(record);
    cr_assert(members.is_name_used && members.of[PAYLOAD_ROLE_NAME] == record + 1);
}

Test(payload_member, a_quality_is_read_by_the_convention_of_its_name)
{
    static const struct {
        const char *text;
        enum payload_quality quality;
    } cases[] = {
        {"{\"q\":true}", PAYLOAD_QUALITY_GOOD},
        {"{\"q\":false}", PAYLOAD_QUALITY_BAD},
        {"{\"quality\":\"GOOD_Provisional\"}", PAYLOAD_QUALITY_GOOD},
        {"{\"quality\":\"Uncertain\"}", PAYLOAD_QUALITY_BAD},
        {"{\"quality\":\"Error_Timeout\"}", PAYLOAD_QUALITY_BAD},
        {"{\"quality\":\"premium\"}", PAYLOAD_QUALITY_UNKNOWN},
        {"{\"quality\":\"192\"}", PAYLOAD_QUALITY_GOOD},
        {"{\"quality\":0}", PAYLOAD_QUALITY_ZERO},
        {"{\"quality\":-1073741056}", PAYLOAD_QUALITY_BAD},
        {"{\"qualityCode\":200}", PAYLOAD_QUALITY_GOOD},
        {"{\"qualityCode\":500}", PAYLOAD_QUALITY_BAD},
        {"{\"statusCode\":0}", PAYLOAD_QUALITY_GOOD},
        {"{\"statusCode\":404}", PAYLOAD_QUALITY_UNKNOWN},
        {"{\"statusCode\":{}}", PAYLOAD_QUALITY_GOOD},
        {"{\"statusCode\":{\"value\":2147483648}}", PAYLOAD_QUALITY_BAD},
        {"{\"status\":\"error\"}", PAYLOAD_QUALITY_UNKNOWN},
        {"{\"status\":\"stale\"}", PAYLOAD_QUALITY_UNKNOWN},
        {"{\"valid\":0}", PAYLOAD_QUALITY_UNKNOWN},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_expect_eq(payload_member_quality(parse(cases[i].text) + 1), cases[i].quality, "%s",
                     cases[i].text);
}
