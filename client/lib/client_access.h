/*
 * client_access.h - clients of a site and their rights, for the commands `role` and `token`.
 *
 * Not part of libmillrace: a program that may hand out rights is an operator's, and takes the
 * command.
 */
#ifndef CLIENT_LIB_CLIENT_ACCESS_H
#define CLIENT_LIB_CLIENT_ACCESS_H

#include "client/common/protocol/access_list.h"
#include "client/millrace.h"

enum { CLIENT_ACCESS_TOKEN = 31 }; /* Bytes of a token, with its NUL. */

/** Have the site carry out an order. *ret_answer, to be freed with bytes_fini(), is what
 * access_list_put() has written after a list, otherwise empty. */
enum millrace_code client_access(struct millrace *m, const struct access_order *order,
                                 struct bytes *ret_answer);

/** Visit all clients, a page at a time. Errors as client_access(), perhaps after some visits. */
enum millrace_code client_access_each(struct millrace *m, access_list_visit visit, void *ctx);
/** Visit the client with this name, if it exists. Errors as client_access(). */
enum millrace_code client_access_get(struct millrace *m, struct slice name, access_list_visit visit,
                                     void *ctx);
/** The same for 1 to ACCESS_PAGE_MAX names.  */
enum millrace_code client_access_find(struct millrace *m, const struct slice *names, uint32_t count,
                                      access_list_visit visit, void *ctx);

/** Give a client another token, with a NUL after it. With `lifetime_s` 0 it never expires.
 * Errors as client_access(). */
enum millrace_code client_access_token(struct millrace *m, const char *name, uint32_t lifetime_s,
                                       char ret_token[CLIENT_ACCESS_TOKEN]);

#endif
