#include "client/gateway/opcua/opcua_command.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/common/formats/line_write.h"
#include "client/gateway/opcua/opcua_collector.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/number_text.h"
#include "storage/text/quote.h"

enum err opcua_command_identity(struct opcua_identity *identity)
{
    bool is_new = false;
    enum err err = opcua_identity_create(identity, &is_new);

    if (err == ERR_OK)
        err = opcua_identity_load(identity);
    if (err == ERR_OK)
        printf("%s %s and %s\nsha256 %s\nCopy both to the site's other gateways, and trust the "
               "certificate on each server.\n",
               is_new ? "wrote" : "kept", identity->cert_path, identity->key_path,
               identity->fingerprint.text);
    return err;
}

static int64_t wall_ns(void *ctx)
{
    (void)ctx;
    return clk_wall_ns();
}

static void print_problem(void *ctx, const char *path, const char *reason)
{
    ++*(uint32_t *)ctx;
    printf("# left out %s: %s\n", path, reason);
}

/* ---- browse -------------------------------------------------------------------------------- */

static void print_leaf(void *ctx, const struct line_field *leaf)
{
    char number[NUMBER_TEXT_VALUE_SIZE];

    ++*(uint32_t *)ctx;
    printf("  %.*s = ", (int)leaf->name.size, leaf->name.data);
    if (leaf->type == FIELD_STRING) {
        printf("\"%s\"\n", quote(leaf->text).text);
    } else {
        *number_text_value(number, leaf->type == FIELD_BOOL ? FIELD_INT : leaf->type, leaf->bits) =
            '\0';
        puts(number);
    }
}

static enum err print_variable(struct opcua_series *series, const struct opcua_node *node,
                               const UA_DataValue *data)
{
    enum err err = opcua_types_learn_value(&series->types, series->session, &data->value);
    const char *problem = UA_StatusCode_name(data->status);
    uint32_t leaves = 0;

    if (node->members > 0 &&
        (!UA_Variant_isScalar(&data->value) || data->value.type == OPCUA_TYPE(EXTENSIONOBJECT)))
        return err;
    if (!UA_StatusCode_isBad(data->status))
        problem = opcua_value_flatten(&series->types, slice_from_text(node->path), &data->value,
                                      print_leaf, &leaves);
    else if (opcua_session_is_too_large(data->status))
        problem = OPCUA_TOO_LARGE;
    if (leaves == 0)
        printf("  %s: %s\n", node->path, problem != NULL ? problem : "no value");
    return err;
}

/* A Read of `count` variables has failed with `err`. A value that is too large makes the server
 * refuse it, or ends the connection. Returns ERR_OK if smaller Reads may work, and ERR_END if the
 * only variable is the cause. */
static enum err narrow_down(struct opcua_session *session, uint32_t count, enum err err)
{
    if (!opcua_session_is_too_large(session->status) &&
        (err != ERR_UNAVAILABLE || session->status == UA_STATUSCODE_BADTIMEOUT))
        return opcua_session_shrink(session, count) ? ERR_OK : err;
    if (!session->is_connected) {
        opcua_session_close(session); /* Some servers end it with the connection. */
        if ((err = opcua_session_connect(session)) != ERR_OK)
            return err;
    }
    session->batch = max_u32(1, count / 2);
    return count > 1 ? ERR_OK : ERR_END;
}

/* Print the variables among the nodes from `*at` on that fit into one request, and advance. */
static enum err print_variables(struct opcua_collector *collector, uint32_t *at)
{
    const struct opcua_tree *tree = &collector->tree;
    const struct opcua_node *nodes[OPCUA_BATCH_MAX];
    UA_NodeId ids[OPCUA_BATCH_MAX];
    UA_ReadResponse response = {0};
    uint32_t count = 0, end = *at;
    enum err err = ERR_OK;

