/*
 * metric_finder.h - finds the fields that selectors refer to, and the tags that their labels mean.
 *
 * A fresh schema costs a round trip to the meta group. So if a single selector names its metric,
 * the finder first tries this node's own copy of the schema, and fetches a fresh one only if that
 * has no such metric. Any other request needs the fresh schema.
 *
 * Memory   The job's account.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_METRIC_NAMES_METRIC_FINDER_H
#define NODE_QUERY_METRIC_NAMES_METRIC_FINDER_H

#include "node/query/metric_names/metric_lookup.h"

enum { METRIC_BATCH_MAX = 64 }; /* The most fields that are queried at once. */

/** What a request does with a name that fits several fields or tags. */
struct metric_ambiguity {
    /* It fails. Otherwise it fails only if its series would mix them up, which suits a request that
     * returns all series as they are, and computes nothing. */
    bool is_refused;
    const struct slice
        *listed; /* Borrowed: the classic labels that are used outside of matchers. */
    uint32_t listed_count;
};

/** Set the first five members, which are borrowed, and zero the rest. */
struct metric_finder {
    const struct metric_scope *requested_scope;
    const struct selector *selectors;
    uint32_t selector_count;
    /* Finders that run one after the other may share a lookup, and with it the schema. It must have
     * been given all their selectors, or none. If this is NULL, the finder uses its own. */
    struct metric_lookup *lookup;
    struct metric_ambiguity ambiguity;

    bool done;                 /* Once this is set, `scope` and `list` are final. */
    struct metric_scope scope; /* As requested, but with the storage name of its policy. */
    struct metric_list list;
    /* The only selector is a name, which no field has, and the client may learn that. */
    bool is_unknown;

    struct metric_lookup own_lookup;
    bool listed, is_requesting;
    uint32_t narrowed; /* Selectors whose fields are final. */
    struct job_request request;
};

void metric_finder_fini(struct metric_finder *finder, struct job_env *env);

/**
 * Continue the search. `done` is set once this returns ERR_OK.
 *
 * Errors   ERR_END if the step has to end as *next says, ERR_NOT_FOUND for the database or the
 *          policy, and the errors of metric_list.h.
 */
MUST_CHECK enum err metric_finder_step(struct metric_finder *finder, struct job_env *env,
                                       enum job_next *next);

/** Whether the tags of an entry's table have to be listed. That is so if a matcher may use the
 * converted name of a tag, or if a listed label looks like a name converted from another alphabet.
 * A listed label such as rack_id is too common to justify the extra query. */
bool metric_finder_needs_tags(const struct metric_finder *finder, const struct metric_entry *entry);
/** Refuse a label to which several tags are converted, with ERR_INVALID. `tags` is the result of
 * QUERY_LABELS. */
MUST_CHECK enum err metric_finder_check_tags(const struct metric_finder *finder,
                                             const struct metric_entry *entry,
                                             const struct columns *tags);
/** Return the tag that a label means, given the result of QUERY_LABELS. That is the tag with
 * exactly this name, or else the first in sort order that is converted to it, or else `label`
 * itself. */
struct slice metric_finder_tag(const struct columns *tags, const char *label);

#endif
