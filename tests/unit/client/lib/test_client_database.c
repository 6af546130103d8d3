/* Creating a database at a site that loses requests and responses. */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/protocol/command.h"
#include "client/common/protocol/message.h"
#include "client/millrace.h"
#include "tests/support/fake_site.h"

struct story {
    uint64_t series_max; /* That of the database at the site, or 0 if there is none. */
    bool arrives;        /* Whether creates that get no response are carried out. */
    unsigned losses;     /* How many get none. */
    int loss;            /* How: FAKE_SILENCE, or ERR_UNAVAILABLE as when a leader goes. */
    enum millrace_code expected;
    uint64_t creator; /* The ID of the command that has created the database. */
};

static enum err serve(void *ctx, const struct message_database *message,
                      const struct command *command, struct bytes *response)
{
    struct story *story = ctx;

    (void)response;
    if (message->op != DATABASE_CREATE || command->id == 0)
        return ERR_DENIED;
    if (story->series_max == 0 && (story->losses == 0 || story->arrives)) {
        story->series_max = message->series_max;
        story->creator = command->id;
    }
    if (story->losses == 0)
        return story->creator == command->id ? ERR_OK : ERR_INVALID;
    story->losses--;
    return (enum err)story->loss;
}

static void tell(struct story story, uint32_t timeout_ms)
{
    struct fake_script script = {.on_database = serve, .ctx = &story};
    struct fake_site *site = fake_site_start(1, 1, &script);
    struct millrace_options options = {.nodes = fake_site_nodes(site), .timeout_ms = timeout_ms};
    struct millrace *m = NULL;

    cr_assert_eq(millrace_open(&options, &m), MILLRACE_OK);
    cr_assert_eq(millrace_database_create(m, "plant", NULL, NULL, &(uint64_t){7}), story.expected,
                 "%s", millrace_last_error(m));
    cr_assert_eq(strstr(millrace_last_error(m), COMMAND_IN_DOUBT_TEXT) != NULL,
                 story.expected == MILLRACE_TIMEOUT, "%s", millrace_last_error(m));
    cr_assert_eq(millrace_close(m), MILLRACE_OK);
    fake_site_stop(site);
    cr_assert(story.expected != MILLRACE_OK || story.series_max == 7);
}

Test(client_database, a_create_without_a_response_ends_in_doubt)
{
    tell((struct story){0, true, 1, FAKE_SILENCE, MILLRACE_TIMEOUT, 0}, 2000);
}

Test(client_database, a_create_that_never_arrived_is_done_by_its_retry)
{
    tell((struct story){0, false, 1, ERR_UNAVAILABLE, MILLRACE_OK, 0}, 0);
}

Test(client_database, a_repeated_create_tells_its_own_work_from_that_of_others)
{
    tell((struct story){0, true, 1, ERR_UNAVAILABLE, MILLRACE_OK, 0}, 0);
    tell((struct story){8, true, 1, ERR_UNAVAILABLE, MILLRACE_INVALID, 0}, 0);
    tell((struct story){7, true, 0, ERR_OK, MILLRACE_INVALID, 0}, 0);
}
