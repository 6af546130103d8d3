#include "client/cli/admin/cli_mqtt_letters.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/client_policy.h"
#include "storage/base/name_pattern.h"
#include "storage/text/quote.h"

enum {
    PRINTED_MAX = 20,
    TEXT_MAX = 256, /* Bytes of a topic or a reason that a summary keeps. */
};

/* ---- Reading ------------------------------------------------------------------------------- */

struct reading {
    const struct cli_mqtt_letters_scan *scan;
    const char *policy;
    struct policy_storage database;
    struct err_note failure; /* The error of a callback. */
    struct bytes scratch;
    struct line row;
};

void cli_mqtt_letters_get_row(const struct millrace_result *part, size_t at, struct line *row)
{
    row->tag_count = row->field_count = 0;
    for (size_t column = 0; column < millrace_result_columns(part); column++) {
        enum millrace_kind kind = millrace_result_kind(part, column);
        struct millrace_value value;
        struct line_field field;

        if (!millrace_result_get(part, at, column, &value))
            continue;
        field = (struct line_field){.name = slice_from_text(value.name),
                                    .type = (enum field_type)value.type};
        if (value.type == MILLRACE_STRING_TYPE)
            field.text = (struct slice){value.as.s.data, value.as.s.size};
        else
            field.bits = value.type == MILLRACE_BOOL_TYPE ? value.as.b != 0 : value.as.u;
        if (kind == MILLRACE_TIME)
            row->time_ns = value.as.i;
        else if (kind == MILLRACE_TAG && field.text.size > 0 && row->tag_count < TAG_COUNT_MAX)
            row->tags[row->tag_count++] = (struct tag){field.name, field.text};
        else if (kind == MILLRACE_FIELD && row->field_count < LINE_FIELDS_MAX)
            row->fields[row->field_count++] = field;
    }
}

static int take_part(void *ctx, const struct millrace_result *part)
{
    struct reading *reading = ctx;
    const struct cli_mqtt_letters_scan *scan = reading->scan;
    size_t rows = millrace_result_rows(part);
    enum err err = ERR_OK;

    for (size_t at = 0; at < rows && err == ERR_OK; at++) {
        struct dead_letter letter;

        cli_mqtt_letters_get_row(part, at, &reading->row);
        err = dead_letter_read(&reading->row, &reading->scratch, &letter);
        if (err == ERR_INVALID) /* Another writer has stored this row. */
            err = ERR_OK;
        else if (err == ERR_OK && !letter.is_replayed)
            err = scan->letter(scan->ctx, reading->database.text, &letter);
        if (err == ERR_OK && scan->batch != NULL &&
            (at + 1 == rows || (at + 1) % CLI_MQTT_LETTERS_BATCH == 0))
            err = scan->batch(scan->ctx, reading->policy);
    }
    err_save(&reading->failure, err);
    return err != ERR_OK;
}

static enum err read_policy(struct reading *reading, struct millrace_options connect)
{
    static const char *const brief[] = {"topic", "topic_hex", "protocol", "reason", "replayed"};
    const struct cli_mqtt_letters_scan *scan = reading->scan;
    struct millrace_query query = {.table = DEAD_LETTER_TABLE,
                                   .fields = brief,
                                   .field_count =
                                       scan->with_payloads ? 0 : sizeof brief / sizeof *brief,
                                   .from_ns = scan->from_ns,
                                   .to_ns = scan->to_ns,
                                   .timeout_ms = connect.timeout_ms};
    struct millrace *m = NULL;
    char cause[ERR_DETAIL_MAX];
    enum err err;

    connect.database = reading->policy;
    err = (enum err)millrace_open_as(&connect, NULL, &m);
    if (err == ERR_OK)
        err = (enum err)millrace_scan(m, &query, take_part, reading);
    if (err != ERR_OK && reading->failure.code == ERR_OK) {
        (void)snprintf(cause, sizeof cause, "%s", millrace_last_error(m));
        err_save(&reading->failure, err_set(err, "cannot read \"%s\": %s", reading->policy, cause));
    }
    (void)millrace_close(m);
    return err_restore(&reading->failure);
}

/* A client that is limited to some databases has to name one. */
static enum err read_unlisted(struct reading *reading, const struct millrace_options *connect)
{
    const char *database = reading->scan->database;
    struct policy_storage policy;
    enum err err;

