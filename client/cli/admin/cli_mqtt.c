/*
 * cli_mqtt.c - `millrace mqtt`: its help, its options and its subcommands.
 */
#include "client/cli/admin/cli_mqtt.h"

#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/common/formats/mqtt_packet.h"
#include "storage/base/clk.h"

static const char usage[] =
    "millrace mqtt try TOPIC PAYLOAD        print the rows that a message would become\n"
    "millrace mqtt try TOPIC < FILE         the same, with the payload from standard input\n"
    "millrace mqtt try                      the same for each line of mosquitto_sub -v\n"
    "millrace mqtt status [options]         show brokers, counts by rule and rejected messages\n"
    "millrace mqtt replay [options]         decode the kept messages again, and store their rows\n"
    "\n" CLI_SITE_HELP "  --json                  status, replay: print JSON\n"
    "  --config FILE           try, replay: use mqtt.rules of this node configuration file\n"
    "  --hex                   try: payloads are hexadecimal, as from mosquitto_sub -F '%t %x'\n"
    "  --arrival TIME          try: when the messages arrive (default: now)\n"
    "  --identifier ID         try: the client identifier of their sender\n"
    "  --db NAME               status, replay: only the kept messages of this database\n"
    "  --topic FILTER          replay: only these topics, such as 'plant/+/temp'\n"
    "  --from TIME, --to TIME  replay: only messages that arrived in this range, such as --from "
    "-2h\n"
    "  --coap FILE             replay: CoAP's messages, with coap.rules of this gateway file\n"
    "  --any-database          replay: also where a rule names another database than before\n"
    "  --dry-run               replay: only decode, and change nothing\n"
    "\n"
    "try needs no site and stores nothing. It prints line protocol, without a timestamp where the\n"
    "arrival time is used. On standard error it shows which rule matched and what to check.\n"
    "It fails if a message is rejected. Use --hex for payloads that are binary or have several\n"
    "lines, and for topics with spaces.\n"
    "\n"
    "status adds up all nodes, each since its start. Only an admin is shown the last 32 rejected\n"
    "messages. It fails if the site is not subscribed to all topics of all brokers, if it cannot\n"
    "store the messages of a client, or if a Sparkplug edge node loses values for lack of a\n"
    "birth. It groups the kept messages, with the rule that each needs.\n"
    "\n"
    "replay uses the rules of the running nodes and each message's arrival time, and replaces\n"
    "the rows that a message gave before. It is safe to run it again. It fails if a message is\n"
    "still rejected, loses values or needs a rule.\n"
    "\n"
    "Examples\n"
    "  millrace mqtt try zigbee2mqtt/door '{\"contact\":true,\"battery\":97}'\n"
    "  mosquitto_sub -v -t '#' | millrace mqtt try --config /etc/millrace/millraced.yaml\n"
    "  millrace mqtt status\n"
    "  millrace mqtt replay --topic 'plant/#' --dry-run\n"
    "\n" CLI_EXIT_HELP;

/* A payload such as -3.5 would be taken for an option, so hide its sign from the parser. Returns
 * that argument, or NULL. */
static char *hide_negative(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (argv[i][0] == '-' && argv[i][1] != '\0' && strchr("0123456789.iInN", argv[i][1])) {
            argv[i][0] = '+';
            return argv[i];
        }
    }
    return NULL;
}

static bool is_replay(int argc, char **argv)
{
    for (int i = 1; i < argc && strcmp(argv[i], "try") != 0; i++) {
        if (strcmp(argv[i], "replay") == 0)
            return true;
    }
    return false;
}

/* Its options have a table of their own, so that they do not break abbreviations of the others. */
static int replay(int argc, char **argv)
{
    struct cli_mqtt_replay replay = {.from_ns = INT64_MIN, .to_ns = INT64_MAX};
    struct millrace_options connect = {.timeout_ms = 5000};
    const char *from = NULL, *to = NULL;
    const struct cli_option options[] = {
        CLI_NODE_OPTION(&connect),
        {"db", .text = &replay.database},
        {"config", .text = &replay.config},
        {"coap", .text = &replay.coap},
        {"topic", .text = &replay.topic},
        {"from", .text = &from},
        {"to", .text = &to},
        {"any-database", .flag = &replay.any_database},
        {"dry-run", .flag = &replay.is_dry},
        {"json", .flag = &replay.json},
        {0},
    };
    int code = cli_option_parse("mqtt", usage, options, &argc, &argv);

    if (code == CLI_OK && from != NULL)
        code = cli_time_option("mqtt", "from", from, clk_wall_ns(), &replay.from_ns);
    if (code == CLI_OK && to != NULL)
        code = cli_time_option("mqtt", "to", to, clk_wall_ns(), &replay.to_ns);
    if (code != CLI_OK)
        return code;
    if (argc != 1)
        return cli_usage("mqtt", "replay takes no operand; select messages with --topic");
    if (replay.from_ns >= replay.to_ns)
        return cli_usage("mqtt", "--from must be before --to");
    if (replay.config != NULL && replay.coap != NULL)
        return cli_usage("mqtt", "--config is for MQTT and --coap for CoAP; give only one");
    if (replay.topic != NULL && !mqtt_packet_filter_is_valid(slice_from_text(replay.topic)))
        return cli_usage("mqtt", "--topic: + must be a whole level, and # the last one");
    return cli_mqtt_replay(&connect, &replay);
}

static int try_or_status(int argc, char **argv)
{
    const char *arrival = NULL;
    struct cli_mqtt_trial trial = {.identifier = ""};
    struct millrace_options connect = {.timeout_ms = 5000};
    bool json = false;
    const struct cli_option options[] = {
        {"config", .text = &trial.config}, {"hex", .flag = &trial.hex},
        {"arrival", .text = &arrival},     {"identifier", .text = &trial.identifier},
        CLI_NODE_OPTION(&connect),         {"db", .text = &connect.database},
        {"json", .flag = &json},           {0},
    };
    char *negative = hide_negative(argc, argv);
    int code = cli_option_parse("mqtt", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (negative != NULL)
        *negative = '-';
    if (argc == 1 && strcmp(argv[0], "status") == 0) {
        code = cli_option_forbid("mqtt", "config hex arrival identifier ", "it is for try");
        return code != CLI_OK ? code : cli_mqtt_status(&connect, json);
    }
    if (cli_option_forbid("mqtt", "db ", "the rules choose the database") != CLI_OK ||
        cli_option_forbid("mqtt", "node json ", "it is for status") != CLI_OK)
        return CLI_USAGE;
    if (argc > 3 && strcmp(argv[0], "try") == 0)
        return cli_usage("mqtt", "expected try TOPIC PAYLOAD; put each of them in single quotes");
    if (arrival != NULL && (code = cli_time_option("mqtt", "arrival", arrival, clk_wall_ns(),
                                                   &trial.arrival_ns)) != CLI_OK)
        return code;
    if (argc > 0 && strcmp(argv[0], "try") == 0)
        return cli_mqtt_try(&trial, argc > 1 ? argv[1] : NULL, argc > 2 ? argv[2] : NULL);
    return cli_usage("mqtt", "expected try, status or replay");
}

int cli_mqtt(int argc, char **argv)
{
    return is_replay(argc, argv) ? replay(argc, argv) : try_or_status(argc, argv);
}
