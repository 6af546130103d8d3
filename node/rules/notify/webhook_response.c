#include "node/rules/notify/webhook_response.h"

#include <ctype.h>
#include <stdio.h>

#include "storage/text/json_text.h"

enum { JSON_BYTES_MAX = 16384 }; /* No more of a body is searched for an error. */

static struct slice after(struct slice text, size_t size)
{
    return (struct slice){text.data + size, text.size - size};
}

/* Skip blanks and a byte order mark. */
static struct slice trimmed(struct slice text)
{
    if (slice_starts_with(text, "\xef\xbb\xbf"))
        text = after(text, 3);
    while (text.size > 0 && isspace((unsigned char)text.data[0]))
        text = after(text, 1);
    return text;
}

/* Find a text in any case, from an offset on. Returns the size of `text` if there is none. */
static size_t find(struct slice text, size_t at, const char *wanted)
{
    while (at < text.size && !slice_starts_with_any_case(after(text, at), wanted))
        at++;
    return at;
}

static bool has(struct slice text, const char *wanted)
{
    return find(text, 0, wanted) < text.size;
}

/* `list` ends with NULL. */
static bool is_among(struct slice text, const char *const *list)
{
    while (*list != NULL && !slice_is_any_case(text, *list))
        list++;
    return *list != NULL;
}

/* ---- Web pages ----------------------------------------------------------------------------- */

/* The type alone does not tell, since Node-RED calls any text that it responds with HTML. */
bool webhook_response_is_page(const struct http_transfer_response *response)
{
    static const char *const tags[] = {
        "<!doctype html",         "<html", "<head>", "<meta ", "<form", "<script",
        "<WISPAccessGatewayParam"};
    struct slice body = trimmed(response->body);
    bool is_html =
        slice_starts_with_any_case(http_headers_find(response->head, "Content-Type"), "text/html");

    if (http_headers_has(response->head, "Refresh"))
        return true;
    if (body.size == 0)
        return false;
    for (size_t i = 0; body.data[0] == '<' && i < sizeof tags / sizeof *tags; i++)
        is_html |= has(body, tags[i]);
    return is_html && body.data[0] == '<';
}

/* ---- Errors in JSON ------------------------------------------------------------------------ */

static bool is_failed_member(struct slice name, struct slice value)
{
    static const char *const flags[] = {"ok", "success", NULL};
    static const char *const errors[] = {"error",      "errors",    "errcode",
                                         "error_code", "errorCode", NULL};
    static const char *const nothing[] = {"", "0", "null", "false", "none", "ok", "success", NULL};
    static const char *const outcomes[] = {"status", "result", NULL};
    static const char *const failures[] = {"error", "fail", "failed", "failure", NULL};

    return (is_among(name, flags) && slice_is_any_case(value, "false")) ||
           (is_among(name, errors) && !is_among(value, nothing)) ||
           (is_among(name, outcomes) && is_among(value, failures));
}

/* Read a scalar, or else the text between the brackets of a list or an object. */
static bool read_value(struct json_text *json, struct slice *ret_value)
{
    char first = json_text_peek(json);
    const char *start = json->at;

    if (first != '{' && first != '[')
        return json_text_scalar(json, ret_value) == ERR_OK;
    /* A response that is cut off still shows whether the value is empty. */
    *ret_value = trimmed((struct slice){start + 1, (size_t)(json->end - start) - 1});
    if (slice_starts_with(*ret_value, "}") || slice_starts_with(*ret_value, "]"))
        ret_value->size = 0;
    if (json_text_skip(json) != ERR_OK)
        json->at = json->end;
    return true;
}

static bool is_json_error(struct slice body, struct slice request)
{
    char scratch[JSON_BYTES_MAX], sign[32];
    struct json_text json = {
        .start = body.data, .at = body.data, .end = body.data + body.size, .scratch = scratch};
    struct slice name, value;

    for (bool first = true;
         json_text_member(&json, &first, &name) == ERR_OK && read_value(&json, &value);) {
        if (!is_failed_member(name, value))
            continue;
        /* The standard body has a status too, but never one of failure. */
        value = slice_is_any_case(name, "status") ? value : name;
        (void)snprintf(sign, sizeof sign, "\"%.*s\"", (int)value.size, value.data);
        if (!has(request, sign))
            return true;
    }
    return false;
}

bool webhook_response_is_error(const struct http_transfer_response *response, struct slice request)
{
    struct slice body = trimmed(response->body);

    body.size = body.size < JSON_BYTES_MAX ? body.size : JSON_BYTES_MAX;
    return slice_starts_with(body, "{") && is_json_error(body, request);
}
