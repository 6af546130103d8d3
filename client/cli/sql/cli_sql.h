/*
 * cli_sql.h - `millrace sql`: a PostgreSQL server that reads a site through client/postgresql.
 *
 * The command parses the options and resolves the connection as every other command does. It then
 * executes the Python program in this folder, which drives PostgreSQL's own tools. That program is
 * installed as ../share/millrace/sql, relative to the folder of `millrace`.
 *
 * The connection travels in the environment, so that no process keeps a token in its arguments.
 *
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_SQL_CLI_SQL_H
#define CLIENT_CLI_SQL_CLI_SQL_H

/** Replace this process with the Python program. Returns an exit code only if that fails. */
int cli_sql(int argc, char **argv);

#endif
