/*
 * target_driver - the target of an uplink (client/uplink/target/target.h), driven by lines on its
 * standard input. tests/harness/target.py starts it.
 *
 *     target_driver to=ADDRESS [OPTION=VALUE...]
 *
 *     claim | drain | wait MS | tables | digest TABLE
 *     write COUNT                    a page of the next COUNT lines of line protocol; -999 is NaN,
 *                                    -998 is a staleness marker, and a vertical tab is a newline
 *     delete TABLE TAG VALUE         of all times
 *     erase TABLE TAG VALUE FIELD    the same as a wide tombstone, for one field
 *     walk SERIES ROWS               a backlog of random walks, paced by target_capacity()
 *
 * Each command prints its events and rows, then "= CODE<tab>STATE<tab>DETAIL".
 */
#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_protocol.h"
#include "client/lib/result.h"
#include "client/uplink/target/http/target_http.h"
#include "client/uplink/target/target_page.h"
#include "client/uplink/target/target_site.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/block/entry.h"
#include "storage/block/series_selector.h"
#include "storage/block/tombstone.h"
#include "storage/query/marker.h"

#define OK(call)    CHECK((call) == ERR_OK)
#define TEXT(slice) (int)(slice).size, (slice).data

enum { WORDS_MAX = 5, WALK_FIELDS = 5 };

static void on_refusal(void *ctx, const struct target_refusal *refusal)
{
    static const char *const reasons[TARGET_REASONS] = {"too_old", "too_large", "unwritable",
                                                        "rejected", "different"};

    (void)ctx;
    printf("%s %.*s %" PRId64 " %" PRId64 " %" PRIu64 "\t%s\n", reasons[refusal->reason],
           TEXT(refusal->table), refusal->first_ns, refusal->last_ns, refusal->values,
           refusal->text);
}

static void on_rename(void *ctx, struct slice table, struct slice field, struct slice as)
{
    (void)ctx;
    printf("renamed %.*s %.*s %.*s\n", TEXT(table), TEXT(field), TEXT(as));
}

static void set(struct columns *columns, struct slice name, enum column_kind kind,
                enum field_type type, uint64_t bits, struct slice text)
{
    uint32_t at = 0;

    OK(columns_column(columns, name, kind, type, &at));
    if (type == FIELD_STRING)
        OK(columns_set_string(columns, at, text.data, text.size));
    else
        columns_set(columns, at, bits);
}

static void begin_row(struct columns *columns, int64_t time_ns)
{
    OK(columns_row(columns));
    set(columns, slice_from_text("time"), COLUMN_TIME, FIELD_INT, (uint64_t)time_ns,
        (struct slice){0});
}

static enum err write_page(struct target *target, const char *table, struct columns *columns)
{
    enum err err = target_write(
        target, &(struct target_page){slice_from_text(table), columns, 0, columns->rows});

    columns_fini(columns);
    return err;
}

static enum err write_lines(struct target *target, uint64_t count)
{
    static struct line line;
    char *text = NULL, table[NAME_SIZE_MAX + 1] = "";
    struct columns columns = {0};
    struct line_parser parser;
    size_t capacity = 0;

    line_parser_init(&parser, 1);
    parser.size_max = ENTRY_SIZE_MAX;
    for (; count > 0 && getline(&text, &capacity, stdin) > 0; count--) {
        for (char *at = text; (at = strchr(at, '\v')) != NULL;)
            *at = '\n';
        line_parser_feed(&parser, text, strlen(text), 0);
        OK(line_parser_next(&parser, &line));
        (void)snprintf(table, sizeof table, "%.*s", TEXT(line.table));
        begin_row(&columns, line.time_ns);
        for (const struct tag *tag = line.tags; tag < line.tags + line.tag_count; tag++)
            set(&columns, tag->name, COLUMN_TAG, FIELD_STRING, 0, tag->value);
        for (const struct line_field *field = line.fields; field < line.fields + line.field_count;
             field++) {
            uint64_t bits = field->bits;

            if (field->type == FIELD_FLOAT && bits == float_to_bits(-999))
                bits = float_to_bits(NAN);
            if (field->type == FIELD_FLOAT && bits == float_to_bits(-998))
                bits = MARKER_BITS;
            set(&columns, field->name, COLUMN_FIELD, field->type, bits, field->text);
        }
    }
    line_parser_fini(&parser);
    free(text);
    return write_page(target, table, &columns);
}

