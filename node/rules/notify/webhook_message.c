#include "node/rules/notify/webhook_message.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "client/common/net/proxy.h"
#include "node/query/promql/promql_json.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/rule_json.h"
#include "node/rules/notify/webhook_response.h"
#include "node/rules/template/template.h"
#include "node/settings/secret_file.h"
#include "storage/base/clk.h"
#include "storage/text/encoding.h"
#include "storage/text/number_text.h"
#include "storage/text/quoted_text.h"

/* The form of the web UI lacks this key, so the advice says where it is. */
#define SET_EXPECT "use millrace config to set expect"

enum { STATUS, ANNOTATIONS, STARTS_AT, ENDS_AT, GENERATOR_URL, FINGERPRINT, MEMBERS };

/* A message while its request is written. */
struct writer {
    const struct webhook_target *target;
    const struct webhook_message *message;
    struct bytes labels, link;
    char starts[NUMBER_TEXT_SIZE], ends[NUMBER_TEXT_SIZE], fingerprint[17];
    struct template_member members[MEMBERS];
    struct template_data data;
    struct err_note error; /* The first secret that could not be read. */
};

/* ---- Settings ------------------------------------------------------------------------------ */

enum err webhook_message_url(struct slice text, struct notifier_url *ret_url)
{
    bool is_good = text.size <= NOTIFIER_SECRET_MAX;
    size_t origin = 0, slashes = 0;

    for (size_t i = 0; i < text.size; i++)
        is_good &= isgraph((unsigned char)text.data[i]) && text.data[i] != '#';
    while (origin < text.size && text.data[origin] != '?' &&
           (slashes += text.data[origin] == '/') < 3)
        origin++;
    if (!is_good || notifier_http_url((struct slice){text.data, origin}, ret_url) != ERR_OK)
        return err_set(ERR_INVALID, "url: expected http[s]://HOST[:PORT][/PATH][?QUERY], in ASCII "
                                    "without spaces or #; user and password have their own keys");
    ret_url->path = (struct slice){text.data + origin, text.size - origin};
    return ERR_OK;
}

enum err webhook_message_check_proxy(struct slice text)
{
    struct proxy proxy;
    enum err err = proxy_parse(text, &proxy);

    explicit_bzero(&proxy, sizeof proxy);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "proxy");
}

bool webhook_message_is_secret(const struct yaml_node *node)
{
    return node->kind == YAML_MAPPING && node->count == 2 &&
           slice_is(node->items[0]->text, "secret");
}

void webhook_message_secret_path(const char *secrets_dir, const struct yaml_node *node,
                                 char ret_path[2 * OPTIONS_PATH_MAX])
{
    (void)snprintf(ret_path, (size_t)2 * OPTIONS_PATH_MAX, "%s/%s", secrets_dir,
                   node->items[1]->text.data);
}

const struct yaml_node *webhook_message_header(const struct webhook_target *target,
                                               const char *name)
{
    const struct yaml_node *headers = target->keys[WEBHOOK_HEADERS];

    for (uint32_t i = 0; headers != NULL && i < headers->count; i += 2) {
        if (slice_is_any_case(headers->items[i]->text, name))
            return headers->items[i + 1];
    }
    return NULL;
}

/* ---- The variables of templates ------------------------------------------------------------ */

/* As in Prometheus and Alertmanager: FNV-1a of the names and values, each followed by 0xff. */
static uint64_t fingerprint_of(struct slice labels)
{
    uint64_t hash = UINT64_C(14695981039346656037);

    while (labels.size > 0) {
        struct slice part = promql_labels_take(&labels);

        for (size_t i = 0; i <= part.size; i++)
            hash =
                (hash ^ (i < part.size ? (uint8_t)part.data[i] : 0xff)) * UINT64_C(1099511628211);
    }
    return hash;
}

static struct template_value time_value(int64_t ms, char text[NUMBER_TEXT_SIZE])
{
    number_text_utc(ms / 1000, (uint32_t)(ms % 1000 * NS_PER_MS), text);
    return (struct template_value){.text = slice_from_text(ms != 0 ? text : "")};
}

