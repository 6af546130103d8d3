#include "client/cli/common/cli_select.h"

#include "client/cli/common/cli_time.h"
#include "storage/base/clk.h"
#include "storage/text/zone.h"

void cli_select_init(struct cli_select *select, const char *command)
{
    *select = (struct cli_select){.command = command, .now_ns = clk_wall_ns()};
}

int cli_select_zone(const struct cli_option *option, char *value)
{
    struct cli_select *select = option->ctx;

    if (zone_set(value) != ERR_OK)
        return cli_option_refuse(option, value, err_detail());
    select->has_zone = true;
    if (select->has_from && !cli_time_parse(select->from, select->now_ns, &select->from_ns))
        return cli_usage(select->command, "--from %s: %s", select->from, err_detail());
    if (select->has_to && !cli_time_parse(select->to, select->now_ns, &select->to_ns))
        return cli_usage(select->command, "--to %s: %s", select->to, err_detail());
    return CLI_OK;
}

int cli_select_where(const struct cli_option *option, char *value)
{
    struct cli_select *select = option->ctx;

    if (!cli_list_add(&select->conditions, value))
        return cli_option_refuse(option, value, "expected a comma-separated list of TAG=VALUE");
    return CLI_OK;
}

int cli_select_from(const struct cli_option *option, char *value)
{
    struct cli_select *select = option->ctx;

    select->has_from = true;
    select->from = value;
    return cli_time_option(select->command, "from", value, select->now_ns, &select->from_ns);
}

int cli_select_to(const struct cli_option *option, char *value)
{
    struct cli_select *select = option->ctx;

    select->has_to = true;
    select->to = value;
    return cli_time_option(select->command, "to", value, select->now_ns, &select->to_ns);
}

int cli_select_conditions(struct cli_select *select, bool patterns)
{
    for (size_t i = 0; i < select->conditions.count; i++) {
        /* The items point into argv, which may be changed. */
        char *item = (char *)(uintptr_t)select->conditions.items[i];

        if (!cli_list_condition(item, &select->where[i]))
            return cli_usage(select->command, "--where %s: expected TAG=VALUE%s", item,
                             patterns ? ", TAG!=VALUE, TAG=~PATTERN or TAG!~PATTERN"
                                      : " or TAG!=VALUE");
    }
    return CLI_OK;
}
