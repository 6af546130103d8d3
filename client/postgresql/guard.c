#include "client/postgresql/guard.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <access/genam.h>
#include <access/table.h>
#include <access/transam.h>
#include <catalog/objectaccess.h>
#include <catalog/pg_namespace.h>
#include <optimizer/planner.h>
#include <tcop/utility.h>
#include <utils/builtins.h>
#include <utils/guc.h>
#include <utils/lsyscache.h>

#define ROLE "millrace_bi"

/* A node on the same disk stops storing rows when half of this is left. */
#define RESERVE_KIB (UINT64CONST(256) * 1024)

enum { ROLE_CHANGES_MAX = 16, ROLE_CHANGE_SIZE_MAX = 1024 };

static const char *const DENIED_PREFIXES[] = {"pg_advisory_lock",   "pg_advisory_xact_lock",
                                              "pg_try_advisory",    "pg_logical_emit_message",
                                              "pg_notify",          "lo_creat",
                                              "pg_export_snapshot", "lo_from_bytea"};

static ProcessUtility_hook_type next_utility;
static object_access_hook_type next_access;
static ExecutorStart_hook_type next_start;
static planner_hook_type next_planner;

/* When memory runs out, the kernel kills its largest user, which could be a node. */
static void volunteer_for_oom_kill(void)
{
    static const char highest[] = "1000";
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);

    if (fd < 0 || write(fd, highest, strlen(highest)) < 0) {
        const char *reason = strerror(errno);

        ereport(WARNING, errmsg("cannot raise the OOM score of this session: %s", reason));
    }
    if (fd >= 0)
        (void)close(fd);
}

static bool is_guarded(void)
{
    static bool is_known, is_member;

    if (!is_known) {
        Oid role = get_role_oid(ROLE, true);

        is_member = OidIsValid(role) && is_member_of_role_nosuper(GetAuthenticatedUserId(), role);
        is_known = true;
        if (is_member)
            volunteer_for_oom_kill();
    }
    return is_member;
}

static void deny(const char *what)
{
    if (is_guarded() && !InLocalUserIdChange())
        ereport(ERROR, errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
                errmsg("permission denied for %s", what),
                errdetail("Members of the role " ROLE " can only read."));
}

/* ---- Statements and functions ---- */

/* The statements that these contain or call pass through the hooks again. TRUNCATE, REFRESH and
 * COPY to or from a file check privileges first. Many others lock their table before they do. */
static bool is_for_readers(const Node *statement)
{
    switch (nodeTag(statement)) {
    case T_TransactionStmt:
    case T_ConstraintsSetStmt:
    case T_VariableSetStmt:
    case T_VariableShowStmt:
    case T_DiscardStmt:
    case T_ListenStmt:
    case T_UnlistenStmt:
    case T_PrepareStmt:
    case T_ExecuteStmt:
    case T_DeallocateStmt:
    case T_DeclareCursorStmt:
    case T_FetchStmt:
    case T_ClosePortalStmt:
    case T_ExplainStmt:
    case T_CopyStmt:
    case T_DoStmt:
    case T_CallStmt:
    case T_TruncateStmt:
    case T_RefreshMatViewStmt:
        return true;
    case T_LockStmt: /* Any role may lock pg_settings in any mode. */
        return ((const LockStmt *)statement)->mode <= RowExclusiveLock;
    default:
        return false;
    }
}

/* A role may change its password and its defaults, except the one from which the timer derives its
 * limit. Each change writes to the catalog, so they are few and short. */
static bool admit_role_change(const Node *statement, const char *text)
{
    static int count;

    if (IsA(statement, AlterRoleSetStmt)) {
        const char *setting = ((const AlterRoleSetStmt *)statement)->setstmt->name;

        if (setting == NULL || pg_strcasecmp(setting, "statement_timeout") == 0)
            return false;
    } else if (!IsA(statement, AlterRoleStmt)) {
        return false;
    }
    if (count == ROLE_CHANGES_MAX || strlen(text) > ROLE_CHANGE_SIZE_MAX)
        return false;
    count++;
    return true;
}

