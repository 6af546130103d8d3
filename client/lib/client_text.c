/* client_text.c - checks or converts the encoding of the names that a program passes (encoding.h).
 * The values of string fields are not checked, and may hold any bytes. */
#include "client/lib/client.h"
#include "storage/text/quote.h"

enum err client_check_text(const struct millrace *m, const char *what, struct slice name)
{
    if (m->encoding != ENCODING_UTF8 || encoding_valid(name) == name.size)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s \"%s\" is not UTF-8: if it is Latin-1 or Windows-1252, set "
                   "MILLRACE_ENCODING=latin1",
                   what, quote(name).text);
}

static enum err convert_names(struct millrace *m, struct slice *const *names, size_t count)
{
    size_t most = 1;
    char *at;

    /* Reserve space for all names first, because growing the buffer would move the earlier ones. */
    for (size_t i = 0; i < count; i++)
        most += ENCODING_GROWTH_MAX * names[i]->size;
    bytes_clear(&m->converted);
    at = (char *)bytes_add(&m->converted, most);
    if (at == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read names as Latin-1");
    for (size_t i = 0; i < count; i++) {
        if (encoding_valid(*names[i]) == names[i]->size)
            continue;
        *names[i] = (struct slice){at, encoding_to_utf8(*names[i], at)};
        at += names[i]->size;
    }
    return ERR_OK;
}

enum err client_take_head(struct millrace *m, struct slice *table, struct tag *tags, size_t count)
{
    struct slice *names[1 + 2 * TAG_COUNT_MAX];
    enum err err = client_check_text(m, "table", *table);

    names[0] = table;
    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        names[1 + 2 * i] = &tags[i].name;
        names[2 + 2 * i] = &tags[i].value;
        err = client_check_text(m, "tag", tags[i].name);
        if (err == ERR_OK)
            err = client_check_text(m, "tag value", tags[i].value);
    }
    if (err != ERR_OK || m->encoding != ENCODING_LATIN1)
        return err;
    return convert_names(m, names, 1 + 2 * count);
}

enum err client_convert_fields(struct millrace *m, size_t count)
{
    struct slice *names[FIELD_COUNT_MAX];

    if (count == 0)
        return ERR_OK;
    for (size_t i = 0; i < count; i++)
        names[i] = &m->fields[i].name;
    return convert_names(m, names, count);
}
