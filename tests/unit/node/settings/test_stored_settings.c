#include <criterion/criterion.h>
#include <string.h>

#include "node/settings/stored_settings.h"

#define BASE "node: {id: 1, data_dir: /d}\ncluster: {id: a, nodes: [{id: 1, host: h}]}\n"

static struct options own, effective, again;
static uint64_t keys;

static void load(const char *text)
{
    cr_assert_eq(options_parse(&own, "own", text, strlen(text)), ERR_OK, "%s", err_detail());
}

static enum err apply(const char *text)
{
    return stored_settings_apply(&own, slice_from_text(text), &effective, &keys);
}

static unsigned policy(const char *text, bool is_managed)
{
    return stored_settings_policy(slice_from_text(text), is_managed);
}

Test(stored_settings, a_stored_value_overrides_the_own_one_unless_that_is_stricter)
{
    load(BASE "mqtt: {port: 1883, database: own}\naccess: {required: true}\n");
    cr_assert_eq(apply("mqtt: {port: 8883}\naccess.required: false\ntls.mode: demand\n"), ERR_OK);
    cr_assert(effective.mqtt.port == 8883 && effective.access.required && effective.tls.demand);
    cr_assert_str_eq(effective.mqtt.database, "own");
    cr_assert(stored_settings_has(keys, "mqtt.port") && !stored_settings_has(keys, "mqtt.host"));
    cr_assert_eq(stored_settings_ignored(&own, &effective),
                 UINT64_C(1) << stored_settings_find(slice_from_text("mqtt.port")));
}

Test(stored_settings, a_retention_that_could_be_months_opens_but_is_not_stored_again)
{
    static const char *const clear[] = {"6min", "60m", "1h6m", "360s", "0"};
    struct bytes shown = {0};
    char text[64];

    load(BASE "databases: {retention: 6m, rejected_retention: 3m}\n");
    cr_assert(own.databases.retention_is_ambiguous && own.databases.rejected_retention_ms == 0);
    for (size_t i = 0; i < sizeof clear / sizeof *clear; i++) {
        (void)snprintf(text, sizeof text, "databases.retention: %s", clear[i]);
        cr_assert_eq(stored_settings_check_new(slice_from_text(text)), ERR_OK, "%s", text);
        cr_assert_eq(apply(text), ERR_OK);
        cr_assert_not(effective.databases.retention_is_ambiguous, "%s", text);
    }
    cr_assert_eq(apply("databases.retention: 59m"), ERR_OK);
    stored_settings_format(
        &effective, (uint32_t)stored_settings_find(slice_from_text("databases.retention")), &shown);
    cr_assert(slice_is(bytes_slice(&shown), "59m"));
    bytes_fini(&shown);
    cr_assert_eq(stored_settings_check_new(slice_from_text("databases.retention: 12m")),
                 ERR_INVALID);
    cr_assert_str_eq(err_detail(), "databases.retention: m could mean minutes or months: write "
                                   "12min, or days such as 372d");
    cr_assert_eq(stored_settings_check_new(slice_from_text("databases: {rejected_retention: 3 m}")),
                 ERR_INVALID);
    cr_assert_eq(stored_settings_check_new(slice_from_text("fleet.patience: 5m")), ERR_OK);
}

Test(stored_settings, alertmanager_is_replaced_as_a_whole)
{
    load(BASE "alertmanager: {urls: 'http://a', user: u, password_file: /p, timeout: 1s}\n");
    cr_assert_eq(apply("site.name: x"), ERR_OK);
    cr_assert_str_eq(effective.alertmanager.password_file, "/p");
    cr_assert_eq(apply("alertmanager: {urls: 'http://b', token: {secret: t}}"), ERR_OK);
    cr_assert_str_eq(effective.alertmanager.password_file, "");
    cr_assert_str_eq(effective.alertmanager.token_file, "/etc/millrace/secrets/t");
    cr_assert_eq(effective.alertmanager.timeout_ms, 20000);
}

