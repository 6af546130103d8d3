/*
 * login.h - how a site knows this program, and this program the site: put together from what the
 * caller says, the environment and a file.
 *
 *     caller  >  connection string  >  $MILLRACE_TLS_CA, ...  >  file
 *
 *     # $MILLRACE_CONFIG, else ~/.config/millrace/client.conf, else /etc/millrace/client.conf
 *     node = 10.0.0.1:7400,10.0.0.2:7400
 *     tls-ca = /etc/millrace/tls/ca.crt
 *
 * So a program that was built before there was TLS speaks it with the library of today. An empty
 * value means none, and ends the search.
 *
 * A file of `millrace join` may have a companion FILE.learned (known_site.h). That replaces the
 * file's CA and adds to its addresses, but not to those from any other source.
 *
 * Thread   Any.
 */
#ifndef CLIENT_LIB_LOGIN_H
#define CLIENT_LIB_LOGIN_H

#include "client/common/net/url.h"
#include "client/millrace.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"

struct known_site;
struct tls;

/* The first line of a file that `millrace join` has written begins with this. */
#define LOGIN_JOINED "# millrace join: site "

enum { LOGIN_FILE_MAX = 16 * 1024, LOGIN_PATH_MAX = 1024 };

enum login_name {
    LOGIN_NODE,
    LOGIN_TLS_CA,
    LOGIN_TLS_CERT,
    LOGIN_TLS_KEY,
    LOGIN_TOKEN,
    LOGIN_NAMES
};

struct login {
    const char *values[LOGIN_NAMES]; /* Borrowed from the caller, the environment or below. */
    char *text;                      /* Owned: the file; NULL: there is none. */
    struct url url;                  /* From the node's value, if that is a connection string. */
    char *token_text;                /* Owned: the file that token-file names, or NULL. */
    struct known_site *known;        /* Owned; NULL: the client learns nothing about its site. */
    /* Borrowed, or NULL: addresses to try if those of `values` do not respond. */
    const char *fallback, *learned_nodes;
};

/** Put everything together. `given` may be NULL. ERR_INVALID and ERR_IO name the file and line. */
MUST_CHECK enum err login_init(struct login *login, const struct millrace_login *given);
/** The same, with the caller's addresses or connection string, or NULL. values[LOGIN_NODE] is never
 * a connection string afterward. */
MUST_CHECK enum err login_init_at(struct login *login, const struct millrace_login *given,
                                  const char *nodes);
void login_fini(struct login *login);

/** Trust the CA of `known`, which is taken over, and maybe fall back to its addresses. */
void login_use_known(struct login *login, struct known_site *known, bool with_nodes);

/** The token; NULL: there is none. Borrowed until login_fini(). */
const char *login_token(const struct login *login);
/** Open what the login names for TLS; NULL: it is not to be spoken. The errors of tls_new(). */
MUST_CHECK enum err login_tls(const struct login *login, struct tls **ret_tls);

#endif