    if (database == NULL)
        return err_set(ERR_DENIED, "this client may not list the databases; name one with --db");
    if ((err = dead_letter_policy(slice_from_text(database), &policy)) != ERR_OK)
        return err;
    (void)policy_join(slice_from_text(database), slice_from_text(""), &reading->database);
    reading->policy = policy.text;
    err = read_policy(reading, *connect);
    reading->policy = NULL;
    return err;
}

/* A mistyped name must not look like a database without letters. */
static enum err check_listed(const char *database, const struct millrace_database *all,
                             size_t count)
{
    struct slice wanted = slice_from_text(database);

    if (dead_letter_key_is_policy(wanted))
        return err_set(ERR_INVALID, "name the database without /" DEAD_LETTER_POLICY);
    for (size_t i = 0; i < count; i++) {
        struct slice name = slice_from_text(all[i].name);

        if (slice_equal(name, wanted) || slice_equal(policy_owner(name), wanted) ||
            strcmp(client_policy_storage(&all[i]), database) == 0)
            return ERR_OK;
    }
    return err_set(ERR_NOT_FOUND, "millrace db list has no database \"%s\"", quote(wanted).text);
}

enum err cli_mqtt_letters_read(struct millrace *m, const struct millrace_options *connect,
                               const struct cli_mqtt_letters_scan *scan)
{
    struct reading *reading = calloc(1, sizeof *reading);
    struct millrace_database *all = NULL;
    size_t count = 0;
    enum err err;

    if (reading == NULL)
        return err_set(ERR_NO_MEMORY, "out of memory");
    reading->scan = scan;
    err = (enum err)millrace_databases(m, &all, &count);
    if (err == ERR_DENIED)
        err = read_unlisted(reading, connect);
    else if (err != ERR_OK)
        err = err_set(err, "cannot list the databases: %s", millrace_last_error(m));
    else if (scan->database != NULL)
        err = check_listed(scan->database, all, count);
    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        struct slice name = slice_from_text(all[i].name);

        reading->policy = all[i].name;
        if (dead_letter_key_is_policy(name) &&
            policy_join(policy_owner(name), slice_from_text(""), &reading->database) &&
            (scan->database == NULL || strcmp(scan->database, reading->database.text) == 0))
            err = read_policy(reading, *connect);
    }
    free(all);
    bytes_fini(&reading->scratch);
    free(reading);
    return err;
}

/* ---- Summaries ----------------------------------------------------------------------------- */

/* Until it is sorted, "groups" is an object whose keys are hashes. */
json_t *cli_mqtt_letters_summary(void)
{
    return json_pack("{s:i, s:{}}", "messages", 0, "groups");
}

static uint64_t hash_of(const char *database, const struct dead_letter *letter)
{
    uint64_t hash = name_pattern_exact(letter->is_coap, slice_from_text(database));
    bool is_number = false;

    hash = name_pattern_exact(hash, letter->topic);
    for (size_t i = 0; i < letter->reason.size; i++) {
        unsigned char c = (unsigned char)letter->reason.data[i];

        is_number = isdigit(c) || (is_number && isalnum(c)); /* Such as 12 or 0xFF. */
        if (!is_number)
            hash = name_pattern_exact(hash, (struct slice){letter->reason.data + i, 1});
    }
    return hash;
}

static json_t *text_json(struct slice text)
{
    size_t size = text.size < TEXT_MAX ? text.size : TEXT_MAX;

    while (size < text.size && size > 0 && (text.data[size] & 0xc0) == 0x80)
        size--;
    return cli_print_json_text(text.data, size);
}

static void set_integer(json_t *object, const char *key, int64_t value)
{
    (void)json_integer_set(json_object_get(object, key), value);
}

