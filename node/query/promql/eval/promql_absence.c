#include "node/query/promql/eval/promql_absence.h"

#include <stdio.h>
#include <string.h>

#include "storage/text/quote.h"

/* The site writes the state of alerts itself, and has none to write while all is well. */
struct promql_absence promql_absence_of(const struct promql_node *selector, bool is_unknown)
{
    const char *name = selector_name(selector->selector);

    if (strcmp(name, "ALERTS") == 0 || strcmp(name, "ALERTS_FOR_STATE") == 0)
        return (struct promql_absence){PROMQL_HAS_DATA, NULL};
    return (struct promql_absence){is_unknown ? PROMQL_UNKNOWN_NAME : PROMQL_NO_SAMPLES, selector};
}

void promql_absence_add(struct promql_absence *absence, const struct promql_node *node,
                        uint32_t arg, struct promql_absence operand)
{
    bool is_binary = node->kind == PROMQL_BINARY;

    if (node->function == PROMQL_FN_ABSENT || node->function == PROMQL_FN_ABSENT_OVER_TIME ||
        (is_binary && node->op == PROMQL_OP_UNLESS && arg == 1))
        return;
    if (is_binary && node->op == PROMQL_OP_OR)
        promql_absence_add_part(absence, arg == 0, operand);
    else if (operand.kind > absence->kind)
        *absence = operand;
}

void promql_absence_add_part(struct promql_absence *absence, bool is_first,
                             struct promql_absence part)
{
    if (is_first || part.kind < absence->kind)
        *absence = part;
}

void promql_absence_describe(struct promql_absence absence, char text[ERR_DETAIL_MAX])
{
    const char *name = selector_name(absence.selector->selector);

    (void)snprintf(text, ERR_DETAIL_MAX,
                   "the selector %s%sat %u:%u finds no recent samples: check its labels and their "
                   "source",
                   quote(slice_from_text(name)).text, name[0] != '\0' ? " " : "",
                   absence.selector->line, absence.selector->column);
}
