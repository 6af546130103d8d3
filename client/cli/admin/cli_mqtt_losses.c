#include "client/cli/admin/cli_mqtt_losses.h"

#include <inttypes.h>
#include <string.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/admin/cli_mqtt_letters.h"
#include "client/common/payload/payload_sparkplug.h"

void cli_mqtt_losses_add(json_t *sum, const json_t *nodes)
{
    json_t *blocked = json_array(), *last = json_null(), *each;
    const json_t *node;
    size_t at, i;

    json_array_foreach(nodes, at, node)
    {
        const json_t *mqtt = json_object_get(node, "mqtt");
        json_t *server = json_object_get(node, "server");

        json_array_foreach(json_object_get(mqtt, "blocked"), i, each)
        {
            (void)json_object_set(each, "server", server);
            (void)json_array_append(blocked, each);
        }
        each = json_object_get(mqtt, "last_discard");
        if (json_object_set(each, "server", server) == 0 &&
            (json_is_null(last) ||
             cli_json_integer(each, "age_s") < cli_json_integer(last, "age_s")))
            last = each;
    }
    (void)json_object_set_new(sum, "blocked", blocked);
    (void)json_object_set(sum, "last_discard", last);
}

/* Only an admin gets the source and the cause. */
static void print_trouble(const json_t *trouble)
{
    const char *cause = cli_json_string(trouble, "cause");

    printf("  node %" PRId64 ", %" PRId64 " s ago", cli_json_integer(trouble, "server"),
           cli_json_integer(trouble, "age_s"));
    if (cause[0] != '\0')
        printf(", from %s: %s\n", cli_json_string(trouble, "source"), cause);
    else
        printf(": %s\n", cli_json_string(trouble, "error"));
    if (cli_json_string(trouble, "reason")[0] != '\0')
        printf("    The fault of that message: %s\n", cli_json_string(trouble, "reason"));
}

static const char *remedy_for(const char *error)
{
    if (strcmp(error, err_name(ERR_DENIED)) == 0)
        return "Give the client the role writer for that database, with millrace role set.";
    if (strcmp(error, err_name(ERR_NOT_FOUND)) == 0 || strcmp(error, err_name(ERR_INVALID)) == 0)
        return "Create the database, or name another one in mqtt.database or in the rule.";
    return "See millrace status for what keeps the site from taking writes.";
}

/* A replay has no Sparkplug births, so it cannot recover the values that lacked one. */
static void print_remedies(const json_t *summary)
{
    int64_t unnamed = 0;
    const json_t *group;
    size_t at;

    json_array_foreach(json_object_get(summary, "groups"), at, group)
    {
        if (strstr(cli_json_string(group, "reason"), PAYLOAD_SPARKPLUG_NO_BIRTH) != NULL)
            unnamed += cli_json_integer(group, "messages");
    }
    if (unnamed < cli_json_integer(summary, "messages"))
        puts("Remove the cause, for example with a rule, and then run millrace mqtt replay.");
    if (unnamed > 0)
        puts("Sparkplug values that lacked a birth cannot be recovered.");
}

static void print_outstanding(const json_t *summary)
{
    if (cli_json_integer(summary, "messages") > 0) {
        printf("\nKept messages that were rejected, lost values or may be misread: %" PRId64 "\n",
               cli_json_integer(summary, "messages"));
        cli_mqtt_letters_print(summary);
        print_remedies(summary);
    }
    if (json_object_get(summary, "problem") != NULL)
        printf("\nThe list of kept messages is incomplete: %s\n",
               cli_json_string(summary, "problem"));
}

void cli_mqtt_losses_print(const json_t *sum)
{
    const json_t *counts = json_object_get(sum, "counts"), *each;
    size_t at;

    if (cli_json_integer(counts, "bad_quality") > 0)
        printf("\nValues that are marked as bad or stale, and are omitted or in NAME_doubtful: "
               "%" PRId64 "\n",
               cli_json_integer(counts, "bad_quality"));
    if (cli_json_integer(counts, "implausible_times") > 0)
        printf("\nRows that got the arrival time because their own was not plausible: %" PRId64
               "\nIf the devices have the right time, check the site's clock, or set trust_time in "
               "a rule.\n",
               cli_json_integer(counts, "implausible_times"));
    print_outstanding(json_object_get(sum, "outstanding"));
    if (cli_json_integer(counts, "discarded") > 0)
        printf("\nMessages that were rejected or lost values, and could not be kept: %" PRId64 "\n",
               cli_json_integer(counts, "discarded"));
    if (json_is_object(json_object_get(sum, "last_discard")))
        print_trouble(json_object_get(sum, "last_discard"));
    json_array_foreach(json_object_get(sum, "blocked"), at, each)
    {
        if (at == 0)
            puts("\nClients that are disconnected because their messages cannot be stored");
        print_trouble(each);
        printf("    %s\n", remedy_for(cli_json_string(each, "error")));
    }
}
