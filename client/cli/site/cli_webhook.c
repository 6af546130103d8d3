/*
 * cli_webhook.c - `millrace webhook`: tests a webhook, and dismisses its lost notifications.
 */
#include <inttypes.h>

#include "client/cli/output/cli_table.h"
#include "client/cli/site/cli_config.h"
#include "client/cli/site/cli_site_commands.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace webhook test NAME      send a test alert, and print the response\n"
    "millrace webhook dismiss NAME   forget lost notifications, or the queue of a removed file\n"
    "\n" CLI_SITE_HELP "  --resolved              test: send the alert as resolved\n"
    "\n"
    "The node that evaluates the rules sends the test. Store a webhook with millrace config put\n"
    "webhooks/NAME FILE, and see its problems with millrace status. The command needs the same\n"
    "permissions as millrace config.\n"
    "\n"
    "Examples\n"
    "  sudo millrace webhook test phone\n"
    "\n" CLI_EXIT_HELP;

enum { TIMEOUT_MS = 20000 };

static int malformed(void)
{
    return cli_error("webhook", CLI_FAILED, "the node's response is malformed");
}

/* The receiver's text must not control the terminal. */
static void print_response(struct slice response)
{
    struct bytes text = {0};

    for (size_t i = 0; i < response.size; i++) {
        if (response.data[i] != '\r')
            bytes_put_u8(&text, response.data[i] != '\0' ? (uint8_t)response.data[i] : '?');
    }
    if (text.size > 0 && text.data[text.size - 1] != '\n')
        bytes_put_u8(&text, '\n');
    bytes_put_u8(&text, 0);
    cli_table_print_lines(text.failed ? "" : (const char *)text.data);
    bytes_fini(&text);
}

static int print_test(struct reader *reader)
{
    struct slice error = reader_slice(reader, ERR_DETAIL_MAX);
    struct slice response = reader_slice(reader, reader_left(reader));

    if (!reader_done(reader))
        return malformed();
    print_response(response);
    (void)fflush(stdout);
    if (error.size > 0)
        return cli_error("webhook", CLI_FAILED, "not delivered: %.*s", (int)error.size, error.data);
    printf("delivered\n");
    return CLI_OK;
}

static int print_dismissed(struct reader *reader)
{
    uint64_t count = reader_u64(reader);

    if (!reader_done(reader))
        return malformed();
    printf("dismissed %s\n", plural(count, "notification").text);
    return CLI_OK;
}

static int run(struct millrace *m, enum config_op op, const char *name)
{
    struct bytes response = {0};
    enum err err = client_config_webhook(m, op, name, &response);
    struct reader reader = reader_on(response.data, response.size);
    int code;

    if (err != ERR_OK)
        code = cli_error(
            "webhook", err == ERR_TIMEOUT || err == ERR_UNAVAILABLE ? CLI_UNREACHABLE : CLI_FAILED,
            "%s", err_detail());
    else
        code = op == CONFIG_DISMISS ? print_dismissed(&reader) : print_test(&reader);
    bytes_fini(&response);
    return code;
}

int cli_webhook(int argc, char **argv)
{
    struct millrace_options connect = {.timeout_ms = TIMEOUT_MS};
    bool is_resolved = false, is_test;
    const struct cli_option options[] = {
        CLI_NODE_OPTION(&connect),
        {"resolved", .flag = &is_resolved},
        {0},
    };
    int code = cli_option_parse("webhook", usage, options, &argc, &argv);
    struct millrace *m;
    const char *name;

    if (code != CLI_OK)
        return code;
    is_test = argc == 2 && strcmp(argv[0], "test") == 0;
    if (!is_test && (argc != 2 || strcmp(argv[0], "dismiss") != 0 || is_resolved))
        return cli_usage("webhook", "expected test NAME [--resolved], or dismiss NAME");
    name = argv[1] + (text_starts_with(argv[1], CONFIG_WEBHOOKS) ? strlen(CONFIG_WEBHOOKS) : 0);
    if (documents_check_name(slice_from_text(name)) != ERR_OK)
        return cli_usage("webhook", "expected the name of a webhook, not its URL or file");
    code = cli_config_open("webhook", &connect, &m);
    if (code != CLI_OK)
        return code;
    code = run(m,
               !is_test      ? CONFIG_DISMISS
               : is_resolved ? CONFIG_TEST_RESOLVED
                             : CONFIG_TEST_FIRING,
               name);
    millrace_close(m);
    return code;
}
