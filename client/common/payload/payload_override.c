#include "client/common/payload/payload_override.h"

#include <stdio.h>
#include <stdlib.h>

#include "storage/base/log_line.h"

/* ---- Patterns ------------------------------------------------------------------------------ */

static bool is_any_level(const char *pattern)
{
    return *pattern == '+' || *pattern == '{';
}

static bool is_wildcard(const char *pattern)
{
    return *pattern == '#' || is_any_level(pattern);
}

/* NULL: this was the last level. */
static const char *next_level(const char *pattern)
{
    const char *slash = strchr(pattern, '/');

    return slash != NULL ? slash + 1 : NULL;
}

static bool is_same_level(const char *a, const char *b)
{
    return slice_equal((struct slice){a, strcspn(a, "/")}, (struct slice){b, strcspn(b, "/")});
}

/* Whether `wide` matches every topic that `narrow` matches. */
static bool covers(const char *wide, const char *narrow)
{
    if (is_wildcard(wide) && *narrow == '$')
        return false;
    for (; wide != NULL && narrow != NULL; wide = next_level(wide), narrow = next_level(narrow)) {
        if (*wide == '#')
            return true;
        if (*narrow == '#' || !(is_any_level(wide) || is_same_level(wide, narrow)))
            return false;
    }
    return wide == NULL ? narrow == NULL : *wide == '#';
}

/* Whether some topic matches both. */
static bool overlaps(const char *a, const char *b)
{
    if ((is_wildcard(a) && *b == '$') || (is_wildcard(b) && *a == '$'))
        return false;
    for (; a != NULL && b != NULL; a = next_level(a), b = next_level(b)) {
        if (*a == '#' || *b == '#')
            return true;
        if (!is_any_level(a) && !is_any_level(b) && !is_same_level(a, b))
            return false;
    }
    return a == b || *(a != NULL ? a : b) == '#';
}

/* ---- Refining ------------------------------------------------------------------------------ */

/* Whether a rule is meant for the messages that a built-in one ignores. A rule for edgex/# is more
 * likely meant for the events there. */
static bool is_meant_for(const struct payload_mapping *rule, const struct payload_mapping *ignoring)
{
    for (uint32_t at = 0; at < PAYLOAD_RULE_BUILT_IN; at++) {
        const struct payload_mapping *other = payload_rule_built_in(at);

        if (!other->ignore && covers(ignoring->rule.topic, other->rule.topic) &&
            overlaps(rule->rule.topic, other->rule.topic))
            return false;
    }
    return covers(ignoring->rule.topic, rule->rule.topic);
}

enum err payload_override_refine(struct payload_mapping *rule)
{
    struct payload_mapping *refined = calloc(PAYLOAD_RULE_BUILT_IN, sizeof *refined);

    if (refined == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read the rules");
    for (uint32_t at = 0; at < PAYLOAD_RULE_BUILT_IN; at++) {
        const struct payload_mapping *built_in = payload_rule_built_in(at);

        if (built_in->ignore && is_meant_for(rule, built_in)) {
            refined[at] = *rule;
            continue;
        }
        refined[at] = *built_in;
        refined[at].rule.database = rule->rule.database;
        refined[at].rule.text = rule->rule.text;
        refined[at].flattens = rule->flattens;
        refined[at].zone = rule->zone;
        refined[at].client_tag = rule->client_tag;
        refined[at].trusts_time = rule->trusts_time;
        refined[at].overwrites = rule->overwrites;
        refined[at].disabled = rule->disabled;
    }
    rule->refined = refined;
    return ERR_OK;
}

/* ---- Hiding -------------------------------------------------------------------------------- */

bool payload_override_hides(const struct payload_mapping *rules, uint32_t at,
                            const struct payload_mapping *built_in)
{
    const struct payload_mapping *rule = &rules[at];
    const char *own = rule->rule.topic, *other = built_in->rule.topic;

    if (rule->refined != NULL ||
        (built_in->ignore && (rule->ignore || built_in->format == PAYLOAD_EDGEX)) ||
        (rule->format != PAYLOAD_AUTO && rule->format == built_in->format))
        return false;
    for (uint32_t i = 0; i < at; i++) {
        if (covers(rules[i].rule.topic, other))
            return false;
    }
    /* A rule for just these topics is meant for them, but may lack the format or the paths. */
    if (covers(other, own))
        return !built_in->ignore && !rule->ignore && rule->format == PAYLOAD_AUTO &&
               (built_in->format != PAYLOAD_AUTO || rule->fields.count == 0);
    /* Nearly every rule overlaps a pattern that begins with a wildcard: plant/events/rpc. */
    return is_wildcard(other) ? covers(own, other) : overlaps(own, other);
}

void payload_override_warn(const struct payload_mapping *rules, uint32_t at, const char *setting)
{
    char names[512];
    size_t size = 0;

    for (uint32_t i = 0; i < PAYLOAD_RULE_BUILT_IN && size < sizeof names; i++) {
        const struct payload_mapping *built_in = payload_rule_built_in(i);

        if (payload_override_hides(rules, at, built_in))
            size += (size_t)snprintf(names + size, sizeof names - size, "%s%s",
                                     size > 0 ? ", " : "", built_in->rule.name);
    }
    if (size > 0)
        log_warn("%s: %s (%s) hides the built-in rules for %s; if you use these sources, narrow "
                 "its topic, or give their topics an earlier rule that only sets database or zone",
                 setting, rules[at].rule.name, rules[at].rule.topic, names);
}
