/* The settings of a webhook, the requests that they yield, and the responses that count. */
#include "node/rules/notify/webhook_message.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/query/promql/series/promql_labels.h"
#include "node/rules/notify/webhook_config.h"
#include "tests/support/http_response.h"

static struct webhook_target target;
static struct notifier_request request;

static void release(void)
{
    yaml_tree_fini(&target.tree);
    target = (struct webhook_target){.timeout_ms = 0};
    notifier_http_wipe(&request);
}

TestSuite(webhook_message, .fini = release);

static enum err configure(const char *text)
{
    release();
    return webhook_config_read("w", slice_from_text(text), &target);
}

static enum err put(const char *text, const char *summary)
{
    static const struct rule_set set = {.external_labels = {"\4site\1n", 7}};
    struct webhook_message message = {.receiver = "w", .secrets_dir = "/nonexistent", .set = &set};
    struct bytes annotations = {0};
    struct notifier_url url;
    enum err err;

    cr_assert_eq(configure(text), ERR_OK, "%s", err_detail());
    webhook_message_make_test(&message, true, 1500);
    promql_labels_put(&annotations, slice_from_text("summary"), slice_from_text(summary));
    message.annotations = bytes_text(&annotations);
    err = webhook_message_put(&target, &message, &request, &url);
    bytes_fini(&annotations);
    bytes_put_u8(&request.headers, 0);
    bytes_put_u8(&request.body, 0);
    return err;
}

Test(webhook_message, the_text_of_an_alert_stays_text)
{
    cr_assert_eq(put("url: http://h:1?a=b\nuser: me\npassword: secret\n"
                     "headers: {Title: '{{ $annotations.summary }}', None: '{{ $labels.none }}'}\n"
                     "json: {a: ['{{ .Annotations.summary }}', 5, '5', 007, true, {}],\n"
                     "       b: '{{ $status }} {{ $labels.site }} {{ $endsAt }}'}",
                     "\",\r\nX: {{ 1 }}\xff"),
                 ERR_OK);
    cr_assert_str_eq((char *)request.body.data,
                     "{\"a\":[\"\\\",\\u000d\\nX: {{ 1 }}\xef\xbf\xbd\",5,\"5\",\"007\",true,{}],"
                     "\"b\":\"resolved n 1970-01-01T00:00:01.5Z\"}");
    cr_assert_str_eq((char *)request.url.data, "http://h:1?a=b");
    cr_assert_str_eq((char *)request.user.data, "me");
    cr_assert_str_eq((char *)request.password.data, "secret");
    cr_assert(
        text_has_suffix((char *)request.headers.data, "json\r\nTitle: \",  X: {{ 1 }}\xff\r\n"),
        "%s", request.headers.data);
}

Test(webhook_message, a_template_that_fails_still_sends_the_alert_but_a_missing_secret_does_not)
{
    cr_assert_eq(put("{url: 'http://h', body: '{{ humanize $annotations.summary }}'}", "x"),
                 ERR_OK);
    cr_assert(text_starts_with((char *)request.body.data, "<error expanding template"));
    cr_assert_eq(put("{url: 'http://h', token: {secret: t}}", "x"), ERR_IO);
}

