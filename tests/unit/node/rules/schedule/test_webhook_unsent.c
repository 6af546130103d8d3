#include "node/rules/schedule/webhook_unsent.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "storage/disk/file.h"

static struct webhook_episode episodes[] = {
    {.labels = {"\1a\1w", 4}, .revision = 1, .fired_ms = 1000},
    {.labels = {"\1a\1x", 4}, .revision = 2, .fired_ms = 2000, .resolved_ms = 3000},
    {.labels = {"\1a\1y", 4}, .revision = 2, .resolved_ms = 4000, .stage = WEBHOOK_RESOLVED},
    {.labels = {"\1a\1z", 4}, .revision = 2, .resolved_ms = 5000, .stage = WEBHOOK_FINISHED},
};
static const struct webhook_queue queue = {.episodes = episodes, .count = 4};

/* This replaces the pool, so that a job has ended when the call returns. */
void worker_pool(struct worker *worker, struct pool_job *job)
{
    job->worker = worker;
    job->run(job);
    job->done(job);
}

Test(webhook_unsent, lists_the_messages_that_are_neither_stored_nor_delivered)
{
    struct bytes list = {0};

    cr_assert_eq(webhook_unsent_list("w", &queue, 1, NULL), 3);
    cr_assert_eq(webhook_unsent_list("w", &queue, 1, &list), 3);
    bytes_put_u8(&list, 0);
    cr_assert_str_eq((char *)list.data, "w firing 1970-01-01T00:00:02Z {a=\"x\"}\n"
                                        "w resolved 1970-01-01T00:00:03Z {a=\"x\"}\n"
                                        "w resolved 1970-01-01T00:00:04Z {a=\"y\"}\n");
    bytes_fini(&list);
}

Test(webhook_unsent, an_abandoned_list_is_reported_until_it_is_removed)
{
    static struct node node = {.options.node.data_dir = "/tmp/webhook_unsent.XXXXXX"};
    static struct worker worker = {.node = &node};
    static struct webhook_unsent unsent;
    char path[OPTIONS_PATH_MAX + WEBHOOK_UNSENT_NAME_SIZE];
    struct bytes list = {0};

    node.disk = disk_system();
    cr_assert_not_null(mkdtemp(node.options.node.data_dir));
    cr_assert_eq(webhook_unsent_list("chat", &queue, 1, &list), 3);
    cr_assert_eq(webhook_unsent_list("chat2", &queue, 0, &list), 4);
    webhook_unsent_save(&unsent, &worker, list, 0);
    (void)snprintf(path, sizeof path, "%s/%s", node.options.node.data_dir, unsent.file);
    cr_assert_str_empty(unsent.report.loss);
    cr_assert_not(webhook_unsent_is_due(&unsent, 7, 0));

    webhook_unsent_abandon(&unsent);
    cr_assert(webhook_unsent_is_due(&unsent, 7, 0));
    webhook_unsent_save(&unsent, &worker, (struct bytes){0}, 0);
    cr_assert_str_eq(unsent.report.name, "chat");
    cr_assert_eq(unsent.report.lost, 3);
    cr_assert_not_null(strstr(unsent.report.loss, strrchr(path, '/') + 1));

    cr_assert_eq(unlink(path), 0);
    webhook_unsent_save(&unsent, &worker, (struct bytes){0}, 0);
    cr_assert_str_empty(unsent.report.loss);
    cr_assert_eq(rmdir(node.options.node.data_dir), 0);
    webhook_unsent_fini(&unsent);
}
