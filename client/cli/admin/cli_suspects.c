#include "client/cli/admin/cli_suspects.h"

#include "client/lib/client_access.h"
#include "client/lib/client_config.h"

enum { PRINTED_MAX = 200 };

struct names {
    json_t *list; /* Borrowed. */
    bool failed;  /* There was no memory. */
};

static void add_name(struct names *names, struct slice name)
{
    names->failed |= json_array_append_new(names->list, json_stringn(name.data, name.size)) != 0;
}

static void add_client(void *names, const struct access_info *client)
{
    if ((client->roles & ACCESS_ADMIN) == 0)
        add_name(names, client->name);
}

/* These settings send data away, or admit clients without a token. A word that is only part of
 * another value costs the operator a needless look. */
static void add_settings(struct names *names, const struct document *settings)
{
    static const struct {
        const char *word, *path;
    } all[] = {{"brokers", "mqtt.brokers"},
               {"alertmanager", "alertmanager"},
               {"backup", "backup"},
               {"client_ca", "tls.client_ca"},
               {"required", "access.required"}};

    for (size_t i = 0; settings != NULL && i < sizeof all / sizeof *all; i++)
        if (memmem(settings->body->bytes, settings->body->size, all[i].word, strlen(all[i].word)))
            add_name(names, slice_from_text(all[i].path));
}

static enum err fill(struct millrace *m, json_t *lists)
{
    struct names names = {.list = json_object_get(lists, "clients")};
    enum millrace_code got = client_access_each(m, add_client, &names);
    struct config_listing listing;
    const struct document *webhooks;
    uint32_t count;
    enum err err = got == MILLRACE_OK ? client_config_read(m, "", false, &listing)
                                      : err_set((enum err)got, "%s", millrace_last_error(m));

    if (err != ERR_OK)
        return err;
    names.list = json_object_get(lists, "webhooks");
    webhooks = documents_with_prefix(&listing.documents, CONFIG_WEBHOOKS, &count);
    for (uint32_t i = 0; i < count; i++)
        add_name(&names, slice_from_text(webhooks[i].name));
    names.list = json_object_get(lists, "settings");
    add_settings(&names, documents_find(&listing.documents, slice_from_text(DOCUMENT_SETTINGS)));
    documents_fini(&listing.documents);
    return names.failed ? err_set(ERR_NO_MEMORY, "out of memory") : ERR_OK;
}

int cli_suspects_list(struct millrace *m, json_t **ret_lists)
{
    json_t *lists = json_pack("{s:[], s:[], s:[]}", "clients", "webhooks", "settings");

    if ((lists == NULL ? err_set(ERR_NO_MEMORY, "out of memory") : fill(m, lists)) == ERR_OK) {
        *ret_lists = lists;
        return CLI_OK;
    }
    json_decref(lists);
    return cli_error("cluster", CLI_FAILED,
                     "the node is revoked, but the clients cannot be listed: %s; run this command "
                     "again",
                     err_detail());
}

static void print_list(const char *advice, const json_t *list)
{
    size_t count = json_array_size(list);

    if (count == 0)
        return;
    printf("%s: ", advice);
    for (size_t i = 0; i < count && i < PRINTED_MAX; i++)
        printf("%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(list, i)));
    if (count > PRINTED_MAX)
        printf(", and %zu more, which --json lists", count - PRINTED_MAX);
    putchar('\n');
}

void cli_suspects_print(const json_t *lists)
{
    print_list("Check that these clients, and their tokens, are yours",
               json_object_get(lists, "clients"));
    print_list("Check where these webhooks lead", json_object_get(lists, "webhooks"));
    print_list("Check these stored settings", json_object_get(lists, "settings"));
}