Test(webhook_message, faulty_settings_are_refused_without_quoting_them)
{
    static const char *const cases[][2] = {
        {"", "needs a url"},
        {"http://h/SECRET", "keys with values"},
        {"url: h/SECRET", "expected http"},
        {"url: http://me:SECRET@h/", "their own keys"},
        {"url: http://h/SECRET x", "without spaces"},
        {"url: {secret: ../SECRET}", "{secret: NAME}"},
        {"url: http://h\nSECRET: 1", "w:2: unknown key"},
        {"url: http://h\nurl: http://h", "twice"},
        {"url: http://h\nbody: '{{ ) SECRET }}'", "syntax error"},
        {"url: http://h\nbody: {{ SECRET }}", "quote"},
        {"url: http://h\nbody: '{{ range .Alerts }}{{ end }}'", "one alert"},
        {"url: http://h\nbody: '{{ query \"up\" }}'", "cannot query"},
        {"url: http://h\nbody: '{ \"a\": \"{{ $status }}\" }'", "the key json"},
        {"url: http://h\njson: '{}'", "without quotes"},
        {"url: http://h\njson: &a [*a]", "16 levels"},
        {"url: http://h\njson: []\nbody: a", "either body or json"},
        {"url: http://h\nheaders: {content-length: 1}", "itself"},
        {"url: http://h\nheaders: {'A: SECRET': 1}", "header's name"},
        {"url: http://h\nuser: SECRET", "user and password"},
        {"url: http://h\ntls_ca: /SECRET", "{secret: NAME}"},
        {"url: http://h\nproxy: http://me:SECRET@p", "HOST:PORT"},
        {"url: http://h\nproxy: 'http://[::1]'", "HOST:PORT"},
        {"url: http://h\nproxy: http://me:SECRET/@p:1", "percent-encoded"},
        {"url: http://h\nproxy: https://SECRET:1", "expected http://"},
        {"url: http://h\nproxy: http://", "expected http://"},
        {"url: http://h\ntimeout: 5", "duration"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(configure(cases[i][0]), ERR_INVALID, "%s", cases[i][0]);
        cr_assert(strstr(err_detail(), cases[i][1]) != NULL &&
                      strstr(err_detail(), "SECRET") == NULL,
                  "%s: %s", cases[i][0], err_detail());
    }
}

Test(webhook_message, settings_without_effect_are_refused_when_stored_but_still_load)
{
    static const char *const cases[][2] = {
        {"url: http://h/{{$labels.id}}", "not a template"},
        {"{url: 'http://h', tls_ca: {secret: a}}", "https://"},
        {"{url: 'http://h', tls_cert: {secret: a}, tls_key: {secret: b}}", "https://"},
    };
    static const struct documents none;

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice text = slice_from_text(cases[i][0]);
        struct document one = {.name = "webhooks/w"};
        struct documents stored = {.items = &one, .count = 1};
        struct bytes copy = {0};
        struct rule_set *set;

        cr_assert_eq(webhook_config_check(one.name, text, &none), ERR_INVALID);
        cr_assert_not_null(strstr(err_detail(), cases[i][1]), "%s", err_detail());
        bytes_put_text(&copy, cases[i][0]);
        one.body = buf_from(&copy);
        cr_assert_eq(webhook_config_check(one.name, text, &stored), ERR_OK);
        cr_assert_eq(rule_set_new(&(struct options_rules){.interval_ms = 1000}, &set), ERR_OK);
        webhook_config_load(set, &stored, NULL);
        cr_assert(set->webhook_count == 1 && set->failed_files == 0);
        cr_assert(slice_contains(bytes_text(&set->warnings), cases[i][1]));
        rule_set_unref(set);
        buf_unref(one.body);
        bytes_fini(&copy);
    }
    cr_assert_eq(webhook_config_check("webhooks/w",
                                      slice_from_text("{url: 'https://h', tls_ca: {secret: a}}"),
                                      &none),
                 ERR_OK);
}

static enum err respond(const char *rest)
{
    struct http_transfer_response response = http_response_of(slice_from_text(rest));

    return webhook_message_check(&target, bytes_text(&request.body), &response);
}

#define OK "200 OK\r\n\r\n"

