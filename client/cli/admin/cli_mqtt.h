/*
 * cli_mqtt.h - the subcommands of `millrace mqtt`.
 *
 * Each returns an exit code (cli.h).
 */
#ifndef CLIENT_CLI_ADMIN_CLI_MQTT_H
#define CLIENT_CLI_ADMIN_CLI_MQTT_H

#include <stdbool.h>

#include "client/millrace.h"

/** Print the rows of TOPIC PAYLOAD, of TOPIC with standard input, or of each line of standard
 * input. `config` is a node's configuration file, or NULL. With `hex`, payloads are hexadecimal. */
int cli_mqtt_try(const char *config, bool hex, const char *topic, const char *payload);

/** Print the connections, brokers, counts and last rejections of all nodes. */
int cli_mqtt_status(const struct millrace_options *connect, bool json);

#endif
