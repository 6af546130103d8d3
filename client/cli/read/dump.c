#include "client/cli/read/dump.h"

#include <ctype.h>
#include <string.h>

#include "client/cli/read/cell.h"
#include "storage/text/quote.h"

#define CONTEXT_DATABASE "# CONTEXT-DATABASE:"
#define CONTEXT_POLICY   "# CONTEXT-RETENTION-POLICY:"

void dump_reset(struct dump *dump)
{
    bytes_fini(&dump->declared);
    *dump = (struct dump){0};
}

static struct slice trim(struct slice line)
{
    while (line.size > 0 && (line.data[line.size - 1] == '\n' || line.data[line.size - 1] == '\r'))
        line.size--;
    return cell_trim(line);
}

/* The line at this offset, including its newline if it has one. */
static struct slice line_at(struct slice text, size_t at)
{
    const char *end = memchr(text.data + at, '\n', text.size - at);

    return (struct slice){text.data + at,
                          end == NULL ? text.size - at : (size_t)(end + 1 - text.data) - at};
}

/* ---- Statements ---------------------------------------------------------------------------- */

/* Take a word, or an identifier in double quotes. Returns false if there is none, or if it is
 * malformed. */
static bool take_name(struct slice *text, char name[NAME_SIZE_MAX + 1])
{
    struct slice rest = cell_trim(*text);
    bool quoted = rest.size > 0 && *rest.data == '"';
    size_t at = quoted, size = 0;

    for (; at < rest.size && strchr(quoted ? "\"" : " \t;", rest.data[at]) == NULL; at++) {
        at += quoted && rest.data[at] == '\\' && at + 1 < rest.size;
        if (size == NAME_SIZE_MAX)
            return false;
        name[size++] = rest.data[at];
    }
    name[size] = '\0';
    if (size == 0 || (quoted && (at == rest.size || rest.data[at++] != '"')))
        return false;
    *text = (struct slice){rest.data + at, rest.size - at};
    return true;
}

/* Take the next word if it is one of `words` (cell_among()). */
static bool take_keyword(struct slice *text, const char *words)
{
    char word[NAME_SIZE_MAX + 1];
    struct slice rest = *text;

    if (!take_name(&rest, word) || !cell_among((struct slice){word, strlen(word)}, words))
        return false;
    *text = rest;
    return true;
}

static bool take_duration(struct slice *text, char duration[DUMP_DURATION_SIZE])
{
    char word[NAME_SIZE_MAX + 1];

    if (!take_name(text, word) || strlen(word) >= DUMP_DURATION_SIZE)
        return false;
    for (const char *at = word; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at))
            return false;
    memcpy(duration, word, strlen(word) + 1);
    return true;
}

static bool take_clauses(struct slice text, struct dump_policy *policy)
{
    char ignored[NAME_SIZE_MAX + 1];
    bool good = true;

    while (good && text.size > 0 && !slice_starts_with(cell_trim(text), ";")) {
        if (take_keyword(&text, "NAME "))
            good = take_name(&text, policy->name);
        else if (take_keyword(&text, "DURATION "))
            good = take_duration(&text, policy->duration);
        else if (take_keyword(&text, "SHARD "))
            good = take_keyword(&text, "DURATION ") && take_name(&text, ignored);
        else if (take_keyword(&text, "REPLICATION "))
            good = take_name(&text, ignored);
        else if (take_keyword(&text, "DEFAULT "))
            policy->is_default = true;
        else
            good = take_keyword(&text, "WITH ");
    }
    return good && cell_trim(text).size <= 1;
}

/* Returns ERR_END if the statement creates neither a database nor a policy. */
static enum err read_statement(struct dump *dump, struct slice line)
{
    struct dump_policy policy = {.name = "autogen"};
    struct slice rest = line;
    bool good;

    if (!take_keyword(&rest, "CREATE "))
        return ERR_END;
    if (take_keyword(&rest, "DATABASE "))
        good = take_name(&rest, policy.database);
    else if (take_keyword(&rest, "RETENTION "))
        good = take_keyword(&rest, "POLICY ") && take_name(&rest, policy.name) &&
               take_keyword(&rest, "ON ") && take_name(&rest, policy.database);
    else
        return ERR_END;
    if (!good || !take_clauses(rest, &policy))
        return err_set(ERR_CORRUPT, "cannot parse the statement \"%s\"", quote(line).text);
    if (dump->declared.size == DUMP_POLICIES_MAX * sizeof policy)
        return err_set(ERR_CORRUPT, "the dump declares more than %d retention policies",
                       DUMP_POLICIES_MAX);
    bytes_put(&dump->declared, &policy, sizeof policy);
    return dump->declared.failed ? err_set(ERR_NO_MEMORY, "the policies of a dump") : ERR_OK;
}

static bool is_statement(struct slice line)
{
    return take_keyword(&line, "CREATE ALTER DROP DELETE GRANT REVOKE SET USE ");
}

static enum err end_ddl(struct dump *dump, const struct dump_sink *sink)
{
    size_t count = dump->declared.size / sizeof(struct dump_policy);
    enum err err =
        count == 0 ? ERR_OK : sink->declare(sink->ctx, (const void *)dump->declared.data, count);

