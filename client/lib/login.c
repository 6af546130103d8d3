#include "client/lib/login.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/common/net/tls.h"
#include "client/lib/known_site.h"
#include "storage/text/encoding.h"
#include "storage/text/secret_text.h"

static const struct {
    const char *variable;
    const char *name; /* In the file. */
} names[LOGIN_NAMES] = {
    [LOGIN_NODE] = {"MILLRACE_NODE", "node"},
    [LOGIN_TLS_CA] = {"MILLRACE_TLS_CA", "tls-ca"},
    [LOGIN_TLS_CERT] = {"MILLRACE_TLS_CERT", "tls-cert"},
    [LOGIN_TLS_KEY] = {"MILLRACE_TLS_KEY", "tls-key"},
    [LOGIN_TOKEN] = {"MILLRACE_TOKEN", "token"},
};

/* The client file, and its values, whether or not they are in effect. */
struct file {
    char path[LOGIN_PATH_MAX];
    const char *values[LOGIN_NAMES];
};

/* ---- The file ------------------------------------------------------------------------------ */

/* Read a whole file. *ret_text NULL: it cannot be opened, which matters only if somebody named it.
 * */
static enum err read_text(const char *path, bool named, char **ret_text)
{
    FILE *file = fopen(path, "re");
    struct bytes room = {0};
    struct slice plain;
    char *text;
    size_t size;

    *ret_text = NULL;
    if (file == NULL)
        return named ? err_set(ERR_IO, "%s: %s", path, strerror(errno)) : ERR_OK;
    text = malloc(LOGIN_FILE_MAX + 1);
    size = text == NULL ? 0 : fread(text, 1, LOGIN_FILE_MAX + 1, file);
    (void)fclose(file);
    if (text == NULL)
        return err_set(ERR_NO_MEMORY, "%s", path);
    if (size > LOGIN_FILE_MAX) {
        free(text);
        return err_set(ERR_LIMIT, "%s: more than %d bytes", path, LOGIN_FILE_MAX);
    }
    plain = encoding_read(&(struct encoding_reader){0}, (struct slice){text, size}, true, &room);
    *ret_text = room.failed ? NULL : strndup(plain.data, plain.size);
    bytes_fini(&room);
    free(text);
    return *ret_text != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "%s", path);
}

static enum err find_file(char path[LOGIN_PATH_MAX], char **ret_text)
{
    const char *named = getenv("MILLRACE_CONFIG");
    const char *home = getenv("HOME");
    enum err err = ERR_OK;

    *ret_text = NULL;
    if (named != NULL) {
        (void)snprintf(path, LOGIN_PATH_MAX, "%s", named);
        return *named == '\0' ? ERR_OK : read_text(path, true, ret_text);
    }
    if (home != NULL) {
        (void)snprintf(path, LOGIN_PATH_MAX, "%s/.config/millrace/client.conf", home);
        err = read_text(path, false, ret_text);
    }
    if (err == ERR_OK && *ret_text == NULL) {
        (void)snprintf(path, LOGIN_PATH_MAX, "/etc/millrace/client.conf");
        err = read_text(path, false, ret_text);
    }
    return err;
}

/* Cut blanks off both ends. */
static char *trim(char *text)
{
    size_t size;

    text += strspn(text, " \t\r");
    size = strlen(text);
    while (size > 0 && strchr(" \t\r", text[size - 1]) != NULL)
        size--;
    text[size] = '\0';
    return text;
}

/* Take "name = value" from a line. */
static enum err take_line(struct login *login, char *line, struct file *file, unsigned number)
{
    char *equals, *name;

    line = trim(line);
    if (*line == '\0' || *line == '#')
        return ERR_OK;
    equals = strchr(line, '=');
    if (equals != NULL) {
        *equals = '\0';
        name = trim(line);
        for (size_t i = 0; i < LOGIN_NAMES; i++) {
            if (strcmp(name, names[i].name) != 0)
                continue;
            if (file->values[i] == NULL)
                file->values[i] = trim(equals + 1);
            if (login->values[i] == NULL)
                login->values[i] = file->values[i];
            return ERR_OK;
        }
    }
    /* The line is not shown, since it may hold a token. */
    return err_set(ERR_INVALID, "%s:%u: expected node, tls-ca, tls-cert, tls-key or token = value",
                   file->path, number);
}

static enum err take_file(struct login *login, struct file *file)
{
    unsigned number = 0;
    char *line;
    enum err err = find_file(file->path, &login->text);

    line = login->text;
    while (err == ERR_OK && line != NULL) {
        char *end = strchr(line, '\n');

        if (end != NULL)
            *end++ = '\0';
        err = take_line(login, line, file, ++number);
        line = end;
    }
    return err;
}

/* ---- What was learned ---------------------------------------------------------------------- */

void login_use_known(struct login *login, struct known_site *known, bool with_nodes)
{
    free(login->known);
    login->known = known;
    if (known->is_saved)
        login->values[LOGIN_TLS_CA] = known->path;
    login->learned_nodes = with_nodes ? known->directory.nodes : NULL;
}

/* Root could write anywhere, but would leave a file that the owner cannot read. */
static bool may_write_beside(const char *path)
{
    const char *slash = strrchr(path, '/');
    char folder[LOGIN_PATH_MAX + 1];
    struct stat status;

    (void)snprintf(folder, sizeof folder, "%.*s.", slash ? (int)(slash + 1 - path) : 0, path);
    return stat(path, &status) == 0 && status.st_uid == geteuid() &&
           (status.st_mode & S_IWUSR) != 0 && access(folder, W_OK) == 0;
}

/* The file has been cut into lines, so its text is now the first one, which names the
 * invitation. */
