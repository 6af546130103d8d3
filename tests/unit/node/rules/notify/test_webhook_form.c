#include "node/rules/notify/webhook_form.h"

#include <criterion/criterion.h>

#include "node/rules/notify/webhook_config.h"

static char scratch[256];

Test(webhook_form, every_form_makes_a_valid_document_in_which_it_is_recognized)
{
    char name[WEBHOOK_FORM_NAME_MAX + 1] = "", path[DOCUMENT_NAME_MAX + 1];
    struct bytes text = {0};

    memset(name, 'n', WEBHOOK_FORM_NAME_MAX);
    (void)snprintf(path, sizeof path, "webhooks/%s", name);
    for (unsigned i = 0; i < 2 * WEBHOOK_FORMATS * WEBHOOK_LOGINS; i++) {
        const struct webhook_form form = {.format = i / 2 % WEBHOOK_FORMATS,
                                          .login = i / 2 / WEBHOOK_FORMATS,
                                          .sends_resolved = i % 2 == 0};
        struct webhook_form found;

        bytes_clear(&text);
        webhook_form_put(name, &form, &text);
        cr_assert_eq(webhook_config_check(path, bytes_text(&text), &(struct documents){0}), ERR_OK,
                     "%s", err_detail());
        cr_assert_eq(webhook_form_find(name, bytes_text(&text), &found), ERR_OK);
        cr_assert(found.format == form.format && found.login == form.login &&
                  found.sends_resolved == form.sends_resolved);
        cr_assert_eq(webhook_form_find("other", bytes_text(&text), &found), ERR_NOT_FOUND);
        bytes_put_text(&text, "timeout: 1s\n");
        cr_assert_eq(webhook_form_find(name, bytes_text(&text), &found), ERR_NOT_FOUND);
    }
    bytes_fini(&text);
}

Test(webhook_form, a_form_has_defaults_and_unescaped_secrets)
{
    const char *json =
        "{\"url\": \"https://h/a?b\", \"login\": \"token\", \"token\": \"a\\\"b\"}\n";
    struct webhook_form form;

    cr_assert_eq(webhook_form_read(slice_from_text(json), scratch, &form), ERR_OK);
    cr_assert(form.format == WEBHOOK_FORMAT_ALERTMANAGER && form.sends_resolved);
    cr_assert(slice_is(form.secrets[WEBHOOK_SECRET_URL], "https://h/a?b"));
    cr_assert(slice_is(form.secrets[WEBHOOK_SECRET_TOKEN], "a\"b"));
}

Test(webhook_form, no_error_quotes_a_value)
{
    static const char *const bad[] = {
        "",
        "s3cret",
        "{\"url\": \"s3cret\"}",
        "{\"url\": \"file:///s3cret\"}",
        "{\"url\": \"https://u:s3cret@h/\"}",
        "{\"url\": s3cret}",
        "{\"url\": {\"secret\": \"s3cret\"}}",
        "{\"s3cret\": \"a\"}",
        "{\"format\": \"s3cret\"}",
        "{\"login\": \"s3cret\"}",
        "{\"send_resolved\": \"s3cret\"}",
        "{\"token\": \"s3cret\"}",
        "{\"login\": \"token\", \"token\": \"s3cret\\r\\nHost: a\"}",
        "{\"login\": \"token\", \"token\": \"s3cret\\u0000\"}",
        "{\"login\": \"token\", \"token\": \"s3cret",
        "{} s3cret",
    };
    struct webhook_form form;

    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        cr_assert_eq(webhook_form_read(slice_from_text(bad[i]), scratch, &form), ERR_INVALID, "%s",
                     bad[i]);
        cr_assert_null(strstr(err_detail(), "s3cret"), "%s", err_detail());
    }
}
