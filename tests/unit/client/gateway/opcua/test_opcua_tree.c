/* The tree runs against a fake of opcua_session.h, whose server has these nodes:
 *
 *     Objects --> Hall --> Pump --> Temp, Bar, and Hall again
 *          '----> Pumps ----^ '--> a variable of another server, if `has_remote`
 */
#include "client/gateway/opcua/opcua_tree.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { OBJECTS = UA_NS0ID_OBJECTSFOLDER, HALL = 1, PUMPS, PUMP, TEMP, BAR, REMOTE };

static const char *const names[] = {"", "Hall", "Pumps", "Pump", "Temp", "Bar", "Remote"};
static const uint32_t references[][2] = {{OBJECTS, HALL}, {OBJECTS, PUMPS}, {HALL, PUMP},
                                         {PUMPS, PUMP},   {PUMP, TEMP},     {PUMP, BAR},
                                         {PUMP, HALL},    {PUMP, REMOTE}};
static bool has_remote;

static void list(uint32_t parent, UA_BrowseResult *result)
{
    size_t count = sizeof references / sizeof *references - !has_remote;

    result->references = UA_Array_new(count, OPCUA_TYPE(REFERENCEDESCRIPTION));
    for (size_t i = 0; i < count; i++) {
        uint32_t child = references[i][1];

        if (references[i][0] == parent)
            result->references[result->referencesSize++] = (UA_ReferenceDescription){
                .nodeId = {.nodeId = UA_NODEID_NUMERIC(1, child), .serverIndex = child == REMOTE},
                .browseName.name = UA_String_fromChars(names[child]),
                .nodeClass = child >= TEMP ? UA_NODECLASS_VARIABLE : UA_NODECLASS_OBJECT};
    }
}

enum err opcua_session_call(struct opcua_session *session, void *request,
                            const UA_DataType *request_type, void *ret_response,
                            const UA_DataType *response_type)
{
    const UA_BrowseRequest *browse = request;
    UA_BrowseResponse *response = ret_response;

    (void)session;
    cr_assert_eq(request_type, OPCUA_TYPE(BROWSEREQUEST));
    UA_init(response, response_type);
    response->resultsSize = browse->nodesToBrowseSize;
    response->results = UA_Array_new(response->resultsSize, OPCUA_TYPE(BROWSERESULT));
    for (size_t i = 0; i < response->resultsSize; i++)
        list(browse->nodesToBrowse[i].nodeId.identifier.numeric, &response->results[i]);
    return ERR_OK;
}

bool opcua_session_shrink(struct opcua_session *session, size_t count)
{
    (void)session;
    (void)count;
    return false;
}

/* `expected` has the selected paths, and those with a problem after an exclamation mark. */
static void expect(const char *first, const char *second, const char *exclude, const char *expected)
{
    struct opcua_server server = opcua_config_default("plc");
    struct opcua_session session = {.server = &server, .batch = OPCUA_BATCH_MAX};
    struct opcua_tree tree = {0};
    const char *paths[] = {first, second};
    char found[256] = "";
    enum err err;

    server.paths = (struct opcua_patterns){paths, 1 + (second != NULL)};
    server.exclude = (struct opcua_patterns){&exclude, exclude != NULL};
    while ((err = opcua_tree_step(&tree, &session)) == ERR_OK)
        cr_assert_lt(tree.count, 100);
    cr_assert_eq(err, ERR_END);
    for (const struct opcua_node *node = tree.nodes; node < tree.nodes + tree.count; node++) {
        if (node->is_selected || node->problem != NULL)
            (void)snprintf(found + strlen(found), sizeof found - strlen(found), "%s%s ",
                           node->problem != NULL ? "!" : "", node->path);
    }
    cr_assert_str_eq(found, expected);
    opcua_tree_fini(&tree);
}

Test(opcua_tree, each_pattern_selects_in_its_own_folder)
{
    expect("Hall/+/Temp", "Pumps/+/Bar", NULL, "Hall/Pump/Temp Pumps/Pump/Bar ");
    expect("Hall/Pump/Hall/Pump/Bar", NULL, NULL, "Hall/Pump/Hall/Pump/Bar ");
}

Test(opcua_tree, a_variable_is_selected_once_and_cycles_end)
{
    expect("#", NULL, NULL, "Hall/Pump/Temp Hall/Pump/Bar ");
    expect("Pumps/#", "Hall/#", NULL, "Hall/Pump/Temp Hall/Pump/Bar ");
}

Test(opcua_tree, an_exclusion_applies_to_its_own_path)
{
    expect("+/Pump/+", NULL, "Hall/+/Bar", "Hall/Pump/Temp Pumps/Pump/Bar ");
}

Test(opcua_tree, a_variable_of_another_server_is_reported_if_it_is_selected)
{
    has_remote = true;
    expect("Hall/Pump/+", NULL, NULL, "!Hall/Pump Hall/Pump/Temp Hall/Pump/Bar ");
    expect("Hall/Pump/+", NULL, "+/+/Remote", "Hall/Pump/Temp Hall/Pump/Bar ");
    expect("Hall/Pump/Bar", NULL, NULL, "Hall/Pump/Bar ");
}
