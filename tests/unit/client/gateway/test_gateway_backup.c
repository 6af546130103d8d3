/*
 * What a gateway reports of its copy in the site. The site and the packing of files are simulated.
 */
#include "client/gateway/gateway_backup.h"

#include <criterion/criterion.h>
#include <unistd.h>

#include "client/gateway/gateway_files.h"
#include "client/lib/client_config.h"
#include "storage/base/check.h"

static const struct gateway_host host = {.name = "edge"};
static const struct gateway_config config = {.site.has_joined = true};
static enum err packing, saving; /* Their results. */
static bool lacks_files;         /* The site's response. */
static void *backup;

/* ---- What the backup calls ----------------------------------------------------------------- */

enum err gateway_files_pack(const struct gateway_config *packed, struct bytes *out)
{
    (void)packed;
    bytes_put_text(out, "files");
    return packing == ERR_OK ? ERR_OK : err_set(packing, "a file is unreadable");
}

enum err local_site_open(const struct local_site *site, const struct millrace_options *options,
                         struct millrace **ret)
{
    (void)site, (void)options;
    *ret = backup; /* Any pointer will do. */
    return ERR_OK;
}

enum err client_config_report(struct millrace *m, enum config_op op, struct slice report,
                              struct bytes *plan)
{
    (void)m;
    CHECK(op == CONFIG_SAVE_FILES && slice_equal(report, slice_from_text("files")));
    bytes_put_u8(plan, lacks_files);
    return saving == ERR_OK ? ERR_OK : err_set(saving, "the site is full");
}

enum millrace_code millrace_close(struct millrace *m)
{
    (void)m;
    return MILLRACE_OK;
}

void local_site_load_joined(struct yaml_config *yaml, const char *beside, struct local_site *site)
{
    (void)yaml, (void)beside, (void)site;
}

enum err client_config_get_files(struct millrace *m, const char *client, struct bytes *files)
{
    (void)m, (void)files;
    return err_set(ERR_NOT_FOUND, "the site has no files of %s", client);
}

enum err gateway_files_unpack(struct slice files, const char *path, gid_t group, FILE *log)
{
    (void)files, (void)path, (void)group, (void)log;
    return err_set(ERR_CORRUPT, "nothing may be unpacked");
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void set_up(void)
{
    backup = gateway_backup_ops.create(&host);
}

static void tear_down(void)
{
    gateway_backup_ops.free(backup);
}

TestSuite(gateway_backup, .init = set_up, .fini = tear_down, .timeout = 60);

static void take(void *ctx, const struct flow *flow)
{
    *(struct flow *)ctx = *flow;
}

/* Its remedy is empty if there is nothing to report. */
static struct flow reported(void)
{
    struct flow flow = {0};

    gateway_backup_ops.flows(backup, take, &flow);
    return flow;
}

static struct flow first_report(void)
{
    cr_assert_eq(gateway_backup_ops.change(backup, &config), ERR_OK);
    while (reported().remedy[0] == '\0')
        (void)usleep(1000);
    return reported();
}

Test(gateway_backup, a_gateway_that_lacks_its_files_fails_and_names_the_command)
{
    struct flow flow;

    lacks_files = true;
    flow = first_report();
    cr_assert(flow.state == FLOW_FAILING && strstr(flow.remedy, "millrace-gateway restore"));
}

Test(gateway_backup, a_copy_that_the_site_refuses_is_a_warning)
{
    struct flow flow;

    saving = ERR_LIMIT;
    flow = first_report();
    cr_assert(flow.state == FLOW_IDLE && strstr(flow.warning, "the site is full"));
}

Test(gateway_backup, unreadable_files_are_a_warning_until_a_reload_finds_them)
{
    struct flow flow;

    packing = ERR_IO;
    flow = first_report();
    cr_assert(flow.state == FLOW_IDLE && strstr(flow.warning, "a file is unreadable"));
    packing = ERR_OK;
    cr_assert_eq(gateway_backup_ops.change(backup, &config), ERR_OK);
    cr_assert_eq(reported().remedy[0], '\0');
}

Test(gateway_backup, a_restore_needs_a_machine_that_has_joined)
{
    cr_assert_eq(gateway_backup_restore(TESTS_DIR "/gateway.yaml", ""), ERR_IO);
    cr_assert_not_null(strstr(err_detail(), "first run millrace init or millrace join"));
}