/* Whether the role has a privilege that PUBLIC lacks. `check` is has_KIND_privilege. */
static bool was_granted(PGFunction check, Oid object, const char *privilege)
{
    Datum id = ObjectIdGetDatum(object), name = CStringGetTextDatum(privilege);

    return DatumGetBool(DirectFunctionCall3(check, ObjectIdGetDatum(GetUserId()), id, name)) &&
           !DatumGetBool(DirectFunctionCall3(check, ObjectIdGetDatum(ACL_ID_PUBLIC), id, name));
}

/* The owner may have let the role create things, such as the temporary tables of some BI tools. */
static bool may_create(void)
{
    bool may = was_granted(has_database_privilege_id_id, MyDatabaseId, "TEMPORARY") ||
               was_granted(has_database_privilege_id_id, MyDatabaseId, "CREATE");
    Relation schemas = table_open(NamespaceRelationId, AccessShareLock);
    SysScanDesc scan = systable_beginscan(schemas, InvalidOid, false, NULL, 0, NULL);
    HeapTuple row;

    while (!may && (row = systable_getnext(scan)) != NULL)
        may = was_granted(has_schema_privilege_id_id, ((Form_pg_namespace)GETSTRUCT(row))->oid,
                          "CREATE");
    systable_endscan(scan);
    table_close(schemas, AccessShareLock);
    return may;
}

static void on_utility(PlannedStmt *plan, const char *text, bool is_read_only,
                       ProcessUtilityContext context, ParamListInfo params,
                       QueryEnvironment *environment, DestReceiver *receiver,
                       QueryCompletion *completion)
{
    if (!is_for_readers(plan->utilityStmt) && is_guarded() &&
        !admit_role_change(plan->utilityStmt, text) && !may_create())
        deny(CreateCommandName(plan->utilityStmt));
    (next_utility != NULL ? next_utility : standard_ProcessUtility)(
        plan, text, is_read_only, context, params, environment, receiver, completion);
}

static void on_access(ObjectAccessType access, Oid catalog, Oid id, int part, void *argument)
{
    if (access == OAT_FUNCTION_EXECUTE && id < FirstNormalObjectId && is_guarded()) {
        char *name = get_func_name(id);

        for (size_t i = 0; i < lengthof(DENIED_PREFIXES); i++) {
            if (strncmp(name, DENIED_PREFIXES[i], strlen(DENIED_PREFIXES[i])) == 0)
                deny(psprintf("function %s", name));
        }
        pfree(name);
    }
    if (next_access != NULL)
        next_access(access, catalog, id, part, argument);
}

/* ---- Temporary files ---- */

static int share_kib(void)
{
    struct statvfs disk;
    uint64 free_kib;

    if (statvfs("base", &disk) != 0) {
        const char *reason = strerror(errno);

        ereport(ERROR, errcode(ERRCODE_IO_ERROR),
                errmsg("cannot measure the free space: %s", reason));
    }
    free_kib = (uint64)disk.f_bavail * disk.f_frsize / 1024;
    return (int)Min((free_kib - Min(free_kib, RESERVE_KIB)) / (uint64)MaxBackends, INT_MAX);
}

static void on_start(QueryDesc *query, int flags)
{
    static int assigned_kib = -1; /* As the setting's default, which means no limit. */

    if (is_guarded() && (temp_file_limit == -1 || temp_file_limit == assigned_kib))
        temp_file_limit = assigned_kib = share_kib();
    (next_start != NULL ? next_start : standard_ExecutorStart)(query, flags);
}

/* The files that parallel processes share count toward no limit once their writer closes them. */
static PlannedStmt *on_plan(Query *query, const char *text, int options, ParamListInfo params)
{
    if (is_guarded())
        options &= ~CURSOR_OPT_PARALLEL_OK;
    return (next_planner != NULL ? next_planner : standard_planner)(query, text, options, params);
}

void guard_install(void)
{
    next_utility = ProcessUtility_hook;
    ProcessUtility_hook = on_utility;
    next_access = object_access_hook;
    object_access_hook = on_access;
    next_start = ExecutorStart_hook;
    ExecutorStart_hook = on_start;
    next_planner = planner_hook;
    planner_hook = on_plan;
}
