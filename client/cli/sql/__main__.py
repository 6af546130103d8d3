"""The part of `millrace sql` that drives PostgreSQL. cli_sql.c has checked the arguments, and is its only caller.

    connection.py   the site, as the command line and the environment describe it
    postgresql.py   the installed versions of PostgreSQL, and SQL through psql
    private.py      the server behind the prompt
    relay.py        its way to root's admin socket
    serve.py        the server for BI tools
    cluster.py      where that server is
    refresh.py      what its timer does
    roles.py        the privileges and limits of its users

It needs only the standard library.
"""
import os
import signal
import sys

from postgresql import Failure


def main() -> int:
    program, action, database, timeout_ms, folder, listen, port, *psql_arguments = sys.argv[1:]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # As under nohup.
            signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        # A refresh runs each minute, and importing the other modules would double its time in Python.
        if action == "refresh":
            import refresh
            refresh.refresh()
            return 0
        import private
        import serve
        from connection import Connection
        site = Connection.take(program, database, int(timeout_ms))
        if action == "psql":
            return private.run_psql(site, folder, psql_arguments)
        os.umask(0o022)
        if action == "serve":
            serve.serve(site, listen, int(port))
        else:
            serve.stop()
        return 0
    except (Failure, OSError) as error:
        print(f"millrace sql: {error}", file=sys.stderr)
        return error.code if isinstance(error, Failure) else 1


if __name__ == "__main__":
    sys.exit(main())