static void writer_init(struct writer *writer, const struct webhook_message *message)
{
    const struct rule_set *set = message->set;
    uint32_t rule = rule_set_find(set, RULE_KEY_RULE, message->rule);
    struct template_member *members = writer->members;
    const char *status = message->resolved_ms != 0 ? "resolved" : "firing";

    writer->message = message;
    rule_json_add_external(set, message->labels, message->annotations, &writer->labels);
    if (rule != RULE_NONE)
        rule_json_link(set, &set->rules[rule], &writer->link);
    writer->data = (struct template_data){
        .labels = writer->labels.failed ? message->labels : bytes_text(&writer->labels),
        .external_labels = set->external_labels,
        .external_url = slice_from_text(set->options.external_url),
        .value = message->value,
        .members = members,
        .member_count = MEMBERS};
    (void)snprintf(writer->fingerprint, sizeof writer->fingerprint, "%016" PRIx64,
                   fingerprint_of(writer->data.labels));
    members[STATUS] =
        (struct template_member){"status", "Status", {.text = slice_from_text(status)}};
    members[ANNOTATIONS] = (struct template_member){
        "annotations", "Annotations", {.kind = TEMPLATE_LABELS, .text = message->annotations}};
    members[STARTS_AT] = (struct template_member){"startsAt", "StartsAt",
                                                  time_value(message->fired_ms, writer->starts)};
    members[ENDS_AT] = (struct template_member){"endsAt", "EndsAt",
                                                time_value(message->resolved_ms, writer->ends)};
    members[GENERATOR_URL] = (struct template_member){
        "generatorURL", "GeneratorURL", {.text = bytes_text(&writer->link)}};
    members[FINGERPRINT] = (struct template_member){
        "fingerprint", "Fingerprint", {.text = slice_from_text(writer->fingerprint)}};
}

static void writer_fini(struct writer *writer)
{
    bytes_fini(&writer->labels);
    bytes_fini(&writer->link);
}

void webhook_message_make_test(struct webhook_message *message, bool is_resolved, int64_t now_ms)
{
    static const char labels[] = "\11alertname\14MillraceTest";
    static const char annotations[] = "\7summary\37This is a test of the \"webhook\"";

    message->labels = slice_from_text(labels);
    message->annotations = slice_from_text(annotations);
    message->value = 1;
    message->fired_ms = now_ms;
    message->resolved_ms = is_resolved ? now_ms : 0;
}

enum err webhook_message_check_template(struct slice text)
{
    static const struct rule_set no_rules;
    struct webhook_message message = {.set = &no_rules};
    struct writer writer = {.target = NULL};
    struct bytes out = {0};
    enum err err;

    webhook_message_make_test(&message, false, 1);
    writer_init(&writer, &message);
    err = template_check_with(text, &writer.data);
    if (err != ERR_OK && text_starts_with(err_detail(), TEMPLATE_SYNTAX_ERROR))
        err = err_set(err, "syntax error in a template"); /* The detail quotes the text. */
    /* Other errors of an expansion may be due to the labels that the test alert lacks. */
    if (err == ERR_OK && (err = template_expand(text, &writer.data, &out)) != ERR_OK) {
        if (err == ERR_END)
            err = err_set(ERR_INVALID, "a webhook cannot query; do that in an annotation");
        else if (text_starts_with(err_detail(), TEMPLATE_FIELD_ERROR))
            err = err_wrap(err, "a message has one alert, with .Status, .Labels and .Annotations");
        else
            err = ERR_OK;
    }
    bytes_fini(&out);
    writer_fini(&writer);
    return err == ERR_OK ? ERR_OK : ERR_INVALID;
}

/* ---- Values -------------------------------------------------------------------------------- */

/* Append a secret, or a text as it is. */
static void put_literal(struct writer *writer, const struct yaml_node *node, struct bytes *out)
{
    char path[2 * OPTIONS_PATH_MAX], text[NOTIFIER_SECRET_MAX + 1];
    enum err err;

    if (node->kind == YAML_SCALAR) {
        bytes_put(out, node->text.data, node->text.size);
        return;
    }
    webhook_message_secret_path(writer->message->secrets_dir, node, path);
    err = secret_file_read(path, text, NOTIFIER_SECRET_MAX);
    if (err == ERR_OK)
        bytes_put_text(out, text);
    else if (writer->error.code == ERR_OK)
        err_save(&writer->error, err);
    explicit_bzero(text, sizeof text);
}

