/*
 * change.h - what it takes to go from one set of settings to another.
 *
 *    CHANGE_RELOAD    taken over by the running node on SIGHUP
 *    CHANGE_RESTART   needs a restart of the node
 *    CHANGE_NEVER     is part of the data on the disk, and stays as it is
 *
 * `millraced --explain-change` says it before, SIGHUP when it happens.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_CHANGE_H
#define NODE_SETTINGS_CHANGE_H

#include "node/settings/options.h"

enum change { CHANGE_RELOAD, CHANGE_RESTART, CHANGE_NEVER };

/** Call `each` for every setting that differs, in the order of their table; the lists come
 * last. Returns their number. */
unsigned change_each(const struct options *from, const struct options *to,
                     void (*each)(void *arg, const char *path, enum change change), void *arg);

/** Write a line for every setting that differs: what the change takes, the path, the old value and
 * the new one. Returns the most that one of them takes; CHANGE_RELOAD: also if none differs. */
enum change change_print(const struct options *from, const struct options *to, FILE *out);

#endif
