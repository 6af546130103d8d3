#include "node/rules/notify/webhook_form.h"

#include <stdio.h>

#include "node/rules/notify/webhook_message.h"
#include "storage/base/check.h"
#include "storage/text/json_text.h"

static const char *const format_names[WEBHOOK_FORMATS] = {"alertmanager", "ntfy", "teams"};
static const char *const login_names[WEBHOOK_LOGINS] = {"none", "token", "basic"};
static const char *const keys[WEBHOOK_SECRETS] = {"url", "token", "user", "password"};

/* An editor chooses the name of an alarm, so the title begins with the database, which it cannot
 * choose. */
#define TITLE \
    "'{{ with $labels.rule_database }}{{ . }}: {{ end }}{{ $labels.alertname }} is {{ $status }}'"

/* A resolved alert keeps its summary, which describes the fault. It may have been dismissed or
 * removed, so the text does not claim a recovery. */
#define BODY                                                                       \
    "'{{ if eq $status \"resolved\" }}No longer firing. While it fired: {{ end }}" \
    "{{ or $annotations.summary $labels.alertname }}'"

/* Stored documents are recognized by these texts, so they must not change. Teams would render the
 * text of a TextBlock as Markdown, in which a name or a tag could become a link. */
static const char *const format_texts[WEBHOOK_FORMATS] = {
    [WEBHOOK_FORMAT_ALERTMANAGER] = "",
    [WEBHOOK_FORMAT_NTFY] =
        "headers:\n"
        "  Title: " TITLE "\n"
        "  Priority: '{{ if eq $status \"firing\" }}high{{ else }}low{{ end }}'\n"
        "body: " BODY "\n",
    [WEBHOOK_FORMAT_TEAMS] =
        "json:\n"
        "  type: message\n"
        "  attachments:\n"
        "    - contentType: application/vnd.microsoft.card.adaptive\n"
        "      content:\n"
        "        type: AdaptiveCard\n"
        "        version: \"1.4\"\n"
        "        body:\n"
        "          - type: RichTextBlock\n"
        "            inlines: [{type: TextRun, weight: Bolder, text: " TITLE "}]\n"
        "          - type: RichTextBlock\n"
        "            inlines: [{type: TextRun, text: " BODY "}]\n",
};

/* ---- JSON ---------------------------------------------------------------------------------- */

static enum err check_secret(enum webhook_secret secret, struct slice text)
{
    bool is_line = text.size <= NOTIFIER_SECRET_MAX;
    struct notifier_url url;

    for (size_t i = 0; i < text.size; i++)
        is_line &= (unsigned char)text.data[i] >= ' ' && text.data[i] != 0x7f;
    if (!is_line)
        return err_set(ERR_INVALID, "%s: expected one line of at most %d bytes", keys[secret],
                       NOTIFIER_SECRET_MAX);
    return secret == WEBHOOK_SECRET_URL && text.size > 0 ? webhook_message_url(text, &url) : ERR_OK;
}

static enum err read_member(struct json_text *json, struct slice name, struct webhook_form *form)
{
    enum webhook_secret secret = slice_index_in(name, keys, WEBHOOK_SECRETS);
    bool is_string = json_text_peek(json) == '"';
    struct slice value;

    if (json_text_scalar(json, &value) != ERR_OK)
        return ERR_INVALID;
    if (slice_is(name, "send_resolved")) {
        form->sends_resolved = slice_is(value, "true");
        return form->sends_resolved || slice_is(value, "false")
                   ? ERR_OK
                   : err_set(ERR_INVALID, "send_resolved: expected true or false");
    }
    if (slice_is(name, "format")) {
        form->format = slice_index_in(value, format_names, WEBHOOK_FORMATS);
    } else if (slice_is(name, "login")) {
        form->login = slice_index_in(value, login_names, WEBHOOK_LOGINS);
    } else if (secret < WEBHOOK_SECRETS && is_string) {
        form->secrets[secret] = value;
        return check_secret(secret, value);
    } else {
        return err_set(ERR_INVALID, "expected only format, login and send_resolved, and the "
                                    "strings url, token, user and password");
    }
    return ERR_OK;
}

enum err webhook_form_read(struct slice text, char *scratch, struct webhook_form *ret)
{
    struct json_text json = {
        .start = text.data, .at = text.data, .end = text.data + text.size, .scratch = scratch};
    struct webhook_form form = {.sends_resolved = true};
    struct slice name;
    enum err err;