/* Append a secret, or the expansion of a template. */
static void put_expanded(struct writer *writer, const struct yaml_node *node, struct bytes *out)
{
    if (node->kind != YAML_SCALAR)
        put_literal(writer, node, out);
    else if (template_expand(node->text, &writer->data, out) == ERR_END)
        bytes_put_text(out, "<a webhook cannot query>");
}

/* ---- Bodies -------------------------------------------------------------------------------- */

/* Whether a text is a number, true, false or null in JSON. */
static bool is_json_literal(const char *text)
{
    static const char digits[] = "0123456789";
    const char *at = text + (text[0] == '-');
    size_t size = strspn(at, digits);

    if (size == 0 || (size > 1 && at[0] == '0'))
        return strcmp(text, "true") == 0 || strcmp(text, "false") == 0 || strcmp(text, "null") == 0;
    at += size;
    if (at[0] == '.' && isdigit((unsigned char)at[1]))
        at += 1 + strspn(at + 1, digits);
    return at[0] == '\0';
}

static void put_json(struct writer *writer, const struct yaml_node *node, struct bytes *out)
{
    bool is_mapping = node->kind == YAML_MAPPING;
    struct bytes text = {0};

    if (node->kind == YAML_SCALAR && node->is_plain && is_json_literal(node->text.data)) {
        bytes_put_text(out, node->text.data);
    } else if (node->kind == YAML_SCALAR || webhook_message_is_secret(node)) {
        put_expanded(writer, node, &text);
        quoted_text_json(out, bytes_text(&text));
        out->failed |= text.failed;
        bytes_wipe(&text);
    } else {
        bytes_put_u8(out, is_mapping ? '{' : '[');
        for (uint32_t i = 0; i < node->count && out->size <= WEBHOOK_BODY_MAX; i++) {
            bytes_put_text(out, i > 0 ? "," : "");
            if (is_mapping) {
                quoted_text_json(out, node->items[i++]->text);
                bytes_put_u8(out, ':');
            }
            put_json(writer, node->items[i], out);
        }
        bytes_put_u8(out, is_mapping ? '}' : ']');
    }
}

/* `before` ends with the member's name and a colon. */
static void put_string(struct bytes *out, const char *before, struct slice text)
{
    bytes_put_text(out, before);
    quoted_text_json(out, text);
}

static void put_labels(struct bytes *out, const char *before, struct slice labels)
{
    bytes_put_text(out, before);
    promql_json_labels(out, labels);
}

/* Alertmanager sends this for a route that groups by all labels. */
static void put_standard_body(const struct writer *writer, struct bytes *out)
{
    const struct template_member *members = writer->members;
    struct slice labels = writer->data.labels, annotations = writer->message->annotations;
    struct slice ends = members[ENDS_AT].value.text;
    struct bytes key = {0};

    put_string(out, "{\"receiver\":", slice_from_text(writer->message->receiver));
    put_string(out, ",\"status\":", members[STATUS].value.text);
    put_string(out, ",\"alerts\":[{\"status\":", members[STATUS].value.text);
    put_labels(out, ",\"labels\":", labels);
    put_labels(out, ",\"annotations\":", annotations);
    put_string(out, ",\"startsAt\":", members[STARTS_AT].value.text);
    put_string(out, ",\"endsAt\":", ends.size > 0 ? ends : slice_from_text("0001-01-01T00:00:00Z"));
    put_string(out, ",\"generatorURL\":", members[GENERATOR_URL].value.text);
    put_string(out, ",\"fingerprint\":", members[FINGERPRINT].value.text);
    put_labels(out, "}],\"groupLabels\":", labels);
    put_labels(out, ",\"commonLabels\":", labels);
    put_labels(out, ",\"commonAnnotations\":", annotations);
    put_string(out, ",\"externalURL\":", writer->data.external_url);
    bytes_put_text(&key, "{}:");
    promql_labels_print(&key, labels);
    put_string(out, ",\"version\":\"4\",\"groupKey\":", bytes_text(&key));
    bytes_put_text(out, ",\"truncatedAlerts\":0}\n");
    out->failed |= key.failed;
    bytes_fini(&key);
}

