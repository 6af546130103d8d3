#include "node/site/audit/audit_readers.h"

#include <stdlib.h>

#include "client/common/protocol/gateway_mark.h"
#include "client/common/uplink/uplink_document.h"
#include "node/cluster/meta/meta_service.h"
#include "node/worker/gate_audit.h"
#include "storage/base/audit_key.h"

struct audit_readers {
    struct part part;
    struct meta_service service;
    struct node *node;
};

static void note_uplink(const struct document *document, struct gate_audit_grant *grant)
{
    struct yaml_config *yaml = yaml_config_new();
    struct uplink_document uplink;

    if (yaml != NULL &&
        uplink_document_parse(yaml, document->name, document_body(document), &uplink) == ERR_OK) {
        struct slice database = slice_from_text(uplink.keys.database);

        grant->by_alias |= audit_key_is_within(database, AUDIT_KEY_ALIAS);
        grant->by_storage |= audit_key_is_storage(database);
    }
    yaml_config_free(yaml);
}

/* Without memory, fewer gateways may read, and their uplinks report that. */
static void changed(struct meta_service *service)
{
    const struct node *node = CONTAINER_OF(service, struct audit_readers, service)->node;
    const struct documents *all = &meta_state(node->meta)->documents;
    struct gate_audit_grant grant = {0};
    uint32_t count;
    const struct document *found = documents_with_prefix(all, UPLINK_DOCUMENT_PREFIX, &count);

    for (uint32_t i = 0; i < count; i++) {
        if (slice_contains(document_body(&found[i]), AUDIT_KEY_ALIAS))
            note_uplink(&found[i], &grant);
    }
    found = documents_with_prefix(all, GATEWAY_MARK_PREFIX, &count);
    for (uint32_t i = 0; i < count && (grant.by_alias || grant.by_storage); i++)
        bytes_put_slice(&grant.gateways, gateway_mark_client(&found[i]));
    gate_audit_grant(grant);
}

static void free_readers(struct part *part)
{
    gate_audit_grant((struct gate_audit_grant){0});
    free(CONTAINER_OF(part, struct audit_readers, part));
}

enum err audit_readers_open(struct worker *worker)
{
    static const struct part_ops ops = {.free = free_readers};
    struct audit_readers *readers;

    if (worker->number != 0)
        return ERR_OK;
    readers = calloc(1, sizeof *readers);
    if (readers == NULL)
        return err_set(ERR_NO_MEMORY, "the readers of the audit trail");
    readers->node = worker->node;
    readers->service.changed = changed;
    meta_service_add(worker->node->meta, &readers->service);
    changed(&readers->service);
    part_add(&worker->parts, &readers->part, &ops);
    return ERR_OK;
}