Test(webhook_message, a_page_or_an_error_in_json_is_doubted_but_no_plain_text)
{
    static const char *const failures[] = {
        OK "{\"errcode\":40058}",
        OK " {\"a\": [1, {}], \"b\": \"\\n\", \"ok\": false}",
        OK "{\"error\": {\"code\": 4",
        OK "{\"status\": \"error\"}",
        OK "<!-- portal --><form>",
        OK "<?xml?><WISPAccessGatewayParam>",
        "200 OK\r\nRefresh: 0; url=/portal\r\n\r\n",
    };
    static const char *const successes[] = {
        OK "1",
        OK "The event pump_failure was triggered",
        OK "error: failed, log in",
        OK "{\"errcode\":0,\"ok\":true,\"error\":null,\"errors\":[ ],\"message\":\"failed\"}",
        OK "{\"data\":{\"error\":\"an echo\"}}",
        OK "<r><error/></r>",
        OK "{",
    };

    cr_assert_eq(put("url: http://h", "hot"), ERR_OK);
    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++)
        cr_assert_eq(respond(failures[i]), ERR_NOT_FOUND, "%s", failures[i]);
    for (size_t i = 0; i < sizeof successes / sizeof *successes; i++)
        cr_assert_eq(respond(successes[i]), ERR_OK, "%s", successes[i]);
    cr_assert_eq(configure("{url: 'http://h', expect: error}"), ERR_OK);
    cr_assert_eq(respond(OK "error"), ERR_OK);
}

Test(webhook_message, the_echo_of_an_alert_about_an_error_is_a_delivery)
{
    cr_assert_eq(put("{url: 'http://h', json: {error: '{{ $annotations.summary }}'}}", "P7 failed"),
                 ERR_OK);
    cr_assert_eq(respond(OK "{\"error\": \"P7 failed\"}"), ERR_OK);
    cr_assert_eq(respond(OK "{\"ok\": false}"), ERR_NOT_FOUND);
}

Test(webhook_message, neither_a_login_page_nor_a_redirect_is_a_delivery)
{
    cr_assert_eq(configure("url: http://h"), ERR_OK);
    cr_assert_eq(respond("202 OK\r\n\r\n"), ERR_OK);
    cr_assert_eq(respond("200 OK\r\nContent-Type: text/html\r\n\r\nok"), ERR_OK);
    cr_assert_eq(respond("200 OK\r\nContent-Type: text/xml\r\n\r\n<ok/>"), ERR_OK);
    cr_assert_eq(respond("200 OK\r\nContent-Type: text/html\r\n\r\n\n<form>"), ERR_NOT_FOUND);
    cr_assert_eq(respond("200 OK\r\n\r\n\xef\xbb\xbf<!DOCTYPE html>"), ERR_NOT_FOUND);
    cr_assert_eq(webhook_message_check(&target, slice_from_text(""),
                                       &(struct http_transfer_response){
                                           .status = 200, .body = {"", 0}, .is_cut = true}),
                 ERR_NOT_FOUND);
    cr_assert_eq(respond("302 Found\r\nLocation: /SECRET\r\n\r\nSECRET"), ERR_NOT_FOUND);
    cr_assert_null(strstr(err_detail(), "SECRET"));
    cr_assert_eq(respond("303 See\r\nLocation: /thanks\r\n\r\n"), ERR_NOT_FOUND);
    cr_assert_eq(respond("307 Again\r\nLocation: /thanks\r\n\r\n"), ERR_IO);
    cr_assert_eq(respond("400 Bad\r\n\r\n"), ERR_INVALID);
    cr_assert_eq(respond("429 Slow\r\n\r\n"), ERR_BUSY);
    cr_assert_eq(respond("503 Down\r\n\r\n"), ERR_UNAVAILABLE);
    cr_assert_eq(configure("{url: 'http://h', expect: thanks}"), ERR_OK);
    cr_assert_eq(respond("200 OK\r\n\r\n<html>thanks"), ERR_OK);
    cr_assert_eq(respond("200 OK\r\n\r\nlog in"), ERR_IO);
    cr_assert_eq(respond("303 See\r\nLocation: /thanks?id=1\r\n\r\n"), ERR_OK);
    cr_assert_eq(respond("303 See\r\nLocation: /login?next=thanks\r\n\r\nthanks"), ERR_IO);
    cr_assert_eq(respond("307 Again\r\nLocation: /thanks\r\n\r\n"), ERR_IO);
}

