"""`millrace sql refresh`. A timer runs it each minute, so it imports little and starts few programs."""
import os
import re

import cluster
import postgresql
import roles
from postgresql import UNTRUSTED, Failure, Server, identifier


def remedy(server: Server, name: str, reason: str) -> str:
    """What makes the next refresh of this database succeed."""
    if "database not found" in reason:
        return ("The site no longer has this database. To remove it here too, with your own tables in it, run:\n  "
                + cluster.owner_command(server, f"DROP DATABASE {identifier(name)}"))
    if UNTRUSTED in reason:
        return ("If the site's CA was rotated, run sudo millrace join on a node; on another machine, repeat "
                "millrace sql serve with the present CA (millrace ca show) as --tls-ca.")
    if "lock timeout" in reason:
        return ("An open transaction has changed the tables, or is refreshing them. To find it, run:\n  "
                + cluster.owner_command(server, "SELECT pid, usename, xact_start, query FROM pg_stat_activity "
                                        "WHERE backend_xid IS NOT NULL"))
    if re.search(r'^(ERROR:  )?server "', reason, re.M):
        return ("Check that the site is up. If its addresses have changed, or the token was revoked, repeat "
                "millrace sql serve for this database.")
    return "The error is PostgreSQL's own. Correct its cause, and run sudo millrace sql refresh."


def refresh_database(server: Server, name: str) -> None:
    """This also completes the upgrade of a database that an earlier release has served."""
    server.sql(name, f"""
        SELECT EXISTS (SELECT FROM pg_foreign_server WHERE srvname = 'millrace_public') AS is_served \\gset
        \\if :is_served
            ALTER EXTENSION millrace UPDATE;
            {roles.limit_script(name)}
            CALL millrace.refresh();
        \\endif""")


def refresh() -> None:
    """A database that fails does not hold up the others."""
    if os.geteuid() != 0 and os.geteuid() != postgresql.server_user().pw_uid:
        raise Failure("refresh changes the server's tables; run it with sudo")
    server, failures = cluster.running(), []
    roles.end_long_transactions(server)
    names = server.sql("template1", "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate")
    for name in names.splitlines():
        try:
            refresh_database(server, name)
        except Failure as failure:
            failures.append(f"{name} was not refreshed: {failure}\n{remedy(server, name, str(failure))}")
    if failures:
        raise Failure("\n".join(failures))
