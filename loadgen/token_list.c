#include "loadgen/token_list.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

struct lines {
    FILE *file;
    uint32_t number;                /* The number of the last line that was read, from 1. */
    char text[TOKEN_LIST_LINE_MAX]; /* That line, without its ending. */
};

/* Read the next line that is not empty, or return ERR_END. */
static enum err next_line(struct lines *lines)
{
    do {
        if (fgets(lines->text, sizeof lines->text, lines->file) == NULL)
            return ferror(lines->file) ? err_set(ERR_IO, "%s", strerror(errno)) : ERR_END;
        lines->number++;
        if (strchr(lines->text, '\n') == NULL && !feof(lines->file))
            return err_set(ERR_INVALID, "line %u is too long, or is not text", lines->number);
        lines->text[strcspn(lines->text, "\r\n")] = '\0';
    } while (lines->text[0] == '\0');
    return ERR_OK;
}

static enum err take_token(const struct lines *lines, char ret_token[TOKEN_LIST_TOKEN_MAX + 1])
{
    const char *comma = strrchr(lines->text, ',');
    const char *token = comma != NULL ? comma + 1 : "";
    size_t size = strcspn(token, "\" \t");

    if (size == 0 || size > TOKEN_LIST_TOKEN_MAX || token[size] != '\0')
        return err_set(ERR_INVALID,
                       "line %u must have a name, a comma and a token of 1 to %d characters "
                       "without quotes or spaces",
                       lines->number, TOKEN_LIST_TOKEN_MAX);
    memcpy(ret_token, token, size + 1);
    return ERR_OK;
}

static enum err read_tokens(FILE *file, uint32_t count, struct token_list *list)
{
    struct lines lines = {.file = file};
    enum err err = next_line(&lines);

    if (err == ERR_END || (err == ERR_OK && strcmp(lines.text, "name,token") != 0))
        return err_set(ERR_INVALID, "the first line must be \"name,token\"");
    for (uint32_t at = 0; at < count && err == ERR_OK; at++) {
        err = next_line(&lines);
        if (err == ERR_END)
            return err_set(ERR_INVALID,
                           "it has tokens for %u of %u devices; add more, or lower --connections",
                           at, count);
        if (err == ERR_OK)
            err = take_token(&lines, list->tokens[at]);
    }
    return err;
}

enum err token_list_read(FILE *file, uint32_t count, struct token_list *ret_list)
{
    struct token_list list;
    enum err err;

    CHECK(count > 0);
    list.tokens = calloc(count, sizeof *list.tokens);
    if (list.tokens == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for %u tokens", count);
    err = read_tokens(file, count, &list);
    if (err == ERR_OK)
        *ret_list = list;
    else
        token_list_fini(&list);
    return err;
}

void token_list_fini(struct token_list *list)
{
    free(list->tokens);
    list->tokens = NULL;
}