static enum err take_known(struct login *login, const struct file *file)
{
    const char *ca = login->values[LOGIN_TLS_CA], *nodes = file->values[LOGIN_NODE];
    char path[LOGIN_PATH_MAX + sizeof KNOWN_SITE_SUFFIX];
    struct known_site *known = NULL;
    enum err err;

    if (ca == NULL || ca != file->values[LOGIN_TLS_CA] ||
        !text_starts_with(login->text, LOGIN_JOINED))
        return ERR_OK;
    (void)snprintf(path, sizeof path, "%s" KNOWN_SITE_SUFFIX, file->path);
    err = known_site_load(path, login->text, nodes != NULL ? nodes : "", ca, &known);
    if (known != NULL) {
        known->is_read_only = !may_write_beside(file->path);
        login_use_known(login, known, login->values[LOGIN_NODE] == nodes);
    }
    return err;
}

/* ---- All sources --------------------------------------------------------------------------- */

static enum err read_token(struct login *login)
{
    enum err err;

    login->values[LOGIN_TOKEN] = login->token_text = calloc(LOGIN_FILE_MAX + 1, 1);
    if (login->token_text == NULL)
        return err_set(ERR_NO_MEMORY, "token-file");
    err = secret_text_read(login->url.texts[URL_TOKEN_FILE],
                           SECRET_TEXT_FIRST_WORD | SECRET_TEXT_MAY_WAIT, LOGIN_FILE_MAX,
                           login->token_text);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "token-file");
}

/* Apply the caller's nodes. A connection string without addresses leaves them to the environment or
 * the file, which may have a connection string too. */
static enum err take_nodes(struct login *login, const char *nodes)
{
    static const enum url_part parts[LOGIN_NAMES] = {URL_NODES, URL_TLS_CA, URL_TLS_CERT,
                                                     URL_TLS_KEY, URL_TOKEN};
    const char *const sources[] = {nodes, login->values[LOGIN_NODE]};
    enum err err = ERR_OK;

    login->values[LOGIN_NODE] = NULL;
    for (size_t i = 0; i < 2 && err == ERR_OK && login->url.texts[URL_NODES] == NULL; i++) {
        if (sources[i] == NULL)
            continue;
        if (!url_is_meant(sources[i])) {
            login->values[LOGIN_NODE] = sources[i];
            break;
        }
        err = url_add(&login->url, sources[i]);
    }
    for (size_t i = 0; i < LOGIN_NAMES; i++) {
        if (login->url.texts[parts[i]] != NULL)
            login->values[i] = login->url.texts[parts[i]];
    }
    return err;
}

/* A caller that leaves nothing open must not depend on the file, which could be invalid. */
static bool is_complete(const char *const own[LOGIN_NAMES], const char *nodes)
{
    for (size_t i = 0; i < LOGIN_NAMES; i++) {
        if (i != LOGIN_NODE && own[i] == NULL)
            return false;
    }
    return nodes != NULL && !url_is_meant(nodes);
}

enum err login_init_at(struct login *login, const struct millrace_login *given, const char *nodes)
{
    const char *own[LOGIN_NAMES] = {0};
    struct file file = {0};
    enum err err;

    *login = (struct login){0};
    if (given != NULL) {
        if (given->size < sizeof *given)
            return err_set(ERR_INVALID, "millrace_login.size is %zu, at least %zu is expected",
                           given->size, sizeof *given);
        own[LOGIN_TLS_CA] = given->tls_ca;
        own[LOGIN_TLS_CERT] = given->tls_cert;
        own[LOGIN_TLS_KEY] = given->tls_key;
        own[LOGIN_TOKEN] = given->token;
    }
    for (size_t i = 0; i < LOGIN_NAMES; i++)
        login->values[i] = getenv(names[i].variable);
    err = is_complete(own, nodes) ? ERR_OK : take_file(login, &file);
    if (err == ERR_OK)
        err = take_nodes(login, nodes);
    if (err == ERR_OK && login->url.texts[URL_TOKEN_FILE] != NULL && own[LOGIN_TOKEN] == NULL)
        err = read_token(login);
    for (size_t i = 0; i < LOGIN_NAMES; i++) {
        if (own[i] != NULL)
            login->values[i] = own[i];
    }
    if (err == ERR_OK)
        err = take_known(login, &file);
    if (err != ERR_OK)
        login_fini(login);
    return err;
}

enum err login_init(struct login *login, const struct millrace_login *given)
{
    return login_init_at(login, given, NULL);
}

void login_fini(struct login *login)
{
    free(login->text);
    free(login->token_text);
    free(login->known);
    url_fini(&login->url);
    *login = (struct login){0};
}

static const char *value_of(const struct login *login, enum login_name name)
{
    const char *value = login->values[name];

    return value == NULL || *value == '\0' ? NULL : value;
}

const char *login_token(const struct login *login)
{
    return value_of(login, LOGIN_TOKEN);
}

enum err login_tls(const struct login *login, struct tls **ret_tls)
{
    const struct tls_options options = {.files = {.cert = value_of(login, LOGIN_TLS_CERT),
                                                  .key = value_of(login, LOGIN_TLS_KEY),
                                                  .ca = value_of(login, LOGIN_TLS_CA)}};

    *ret_tls = NULL;
    if ((options.files.cert == NULL) != (options.files.key == NULL))
        return err_set(ERR_INVALID, "a certificate and its key must be given together");
    if (options.files.ca == NULL)
        return options.files.cert == NULL
                   ? ERR_OK
                   : err_set(ERR_INVALID, "a certificate requires tls-ca, the CA of the nodes");
    return tls_new(&options, ret_tls);
}
