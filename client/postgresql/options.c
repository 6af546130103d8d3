#include "client/postgresql/options.h"

#include <access/reloptions.h>
#include <catalog/pg_attribute.h>
#include <catalog/pg_foreign_table.h>
#include <catalog/pg_user_mapping.h>
#include <commands/defrem.h>

#include "client/postgresql/table.h"

enum { TIMEOUT_S_MAX = 86400 };

#define ADDRESS_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:,[]%"
#define TOKEN_PREFIX       "mrt_"

enum form { FORM_TEXT, FORM_TOKEN, FORM_FILE, FORM_NODES, FORM_SECONDS, FORM_KIND };

static const struct option {
    const char *name;
    Oid catalog;
    enum form form;
} OPTIONS[] = {
    {"nodes", ForeignServerRelationId, FORM_NODES},
    {"database", ForeignServerRelationId, FORM_TEXT},
    {"tls_ca", ForeignServerRelationId, FORM_FILE},
    {"timeout", ForeignServerRelationId, FORM_SECONDS},
    {"schema", ForeignServerRelationId, FORM_TEXT},
    {"token", UserMappingRelationId, FORM_TOKEN},
    {"tls_cert", UserMappingRelationId, FORM_FILE},
    {"tls_key", UserMappingRelationId, FORM_FILE},
    {"name", ForeignTableRelationId, FORM_TEXT},
    {"policy", ForeignTableRelationId, FORM_TEXT},
    {"name", AttributeRelationId, FORM_TEXT},
    {"kind", AttributeRelationId, FORM_KIND},
};

const char *options_get(List *options, const char *name, const char *fallback)
{
    ListCell *cell;

    foreach (cell, options) {
        if (strcmp(lfirst_node(DefElem, cell)->defname, name) == 0)
            return defGetString(lfirst(cell));
    }
    return fallback;
}

/* Returns 0 if the text is not a valid timeout. */
static uint32 parse_seconds(const char *value)
{
    char *end;
    long seconds = strtol(value, &end, 10);

    return *end == '\0' && seconds > 0 && seconds <= TIMEOUT_S_MAX ? (uint32)seconds : 0;
}

uint32 options_timeout_ms(List *options)
{
    return parse_seconds(options_get(options, "timeout", "0")) * 1000;
}

/* ---- Validation ---- */

static const struct option *find_option(Oid catalog, const char *name)
{
    StringInfoData known;

    initStringInfo(&known);
    for (size_t i = 0; i < lengthof(OPTIONS); i++) {
        if (OPTIONS[i].catalog != catalog)
            continue;
        if (strcmp(OPTIONS[i].name, name) == 0)
            return &OPTIONS[i];
        appendStringInfo(&known, "%s%s", known.len > 0 ? ", " : "", OPTIONS[i].name);
    }
    ereport(ERROR, errcode(ERRCODE_FDW_INVALID_OPTION_NAME), errmsg("unknown option \"%s\"", name),
            errhint("Valid options here: %s.", known.len > 0 ? known.data : "none"));
}

/* Returns what the value should be, or NULL if it is valid. */
static const char *find_fault(enum form form, const char *value)
{
    enum column_kind kind;

    if (value[0] == '\0')
        return "it must not be empty";
    if ((form == FORM_NODES || form == FORM_FILE) && strstr(value, TOKEN_PREFIX) != NULL)
        return "a token belongs in the option \"token\" of a user mapping";
    /* The library would also accept a connection string, which can name files. */
    if (form == FORM_NODES && value[0] != '/' && value[strspn(value, ADDRESS_CHARACTERS)] != '\0')
        return "expected HOST:PORT,... or the absolute path of an admin socket";
    if (form == FORM_SECONDS && parse_seconds(value) == 0)
        return psprintf("expected 1 to %d seconds", TIMEOUT_S_MAX);
    if (form == FORM_KIND && !table_parse_kind(value, &kind))
        return "expected time, tag or field";
    return NULL;
}

Datum options_validate(FunctionCallInfo fcinfo)
{
    List *options = untransformRelOptions(PG_GETARG_DATUM(0));
    ListCell *cell;

    foreach (cell, options) {
        DefElem *given = lfirst(cell);
        const struct option *option = find_option(PG_GETARG_OID(1), given->defname);
        const char *value = defGetString(given), *fault = find_fault(option->form, value);
        bool is_path = option->form == FORM_FILE || (option->form == FORM_NODES && value[0] == '/');

        if (fault != NULL)
            ereport(ERROR, errcode(ERRCODE_FDW_INVALID_ATTRIBUTE_VALUE),
                    errmsg("invalid option \"%s\": %s", option->name, fault));
        if (is_path && !superuser())
            ereport(ERROR, errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
                    errmsg("only superusers may name a file or a socket in the option \"%s\"",
                           option->name));
    }
    PG_RETURN_VOID();
}
