/*
 * cli_dump.h - maps the databases and retention policies of a dump (dump.h) to those of the site.
 *
 * Each keeps its name, except that --db renames the database. Rows of different databases or
 * policies never share a destination. Missing databases and policies are created, with unlimited
 * retention unless the dump states a duration. Nothing that exists is altered. Every creation, and
 * every destination in which rows expire, is reported on standard error.
 *
 * Errors    ERR_CANCELED: --db does not fit the dump. Others are those of the site.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_DATA_CLI_DUMP_H
#define CLIENT_CLI_DATA_CLI_DUMP_H

#include "client/cli/read/dump.h"
#include "client/millrace.h"

enum { CLI_DUMP_TARGET_SIZE = 2 * NAME_SIZE_MAX + 2 };

/** Zeroed except for `rename`, it is ready for use. One instance serves all files of an import. */
struct cli_dump {
    const char *rename; /* The value of --db, or NULL. Borrowed. */
    bool has_renamed;
    struct dump_policy renamed; /* The first source that went to `rename`. */
};

/** Check that --db merges this policy with none that was checked before. */
MUST_CHECK enum err cli_dump_check(struct cli_dump *dump, const struct dump_policy *policy);

/** The same for a command that has a single destination, whatever its --db. */
MUST_CHECK enum err cli_dump_check_single(struct cli_dump *dump, const struct dump_policy *policy);

/** A number that tells policies apart. It is not 0. */
uint64_t cli_dump_scope(const struct dump_policy *policy);

/** Check all policies against --db, and then create those that are missing. */
MUST_CHECK enum err cli_dump_declare(struct cli_dump *dump, struct millrace *m,
                                     const struct dump_policy *policies, size_t count);

/** Create a policy's destination if it is missing, and return its name for millrace_open(). */
MUST_CHECK enum err cli_dump_select(struct cli_dump *dump, struct millrace *m,
                                    const struct dump_policy *policy,
                                    char ret_target[CLI_DUMP_TARGET_SIZE]);

/** As cli_dump_select(), but without a change or a message. */
MUST_CHECK enum err cli_dump_find(const struct cli_dump *dump, struct millrace *m,
                                  const struct dump_policy *policy,
                                  char ret_target[CLI_DUMP_TARGET_SIZE], bool *ret_exists);

#endif
