#include <stdlib.h>

#include "client/cli/admin/cli_invite.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/output/cli_print.h"
#include "storage/text/number_text.h"

static json_t *time_json(int64_t time_ns)
{
    char text[NUMBER_TEXT_SIZE];

    number_text_utc(time_ns / NS_PER_S, 0, text);
    return json_string(text);
}

static json_t *roles_json(uint8_t roles)
{
    json_t *list = json_array();

    for (unsigned role = ACCESS_READER; role < ACCESS_ROLES; role *= 2)
        if ((roles & role) != 0)
            (void)json_array_append_new(list, json_string(access_role_name(role)));
    return list;
}

static json_t *to_json(const struct invitation *invitation)
{
    struct reader reader = reader_on(invitation->databases, invitation->databases_size);
    json_t *databases = json_array(), *joined = json_array();

    while (reader_left(&reader) > 0) {
        struct slice name = reader_slice(&reader, NAME_SIZE_MAX);

        (void)json_array_append_new(databases, cli_print_json_text(name.data, name.size));
    }
    for (uint32_t i = 0; i < invitation->use_count; i++) {
        const struct invitation_use *use = &invitation->uses[i];

        (void)json_array_append_new(
            joined, use->node == 0 ? json_pack("{s:s}", "client", use->client)
                                   : json_pack("{s:I, s:b}", "node", (json_int_t)use->node,
                                               "pending", use->is_pending));
    }
    return json_pack("{s:s, s:s, s:s, s:i, s:o, s:o, s:s, s:I, s:s, s:o, s:o, s:b, s:o}", "id",
                     invitation_id(invitation->secret_hash).text, "kind",
                     invitation_kind_name(invitation->kind), "state",
                     invitation_state_name(invitation->state), "uses", (int)invitation->uses_max,
                     "created", time_json(invitation->created_ns), "expires",
                     time_json(invitation->created_ns + invitation->period_ns), "inviter",
                     invitation->inviter, "node", (json_int_t)invitation->node, "client",
                     invitation->client, "roles", roles_json(invitation->roles), "databases",
                     databases, "replace", invitation->replaces, "joined", joined);
}

static void add_row(struct cli_table *table, const struct invitation *invitation)
{
    char expires[NUMBER_TEXT_SIZE];

    number_text_utc((invitation->created_ns + invitation->period_ns) / NS_PER_S, 0, expires);
    cli_table_row(table);
    cli_table_cell(table, "%s", invitation_id(invitation->secret_hash).text);
    cli_table_cell(table, "%s", invitation_kind_name(invitation->kind));
    cli_table_cell(table, "%s", invitation_state_name(invitation->state));
    cli_table_cell(table, "%" PRIu32 "/%" PRIu32, invitation->use_count, invitation->uses_max);
    cli_table_cell(table, "%s", expires);
    if (invitation->node != 0)
        cli_table_cell(table, "node %" PRIu64, invitation->node);
    else
        cli_table_cell(table, "%s", invitation->client[0] != '\0' ? invitation->client : "-");
    for (uint32_t i = 0; i < invitation->use_count; i++) {
        const struct invitation_use *use = &invitation->uses[i];

        if (use->node != 0)
            cli_table_note(table, "  node %" PRIu64 " has joined%s\n", use->node,
                           use->is_pending ? ", but has not connected yet" : "");
        else if (invitation->client[0] == '\0')
            cli_table_note(table, "  %s has joined\n", use->client);
    }
}

static int print_table(const struct invitation *list, uint32_t count)
{
    static const struct cli_table_column columns[] = {
        {"id", -8, 0},  {"kind", -11, 0},    {"state", -8, 0},
        {"used", 5, 0}, {"expires", -20, 0}, {"for", 0, 0},
    };
    struct cli_table table;

    cli_table_init(&table, columns, sizeof columns / sizeof *columns);
    for (uint32_t at = 0; at < count; at++)
        add_row(&table, &list[at]);
    return cli_table_print(&table) ? CLI_OK : cli_error("cluster", CLI_FAILED, "out of memory");
}

static int print_json(const struct invitation *list, uint32_t count)
{
    json_t *items = json_array(), *root;

    for (uint32_t at = 0; at < count; at++)
        (void)json_array_append_new(items, to_json(&list[at]));
    root = json_pack("{s:o}", "invitations", items);
    cli_json_print(root);
    json_decref(root);
    return CLI_OK;
}

static int compare_created(const void *left, const void *right)
{
    const struct invitation *a = left, *b = right;

    return (a->created_ns > b->created_ns) - (a->created_ns < b->created_ns);
}

int cli_invite_list_print(struct slice response, bool json)
{
    struct reader reader = reader_on(response.data, response.size);
    struct invitation *list = NULL;
    uint32_t count = 0, capacity = 0;
    int code = CLI_OK;

    while (code == CLI_OK && reader_left(&reader) > 0) {
        if (!ARRAY_GROW(list, capacity, count, 8))
            code = cli_error("cluster", CLI_FAILED, "out of memory");
        else if (invitation_get(reader_slice(&reader, response.size), &list[count++]) != ERR_OK)
            code = cli_error("cluster", CLI_FAILED, "%s", err_detail());
    }
    if (code == CLI_OK && count > 0)
        qsort(list, count, sizeof *list, compare_created);
    if (code == CLI_OK)
        code = json ? print_json(list, count) : print_table(list, count);
    free(list);
    return code;
}
