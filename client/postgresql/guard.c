#include "client/postgresql/guard.h"

#include <sys/statvfs.h>

#include <access/transam.h>
#include <catalog/objectaccess.h>
#include <tcop/utility.h>
#include <utils/guc.h>
#include <utils/lsyscache.h>

#define ROLE "millrace_bi"

/* A node on the same disk stops storing rows when half of this is left. */
#define RESERVE_KIB (UINT64CONST(256) * 1024)

static const char *const DENIED_PREFIXES[] = {"pg_advisory_lock",   "pg_advisory_xact_lock",
                                              "pg_try_advisory",    "pg_logical_emit_message",
                                              "pg_notify",          "lo_creat",
                                              "pg_export_snapshot", "lo_from_bytea"};

static ProcessUtility_hook_type next_utility;
static object_access_hook_type next_access;
static ExecutorStart_hook_type next_start;

static bool is_guarded(void)
{
    static bool is_known, is_member;

    if (!is_known) {
        Oid role = get_role_oid(ROLE, true);

        is_member = OidIsValid(role) && is_member_of_role_nosuper(GetAuthenticatedUserId(), role);
        is_known = true;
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

/* The statements that these contain or call pass through the hooks again. A lock that is stronger
 * than that of a query, and COPY to or from a file, need privileges. */
static bool is_for_readers(const Node *statement)
{
    switch (nodeTag(statement)) {
    case T_TransactionStmt:
    case T_ConstraintsSetStmt:
    case T_LockStmt:
    case T_VariableSetStmt:
    case T_VariableShowStmt:
    case T_DiscardStmt:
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
        return true;
    default:
        return false;
    }
}

static void on_utility(PlannedStmt *plan, const char *text, bool is_read_only,
                       ProcessUtilityContext context, ParamListInfo params,
                       QueryEnvironment *environment, DestReceiver *receiver,
                       QueryCompletion *completion)
{
    if (!is_for_readers(plan->utilityStmt))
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

void guard_install(void)
{
    next_utility = ProcessUtility_hook;
    ProcessUtility_hook = on_utility;
    next_access = object_access_hook;
    object_access_hook = on_access;
    next_start = ExecutorStart_hook;
    ExecutorStart_hook = on_start;
}
