/*
 * cli_admin.h - the commands that inspect and manage a site.
 *
 * Each takes its own arguments, with its name as argv[0], and returns an exit code (cli.h).
 */
#ifndef CLIENT_CLI_ADMIN_CLI_ADMIN_H
#define CLIENT_CLI_ADMIN_CLI_ADMIN_H

#include <stdint.h>

int cli_status(int argc, char **argv);
int cli_db(int argc, char **argv);
int cli_cluster(int argc, char **argv);
int cli_ca(int argc, char **argv);
int cli_node(int argc, char **argv);
int cli_role(int argc, char **argv);
int cli_uplink(int argc, char **argv);
int cli_fleet(int argc, char **argv);
int cli_token(int argc, char **argv);
int cli_mqtt(int argc, char **argv);
int cli_scrub(int argc, char **argv);
int cli_doctor(int argc, char **argv);
int cli_local(int argc, char **argv);

/** Parse roles such as "writer,reader" into their bits. 0: a word is no role. */
uint8_t cli_role_parse(const char *text);

struct cli_option;

/** Parse the value of --expires into the int64_t of nanoseconds at option->ctx. */
int cli_token_parse_lifetime(const struct cli_option *option, char *value);

#endif