static void walk_row(struct columns *columns, uint64_t series, uint64_t row)
{
    static int64_t tenths[WALK_FIELDS];
    char name[24];

    begin_row(columns, (int64_t)(1700000000 + row) * NS_PER_S);
    (void)snprintf(name, sizeof name, "%" PRIu64, series);
    set(columns, slice_from_text("id"), COLUMN_TAG, FIELD_STRING, 0, slice_from_text(name));
    for (uint64_t i = 0; i < WALK_FIELDS; i++) {
        uint64_t seed[] = {series, row, i};

        tenths[i] += (int64_t)(key_hash(seed, sizeof seed) % 7) - 3;
        set(columns, (struct slice){&"abcde"[i], 1}, COLUMN_FIELD, FIELD_FLOAT,
            float_to_bits((double)tenths[i] / 10), (struct slice){0});
    }
}

/* Prints for each page when it was settled and how long that took, in ms. */
static enum err walk(struct target *target, uint64_t series, uint64_t rows)
{
    static uint64_t written_ns[1 << 16];
    uint64_t start_ns = clk_now_ns(), told = target->state.settled, at = 0;
    enum err err = ERR_OK;

    while (err == ERR_OK && (at < series * rows || told < target->state.written)) {
        uint64_t capacity = at < series * rows ? target_capacity(target) : 0;
        struct columns columns = {0};

        for (uint64_t i = 0; i < capacity && at < series * rows; i += WALK_FIELDS, at++)
            walk_row(&columns, at / rows, at % rows);
        written_ns[(uint16_t)(target->state.written + 1)] = clk_now_ns();
        err = capacity > 0 ? write_page(target, "walk", &columns) : target_wait(target, UINT64_MAX);
        while (told < target->state.settled)
            printf("%" PRIu64 " %" PRIu64 "\n", (clk_now_ns() - start_ns) / 1000000,
                   (clk_now_ns() - written_ns[(uint16_t)++told]) / 1000000);
    }
    return err;
}

static struct slice slice_of(const struct bytes *bytes)
{
    return (struct slice){(const char *)bytes->data, bytes->size};
}

static enum err erase(struct target *target, char **words, bool is_wide)
{
    struct tombstone tombstone = {.first_ns = INT64_MIN, .last_ns = INT64_MAX};
    struct slice table = slice_from_text(words[1]), value = slice_from_text(words[3]);
    struct slice field = slice_from_text(words[4]);
    struct bytes key = {0}, tables = {0}, choice = {0}, fields = {0};
    enum err err;

    bytes_put_string(&key, "local", 5);
    if (is_wide) {
        size_t begun = series_selector_begin(SERIES_SELECTOR_IN, &choice);

        bytes_put_string(&choice, words[2], strlen(words[2]));
        series_selector_set_put(&value, 1, &choice);
        series_selector_end(begun, &choice);
        series_selector_set_put(&table, 1, &tables);
        series_selector_set_put(&field, 1, &fields);
    } else {
        bytes_put_string(&key, table.data, table.size);
        tombstone.conditions[0].tag = slice_from_text(words[2]);
        tombstone.conditions[0].value = value;
        tombstone.condition_count = 1;
    }
    tombstone.table_key = slice_of(&key);
    tombstone.tables = slice_of(&tables);
    tombstone.choice = slice_of(&choice);
    tombstone.fields = slice_of(&fields);
    err = target_delete(target, &tombstone);
    bytes_fini(&key);
    bytes_fini(&tables);
    bytes_fini(&choice);
    bytes_fini(&fields);
    return err;
}

