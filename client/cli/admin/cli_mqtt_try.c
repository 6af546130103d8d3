/* cli_mqtt_try.c - `millrace mqtt try`: shows the rows that messages would become, without a
 * site. */
#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/admin/cli_mqtt.h"
#include "client/cli/common/cli.h"
#include "client/cli/output/cli_print.h"
#include "client/common/formats/line_write.h"
#include "client/common/payload/payload_history.h"
#include "client/common/payload/payload_type.h"
#include "client/common/payload/sparkplug.h"
#include "storage/base/clk.h"
#include "storage/text/hex.h"
#include "storage/text/plural.h"
#include "storage/text/quote.h"

enum {
    INPUT_MAX = 64 * 1024 * 1024, /* Bytes of a file, a payload or a line. */
    NOTES_MAX = 50,               /* The notes that are shown for one message. */
};

struct trial {
    struct payload_rules *rules;
    struct payload *payload;
    struct sparkplug *sparkplug;
    struct payload_ties_source ties;
    struct cli_mqtt_trial options;
    struct bytes input, binary, notes, out;
    unsigned note_count;
    uint32_t message_count;
    struct line row;
};

/* ---- Input --------------------------------------------------------------------------------- */

/* Read up to the byte `stop`, which is dropped, or to the end. Returns ERR_END if nothing was
 * left. */
static enum err read_until(FILE *file, int stop, struct bytes *text)
{
    int c;

    bytes_clear(text);
    while ((c = getc(file)) != EOF && c != stop) {
        if (text->size == INPUT_MAX)
            return err_set(ERR_TOO_LARGE, "it is longer than %d MiB", INPUT_MAX >> 20);
        bytes_put_u8(text, (uint8_t)c);
    }
    if (ferror(file) || text->failed)
        return err_set(ERR_IO, "%s", strerror(text->failed ? ENOMEM : errno));
    return c == EOF && stop != EOF && text->size == 0 ? ERR_END : ERR_OK;
}

int cli_mqtt_read_rules(const char *path, const char *key, struct payload_rules **ret_rules)
{
    FILE *file = fopen(path, "r");
    struct bytes text = {0};
    enum err err =
        file != NULL ? read_until(file, EOF, &text) : err_set(ERR_IO, "%s", strerror(errno));
    int code = CLI_OK;

    if (file != NULL)
        (void)fclose(file);
    if (err != ERR_OK)
        code = cli_error("mqtt", CLI_USAGE, "cannot read %s: %s", path, err_detail());
    else if (payload_rules_read(path, bytes_text(&text), key, ret_rules) != ERR_OK)
        code = cli_error("mqtt", CLI_USAGE, "%s", err_detail());
    else if (payload_rules_text(*ret_rules)[0] == '\0')
        (void)cli_error("mqtt", CLI_OK, "%s has no %s; using the built-in rules", path, key);
    bytes_fini(&text);
    return code;
}

/* Spaces may separate the bytes. Returns false if the text is not hexadecimal. */
static bool read_hex(struct slice text, struct bytes *out)
{
    bytes_clear(out);
    for (size_t at = 0; at < text.size; at++) {
        int byte = at + 1 < text.size ? hex_byte(text.data + at) : -1;

        if (isspace((unsigned char)text.data[at]))
            continue;
        if (byte < 0)
            return false;
        bytes_put_u8(out, (uint8_t)byte);
        at++;
    }
    return !out->failed;
}

/* Both a topic and a payload may have spaces. JSON shows where it begins; otherwise the topic is
 * taken to have none. */
static const char *find_split(struct slice line, bool hex)
{
    const char *first = memchr(line.data, ' ', line.size);
    const char *json = memmem(line.data, line.size, " {\"", 3);

    if (hex)
        return memrchr(line.data, ' ', line.size);
    if (json == NULL)
        return first;
    for (const char *at = first; at < json; at++) {
        if (strchr("={[\":", *at) != NULL)
            return first;
    }
    return json;
}

/* ---- Output -------------------------------------------------------------------------------- */

static void keep_note(void *ctx, const char *text)
{
    struct trial *trial = ctx;

    if (trial->note_count++ >= NOTES_MAX)
        return;
    bytes_put_text(&trial->notes, "  ");
    bytes_put_text(&trial->notes, text);
    bytes_put_u8(&trial->notes, '\n');
}

