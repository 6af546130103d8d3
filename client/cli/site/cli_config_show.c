/*
 * cli_config_show.c - `millrace config show`, `get` and `list`.
 */
#include <inttypes.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/output/cli_print.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"
#include "client/common/monitoring/monitoring_document.h"
#include "storage/text/quote.h"

const struct document *cli_config_show_find(const struct documents *documents, const char *name)
{
    const struct document *found = documents_find(documents, slice_from_text(name));
    json_t *names;

    if (found != NULL)
        return found;
    names = json_object();
    for (uint32_t i = 0; i < documents->count; i++)
        (void)json_object_set_new(names, documents->items[i].name, json_null());
    (void)err_set(ERR_NOT_FOUND, "%s is not stored%s", name, cli_config_suggest(names, name));
    json_decref(names);
    return NULL;
}

/* ---- show ---------------------------------------------------------------------------------- */

/* Add a node to the row that has the same value, source and own value, or to a new row. */
static void add_to_row(json_t *rows, json_t *setting, json_t *server)
{
    size_t at = json_array_size(rows);
    json_t *row;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *other = json_array_get(rows, i);

        if (!json_equal(json_object_get(other, "path"), json_object_get(setting, "path")))
            continue;
        at = i + 1;
        if (json_equal(json_object_get(other, "value"), json_object_get(setting, "value")) &&
            json_equal(json_object_get(other, "source"), json_object_get(setting, "source")) &&
            json_equal(json_object_get(other, "own"), json_object_get(setting, "own"))) {
            (void)json_array_append(json_object_get(other, "nodes"), server);
            return;
        }
    }
    row = json_copy(setting);
    (void)json_object_set_new(row, "nodes", json_pack("[O]", server));
    (void)json_array_insert_new(rows, at, row);
}

static void add_node(const struct cli_config *config, const json_t *node, json_t *result)
{
    const json_t *settings = cli_config_nodes_list(node, "settings");
    json_t *documents = json_object_get(node, "documents"),
           *server = json_object_get(node, "server");

    for (size_t i = 0; i < json_array_size(settings); i++) {
        json_t *setting = json_array_get(settings, i);
        bool is_wanted = config->count == 0;

        for (int word = 0; word < config->count; word++)
            is_wanted |=
                cli_config_settings_selects(config->words[word], cli_json_string(setting, "path"));
        if (is_wanted)
            add_to_row(json_object_get(result, "settings"), setting, server);
    }
    (void)json_array_append_new(json_object_get(result, "nodes"),
                                json_pack("{s:O, s:I, s:b, s:O?}", "server", server, "version",
                                          (json_int_t)cli_json_integer(documents, "version"),
                                          "skipped", cli_json_flag(documents, "skipped"), "errors",
                                          json_object_get(documents, "errors")));
}

static void print_row(const json_t *row, size_t node_count)
{
    const json_t *nodes = json_object_get(row, "nodes");
    const char *own = cli_json_string(row, "own"), *value = cli_json_string(row, "value");

    printf("%-29s %-8s %s", cli_json_string(row, "path"), cli_json_string(row, "source"), value);
    if (own[0] != '\0' && strcmp(own, value) != 0)
        printf(", overriding %s", own);
    for (size_t i = 0; i < json_array_size(nodes) && json_array_size(nodes) < node_count; i++)
        printf("%s %" PRId64,
               i > 0                        ? ","
               : json_array_size(nodes) > 1 ? " on nodes"
                                            : " on node",
               (int64_t)json_integer_value(json_array_get(nodes, i)));
    putchar('\n');
}

static void print_problems(const json_t *node, int64_t newest)
{
    const json_t *errors = json_object_get(node, "errors");
    int64_t server = cli_json_integer(node, "server");

    if (cli_json_integer(node, "version") < newest)
        printf("node %" PRId64 ": has not applied version %" PRId64 " yet\n", server, newest);
    if (cli_json_flag(node, "skipped"))
        printf("node %" PRId64 ": runs with --skip-documents\n", server);
    for (size_t i = 0; i < json_array_size(errors); i++)
        printf("node %" PRId64 ": failed: %s\n", server,
               cli_json_string(json_array_get(errors, i), "error"));
}

static void print_settings(const json_t *result)
{
    const json_t *rows = json_object_get(result, "settings"),
                 *nodes = json_object_get(result, "nodes");
    const json_t *unreachable = json_object_get(result, "unreachable");
    int64_t newest = 0;

    printf("%-29s %-8s %s\n", "setting", "source", "value");
    for (size_t i = 0; i < json_array_size(rows); i++)
        print_row(json_array_get(rows, i), json_array_size(nodes));
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (cli_json_integer(json_array_get(nodes, i), "version") > newest)
            newest = cli_json_integer(json_array_get(nodes, i), "version");
    for (size_t i = 0; i < json_array_size(nodes); i++)
        print_problems(json_array_get(nodes, i), newest);
    for (size_t i = 0; i < json_array_size(unreachable); i++)
        printf("node %" PRId64 ": unreachable\n",
               (int64_t)json_integer_value(json_array_get(unreachable, i)));
}