/* Prints the tags of each row, and its count if it has one. */
static enum err print_query(struct target *target, const char *table)
{
    struct query query = {.database = "local",
                          .table = table,
                          .about = *table == '\0' ? QUERY_TABLES : QUERY_ROWS,
                          .from_ns = INT64_MIN,
                          .to_ns = INT64_MAX};
    struct millrace_result result = {0};
    enum err err;

    if (*table != '\0')
        query_set_digest(&query);
    err = target_query(target, &query, &result);
    for (uint32_t row = 0; err == ERR_OK && row < result.row_count; row++) {
        for (uint32_t i = 0; i < result.columns.count; i++) {
            const struct column *column = &result.columns.columns[result.order[i]];

            if (column->kind == COLUMN_TAG)
                printf("%.*s ", TEXT(columns_text(column, result.rows[row])));
            else if (strcmp(column->name, "count") == 0)
                printf("%" PRIu64, column->values[result.rows[row]]);
        }
        putchar('\n');
    }
    result_fini(&result);
    return err;
}

static enum err run(struct target *target, char **words)
{
    uint64_t number = strtoull(words[1], NULL, 10);

    if (strcmp(words[0], "claim") == 0)
        return target_claim(target);
    if (strcmp(words[0], "drain") == 0)
        return target_drain(target);
    if (strcmp(words[0], "wait") == 0)
        return target_wait(target, clk_now_ns() + number * NS_PER_MS);
    if (strcmp(words[0], "write") == 0)
        return write_lines(target, number);
    if (strcmp(words[0], "walk") == 0)
        return walk(target, number, strtoull(words[2], NULL, 10));
    if (strcmp(words[0], "delete") == 0 || strcmp(words[0], "erase") == 0)
        return erase(target, words, words[0][0] == 'e');
    CHECK(strcmp(words[0], "tables") == 0 || strcmp(words[0], "digest") == 0);
    return print_query(target, words[1]);
}

static const char *option(char **argv, const char *name, const char *otherwise)
{
    for (size_t size = strlen(name); *argv != NULL; argv++)
        if (strncmp(*argv, name, size) == 0 && (*argv)[size] == '=')
            return *argv + size + 1;
    return otherwise;
}

static void report(const struct target *target, enum err err)
{
    struct target_state state = target != NULL ? target->state : (struct target_state){0};

    printf("= %s\t%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\t%s\n", err_name(err),
           state.written, state.settled, state.values_stored, state.bytes_sent,
           err == ERR_OK ? "" : err_detail());
    (void)fflush(stdout);
}

int main(int argc, char **argv)
{
    struct target_options options = {
        .name = "hq",
        .database = "plant",
        .to = option(argv, "to", ""),
        .into = option(argv, "into", NULL),
        .tag = option(argv, "tag", NULL),
        .tls_ca = option(argv, "tls_ca", NULL),
        .tls_cert = option(argv, "tls_cert", NULL),
        .tls_key = option(argv, "tls_key", NULL),
        .token_file = option(argv, "token_file", NULL),
        .user = option(argv, "user", NULL),
        .bytes_per_second = strtoull(option(argv, "bytes_per_second", "0"), NULL, 10),
        .timeout_ns = strtoull(option(argv, "patience_ms", "0"), NULL, 10) * NS_PER_MS,
        .on_refusal = on_refusal,
        .on_rename = on_rename,
    };
    struct target *target = NULL;
    char command[256], none[] = "";
    enum err err;

    (void)argc;
    (void)signal(SIGPIPE, SIG_IGN);
    err =
        (strstr(options.to, "://") != NULL ? target_http_new : target_site_new)(&options, &target);
    report(target, err);
    while (target != NULL && fgets(command, sizeof command, stdin) != NULL) {
        char *words[WORDS_MAX], *rest = NULL;

        for (size_t i = 0; i < WORDS_MAX; i++) {
            words[i] = strtok_r(i == 0 ? command : NULL, " \n", &rest);
            words[i] = words[i] != NULL ? words[i] : none;
        }
        report(target, run(target, words));
    }
    target_free(target);
    return 0;
}
