#include "client/cli/data/cli_filter.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>

#include "client/cli/common/cli.h"
#include "storage/query/row_filter.h"
#include "storage/text/quoted_text.h"

#define DIGITS "0123456789"

/* Longer operators come first. */
static const struct comparison {
    const char *text;
    enum row_filter_op step;
} comparisons[] = {
    {"!=", ROW_FILTER_NOT_EQUAL}, {"<=", ROW_FILTER_LESS_EQUAL}, {">=", ROW_FILTER_GREATER_EQUAL},
    {"=", ROW_FILTER_EQUAL},      {"<", ROW_FILTER_LESS},        {">", ROW_FILTER_GREATER},
};

void cli_filter_fini(struct cli_filter *filter)
{
    bytes_fini(&filter->text);
    bytes_fini(&filter->steps);
}

static struct slice trimmed(const char *text, size_t size)
{
    for (; size > 0 && text[0] == ' '; size--)
        text++;
    while (size > 0 && text[size - 1] == ' ')
        size--;
    return (struct slice){text, size};
}

/* Only spaces follow `value` in its string. Returns false if it is not a number such as -12 or
 * 0.5. */
static bool add_number(struct cli_filter *filter, struct slice value)
{
    const char *digits = value.data + (value.data[0] == '-'), *end = value.data + value.size;
    const char *point = digits + strspn(digits, DIGITS);
    bool has_fraction = *point == '.' && point + 1 < end;
    enum row_filter_op op = ROW_FILTER_FLOAT;
    uint64_t bits;

    if (point == digits || (has_fraction ? point + 1 + strspn(point + 1, DIGITS) : point) != end)
        return false;
    errno = 0;
    if (has_fraction) {
        double number = strtod(value.data, NULL);

        memcpy(&bits, &number, sizeof bits);
    } else if (digits == value.data) {
        bits = strtoull(value.data, NULL, 10);
        op = bits > INT64_MAX ? ROW_FILTER_UINT : ROW_FILTER_INT;
    } else {
        bits = (uint64_t)strtoll(value.data, NULL, 10);
        op = ROW_FILTER_INT;
    }
    row_filter_put_bits(&filter->steps, op, bits);
    bytes_put(&filter->text, value.data, value.size);
    return errno == 0;
}

/* A string needs quotes, or a mistyped number would be taken for one. */
static bool add_value(struct cli_filter *filter, struct slice value, bool needs_order)
{
    bool is_true = slice_equal(value, slice_from_text("true"));

    if (!needs_order && (is_true || slice_equal(value, slice_from_text("false")))) {
        row_filter_put_bits(&filter->steps, ROW_FILTER_BOOL, is_true);
        bytes_put(&filter->text, value.data, value.size);
        return true;
    }
    if (needs_order || value.size < 2 || value.data[0] != '\'' ||
        value.data[value.size - 1] != '\'')
        return add_number(filter, value);
    value = (struct slice){value.data + 1, value.size - 2};
    row_filter_put_text(&filter->steps, ROW_FILTER_TEXT, value);
    quoted_text_influxql(&filter->text, '\'', value);
    return memchr(value.data, '\'', value.size) == NULL; /* As in s != 'a' AND s != 'b'. */
}

static bool add_condition(struct cli_filter *filter, const char *condition)
{
    const char *sign = condition + strcspn(condition, "!<=>"), *value;
    const struct comparison *op = comparisons,
                            *end = comparisons + sizeof comparisons / sizeof *comparisons;
    struct slice name = trimmed(condition, (size_t)(sign - condition));
    bool joins = filter->steps.size > 0;

    while (op < end && strncmp(sign, op->text, strlen(op->text)) != 0)
        op++;
    if (op == end || name.size == 0)
        return false;
    value = sign + strlen(op->text);
    row_filter_put_text(&filter->steps, ROW_FILTER_FIELD, name);
    bytes_put_text(&filter->text, joins ? " AND " : "");
    quoted_text_influxql(&filter->text, '"', name);
    bytes_put_text(&filter->text, "::field ");
    bytes_put_text(&filter->text, op->text);
    bytes_put_text(&filter->text, " ");
    if (!add_value(filter, trimmed(value, strlen(value)), *sign == '<' || *sign == '>'))
        return false;
    row_filter_put(&filter->steps, op->step);
    if (joins)
        row_filter_put(&filter->steps, ROW_FILTER_AND);
    return true;
}

int cli_filter_add(struct cli_filter *filter, const char *command, const char *condition)
{
    struct slice name = trimmed(condition, strcspn(condition, "!<=>"));

    if (name.size == 4 && strncasecmp(name.data, "time", 4) == 0)
        return cli_usage(command, "--if %s: time is not a field; use --from and --to", condition);
    if (!add_condition(filter, condition))
        return cli_usage(command,
                         "--if %s: expected one comparison, such as v>1000, v<=-0.5, ok=false or "
                         "state!='on'",
                         condition);
    if (filter->steps.failed || filter->text.failed)
        return cli_error(command, CLI_FAILED, "out of memory");
    return CLI_OK;
}