/* It needs only the nodes' status, so it works without a quorum. */
int cli_config_show(struct cli_config *config)
{
    json_t *site = NULL, *nodes, *result;
    int code = cli_config_connect(config);
    enum err err;

    if (code != CLI_OK)
        return code;
    err = cli_config_nodes_status(config, true, &site);
    nodes = json_object_get(site, "nodes");
    if (err == ERR_OK && json_array_size(nodes) == 0)
        err = err_set(ERR_UNAVAILABLE, "no node has sent its status");
    for (int i = 0; (i == 0 || i < config->count) && err == ERR_OK; i++)
        err = cli_config_nodes_check_path(json_array_get(nodes, 0),
                                          i < config->count ? config->words[i] : NULL);
    result = json_pack("{s:[], s:[], s:O?}", "settings", "nodes", "unreachable",
                       json_object_get(site, "unreachable"));
    for (size_t i = 0; i < json_array_size(nodes); i++)
        add_node(config, json_array_get(nodes, i), result);
    if (err != ERR_OK)
        code = cli_config_failed(err);
    else if (config->json)
        cli_json_print(result);
    else
        print_settings(result);
    json_decref(result);
    json_decref(site);
    return code;
}

/* ---- get ----------------------------------------------------------------------------------- */

static enum err print_text(const struct cli_config *config, uint64_t version, struct slice text)
{
    if (config->json) {
        json_t *result =
            json_pack("{s:s, s:I, s:o}", "name", config->words[0], "version", (json_int_t)version,
                      "text", cli_print_json_text(text.data, text.size));

        cli_json_print(result);
        json_decref(result);
    } else {
        (void)fwrite(text.data, 1, text.size, stdout);
    }
    return fflush(stdout) == 0 && !ferror(stdout) ? ERR_OK
                                                  : err_set(ERR_IO, "cannot write the output");
}

static enum err get_setting(const struct cli_config *config, const struct documents *documents)
{
    const struct document *stored = documents_find(documents, slice_from_text(DOCUMENT_SETTINGS));
    const char *path = config->words[0];
    json_t *map = json_object();
    enum err err = stored == NULL
                       ? ERR_OK
                       : cli_config_settings_read(map, DOCUMENT_SETTINGS, document_body(stored));

    if (err == ERR_OK && (stored == NULL || json_object_get(map, path) == NULL))
        err = err_set(ERR_NOT_FOUND, "%s is not stored%s", path, cli_config_suggest(map, path));
    else if (err == ERR_OK)
        err = print_text(config, stored->version, slice_from_text(cli_json_string(map, path)));
    if (err == ERR_OK && !config->json)
        putchar('\n');
    json_decref(map);
    return err;
}

int cli_config_show_get(struct cli_config *config)
{
    const char *name = config->words[0];
    char kind[DOCUMENT_NAME_MAX + 1] = DOCUMENT_SETTINGS;
    const struct document *document;
    struct config_listing listing;
    enum err err = documents_check_name(slice_from_text(name));
    int code;

    if (err != ERR_OK)
        return cli_config_failed(err);
    if (text_starts_with(name, DOCUMENT_SECRETS))
        return cli_error("config", CLI_FAILED, "a secret cannot be read back; put a new one");
    /* The other documents of the kind are for suggestions. */
    if (strchr(name, '/') != NULL)
        (void)snprintf(kind, sizeof kind, "%.*s", (int)strcspn(name, "/") + 1, name);
    else if (strcmp(name, MONITORING_DOCUMENT) == 0)
        memcpy(kind, name, sizeof MONITORING_DOCUMENT);
    code = cli_config_read(config, kind, false, &listing);
    if (code != CLI_OK)
        return code;
    if (strchr(name, '/') == NULL && strchr(name, '.') != NULL)
        err = get_setting(config, &listing.documents);
    else if ((document = cli_config_show_find(&listing.documents, name)) == NULL)
        err = ERR_NOT_FOUND;
    else
        err = print_text(config, document->version, document_body(document));
    documents_fini(&listing.documents);
    return err == ERR_OK ? CLI_OK : cli_config_failed(err);
}

/* ---- list ---------------------------------------------------------------------------------- */

static bool is_secret(const struct document *document)
{
    return text_starts_with(document->name, DOCUMENT_SECRETS);
}

static void list_json(const struct documents *documents)
{
    json_t *list = json_array(), *result;

    for (uint32_t i = 0; i < documents->count; i++) {
        const struct document *item = &documents->items[i];

        (void)json_array_append_new(
            list,
            json_pack("{s:s, s:I, s:o}", "name", item->name, "version", (json_int_t)item->version,
                      "bytes", is_secret(item) ? json_null() : json_integer(item->body->size)));
    }
    result = json_pack("{s:I, s:o}", "version", (json_int_t)documents->version, "documents", list);
    cli_json_print(result);
    json_decref(result);
}

static bool list_table(const struct documents *documents)
{
    static const struct cli_table_column columns[] = {
        {"document", -40, 0}, {"version", 8, 0}, {"bytes", 8, 0}};
    struct cli_table table;

    cli_table_init(&table, columns, sizeof columns / sizeof *columns);
    for (uint32_t i = 0; i < documents->count; i++) {
        const struct document *item = &documents->items[i];

        cli_table_row(&table);
        cli_table_cell(&table, "%s", item->name);
        cli_table_cell(&table, "%" PRIu64, item->version);
        if (is_secret(item))
            cli_table_cell(&table, "-");
        else
            cli_table_cell(&table, "%" PRIu32, item->body->size);
    }
    return cli_table_print(&table);
}

int cli_config_show_list(struct cli_config *config)
{
    struct config_listing listing;
    int code = cli_config_read(config, config->count > 0 ? config->words[0] : "", false, &listing);

    if (code != CLI_OK)
        return code;
    if (config->json)
        list_json(&listing.documents);
    else if (!list_table(&listing.documents))
        code = cli_error("config", CLI_FAILED, "no memory for the list");
    documents_fini(&listing.documents);
    return code;
}