    for (bool first = true; (err = json_text_member(&json, &first, &name)) == ERR_OK;) {
        if (read_member(&json, name, &form) != ERR_OK)
            return ERR_INVALID;
    }
    if (err != ERR_END)
        return ERR_INVALID;
    if (json_text_peek(&json) != 0 || json.at != json.end)
        return err_set(ERR_INVALID, "expected one JSON object");
    if (form.format == WEBHOOK_FORMATS)
        return err_set(ERR_INVALID, "format: expected alertmanager, ntfy or teams");
    if (form.login == WEBHOOK_LOGINS)
        return err_set(ERR_INVALID, "login: expected none, token or basic");
    for (enum webhook_secret secret = 0; secret < WEBHOOK_SECRETS; secret++) {
        if (form.secrets[secret].size > 0 && !webhook_form_uses(&form, secret))
            return err_set(ERR_INVALID, "%s: the login %s does not use it", keys[secret],
                           login_names[form.login]);
    }
    *ret = form;
    return ERR_OK;
}

void webhook_form_put_json(const struct webhook_form *form, struct bytes *out)
{
    char text[80];

    (void)snprintf(text, sizeof text, "\"format\":\"%s\",\"login\":\"%s\",\"send_resolved\":%s",
                   format_names[form->format], login_names[form->login],
                   form->sends_resolved ? "true" : "false");
    bytes_put_text(out, text);
}

/* ---- Secrets ------------------------------------------------------------------------------- */

bool webhook_form_has_secrets(const struct webhook_form *form)
{
    for (enum webhook_secret secret = 0; secret < WEBHOOK_SECRETS; secret++) {
        if (form->secrets[secret].size > 0)
            return true;
    }
    return false;
}

bool webhook_form_uses(const struct webhook_form *form, enum webhook_secret secret)
{
    return secret == WEBHOOK_SECRET_URL ||
           form->login ==
               (secret == WEBHOOK_SECRET_TOKEN ? WEBHOOK_LOGIN_TOKEN : WEBHOOK_LOGIN_BASIC);
}

const char *webhook_form_key(enum webhook_secret secret)
{
    return keys[secret];
}

void webhook_form_secret_name(const char *name, enum webhook_secret secret,
                              char ret_name[DOCUMENT_NAME_MAX + 1])
{
    CHECK(strlen(name) <= WEBHOOK_FORM_NAME_MAX);
    (void)snprintf(ret_name, DOCUMENT_NAME_MAX + 1, DOCUMENT_SECRETS "webhook-%.*s-%s",
                   WEBHOOK_FORM_NAME_MAX, name, keys[secret]);
}

/* ---- The document -------------------------------------------------------------------------- */

void webhook_form_put(const char *name, const struct webhook_form *form, struct bytes *out)
{
    char document[DOCUMENT_NAME_MAX + 1];

    for (enum webhook_secret secret = 0; secret < WEBHOOK_SECRETS; secret++) {
        if (!webhook_form_uses(form, secret))
            continue;
        webhook_form_secret_name(name, secret, document);
        bytes_put_text(out, keys[secret]);
        bytes_put_text(out, ": {secret: ");
        bytes_put_text(out, document + strlen(DOCUMENT_SECRETS));
        bytes_put_text(out, "}\n");
    }
    bytes_put_text(out, form->sends_resolved ? "" : "send_resolved: false\n");
    bytes_put_text(out, format_texts[form->format]);
}

enum err webhook_form_find(const char *name, struct slice document, struct webhook_form *ret_form)
{
    enum { FORMS = 2 * WEBHOOK_FORMATS * WEBHOOK_LOGINS };
    struct bytes text = {0};
    enum err err = err_set(ERR_NOT_FOUND, "the web UI has not written this webhook");

    for (unsigned i = 0; i < FORMS && err == ERR_NOT_FOUND && strlen(name) <= WEBHOOK_FORM_NAME_MAX;
         i++) {
        struct webhook_form form = {.format = i % WEBHOOK_FORMATS,
                                    .login = i / WEBHOOK_FORMATS % WEBHOOK_LOGINS,
                                    .sends_resolved = i < FORMS / 2};

        bytes_clear(&text);
        webhook_form_put(name, &form, &text);
        if (text.failed) {
            err = err_set(ERR_NO_MEMORY, "no memory for a webhook");
        } else if (slice_equal(bytes_text(&text), document)) {
            *ret_form = form;
            err = ERR_OK;
        }
    }
    bytes_fini(&text);
    return err;
}