Test(webhook_message, only_plain_texts_with_the_same_headers_are_joined)
{
    struct notifier_request other = {.url = {0}};

    cr_assert(configure("url: http://h") == ERR_OK && !webhook_message_can_join(&target));
    cr_assert(configure("{url: 'http://h', json: [a]}") == ERR_OK &&
              !webhook_message_can_join(&target));
    cr_assert(configure("{url: 'http://h', body: a=1, headers: {content-type: x/form}}") ==
                  ERR_OK &&
              !webhook_message_can_join(&target));
    cr_assert(configure("{url: 'http://h', body: a}") == ERR_OK &&
              webhook_message_can_join(&target));

    bytes_put_text(&request.body, "a");
    cr_assert_not(webhook_message_join(&request, &other));
    bytes_put_text(&other.body, "b\n");
    cr_assert(webhook_message_join(&request, &other) && webhook_message_join(&request, &other));
    bytes_put_text(&other.headers, "Title: b\r\n");
    cr_assert_not(webhook_message_join(&request, &other));
    cr_assert(slice_is(bytes_text(&request.body), "a\nb\nb\n"));
    bytes_clear(&other.headers);
    while (webhook_message_join(&request, &other))
        cr_assert_leq(request.body.size, WEBHOOK_JOINED_BYTES_MAX);
    notifier_http_wipe(&other);
}

Test(webhook_message, send_resolved_is_true_or_false)
{
    cr_assert_eq(configure("url: http://h\nsend_resolved: false"), ERR_OK);
    cr_assert_not(target.sends_resolved);
    cr_assert_eq(configure("url: http://h\nsend_resolved: true"), ERR_OK);
    cr_assert(target.sends_resolved);
    cr_assert_eq(configure("url: http://h\nsend_resolved: never"), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "expected true or false"));
}

static uint32_t count_after_reload(const struct options_rules *options, const struct rule_set *old)
{
    struct rule_set *set;
    uint32_t count;

    cr_assert_eq(rule_set_new(options, &set), ERR_OK);
    webhook_config_load(set, NULL, old);
    count = set->webhook_count;
    rule_set_unref(set);
    return count;
}

Test(webhook_message, an_unreadable_folder_and_a_file_beyond_the_limit_are_reported)
{
    char folder[] = "/tmp/webhooks.XXXXXX", loop[64], paths[RULE_WEBHOOKS_MAX + 1][64];
    struct options_rules options = {.database = "default", .interval_ms = 1000};
    struct rule_set *set;
    const char *error;

    cr_assert_not_null(mkdtemp(folder));
    (void)snprintf(loop, sizeof loop, "%s/loop", folder);
    cr_assert_eq(symlink("loop", loop), 0);
    for (int i = 0; i <= RULE_WEBHOOKS_MAX; i++) {
        FILE *file;

        (void)snprintf(paths[i], sizeof paths[i], "%s/%03d.yml", folder, i);
        file = fopen(paths[i], "we");
        cr_assert(file != NULL && fputs("url: http://h", file) >= 0 && fclose(file) == 0);
    }
    (void)snprintf(options.webhook_files, sizeof options.webhook_files,
                   "%s/missing/*.yml, %s/*.yml, %s/*.yml", folder, loop, folder);
    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    webhook_config_load(set, NULL, NULL);
    for (int i = 0; i <= RULE_WEBHOOKS_MAX; i++)
        cr_assert_eq(unlink(paths[i]), 0);
    cr_assert_eq(count_after_reload(&options, set), RULE_WEBHOOKS_MAX, "a folder is unreadable");
    cr_assert(unlink(loop) == 0 && rmdir(folder) == 0);
    cr_assert_eq(count_after_reload(&options, set), 0);

    cr_assert_eq(set->webhook_count, RULE_WEBHOOKS_MAX);
    cr_assert_eq(set->failed_files, 2);
    error = rule_set_next_error(set, NULL);
    cr_assert(strstr(error, "cannot list") != NULL && strstr(error, loop) != NULL, "%s", error);
    error = rule_set_next_error(set, error);
    cr_assert(text_starts_with(error, paths[RULE_WEBHOOKS_MAX]), "%s", error);
    cr_assert_not_null(strstr(error, "a site has at most"));
    rule_set_unref(set);
}
