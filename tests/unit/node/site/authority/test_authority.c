#include <criterion/criterion.h>

#include "node/site/authority/authority.h"

Test(authority, a_site_that_is_not_managed_has_no_ca_and_no_key_for_secrets)
{
    static struct node node;
    struct slice name = slice_from_text("secrets/a"), text = slice_from_text("text");
    struct site_ca_info info;
    struct bytes out = {0};

    cr_assert_eq(authority_ca(&node, &info, &out), ERR_INVALID);
    cr_assert_str_eq(err_detail(), "only a site that millrace init has set up has its own CA");
    cr_assert_eq(authority_encrypt(&node, name, text, &out), ERR_INVALID);
    cr_assert_eq(authority_decrypt(&node, name, text, &out), ERR_INVALID);
    cr_assert_str_eq(err_detail(),
                     "only a site that millrace init has set up has a key for secrets");
    cr_assert_eq(out.size, 0);
}