enum err cli_mqtt_letters_add(json_t *summary, const char *database,
                              const struct dead_letter *letter)
{
    json_t *groups = json_object_get(summary, "groups"), *group;
    char key[24];

    (void)snprintf(key, sizeof key, "%" PRIx64, hash_of(database, letter));
    set_integer(summary, "messages", cli_json_integer(summary, "messages") + 1);
    group = json_object_get(groups, key);
    if (group == NULL && json_object_size(groups) == CLI_MQTT_LETTERS_GROUPS_MAX)
        return ERR_OK;
    if (group == NULL) {
        group = json_pack("{s:o, s:s, s:o, s:n, s:i, s:I, s:I}", "database",
                          text_json(slice_from_text(database)), "protocol",
                          letter->is_coap ? "coap" : "mqtt", "topic", text_json(letter->topic),
                          "reason", "messages", 0, "first_ns", (json_int_t)letter->arrival_ns,
                          "last_ns", (json_int_t)letter->arrival_ns);
        if (json_object_set_new(groups, key, group) != 0)
            return err_set(ERR_NO_MEMORY, "out of memory");
    }
    set_integer(group, "messages", cli_json_integer(group, "messages") + 1);
    if (letter->arrival_ns < cli_json_integer(group, "first_ns"))
        set_integer(group, "first_ns", letter->arrival_ns);
    if (letter->arrival_ns < cli_json_integer(group, "last_ns"))
        return ERR_OK;
    set_integer(group, "last_ns", letter->arrival_ns);
    return json_object_set_new(group, "reason", text_json(letter->reason)) == 0
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "out of memory");
}

static int compare_groups(const void *left, const void *right)
{
    const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
    const char *key =
        cli_json_integer(a, "messages") != cli_json_integer(b, "messages") ? "messages" : "last_ns";

    return (cli_json_integer(a, key) < cli_json_integer(b, key)) -
           (cli_json_integer(a, key) > cli_json_integer(b, key));
}

enum err cli_mqtt_letters_sort(json_t *summary)
{
    json_t *groups = json_object_get(summary, "groups"), *list = json_array(), *group;
    json_t **all = calloc(json_object_size(groups) + 1, sizeof(json_t *));
    bool has_failed = all == NULL;
    size_t count = 0;
    const char *key;

    if (all != NULL) {
        json_object_foreach(groups, key, group) all[count++] = group;
        qsort(all, count, sizeof(json_t *), compare_groups);
    }
    for (size_t i = 0; i < count; i++)
        has_failed |= json_array_append(list, all[i]) != 0;
    free(all);
    has_failed |= json_object_set_new(summary, "groups", list) != 0;
    return has_failed ? err_set(ERR_NO_MEMORY, "out of memory") : ERR_OK;
}

static void print_member(const char *before, const json_t *group, const char *key)
{
    const json_t *text = json_object_get(group, key);

    (void)fputs(before, stdout);
    cli_print_clean(stdout, cli_json_string(group, key), json_string_length(text));
}

void cli_mqtt_letters_print(const json_t *summary)
{
    const json_t *groups = json_object_get(summary, "groups");
    int64_t rest = cli_json_integer(summary, "messages");

    for (size_t at = 0; at < json_array_size(groups) && at < PRINTED_MAX; at++) {
        const json_t *group = json_array_get(groups, at);
        char last[CLI_TIME_SIZE];

        cli_time_format(cli_json_integer(group, "last_ns"), last);
        printf("%8" PRId64, cli_json_integer(group, "messages"));
        print_member("  ", group, "topic");
        print_member(strcmp(cli_json_string(group, "protocol"), "coap") == 0 ? "  (CoAP, database "
                                                                             : "  (database ",
                     group, "database");
        printf(", last at %s)\n", last);
        print_member("          ", group, "reason");
        putchar('\n');
        rest -= cli_json_integer(group, "messages");
    }
    if (rest > 0)
        printf("%8" PRId64 "  with other topics or reasons\n", rest);
}

static enum err add_letter(void *summary, const char *database, const struct dead_letter *letter)
{
    return cli_mqtt_letters_add(summary, database, letter);
}

json_t *cli_mqtt_letters_outstanding(struct millrace *m, const struct millrace_options *connect)
{
    json_t *summary = cli_mqtt_letters_summary();
    struct cli_mqtt_letters_scan scan = {
        .database = connect->database, .letter = add_letter, .ctx = summary};

    if (summary != NULL && cli_mqtt_letters_read(m, connect, &scan) != ERR_OK)
        (void)json_object_set_new(summary, "problem", text_json(slice_from_text(err_detail())));
    if (summary != NULL && cli_mqtt_letters_sort(summary) == ERR_OK)
        return summary;
    json_decref(summary);
    return NULL;
}
