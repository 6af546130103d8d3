#include "client/common/payload/payload_account.h"

void payload_account_ignore(struct json_node *node)
{
    for (uint32_t i = 0; node != NULL && i < node->span; i++)
        node[i].is_placed = true;
}

void payload_account_want(struct json_node *node)
{
    for (uint32_t i = 0; i < node->span; i++)
        node[i].is_wanted = true;
}

void payload_account_close(struct payload *payload)
{
    const struct json_node *node = payload->json.nodes, *end = node + payload->json.count;

    if (payload->result.left_out > 0) /* It is kept anyway, and those must not count twice. */
        return;
    for (node++; node < end; node++) {
        if (node->is_placed || node->kind != JSON_KIND_SCALAR || node->field.text.size == 0 ||
            (payload->rule->fields.count > 0 && !node->is_wanted))
            continue;
        payload_build_leave_out(
            payload, node->field.name.size > 0 ? node->field.name : PAYLOAD_TEXT("value"),
            "no row has a place for it; set flatten: true in a rule");
    }
}