static void explain(const struct trial *trial, struct slice topic,
                    const struct payload_result *result)
{
    const struct payload_rule *rule = result->rule;

    (void)fprintf(stderr, "%s: ", quote(topic).text);
    if (rule->number < PAYLOAD_RULES_MAX)
        (void)fprintf(stderr, "%s (%s)", rule->name, rule->topic);
    else if (strcmp(rule->topic, "#") == 0)
        (void)fputs("default rule", stderr);
    else
        (void)fprintf(stderr, "built-in rule %s (%s)", rule->name, rule->topic);
    if (rule->database.size > 0)
        (void)fprintf(stderr, ", database %.*s", (int)rule->database.size, rule->database.data);
    if (result->verdict == PAYLOAD_REJECTED) {
        (void)fprintf(stderr, ": rejected: %s\n", result->reason);
        return;
    }
    if (result->verdict == PAYLOAD_ROWS)
        (void)fprintf(stderr, ": %s\n", plural(result->row_count, "row").text);
    else
        (void)fputs(result->verdict == PAYLOAD_IGNORED ? ": ignored\n" : ": no values\n", stderr);
    (void)fwrite(bytes_text(&trial->notes).data, 1, trial->notes.size, stderr);
    if (trial->note_count > NOTES_MAX)
        (void)fprintf(stderr, "  and %u more\n", trial->note_count - NOTES_MAX);
}

static int compare_tags(const void *left, const void *right)
{
    return slice_compare(((const struct tag *)left)->name, ((const struct tag *)right)->name);
}

static enum err read_nothing(void *ctx, const struct query *query,
                             const struct columns **ret_columns)
{
    (void)ctx;
    (void)query;
    (void)ret_columns;
    return ERR_NOT_FOUND;
}

/* Rows are shown for an empty database. */
static unsigned no_type(void *ctx, struct slice field)
{
    (void)ctx, (void)field;
    return 0;
}

static void print_row(struct trial *trial, const struct payload_result *result, uint32_t at,
                      int64_t now_ns)
{
    const struct line *row = &trial->row;
    struct bytes *out = &trial->out;
    struct payload_history_row placed = {trial->payload, at, result->rule->database, now_ns,
                                         &trial->row};
    bool fits;

    payload_row(trial->payload, at, now_ns, &trial->row);
    placed.database.data = placed.database.size > 0 ? placed.database.data : "";
    for (uint32_t i = 0; i < row->field_count; i++) {
        if (payload_type_is_blank(&row->fields[i]))
            (void)fprintf(stderr, "  \"%s\" is empty: it is stored once it has had another text\n",
                          quote(row->fields[i].name).text);
    }
    fits = payload_retype(trial->payload, &trial->row, no_type, NULL, NULL) != ERR_NO_MEMORY;
    if (row->field_count == 0)
        return;
    fits &= payload_history_place(&trial->ties, &placed, read_nothing, NULL) == ERR_OK;
    qsort(trial->row.tags, row->tag_count, sizeof *row->tags, compare_tags);
    bytes_clear(out);
    fits &= line_write_head(row->table, row->tags, row->tag_count, out);
    for (uint32_t i = 0; i < row->field_count && fits; i++)
        fits = line_write_field(i == 0, row->fields[i].name, row->fields[i].type,
                                row->fields[i].bits, row->fields[i].text, out);
    if (payload_row_has_time(trial->payload, at) || row->time_ns < now_ns ||
        row->time_ns >= now_ns + result->stamps)
        line_write_time(row->time_ns, out);
    else
        bytes_put_u8(out, '\n');
    if (!fits || out->failed)
        (void)fprintf(stderr, "  row %u would be stored, but cannot be shown\n", at + 1);
    else if (isatty(STDOUT_FILENO))
        cli_print_clean_lines(stdout, (const char *)out->data, out->size);
    else
        (void)fwrite(out->data, 1, out->size, stdout);
}

/* ---- Messages ------------------------------------------------------------------------------ */