/* ---- Headers ------------------------------------------------------------------------------- */

/* A header is left out if it is empty. Its control characters become spaces. */
static void put_header(struct bytes *out, const char *name, struct bytes *value)
{
    out->failed |= value->failed;
    for (size_t i = 0; i < value->size; i++) {
        if (value->data[i] < ' ' || value->data[i] == 0x7f)
            value->data[i] = ' ';
    }
    if (value->size > 0) {
        bytes_put_text(out, name);
        bytes_put_text(out, ": ");
        bytes_put(out, value->data, value->size);
        bytes_put_text(out, "\r\n");
    }
    bytes_wipe(value);
}

static void put_headers(struct writer *writer, struct bytes *out)
{
    const struct webhook_target *target = writer->target;
    const struct yaml_node *headers = target->keys[WEBHOOK_HEADERS];

    if (webhook_message_header(target, "User-Agent") == NULL)
        bytes_put_text(out, "User-Agent: millraced/" MILLRACE_VERSION_TEXT "\r\n");
    if (webhook_message_header(target, "Content-Type") == NULL)
        template_value_put(out, "Content-Type: %s\r\n",
                           target->keys[WEBHOOK_BODY] != NULL ? "text/plain; charset=utf-8"
                                                              : "application/json");
    for (uint32_t i = 0; headers != NULL && i < headers->count; i += 2) {
        struct bytes value = {0};

        put_expanded(writer, headers->items[i + 1], &value);
        if (headers->items[i + 1]->kind == YAML_SCALAR && value.size > WEBHOOK_HEADER_MAX)
            value.size = encoding_valid((struct slice){(char *)value.data, WEBHOOK_HEADER_MAX});
        put_header(out, headers->items[i]->text.data, &value);
    }
}

/* ---- Requests and responses ---------------------------------------------------------------- */

/* Make the value of a key a string, if it is set. Returns it without its NUL. */
static struct slice put_key(struct writer *writer, enum webhook_key key, struct bytes *out)
{
    if (writer->target->keys[key] != NULL) {
        put_literal(writer, writer->target->keys[key], out);
        bytes_put_u8(out, 0);
    }
    return (struct slice){bytes_text(out).data, out->size - (out->size > 0)};
}

enum err webhook_message_put(const struct webhook_target *target,
                             const struct webhook_message *message,
                             struct notifier_request *request, struct notifier_url *ret_url)
{
    struct writer writer = {.target = target};
    struct bytes *body = &request->body;
    struct notifier_url url = {.tls = false};
    struct slice address, proxy;
    enum err err;

    writer_init(&writer, message);
    if (target->keys[WEBHOOK_BODY] != NULL)
        put_expanded(&writer, target->keys[WEBHOOK_BODY], body);
    else if (target->keys[WEBHOOK_JSON] != NULL)
        put_json(&writer, target->keys[WEBHOOK_JSON], body);
    else
        put_standard_body(&writer, body);
    address = put_key(&writer, WEBHOOK_URL, &request->url);
    proxy = put_key(&writer, WEBHOOK_PROXY, &request->proxy);
    (void)put_key(&writer, WEBHOOK_TOKEN, &request->token);
    (void)put_key(&writer, WEBHOOK_USER, &request->user);
    (void)put_key(&writer, WEBHOOK_PASSWORD, &request->password);
    put_headers(&writer, &request->headers);
    body->failed |= writer.labels.failed || writer.link.failed;
    writer_fini(&writer);

    err = notifier_http_check_memory(request);
    if (err == ERR_OK)
        err = err_restore(&writer.error);
    if (err == ERR_OK && body->size > WEBHOOK_BODY_MAX)
        err = err_set(ERR_INVALID, "the body exceeds %d MiB; shorten its templates",
                      WEBHOOK_BODY_MAX >> 20);
    if (err == ERR_OK && proxy.size > 0)
        err = webhook_message_check_proxy(proxy);
    if (err == ERR_OK)
        err = webhook_message_url(address, &url);
    url.authority = url.path = (struct slice){0};
    if (err == ERR_OK)
        *ret_url = url;
    return err;
}

