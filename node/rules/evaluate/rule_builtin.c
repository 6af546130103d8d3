#include "node/rules/evaluate/rule_builtin.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/common/monitoring/monitoring_document.h"

/* Without samples, all other rules are silent. A Prometheus needs no such rule, since it scrapes by
 * itself. */
static const char not_monitored[] = "\n"
                                    "      - alert: MillraceNotMonitored\n"
                                    "        expr: absent(up{job=\"millrace\"})\n"
                                    "        for: 2m\n"
                                    "        labels: {severity: critical}\n"
                                    "        annotations:\n"
                                    "          summary: The site has no recent metrics of its "
                                    "nodes, so its other alerts are silent\n"
                                    "          action: Start millrace-gateway on the nodes. "
                                    "'millrace status' may name the cause.\n";

/* The file has one group, which ends with its rules, so more rules and keys can be appended. */
enum err rule_builtin_file(const struct documents *stored, struct buf **ret_text)
{
    char keys[MONITORING_DATABASE_MAX + 64];
    struct monitoring monitoring;
    struct bytes text = {0};
    struct buf *file;
    enum err err = monitoring_document_find(stored, &monitoring);

    if (err != ERR_OK)
        return err;
    (void)snprintf(keys, sizeof keys, "    database: \"%s\"\n    interval: %" PRIu32 "ms\n",
                   monitoring.database, monitoring.every_ms);
    bytes_put(&text, rule_builtin_alerts.data, rule_builtin_alerts.size);
    bytes_put_text(&text, not_monitored);
    bytes_put_text(&text, keys);
    file = buf_from(&text);
    bytes_fini(&text);
    if (file == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the rules of the site's monitoring");
    *ret_text = file;
    return ERR_OK;
}
