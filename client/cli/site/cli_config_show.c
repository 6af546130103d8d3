/*
 * cli_config_show.c - `millrace config get` and `list`.
 */
#include <inttypes.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/output/cli_print.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_config_settings.h"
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
