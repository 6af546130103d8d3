"""The roles that BI tools log in with: their privileges and their limits.

Privileges are granted once, and are the owner's from then on. So are the settings of a role.

A session can change its own timeouts, so they are only defaults. What bounds it is the extension's guard.h, which
applies to the members of millrace_bi, and end_long_transactions(), which the timer calls.
"""
from postgresql import Failure, Server, identifier, literal, warn

GROUP = "millrace_bi"
CONNECTIONS_MAX = 40  # Of PostgreSQL's 100.
DEFAULTS = {
    "statement_timeout": "5min",
    "idle_in_transaction_session_timeout": "5min",
    "client_connection_check_interval": "10s",
    # Otherwise a session could write any amount of text to the server's log.
    "log_min_messages": "fatal",
    "log_min_error_statement": "panic",
}

MEMBERS = f"""
    SELECT role.oid, role.rolname, role.rolconfig FROM pg_roles role, pg_roles bi
    WHERE bi.rolname = '{GROUP}' AND role.oid <> bi.oid AND NOT role.rolsuper
      AND pg_has_role(role.oid, bi.oid, 'MEMBER')"""
IS_GUARDED = "EXISTS (SELECT FROM unnest(rolconfig) own WHERE own ~ '^session_preload_libraries=.*millrace')"


def name_for(database: str) -> str:
    return f"{database}_reader"


def grant(server: Server, database: str, token: str) -> bool:
    """Give everyone the token. If the role or the database is new, let the role read all of it, and return True."""
    role = name_for(database)
    is_new = not server.sql(database, f"SELECT 1 FROM pg_roles WHERE rolname = {literal(role)}")
    is_first = is_new or server.sql(
        database, "SELECT datacl IS NULL FROM pg_database WHERE datname = current_database()") == "t"
    privileges = f"""
        REVOKE ALL ON DATABASE {identifier(database)}, template1 FROM PUBLIC;
        SELECT 'REVOKE ALL ON DATABASE postgres FROM PUBLIC' FROM pg_database WHERE datname = 'postgres' \\gexec
        REVOKE ALL ON FUNCTION lo_creat, lo_create, lo_from_bytea FROM PUBLIC;
        GRANT CONNECT ON DATABASE {identifier(database)} TO {identifier(role)};
        SELECT format(statement, name, {literal(role)})
        FROM millrace._places('millrace_public') place, unnest(ARRAY[place.schema, place.home]) schemas(name),
             unnest(ARRAY['GRANT USAGE ON SCHEMA %I TO %I', 'GRANT SELECT ON ALL TABLES IN SCHEMA %I TO %I',
                          'ALTER DEFAULT PRIVILEGES IN SCHEMA %I GRANT SELECT ON TABLES TO %I']) statement \\gexec"""
    server.sql(database, f"""
        BEGIN;
        {f'CREATE USER {identifier(role)};' if is_new else ''}
        {privileges if is_first else ''}
        DROP USER MAPPING IF EXISTS FOR PUBLIC SERVER millrace_public;
        CREATE USER MAPPING FOR PUBLIC SERVER millrace_public OPTIONS (token {literal(token)});
        COMMIT""", secret=token)
    return is_first