    bytes_clear(&dump->declared);
    dump->in_ddl = false;
    return err;
}

/* ---- Directives ---------------------------------------------------------------------------- */

static bool is_directive(struct slice line)
{
    return slice_starts_with(line, CONTEXT_DATABASE) || slice_starts_with(line, CONTEXT_POLICY) ||
           slice_starts_with(line, DUMP_MARKER) || slice_equal(line, (struct slice){"# DDL", 5});
}

static enum err read_directive(struct dump *dump, struct slice line)
{
    char *name =
        slice_starts_with(line, CONTEXT_DATABASE) ? dump->context.database : dump->context.name;
    const char *colon = memchr(line.data, ':', line.size);
    struct slice value;

    dump->in_ddl = colon == NULL;
    if (dump->in_ddl)
        return ERR_OK;
    value = cell_trim((struct slice){colon + 1, (size_t)(line.data + line.size - colon - 1)});
    if (value.size > NAME_SIZE_MAX || memchr(value.data, '\0', value.size) != NULL)
        return err_set(ERR_CORRUPT, "invalid name in \"%s\"", quote(line).text);
    memcpy(name, value.data, value.size);
    name[value.size] = '\0';
    dump->moved = true;
    return ERR_OK;
}

/* Read a line of the DDL. Returns ERR_END for the first line after the DDL. */
static enum err read_ddl(struct dump *dump, const struct dump_sink *sink, struct slice line)
{
    bool is_comment = line.size == 0 || *line.data == '#';
    enum err err;

    if (is_directive(line) || slice_starts_with(line, "# DML") ||
        (!is_comment && !is_statement(line)))
        return ERR_END;
    err = is_comment ? ERR_OK : read_statement(dump, line);
    if (err != ERR_OK && err != ERR_END)
        return err;
    sink->other(sink->ctx, line, err == ERR_END);
    return ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static bool has_row(struct slice text)
{
    for (size_t at = 0; at < text.size; at += line_at(text, at).size) {
        struct slice line = trim(line_at(text, at));

        if (line.size > 0 && *line.data != '#')
            return true;
    }
    return false;
}

static enum err select_context(struct dump *dump, const struct dump_sink *sink)
{
    dump->moved = false;
    return sink->select(sink->ctx, &dump->context);
}

/* Pass the text from *used up to `end` to the sink, and advance *used. */
static enum err pass_rows(struct dump *dump, const struct dump_sink *sink, struct slice text,
                          size_t end, bool more, size_t *used)
{
    struct slice rows = {text.data + *used, end - *used};
    size_t size = 0;
    enum err err = ERR_OK;

    /* A context takes two lines, and is complete only when a row follows. */
    if (dump->moved && has_row(rows))
        err = select_context(dump, sink);
    if (err == ERR_OK)
        err = sink->lines(sink->ctx, rows, more, &size);
    *used += size;
    dump->scanned = end - *used;
    return err;
}

static enum err pass_directive(struct dump *dump, const struct dump_sink *sink, struct slice line)
{
    size_t prefix = strlen(DUMP_MARKER);
    enum err err;

    if (slice_starts_with(line, DUMP_MARKER)) {
        struct slice rest = {line.data + prefix, line.size - prefix};

        err = dump->moved ? select_context(dump, sink) : ERR_OK;
        return err == ERR_OK ? sink->marker(sink->ctx, rest) : err;
    }
    err = read_directive(dump, trim(line));
    if (err == ERR_OK)
        sink->other(sink->ctx, line, false);
    return err;
}

/* The offset of the next line that begins with '#', or else the size of the text. */
static size_t find_comment(struct slice text, size_t at)
{
    for (const char *mark; (mark = memchr(text.data + at, '#', text.size - at)) != NULL; at++) {
        at = (size_t)(mark - text.data);
        if (at == 0 || mark[-1] == '\n')
            return at;
    }
    return text.size;
}

enum err dump_feed(struct dump *dump, const struct dump_sink *sink, struct slice text, bool more,
                   size_t *ret_used)
{
    size_t used = 0, at = dump->scanned;
    enum err err = ERR_OK;

    while (err == ERR_OK && (at = dump->in_ddl ? at : find_comment(text, at)) < text.size) {
        struct slice line = line_at(text, at);
        bool is_short = line.size <= DUMP_DIRECTIVE_SIZE_MAX;

        if (more && is_short && line.data[line.size - 1] != '\n')
            break; /* The next piece shows what it is. */
        if (dump->in_ddl) {
            err = is_short ? read_ddl(dump, sink, trim(line)) : ERR_END;
            if (err == ERR_END)
                err = end_ddl(dump, sink);
            else
                used = at += line.size;
            continue;
        }
        if (is_short && is_directive(trim(line))) {
            err = pass_rows(dump, sink, text, at, true, &used);
            /* If the sink has left an unfinished row, this line is part of a string. */
            if (err == ERR_OK && used == at && (err = pass_directive(dump, sink, line)) == ERR_OK)
                used += line.size;
        }
        at += line.size;
    }
    if (err == ERR_OK && dump->in_ddl && !more)
        err = end_ddl(dump, sink);
    if (err == ERR_OK)
        err = pass_rows(dump, sink, text, at, more, &used);
    *ret_used = used;
    return err;
}
