#include "client/common/yaml/yaml_credential.h"

#include <ctype.h>
#include <string.h>

#include "client/common/yaml/yaml_tree.h"

/* A name such as hall-12-line-3 changes three times, and a random token every few characters. */
enum { TOKEN_SIZE_MIN = 14, TOKEN_CHANGES_MIN = 5, COMMENT_MAX = 1024 };

static bool names_credential(struct slice name)
{
    static const char *const ends[] = {
        "token",         "password",   "secret",      "key",  "auth",   "cookie",
        "authorization", "signature",  "sig",         "pass", "passwd", "pwd",
        "passphrase",    "credential", "credentials", "?p",   "&p"};

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        size_t size = strlen(ends[i]);

        if (name.size >= size &&
            slice_is_any_case((struct slice){name.data + name.size - size, size}, ends[i]))
            return true;
    }
    return false;
}

static bool is_spelled_out(const char *value)
{
    return value[0] != '\0' && value[0] != '&' && !text_starts_with(value, "{{");
}

static bool has_random_word(struct slice text)
{
    size_t size = 0, changes = 0;
    unsigned char last = 0; /* The word's last letter or digit. */

    for (size_t i = 0; i < text.size; i++) {
        unsigned char byte = (unsigned char)text.data[i];

        if (isalnum(byte)) {
            changes +=
                last != 0 && (!isdigit(byte) != !isdigit(last) || (islower(last) && isupper(byte)));
            last = byte;
        } else if (byte != '-' && byte != '_') {
            size = changes = last = 0;
            continue;
        }
        if (++size >= TOKEN_SIZE_MIN && changes >= TOKEN_CHANGES_MIN)
            return true;
    }
    return false;
}

/* A NUL follows the text. */
static bool contains_credential(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const char *at = text.data + i;

        if (*at == '=' && names_credential((struct slice){text.data, i}) && is_spelled_out(at + 1))
            return true;
        if (text_starts_with(at, "://") && at[3 + strcspn(at + 3, "@/? \n")] == '@')
            return true;
    }
    return has_random_word(text);
}

/* The first value directly in a list or mapping that is a credential, or NULL. */
static const struct yaml_node *find_credential(const struct yaml_node *parent)
{
    bool is_mapping = parent->kind == YAML_MAPPING;

    if (is_mapping && parent->count == 2 && slice_is(parent->items[0]->text, "secret"))
        return NULL;
    for (uint32_t i = is_mapping; i < parent->count; i += 1u + is_mapping) {
        const struct yaml_node *value = parent->items[i];

        if (contains_credential(value->text) ||
            (is_mapping && names_credential(parent->items[i - 1]->text) &&
             is_spelled_out(value->text.data)))
            return value;
    }
    return NULL;
}

/* People keep an old value as a comment. Returns the line of the first such one, or 0. */
static size_t find_in_comments(struct slice text)
{
    for (size_t at = 0, line = 1; at < text.size; line += text.data[at++] == '\n') {
        char comment[COMMENT_MAX];
        size_t size = 0;

        if (text.data[at] != '#' || (at > 0 && !isspace((unsigned char)text.data[at - 1])))
            continue;
        while (size + 1 < sizeof comment && at + 1 < text.size && text.data[at + 1] != '\n')
            comment[size++] = text.data[++at];
        comment[size] = '\0';
        if (strstr(comment, "{secret:") != NULL)
            continue;
        for (const char *colon = comment; (colon = strstr(colon, ": ")) != NULL; colon++) {
            if (names_credential((struct slice){comment, (size_t)(colon - comment)}) &&
                is_spelled_out(colon + 2))
                return line;
        }
        if (contains_credential((struct slice){comment, size}))
            return line;
    }
    return 0;
}

enum err yaml_credential_check(const char *name, struct slice text)
{
    struct yaml_tree tree = {.name = name};
    const struct yaml_node *found = NULL;
    enum err err = yaml_tree_parse(&tree, text) == ERR_NO_MEMORY ? ERR_NO_MEMORY : ERR_OK;
    size_t line;

    for (const struct yaml_node *node = tree.nodes; node != NULL && found == NULL;
         node = node->next)
        found = find_credential(node);
    line = found != NULL ? found->line : find_in_comments(text);
    yaml_tree_fini(&tree);
    if (line == 0)
        return err;
    return err_set(ERR_INVALID,
                   "%s:%zu: this line has a credential, which the site cannot encrypt; write "
                   "{secret: NAME}, and store it as secrets/NAME on a managed site, or else in "
                   "node.secrets_dir on each node",
                   name, line);
}