    for (; end < tree->count && count < collector->session.batch; end++) {
        nodes[count] = &tree->nodes[end];
        ids[count] = tree->nodes[end].id;
        count += tree->nodes[end].is_selected;
    }
    if (count > 0)
        err = opcua_session_read(&collector->session, ids, count, UA_ATTRIBUTEID_VALUE, &response);
    if (err != ERR_OK && (err = narrow_down(&collector->session, count, err)) == ERR_END) {
        printf("  %s: %s\n", nodes[0]->path, OPCUA_TOO_LARGE);
        collector->session.batch = OPCUA_BATCH_MAX;
        *at = end;
        return ERR_OK;
    }
    if (err != ERR_OK || response.resultsSize < count)
        return err;
    for (uint32_t i = 0; i < count && err == ERR_OK; i++)
        err = print_variable(&collector->series, nodes[i], &response.results[i]);
    UA_ReadResponse_clear(&response);
    *at = end;
    return err;
}

enum err opcua_command_browse(const struct opcua_server *server)
{
    struct opcua_server whole = *server;
    struct opcua_collector *collector =
        opcua_collector_new(&whole, (struct opcua_host){.now_ns = wall_ns});
    uint32_t problems = 0;
    enum err err;

    if (collector == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to browse");
    whole.paths = opcua_config_default(server->url).paths;
    whole.exclude.count = 0;
    err = opcua_session_connect(&collector->session);
    while (err == ERR_OK)
        err = opcua_tree_step(&collector->tree, &collector->session);
    if (err == ERR_END) {
        puts("variables");
        err = ERR_OK;
    }
    for (uint32_t at = 0; err == ERR_OK && at < collector->tree.count;)
        err = print_variables(collector, &at);
    for (uint32_t i = 0; err == ERR_OK && i < collector->tree.count; i++) {
        if (collector->tree.nodes[i].problem != NULL)
            print_problem(&problems, collector->tree.nodes[i].path,
                          collector->tree.nodes[i].problem);
    }
    opcua_collector_free(collector);
    return err;
}

static void print_endpoint(const UA_EndpointDescription *endpoint)
{
    static const char *const modes[] = {"Invalid", "None", "Sign", "SignAndEncrypt"};
    struct slice policy = opcua_session_slice(endpoint->securityPolicyUri);
    const char *hash = memchr(policy.data, '#', policy.size);
    bool is_secure = endpoint->securityMode != UA_MESSAGESECURITYMODE_NONE;
    bool anonymous = opcua_session_can_use(endpoint, is_secure, false);
    bool password = opcua_session_can_use(endpoint, is_secure, true);

    if (hash != NULL)
        policy = (struct slice){hash + 1, (size_t)(policy.data + policy.size - hash - 1)};
    printf("  %-15s %-22s %s\n", modes[endpoint->securityMode <= 3 ? endpoint->securityMode : 0],
           quote(policy).text,
           anonymous ? (password ? "anonymous or password" : "anonymous")
                     : (password ? "password" : "not usable"));
}

static const UA_EndpointDescription *find_endpoint(const UA_GetEndpointsResponse *list,
                                                   bool is_secure, bool has_user)
{
    for (size_t i = 0; i < list->endpointsSize; i++) {
        if (opcua_session_can_use(&list->endpoints[i], is_secure, has_user))
            return &list->endpoints[i];
    }
    return NULL;
}

static void print_section(const char *url, const UA_EndpointDescription *secure, bool has_user)
{
    printf("\nopcua:\n  - name: plc\n    url: %s\n", url);
    if (secure != NULL)
        printf("    server_sha256: %s\n",
               opcua_identity_fingerprint(opcua_session_slice(secure->serverCertificate)).text);
    else
        puts("    security: none");
    if (has_user)
        puts("    user: historian\n    password_file: plc.password");
    puts("    paths: [\"#\"]");
    if (secure != NULL)
        puts("\n# Compare the fingerprint with the one that the server itself shows. With this\n"
             "# section in the configuration, `millrace-gateway browse plc` lists the variables.");
}

enum err opcua_command_browse_url(const char *url)
{
    struct opcua_server server = opcua_config_default(url);
    struct opcua_session session = {.server = &server, .host.now_ns = wall_ns};
    const UA_EndpointDescription *open, *anonymous, *secure;
    UA_GetEndpointsResponse list;
    enum err err = opcua_session_endpoints(&session, &list);

