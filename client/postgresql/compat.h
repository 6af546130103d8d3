/*
 * compat.h - PostgreSQL's base header, and all differences between its versions 15 to 18.
 *
 * PostgreSQL's other headers need postgres.h first, so every file here begins with this one,
 * directly or through its own header.
 */
#ifndef CLIENT_POSTGRESQL_COMPAT_H
#define CLIENT_POSTGRESQL_COMPAT_H

#include <postgres.h>

#include <access/stratnum.h>
#include <commands/explain.h>
#include <executor/executor.h>
#include <miscadmin.h>
#include <optimizer/pathnode.h>
#include <optimizer/placeholder.h>
#include <parser/scansup.h>
#include <rewrite/rewriteManip.h>
#include <utils/acl.h>
#include <utils/datetime.h>

#include <catalog/pg_foreign_server.h>

#if PG_VERSION_NUM < 150001 || PG_VERSION_NUM >= 190000
#error "The extension supports PostgreSQL 15.1 to 18."
#endif

#if PG_VERSION_NUM >= 180000
#include <commands/explain_format.h>
#include <commands/explain_state.h>
#endif

/* PostgreSQL's macros cast values whose alignment they know, and use statement expressions. */
#pragma GCC diagnostic ignored "-Wcast-align"
#ifdef __clang__
#pragma clang diagnostic ignored "-Wgnu-statement-expression"
#endif

/** Make a path that scans a foreign table. `outer` has the relations that supply parameters. */
static inline Path *compat_scan_path(PlannerInfo *root, RelOptInfo *rel, double rows, Cost start,
                                     Cost total, List *order, Relids outer, List *private)
{
#if PG_VERSION_NUM >= 180000
    return &create_foreignscan_path(root, rel, NULL, rows, 0, start, total, order, outer, NULL, NIL,
                                    private)
                ->path;
#elif PG_VERSION_NUM >= 170000
    return &create_foreignscan_path(root, rel, NULL, rows, start, total, order, outer, NULL, NIL,
                                    private)
                ->path;
#else
    return &create_foreignscan_path(root, rel, NULL, rows, start, total, order, outer, NULL,
                                    private)
                ->path;
#endif
}

/** Give a path the cost of its input. From version 18 on, the nodes that a setting such as
 * enable_sort has disabled are counted apart from it. */
static inline void compat_copy_cost(Path *path, const Path *input)
{
#if PG_VERSION_NUM >= 180000
    path->disabled_nodes = input->disabled_nodes;
#endif
    path->startup_cost = input->startup_cost;
    path->total_cost = input->total_cost;
}

static inline bool compat_is_ascending(const PathKey *key)
{
#if PG_VERSION_NUM >= 180000
    return key->pk_cmptype == COMPARE_LT;
#else
    return key->pk_strategy == BTLessStrategyNumber;
#endif
}

/** Return an expression as a scan sees it. From version 16 on, a column records the outer joins
 * that can make it null. */
static inline void *compat_below_joins(const PlannerInfo *root, void *node)
{
#if PG_VERSION_NUM >= 160000
    return remove_nulling_relids(node, root->outer_join_rels, NULL);
#else
    (void)root;
    return node;
#endif
}

/** Return an expression as the input of the aggregation has it. From version 18 on, a column also
 * records that a grouping set can make it null. */
static inline void *compat_below_grouping(const PlannerInfo *root, void *node)
{
#if PG_VERSION_NUM >= 180000
    if (root->parse->hasGroupRTE)
        return remove_nulling_relids(node, bms_make_singleton(root->group_rtindex), NULL);
#endif
    (void)root;
    return node;
}

/** Tell the planner of a placeholder that was made after the joins had been planned. */
static inline void compat_add_placeholder(PlannerInfo *root, PlaceHolderVar *placeholder)
{
#if PG_VERSION_NUM >= 160000
    bool was_frozen = root->placeholdersFrozen;

    root->placeholdersFrozen = false;
    (void)find_placeholder_info(root, placeholder);
    root->placeholdersFrozen = was_frozen;
#else
    (void)find_placeholder_info(root, placeholder, true);
#endif
}

/** Copy the call of an aggregate, for an input in any order. */
static inline Aggref *compat_copy_aggregate(const Aggref *call)
{
    Aggref *copy = copyObjectImpl(call);

#if PG_VERSION_NUM >= 160000
    copy->aggpresorted = false;
#endif
    return copy;
}

/** Return the role whose user mapping a scan uses. Within a view, that can be the view's owner. */
static inline Oid compat_scan_user(const ForeignScanState *node)
{
    const ForeignScan *plan = (const ForeignScan *)node->ss.ps.plan;
#if PG_VERSION_NUM >= 160000
    Oid user = plan->checkAsUser;
#else
    Index at = (Index)bms_singleton_member(plan->fs_relids);
    Oid user = exec_rt_fetch(at, node->ss.ps.state)->checkAsUser;
#endif

    return OidIsValid(user) ? user : GetUserId();
}

/** Check whether the current role has USAGE on a foreign server. */
static inline AclResult compat_server_usage(Oid server)
{
#if PG_VERSION_NUM >= 160000
    return object_aclcheck(ForeignServerRelationId, server, GetUserId(), ACL_USAGE);
#else
    return pg_foreign_server_aclcheck(server, GetUserId(), ACL_USAGE);
#endif
}

/** Look up an abbreviation of a time zone, in lowercase. Returns TZ or DTZ with its seconds east of
 * UTC, DYNTZ if its offset has changed over time, or UNKNOWN_FIELD. */
static inline int compat_zone_abbreviation(char *name, int *ret_offset)
{
    pg_tz *zone;
#if PG_VERSION_NUM >= 160000
    DateTimeErrorExtra extra;
    int kind;

    return DecodeTimezoneAbbrev(0, name, &kind, ret_offset, &zone, &extra) == 0 ? kind : DYNTZ;
#else
    return DecodeTimezoneAbbrev(0, name, ret_offset, &zone);
#endif
}

#endif
