/*
 * monitoring_document.h - the document `monitoring`. While a site stores it, it monitors itself.
 *
 *     database: monitoring
 *     every: 30s
 *
 * It has neither targets nor rules, which would go stale. The meta leader derives the targets from
 * the site map, and each node has the rules of its own release.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_MONITORING_DOCUMENT_H
#define CLIENT_COMMON_MONITORING_MONITORING_DOCUMENT_H

#include "client/common/protocol/documents.h"

#define MONITORING_DOCUMENT "monitoring"

enum { MONITORING_DATABASE_MAX = 63 };

struct monitoring {
    char database[MONITORING_DATABASE_MAX + 1]; /* It has letters, digits, '_' and '-'. */
    uint32_t every_ms;                          /* The interval of scrapes and of rules. */
};

#define MONITORING_DEFAULT ((struct monitoring){"monitoring", 30000})

/** Whether a name suits `database`. */
bool monitoring_document_is_database(const char *name);

/** Whether a rule is one of Millrace's own alerts, also in a copy of their file. They read many
 * series that exist only while something is wrong, so for them no data is no fault. */
static inline bool monitoring_document_is_own_rule(struct slice group, struct slice name)
{
    return slice_is(group, "millrace") && slice_starts_with(name, "Millrace");
}

/** ERR_INVALID, with the line; ERR_NO_MEMORY. */
MUST_CHECK enum err monitoring_document_parse(struct slice body, struct monitoring *ret_monitoring);

/** Parse the document among those of a site. Also ERR_NOT_FOUND: monitoring is off. */
MUST_CHECK enum err monitoring_document_find(const struct documents *all,
                                             struct monitoring *ret_monitoring);

#endif
