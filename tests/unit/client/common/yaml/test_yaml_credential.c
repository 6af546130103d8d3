#include "client/common/yaml/yaml_credential.h"

#include <criterion/criterion.h>
#include <string.h>

Test(yaml_credential, finds_what_looks_like_a_credential)
{
    static const char *const texts[] = {
        "token: hush",
        "password: hush",
        "json: {auth: {user: a, pass: hush}}",
        "url: http://host/sms?user=a&pwd=hush",
        "url: http://host/write?p=hush&u=a",
        "# old token: hush",
        "url: {secret: a} # http://me:hush@host",
        "headers: {Authorization: Bearer hush, Title: a}",
        "headers: {X-API-KEY: hush}",
        "json: {a: [{routing_key: hush}]}",
        "body: 'token=hush&text={{ $status }}'",
        "url: http://host/a?b=1&sig=hush",
        "proxy: http://me:hush@host:1",
        "url: https://host/services/T01/B02/hushX7Kq2ZpL9mW4vB",
        "url: https://host/hush/0d9c41e2-77ab-4c1f-9e30-5b8a6d2f1c47",
    };

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        cr_assert_eq(yaml_credential_check("w", slice_from_text(texts[i])), ERR_INVALID, "%s",
                     texts[i]);
        cr_assert(text_starts_with(err_detail(), "w:1: "));
        cr_assert_null(strstr(err_detail(), "hush"));
    }
}

Test(yaml_credential, passes_secrets_templates_and_names)
{
    static const char *const texts[] = {
        "",
        "# token: {secret: old}\n# The token is a secret.\nurl: http://host/?top=1 #",
        "token: {secret: x7Kq2ZpL9mW4vB1}",
        "json: {dedup_key: '{{ $fingerprint }}', to: me@example.com}",
        "body: 'key={{ $labels.id }}&token=&a=b'",
        "url: http://10.0.0.3:8080/plant-alarms-hall-12-line-3/@all?priority=high",
        "url: https://host/PlantAlarmsOfTheHall",
        "a: &a [*a, [",
    };

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        cr_assert_eq(yaml_credential_check("w", slice_from_text(texts[i])), ERR_OK, "%s", texts[i]);
}
