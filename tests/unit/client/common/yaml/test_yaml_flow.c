/* Writing YAML as one line. */
#include "client/common/yaml/yaml_flow.h"

#include <criterion/criterion.h>

static enum err rewrite(const char *text, struct bytes *out)
{
    struct yaml_tree tree = {.name = "test"};
    enum err err;

    cr_assert_eq(yaml_tree_parse(&tree, slice_from_text(text)), ERR_OK, "%s", err_detail());
    bytes_clear(out);
    err = yaml_flow_put(tree.root, 200, out);
    yaml_tree_fini(&tree);
    return err;
}

Test(yaml_flow, the_text_does_not_depend_on_the_layout)
{
    struct bytes out = {0};

    cr_assert_eq(rewrite("- &a\n  'k': \"1\" # c\n  l: a, b\n- <<: *a\n- [~, 'null', '-']", &out),
                 ERR_OK);
    cr_assert(slice_is(bytes_text(&out),
                       "[{k: 1, l: \"a, b\"}, {k: 1, l: \"a, b\"}, [~, \"null\", \"-\"]]"));
    bytes_fini(&out);
}

static void check_text(struct slice text)
{
    struct yaml_tree tree = {.name = "test"};
    struct bytes out = {0};

    yaml_flow_put_text(text, &out);
    cr_assert_eq(yaml_tree_parse(&tree, bytes_text(&out)), ERR_OK, "%s", err_detail());
    cr_assert(tree.root->kind == YAML_SCALAR && slice_equal(tree.root->text, text));
    yaml_tree_fini(&tree);
    bytes_fini(&out);
}

Test(yaml_flow, every_character_is_read_back)
{
    static const char *const wide[] = {"a \xc2\x85 b", "\xc2\x9f",     "a \xe2\x80\xa8 b",
                                       "\xef\xbb\xbf", "\xef\xbf\xbf", "\xf0\x9f\x98\x80"};

    for (int i = 0; i < 0x80; i++) {
        check_text((struct slice){(char[]){(char)i}, 1});
        check_text((struct slice){(char[]){'a', (char)i}, 2});
    }
    for (size_t i = 0; i < sizeof wide / sizeof *wide; i++)
        check_text(slice_from_text(wide[i]));
}

Test(yaml_flow, aliases_cannot_make_the_text_endless)
{
    struct bytes out = {0};

    cr_assert_eq(rewrite("&a [*a]", &out), ERR_TOO_LARGE);
    cr_assert_eq(rewrite("[&a [x,x,x,x,x], &b [*a,*a,*a,*a,*a], [*b,*b,*b,*b,*b]]", &out),
                 ERR_TOO_LARGE);
    cr_assert_lt(out.size, 220);
    bytes_fini(&out);
}