static int try_message(struct trial *trial, struct slice topic, struct slice bytes)
{
    struct payload_message message = {
        .topic = topic,
        .bytes = bytes,
        .sparkplug = trial->sparkplug,
        .sequence = trial->message_count++,
        .client = slice_from_text(trial->options.identifier),
        .arrival_ns = trial->options.arrival_ns != 0 ? trial->options.arrival_ns : clk_wall_ns()};
    struct payload_result result;

    if (trial->options.hex && !read_hex(bytes, &trial->binary))
        return cli_error("mqtt", CLI_FAILED, "%s: the payload is not pairs of hexadecimal digits",
                         quote(topic).text);
    if (trial->options.hex)
        message.bytes = bytes_text(&trial->binary);
    bytes_clear(&trial->notes);
    trial->note_count = 0;
    if (payload_decode(trial->payload, trial->rules, &message, &result) != ERR_OK)
        return cli_error("mqtt", CLI_FAILED, "%s", err_detail());
    explain(trial, topic, &result);
    for (uint32_t at = 0; at < result.row_count; at++)
        print_row(trial, &result, at, message.arrival_ns);
    if (fflush(stdout) != 0)
        return cli_error("mqtt", CLI_FAILED, "cannot write the rows: %s", strerror(errno));
    return result.verdict == PAYLOAD_REJECTED ? CLI_FAILED : CLI_OK;
}

static int try_lines(struct trial *trial)
{
    int code = CLI_OK;
    enum err err;

    if (isatty(STDIN_FILENO))
        (void)cli_error("mqtt", CLI_OK, "type a topic and a payload on each line; Ctrl-D ends");
    while ((err = read_until(stdin, '\n', &trial->input)) == ERR_OK && !ferror(stdout)) {
        struct slice line = bytes_text(&trial->input), topic = line, bytes = {0};
        const char *split = find_split(line, trial->options.hex);

        if (split != NULL) {
            topic.size = (size_t)(split - line.data);
            bytes = (struct slice){split + 1, line.size - topic.size - 1};
        }
        if (bytes.size == 0 ||
            /* This is how mosquitto_sub prints an empty payload. */
            slice_equal(bytes, slice_from_text("(null)")))
            bytes = slice_from_text("");
        if (line.size > 0 && try_message(trial, topic, bytes) != CLI_OK)
            code = CLI_FAILED;
    }
    if (err != ERR_OK && err != ERR_END)
        return cli_error("mqtt", CLI_FAILED, "cannot read a line: %s", err_detail());
    return code;
}

static int try_all(struct trial *trial, const char *topic, const char *payload)
{
    payload_explain(trial->payload, keep_note, trial);
    if (topic == NULL || (payload == NULL && strcmp(topic, "-") == 0))
        return try_lines(trial);
    if (strpbrk(topic, "+#") != NULL)
        return cli_usage("mqtt", "the topic of a message cannot contain + or #");
    if (payload != NULL)
        return try_message(trial, slice_from_text(topic), slice_from_text(payload));
    if (isatty(STDIN_FILENO))
        return cli_usage("mqtt", "expected a payload after the topic, or on standard input");
    if (read_until(stdin, EOF, &trial->input) != ERR_OK)
        return cli_error("mqtt", CLI_FAILED, "cannot read the payload: %s", err_detail());
    return try_message(trial, slice_from_text(topic), bytes_text(&trial->input));
}

int cli_mqtt_try(const struct cli_mqtt_trial *options, const char *topic, const char *payload)
{
    static struct trial trial;
    struct payload_ties *ties = payload_ties_new(INPUT_MAX);
    int code = options->config != NULL
                   ? cli_mqtt_read_rules(options->config, "mqtt.rules", &trial.rules)
                   : CLI_OK;

    trial.options = *options;
    if (code == CLI_OK && (ties == NULL || (trial.payload = payload_new()) == NULL ||
                           (trial.sparkplug = sparkplug_new(INPUT_MAX, INPUT_MAX)) == NULL))
        code = cli_error("mqtt", CLI_FAILED, "%s", strerror(ENOMEM));
    if (code == CLI_OK) {
        trial.ties = payload_ties_begin(ties, 0);
        code = try_all(&trial, topic, payload);
    }
    payload_ties_free(ties);
    payload_free(trial.payload);
    sparkplug_free(trial.sparkplug);
    payload_rules_free(trial.rules);
    bytes_fini(&trial.input);
    bytes_fini(&trial.binary);
    bytes_fini(&trial.notes);
    bytes_fini(&trial.out);
    return code;
}
