/*
 * draft_names.c - matches the names of columns with the options of an import (draft.h).
 */
#include <stdlib.h>
#include <strings.h>

#include "client/cli/read/draft.h"

bool draft_is_named(struct slice name, const char *option)
{
    return option != NULL && slice_is_any_case(name, option);
}

static bool is_path_of(struct slice name, const char *option)
{
    for (size_t i = 0; i < name.size; i++)
        if (option[i] == '\0' || !(strncasecmp(&name.data[i], &option[i], 1) == 0 ||
                                   (name.data[i] == '_' && option[i] == '.')))
            return false;
    return option[name.size] == '\0';
}

/* Return the first of the options that names a column, or NULL. Mark all that do in `seen`. */
static const char *find_name(const char *const *options, size_t count, bool seen[INTAKE_NAMES_MAX],
                             struct slice name, bool is_path)
{
    const char *found = NULL;

    for (size_t i = count; i-- > 0;) {
        /* Most names differ in their first letter. */
        if (name.size > 0 && *name.data != '_' && (*name.data | 0x20) != (*options[i] | 0x20))
            continue;
        if (is_path ? !is_path_of(name, options[i]) : !draft_is_named(name, options[i]))
            continue;
        found = options[i];
        if (i < INTAKE_NAMES_MAX)
            seen[i] = true;
    }
    return found;
}

bool draft_find_omitted(struct draft *draft, struct slice name, bool is_path)
{
    const struct intake_options *options = draft->options;

    if (!find_name(options->omitted, options->omitted_count, draft->names.omitted, name, is_path))
        return false;
    draft_omit(draft, name);
    return true;
}

bool draft_is_listed(struct draft *draft, struct slice *name, bool is_path)
{
    const struct intake_options *options = draft->options;
    const char *tag =
        find_name(options->tags, options->tag_count, draft->names.tags, *name, is_path);

    if (draft_is_named(*name, tag))
        name->data = tag;
    return tag != NULL;
}

enum err draft_check_names(const struct draft *draft)
{
    const struct intake_options *options = draft->options;
    const struct draft_names *names = &draft->names;

    for (size_t i = 0; names->needs_tags && i < options->tag_count && i < INTAKE_NAMES_MAX; i++)
        if (!names->tags[i])
            return err_set(ERR_CANCELED, "--tags: found no value named \"%s\"", options->tags[i]);
    for (size_t i = 0; names->has_rows && i < options->omitted_count && i < INTAKE_NAMES_MAX; i++)
        if (!names->omitted[i])
            return err_set(ERR_CANCELED, "--omit: found nothing named \"%s\"", options->omitted[i]);
    return ERR_OK;
}

uint32_t draft_column_number(const char *option)
{
    size_t digits = option != NULL ? strspn(option, "0123456789") : 0;

    return digits > 0 && digits < 7 && option[digits] == '\0' ? (uint32_t)strtoul(option, NULL, 10)
                                                              : 0;
}

char draft_take_kind(struct slice *name)
{
    char kind = 0;

    if (name->size > 5 && memcmp(name->data + name->size - 5, "::tag", 5) == 0)
        kind = 't';
    else if (name->size > 7 && memcmp(name->data + name->size - 7, "::field", 7) == 0)
        kind = 'f';
    if (kind != 0)
        name->size -= kind == 't' ? 5 : 7;
    return kind;
}