bool webhook_message_can_join(const struct webhook_target *target)
{
    const struct yaml_node *type = webhook_message_header(target, "Content-Type");

    return target->keys[WEBHOOK_BODY] != NULL &&
           (type == NULL || slice_starts_with_any_case(type->text, "text/plain") ||
            slice_starts_with_any_case(type->text, "text/markdown"));
}

bool webhook_message_join(struct notifier_request *request, const struct notifier_request *other)
{
    struct bytes *body = &request->body;

    if (body->size == 0 || other->body.size == 0 ||
        body->size + other->body.size >= WEBHOOK_JOINED_BYTES_MAX ||
        !slice_equal(bytes_text(&request->headers), bytes_text(&other->headers)))
        return false;
    if (body->data[body->size - 1] != '\n')
        bytes_put_u8(body, '\n');
    bytes_put(body, other->body.data, other->body.size);
    return true;
}

static enum err check_expected(const char *expected, const struct http_transfer_response *response)
{
    struct slice location = http_headers_find(response->head, "Location");

    /* The query of a login page often repeats the URL that was requested. */
    for (size_t i = 0; i < location.size; i++)
        location.size = location.data[i] == '?' ? i : location.size;
    if (slice_contains(response->status / 100 == 3 ? location : response->body, expected))
        return ERR_OK;
    return err_set(ERR_IO, "HTTP status %d, but without the expected text", response->status);
}

static enum err guess(struct slice request, const struct http_transfer_response *response)
{
    int status = response->status;

    if (status / 100 == 3)
        return err_set(ERR_NOT_FOUND,
                       "HTTP status %d, as from a proxy that asks for a login: check the URL; if "
                       "the receiver confirms with this redirect, " SET_EXPECT " to a part of its "
                       "path",
                       status);
    if (webhook_response_is_page(response))
        return err_set(ERR_NOT_FOUND,
                       "HTTP status %d with a web page, as from a proxy that asks for a login: "
                       "check the URL; if that is the receiver's response, " SET_EXPECT,
                       status);
    if (webhook_response_is_error(response, request))
        return err_set(ERR_NOT_FOUND,
                       "HTTP status %d with an error in JSON, which millrace webhook test shows; "
                       "if it means success, " SET_EXPECT,
                       status);
    if (response->is_cut && (response->body.size == 0 || slice_starts_with(response->body, "{")))
        return err_set(ERR_NOT_FOUND, "HTTP status %d, but the response was cut off", status);
    return ERR_OK;
}

enum err webhook_message_check(const struct webhook_target *target, struct slice request,
                               const struct http_transfer_response *response)
{
    const struct yaml_node *expected = target->keys[WEBHOOK_EXPECT];
    int status = response->status;

    /* 302 and 303 may lead to the result of a request. Other redirects mean it was not taken. */
    if (status / 100 == 2 || status == 302 || status == 303)
        return expected != NULL ? check_expected(expected->text.data, response)
                                : guess(request, response);
    if (status / 100 == 3)
        return err_set(ERR_IO,
                       "HTTP status %d: redirects are not followed; check the URL, and "
                       "whether a proxy asks for a login",
                       status);
    if (status == 400 || status == 413 || status == 422 || status == 431)
        return err_set(ERR_INVALID, "HTTP status %d: check the format, or the body and the headers",
                       status);
    if (status == 429)
        return err_set(ERR_BUSY, "HTTP status 429: the receiver limits the rate of messages");
    if (status == 407)
        return err_set(ERR_UNAVAILABLE, "HTTP status 407: check the user and password in proxy");
    if (status / 100 == 4)
        return err_set(ERR_IO, "HTTP status %d: check the URL and the credentials", status);
    return err_set(status == 500 ? ERR_IO : ERR_UNAVAILABLE, "HTTP status %d: check the receiver",
                   status);
}
