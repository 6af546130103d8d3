/*
 * yaml_credential.h - finds a credential that a YAML document spells out.
 *
 * A site that cannot encrypt a webhook must tell whether its values or comments have a credential:
 *
 *     token: abc   X-Api-Key: abc     a key that ends with a word such as token, password or key
 *     https://host/?token=abc         a parameter with such a name
 *     http://user:abc@host            a URL with a user
 *     https://host/T0/x7Kq2ZpL9mW4vB  a long word that keeps changing between letters and digits
 *
 * {secret: NAME} is no credential, and neither is a value that begins with a template.
 *
 * Limits   A credential that looks like a word, such as a topic of ntfy, is not found, nor
 *          is a value after a syntax error.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_YAML_YAML_CREDENTIAL_H
#define CLIENT_COMMON_YAML_YAML_CREDENTIAL_H

#include "storage/base/err.h"
#include "storage/base/slice.h"

/** ERR_INVALID has "NAME:LINE" and the remedy, and quotes nothing of the text. ERR_NO_MEMORY. */
MUST_CHECK enum err yaml_credential_check(const char *name, struct slice text);

#endif