def limit_script(database: str) -> str:
    """Put the database's role under the guard, and any that the owner has added to the group. It prints a row if one
    was not yet. A session that is open has not loaded the guard, so it is ended. Where the owner has set a timeout for
    the server or the database, the role gets that one."""
    role = literal(name_for(database))
    defaults = ", ".join(f"({literal(name)}, {literal(value)})" for name, value in DEFAULTS.items())
    return f"""
        BEGIN;
        SELECT 'CREATE ROLE {GROUP}' WHERE to_regrole('{GROUP}') IS NULL \\gexec
        SELECT format('GRANT {GROUP} TO %I', rolname) FROM pg_roles WHERE rolname = {role} AND NOT {IS_GUARDED} \\gexec
        SELECT coalesce(array_agg(oid), '{{}}') AS new FROM ({MEMBERS}) members WHERE NOT {IS_GUARDED} \\gset
        SELECT format('ALTER ROLE %I SET %s = %L', rolname, name, coalesce((
                   SELECT current_setting(name) FROM pg_settings chosen
                   WHERE chosen.name = defaults.name AND source IN ('configuration file', 'database')), value))
        FROM pg_roles, (VALUES {defaults}) defaults(name, value)
        WHERE oid = ANY (:'new') AND NOT EXISTS (SELECT FROM unnest(rolconfig) own WHERE starts_with(own, name || '='))
        UNION ALL
        SELECT format('ALTER ROLE %I CONNECTION LIMIT {CONNECTIONS_MAX}', rolname) FROM pg_roles
        WHERE oid = ANY (:'new') AND rolconnlimit = -1
        UNION ALL
        SELECT format('ALTER ROLE %I SET session_preload_libraries = %L', rolname, '$libdir/millrace') FROM pg_roles
        WHERE oid = ANY (:'new') \\gexec
        -- A reader could lock the rows that a refresh needs. Roles that may attach a database still write them.
        SELECT 'REVOKE ALL ON millrace._imported FROM PUBLIC'
        WHERE has_any_column_privilege('public', 'millrace._imported', 'UPDATE')
        UNION ALL
        SELECT format('GRANT SELECT, INSERT, UPDATE ON millrace._imported TO %I', rolname) FROM pg_roles
        WHERE NOT rolsuper AND has_foreign_data_wrapper_privilege(oid, 'millrace', 'USAGE')
          AND NOT has_table_privilege(oid, 'millrace._imported', 'UPDATE')
          AND oid NOT IN (SELECT oid FROM ({MEMBERS}) members) \\gexec
        COMMIT;
        SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usesysid = ANY (:'new')
        HAVING :'new' <> '{{}}';"""


def limit(server: Server, database: str) -> bool:
    """Returns whether a role had no limits yet."""
    return bool(server.sql(database, limit_script(database)))


def end_long_transactions(server: Server) -> None:
    """End the sessions whose transaction or statement has lasted for twice the statement_timeout of their role."""
    ended = server.sql("template1", f"""
        WITH limits AS (
            SELECT oid, 2 * regexp_replace(substr(setting, 19), '^[0-9.]+$', '\\&ms')::interval AS longest
            FROM ({MEMBERS}) members, unnest(rolconfig) setting
            WHERE setting ~ '^statement_timeout=[0-9.]+ *[a-z]*$'
        ), overdue AS MATERIALIZED (
            SELECT pid, usename, longest FROM pg_stat_activity JOIN limits ON usesysid = oid
            WHERE longest > '0' AND leader_pid IS NULL
              AND now() - least(xact_start, CASE state WHEN 'active' THEN query_start END) > longest)
        SELECT format('ended process %s of %s, whose transaction lasted over %s', pid, usename, longest)
        FROM overdue WHERE pg_terminate_backend(pid, 5000)""")
    for line in ended.splitlines():
        warn(line)


def check_hidden_tables(server: Server, database: str) -> None:
    """A REVOKE on a view, or on one of several policies, looks as if it had hidden the table. That is a failure."""
    role = name_for(database)
    leaks = server.sql(database, f"""
        WITH tables AS (
            SELECT table_name, millrace._find(schema, local) AS view, millrace._find(home, local) AS relation
            FROM millrace._places('millrace_public') JOIN millrace._all_imported USING (server, policy)
            WHERE table_name <> ''
        ), hidden AS (
            SELECT table_name FROM tables WHERE NOT has_table_privilege({literal(role)}, view, 'SELECT')
                                             OR NOT has_table_privilege({literal(role)}, relation, 'SELECT'))
        SELECT 'ALL ON ' || string_agg(relation::text, ', ' ORDER BY relation::text) FROM tables
        WHERE table_name IN (TABLE hidden) AND has_table_privilege({literal(role)}, relation, 'SELECT')
        HAVING count(*) > 0
        UNION ALL
        SELECT 'USAGE ON FOREIGN SERVER millrace_public'
        WHERE has_server_privilege({literal(role)}, 'millrace_public', 'USAGE') AND EXISTS (TABLE hidden)""")
    if leaks:
        statements = "".join(f"\n  REVOKE {leak} FROM {identifier(role)};" for leak in leaks.splitlines())
        raise Failure(f"{role} can still read a table that was revoked from it. The server is set up. To hide the "
                      f"table, run this in {database}, and then repeat serve:{statements}")