    if (err != ERR_OK)
        return err;
    puts("endpoints");
    for (size_t i = 0; i < list.endpointsSize; i++)
        print_endpoint(&list.endpoints[i]);
    open = find_endpoint(&list, false, false);
    anonymous = find_endpoint(&list, true, false);
    secure = anonymous != NULL ? anonymous : find_endpoint(&list, true, true);
    if (open != NULL)
        err = opcua_command_browse(&server);
    if (open != NULL || secure != NULL)
        print_section(url, secure, secure != anonymous);
    else
        err = err_set(ERR_DENIED, "no endpoint is usable; enable SignAndEncrypt with "
                                  "Basic256Sha256 or a newer policy on the server");
    UA_GetEndpointsResponse_clear(&list);
    return err;
}

/* ---- try ----------------------------------------------------------------------------------- */

/* Line protocol cannot express NaN, so a row without a value shows only its quality. */
static void print_row(void *ctx, const struct line *row, bool is_first)
{
    struct bytes out = {0};
    bool has_field = false;

    (void)ctx;
    if (!is_first)
        return;
    (void)line_write_head(row->table, row->tags, row->tag_count, &out);
    for (uint32_t i = 0; i < row->field_count; i++) {
        const struct line_field *field = &row->fields[i];

        has_field |=
            line_write_field(!has_field, field->name, field->type, field->bits, field->text, &out);
    }
    line_write_time(row->time_ns, &out);
    for (size_t i = 0; i < out.size; i++)
        putchar(out.data[i] >= ' ' || out.data[i] == '\n' ? out.data[i] : '?');
    bytes_fini(&out);
}

/* Whether a variable has no sample yet, or may still turn out to be too large. */
static bool awaits_samples(const struct opcua_series *series)
{
    for (uint32_t i = 0; i < series->variable_count; i++) {
        if (series->variables[i].state == OPCUA_MONITORED && !series->variables[i].has_sample)
            return true;
    }
    return series->has_suspects;
}

static enum err print_summary(struct opcua_collector *collector)
{
    struct opcua_series *series = &collector->series;
    uint32_t problems = 0, count;

    for (uint32_t i = 0; i < series->variable_count; i++) {
        if (series->variables[i].state == OPCUA_MONITORED && !series->variables[i].has_sample)
            series->variables[i].problem = "the server sent no value within the timeout";
    }
    count = opcua_collector_survey(collector, print_problem, &problems);
    if (collector->session.clock.offset_s != 0)
        printf("# the server's clock is %+" PRId64 " s off, which is corrected\n",
               collector->session.clock.offset_s);
    if (count > 0)
        printf("# the server queues %" PRIu32 " samples of a variable\n",
               collector->publish.queue_size);
    printf("# %" PRIu32 " variables, %" PRIu32 " left out\n", count, problems);
    return count > 0 ? ERR_OK : err_set(ERR_INVALID, OPCUA_NO_VARIABLES);
}

enum err opcua_command_try(const struct opcua_server *server)
{
    struct opcua_collector *collector =
        opcua_collector_new(server, (struct opcua_host){.now_ns = wall_ns, .put = print_row});
    uint64_t end_ms;
    enum err err = ERR_OK;

    if (collector == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for server %s", server->name);
    collector->is_active = true;
    while (err == ERR_OK && (!collector->has_tree || collector->is_monitoring))
        err = opcua_collector_step(collector);
    end_ms = clk_coarse_ms() + (uint64_t)(server->timeout_ns / NS_PER_MS);
    while (err == ERR_OK && awaits_samples(&collector->series) && clk_coarse_ms() < end_ms)
        err = opcua_collector_step(collector);
    if (err == ERR_OK || err == ERR_END)
        err = print_summary(collector);
    opcua_collector_free(collector);
    return err;
}