Test(stored_settings, local_settings_paths_and_passwords_are_refused)
{
    static const char *const cases[][2] = {
        {"workers: 2", "workers cannot be stored"},
        {"rules: {files: /a}", "rules.files cannot be stored"},
        {"cluster.nodes: []", "cluster.nodes cannot be stored"},
        {"mqtt.port: 7400", "listen.native_port and mqtt.port are both 7400"},
        {"databases.retention: 1s", "at least a minute"},
        {"alertmanager.password: hunter2", "write alertmanager.password: {secret: NAME}"},
        {"alertmanager.token_file: /hunter2", "write alertmanager.token: {secret: NAME}"},
        {"alertmanager.tls_ca: {secret: ../hunter2}", "{secret: NAME}"},
        {"alertmanager.tls_ca: {secret: a/hunter2}", "{secret: NAME}"},
        {"mqtt.brokers: [{password: hunter2}]", "write password: {secret: NAME}"},
        {"rules.external_url: 'http://u:hunter2@h'", "cannot contain a user or a password"},
    };

    load(BASE);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(apply(cases[i][0]), ERR_INVALID, "%s", cases[i][0]);
        cr_assert_not_null(strstr(err_detail(), cases[i][1]), "%s", err_detail());
        cr_assert_null(strstr(err_detail(), "hunter2"), "%s", err_detail());
    }
}

Test(stored_settings, the_policy_is_read_from_a_document_that_must_be_skipped)
{
    cr_assert_eq(policy("", false), 0);
    cr_assert_eq(policy("", true), STORED_ACCESS | STORED_TLS);
    cr_assert_eq(policy("future: 1\naccess: {required: yes}", false), STORED_ACCESS);
    cr_assert_eq(policy("access.required: false", true), STORED_TLS);
    cr_assert_eq(policy("tls.mode: future", false), STORED_TLS);
    cr_assert_eq(policy("{", false), STORED_ACCESS | STORED_TLS);
}

Test(stored_settings, a_document_accepts_the_values_as_they_are_formatted)
{
    struct bytes text = {0};

    load(BASE);
    for (uint32_t key = 0; key < stored_settings_count(); key++)
        cr_assert(stored_settings_is_default(&own, key), "%s", stored_settings_path(key));
    cr_assert_eq(apply("site.name: 'Plant \"7\"'\n"
                       "alertmanager: {user: u, password: {secret: am}}\n"
                       "mqtt:\n"
                       "  rules: [{topic: 'a/{b}'}, {topic: 'c/#', ignore: true}]\n"
                       "  brokers:\n"
                       "    - {name: a, url: 'mqtts://a', topics: [x, '#'], user: u,\n"
                       "       password: {secret: p}, tls_ca: {secret: ca}, rebirth: no}\n"
                       "    - {name: b, url: 'mqtt://b', topics: y}\n"),
                 ERR_OK, "%s", err_detail());
    for (uint32_t key = 0; key < stored_settings_count(); key++) {
        if (stored_settings_is_default(&effective, key))
            continue;
        bytes_put_text(&text, stored_settings_path(key));
        bytes_put_text(&text, ": ");
        stored_settings_format(&effective, key, &text);
        bytes_put_text(&text, "\n");
    }
    cr_assert_eq(stored_settings_apply(&own, bytes_text(&text), &again, &keys), ERR_OK, "%s",
                 err_detail());
    /* Both are copies of `own`, padding included. */
    cr_assert(memcmp((const char *)&again, (const char *)&effective, sizeof again) == 0);
    bytes_fini(&text);
}

Test(stored_settings, a_schedule_of_backups_needs_an_absolute_path)
{
    static const char schedule[] = "backup: {every: 24h, keep: 3, to: /mnt/usb}";

    load(BASE);
    cr_assert_eq(apply(schedule), ERR_OK, "%s", err_detail());
    cr_assert_eq(effective.backup.every_ms, 86400000);
    cr_assert_eq(effective.backup.keep, 3);
    cr_assert_str_eq(effective.backup.to, "/mnt/usb");
    cr_assert_eq(apply("backup.to: usb"), ERR_INVALID);
    cr_assert_eq(apply("backup.keep: 0"), ERR_INVALID);
    cr_assert_eq(
        options_parse(&again, "file", BASE "backup.every: 1h\n", strlen(BASE "backup.every: 1h\n")),
        ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "millrace config set"), "%s", err_detail());
}
