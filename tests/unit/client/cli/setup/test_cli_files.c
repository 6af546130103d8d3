#include "client/cli/setup/cli_files.h"

#include <criterion/criterion.h>

static struct member_file golden_member(void)
{
    struct member_file member;
    struct bytes text = {0};

    cr_assert_eq(cli_machine_read(GOLDEN_DIR "/member_v1.json", &text), ERR_OK);
    cr_assert_eq(member_file_parse(bytes_text(&text), &member), ERR_OK);
    bytes_fini(&text);
    return member;
}

static bool has_line(const struct cli_machine_settings *settings, const struct member_file *member,
                     bool is_on_flash, const char *line)
{
    struct bytes text = {0};
    bool has;

    cr_assert_eq(cli_files_format_member(settings, member, is_on_flash, &text), ERR_OK);
    has = slice_contains(bytes_text(&text), line);
    bytes_fini(&text);
    return has;
}

Test(cli_files, the_golden_member_keeps_its_identity)
{
    const struct cli_machine_settings settings = {0};
    struct member_file member = golden_member();

    cr_assert_str_eq(member.invitation.text, "0a1b2c3d");
    cr_assert(has_line(&settings, &member, false,
                       "node: {id: 2}\ncluster:\n  id: \"plant-7\"\n  shards: 4\n  nodes:\n"
                       "    - {id: 2, host: \"fd00::2\", native_port: 7400, http_port: 7401, "
                       "peer_port: 7402}\ntls: {managed: true}\nstorage: {producers_max: 4096}\n"));
}

Test(cli_files, flash_gets_a_budget_unless_one_is_set)
{
    struct cli_machine_settings settings = {0};
    struct member_file member = golden_member();

    cr_assert(has_line(&settings, &member, true, "log: {writes_per_day: 5GB}\n"));
    cr_assert_not(has_line(&settings, &member, false, "log:"));
    settings.has_budget = true;
    cr_assert_not(has_line(&settings, &member, true, "log:"));
}

Test(cli_files, only_the_packaged_listen_address_is_opened)
{
    const struct cli_machine_settings packaged = {.listen_host = "127.0.0.1"};
    const struct cli_machine_settings chosen = {.listen_host = "10.0.0.2"};
    struct member_file member = golden_member();

    cr_assert(has_line(&packaged, &member, false, "listen: {host: \"::\"}\n"));
    (void)snprintf(member.node.host, sizeof member.node.host, "10.0.0.2");
    cr_assert(has_line(&packaged, &member, false, "listen: {host: \"0.0.0.0\"}\n"));
    cr_assert_not(has_line(&chosen, &member, false, "listen:"));
}

Test(cli_files, texts_from_a_step_cannot_add_settings)
{
    const struct cli_machine_settings settings = {0};
    struct member_file member = golden_member();
    struct bytes text = {0};

    (void)snprintf(member.cluster, sizeof member.cluster, "a\"\nworkers: 1");
    cr_assert_eq(cli_files_format_member(&settings, &member, false, &text), ERR_INVALID);
    member = golden_member();
    memset(member.node.host, 'a', sizeof member.node.host);
    cr_assert_eq(cli_files_format_member(&settings, &member, false, &text), ERR_INVALID);
    cr_assert_eq(text.size, 0);
}
