#include "client/common/monitoring/monitoring_document.h"

#include <stdio.h>

#include "client/common/protocol/gateway_report.h"
#include "client/common/yaml/yaml_config.h"
#include "storage/base/clk.h"
#include "storage/base/utf8.h"

/* The shortest range in the alert rules is two minutes, and needs two samples. */
#define EVERY_MAX_NS (60 * NS_PER_S)

bool monitoring_document_is_database(const char *name)
{
    size_t size = 0;

    while (ascii_is_word(name[size]) || name[size] == '-')
        size++;
    return name[size] == '\0' && size > 0 && size <= MONITORING_DATABASE_MAX;
}

enum err monitoring_document_parse(struct slice body, struct monitoring *ret_monitoring)
{
    struct monitoring monitoring = MONITORING_DEFAULT;
    struct yaml_config *yaml = yaml_config_new();
    struct yaml_value root, database;
    const char *name;
    int64_t every_ns;
    enum err err;

    if (yaml == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read the document " MONITORING_DOCUMENT);
    root = yaml_config_parse(yaml, MONITORING_DOCUMENT, body);
    yaml_config_keys(root, "database, every");
    database = yaml_config_need(root, "database");
    name = yaml_config_text(database, "");
    if (!monitoring_document_is_database(name))
        yaml_config_fail(database, "expected up to %d letters, digits, _ and -",
                         MONITORING_DATABASE_MAX);
    (void)snprintf(monitoring.database, sizeof monitoring.database, "%s", name);
    every_ns =
        yaml_config_duration(yaml_config_get(root, "every"), GATEWAY_PLAN_EVERY_MIN_MS * NS_PER_MS,
                             EVERY_MAX_NS, monitoring.every_ms * NS_PER_MS);
    monitoring.every_ms = (uint32_t)(every_ns / NS_PER_MS);
    err = yaml_config_error(yaml);
    yaml_config_free(yaml);
    if (err == ERR_OK)
        *ret_monitoring = monitoring;
    return err;
}

enum err monitoring_document_find(const struct documents *all, struct monitoring *ret_monitoring)
{
    const struct document *document = documents_find(all, slice_from_text(MONITORING_DOCUMENT));

    return document != NULL ? monitoring_document_parse(document_body(document), ret_monitoring)
                            : err_set(ERR_NOT_FOUND, "monitoring is off");
}
