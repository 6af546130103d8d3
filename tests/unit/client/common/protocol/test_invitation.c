/* The record of an invitation, and the text of its token. */
#include "client/common/protocol/invitation.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "client/common/protocol/gateway_mark.h"
#include "client/common/protocol/invitation_token.h"

static char golden[1024];
static struct invitation_token token;

static struct slice read_golden(const char *path)
{
    FILE *file = fopen(path, "rb");
    struct slice bytes = {golden, 0};

    cr_assert_not_null(file);
    bytes.size = fread(golden, 1, sizeof golden - 1, file);
    (void)fclose(file);
    return bytes;
}

/* Without its line break. */
static struct slice golden_token(void)
{
    struct slice text = read_golden(GOLDEN_DIR "/invitation_token_v1.txt");

    text.size--;
    return text;
}

static void assert_refused(struct slice text, enum err code, const char *words)
{
    cr_assert_eq(invitation_token_parse(text, &token), code, "%s", err_detail());
    cr_assert_not_null(strstr(err_detail(), words), "%s", err_detail());
}

Test(invitation, the_golden_record_is_read_and_written)
{
    struct slice bytes = read_golden(GOLDEN_DIR "/invitation_v1.bin");
    struct invitation invitation;
    struct bytes out = {0};

    cr_assert_eq(invitation_get(bytes, &invitation), ERR_OK, "%s", err_detail());
    cr_assert_eq(invitation.kind, INVITATION_GATEWAY);
    cr_assert_eq(invitation.period_ns, 3600 * NS_PER_S);
    cr_assert_str_eq(invitation.inviter, "me");
    cr_assert_str_eq(invitation.uses[0].client, "gateway-00010203-1");
    cr_assert_eq(strcmp(invitation_id(invitation.secret_hash).text, "00010203"), 0);
    invitation_put(&invitation, &out);
    cr_assert(slice_equal(bytes_text(&out), bytes));
    bytes_fini(&out);
    for (size_t size = 0; size < bytes.size; size++)
        cr_assert_eq(invitation_get((struct slice){golden, size}, &invitation), ERR_INVALID);
    golden[0] = INVITATION_FORMAT_PREMISES + 1;
    cr_assert_eq(invitation_get(bytes, &invitation), ERR_VERSION);
}

Test(invitation, a_record_has_the_second_format_only_while_it_has_premises)
{
    struct slice bytes = read_golden(GOLDEN_DIR "/invitation_v2.bin");
    struct invitation invitation;
    struct bytes out = {0};

    for (size_t size = 0; size < bytes.size; size++)
        cr_assert_eq(invitation_get((struct slice){golden, size}, &invitation), ERR_INVALID);
    cr_assert_eq(invitation_get(bytes, &invitation), ERR_OK, "%s", err_detail());
    cr_assert_eq(invitation.premises.token_count, 1);
    cr_assert_eq(invitation.premises.tokens[0][31], 31);
    cr_assert_eq(invitation.premises.permissions, 7);
    invitation_put(&invitation, &out);
    cr_assert(slice_equal(bytes_text(&out), bytes));
    bytes_clear(&out);
    invitation.premises = (struct invitation_premises){0};
    invitation_put(&invitation, &out);
    cr_assert(slice_equal(bytes_text(&out), read_golden(GOLDEN_DIR "/invitation_v1.bin")));
    bytes_fini(&out);
}

static uint64_t node_of(const char *client, struct slice body)
{
    struct document mark = {.body = buf_new(16)};
    uint64_t node;

    (void)gateway_mark_name(slice_from_text(client), mark.name);
    memcpy(mark.body->bytes, body.data, body.size);
    mark.body->size = (uint32_t)body.size;
    node = gateway_mark_node(&mark);
    buf_unref(mark.body);
    return node;
}

Test(invitation, a_gateways_mark_names_its_node_and_an_empty_one_goes_by_the_clients_name)
{
    const struct slice empty = {"", 0}, none = {"\0\0\0\0\0\0\0\0", 8};

    cr_assert_eq(node_of("gateway-4", read_golden(GOLDEN_DIR "/gateway_mark_v1.bin")), 4);
    cr_assert_eq(node_of("gateway-4", none), 0);
    cr_assert_eq(node_of("gateway-4", empty), 4);
    cr_assert_eq(node_of("gateway-00010203-1", empty), 0);
    cr_assert_eq(node_of("hall-4", empty), 0);
    cr_assert_eq(node_of("hall", empty), 0);
}

Test(invitation, members_that_do_not_fit_together_are_refused)
{
    static const struct invitation wrong[] = {
        {INVITATION_NODE, .period_ns = 0, .uses_max = 1},
        {INVITATION_NODE, .period_ns = NS_PER_S, .uses_max = 0},
        {INVITATION_NODE, .period_ns = NS_PER_S, .uses_max = 1, .node = 2},
        {INVITATION_NODE, .period_ns = NS_PER_S, .uses_max = 1, .roles = ACCESS_READER},
        {INVITATION_ARBITER, .period_ns = NS_PER_S, .uses_max = 2},
        {INVITATION_REPLACEMENT, .period_ns = NS_PER_S, .uses_max = 1},
        {INVITATION_CLIENT, .period_ns = NS_PER_S, .uses_max = 1, .client = "me"},
        {INVITATION_CLIENT, .period_ns = NS_PER_S, .uses_max = 1, .client = "a/b", .roles = 1},
        {INVITATION_CLIENT, .period_ns = NS_PER_S, .uses_max = 2, .client = "me", .roles = 1},
        {INVITATION_GATEWAY, .period_ns = NS_PER_S, .uses_max = 1, .roles = ACCESS_ADMIN},
        {INVITATION_GATEWAY, .period_ns = NS_PER_S, .uses_max = 1, .replaces = true},
        {INVITATION_UPLINK, .period_ns = NS_PER_S, .uses_max = 1, .client = "ship-7"},
    };

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(invitation_check(&wrong[i]), ERR_INVALID, "row %zu", i);
}

Test(invitation, the_golden_token_is_read_and_written_whatever_wraps_it)
{
    struct slice text = golden_token();
    struct bytes wrapped = {0}, out = {0};

    for (size_t i = 0; i < text.size; i++) {
        bytes_put_text(&wrapped, i % 37 == 0 ? " \r\n\t" : "");
        bytes_put(&wrapped, text.data + i, 1);
    }
    cr_assert_eq(invitation_token_parse(bytes_text(&wrapped), &token), ERR_OK, "%s", err_detail());
    cr_assert_eq(token.kind, INVITATION_CLIENT);
    cr_assert_eq(token.site.id, 7146923405);
    cr_assert_str_eq(token.site.addresses[1].host, "fd00::2");
    cr_assert_eq(token.site.addresses[1].port, 7410);
    invitation_token_format(&token, &out);
    cr_assert(slice_equal(bytes_text(&out), text));
    bytes_fini(&wrapped);
    bytes_fini(&out);
}

Test(invitation, every_cut_and_every_typo_is_named)
{
    struct slice text = golden_token();

    for (size_t size = 4; size < text.size; size++)
        assert_refused((struct slice){golden, size}, ERR_END, "cut off");
    for (size_t at = 4; at < text.size; at++) {
        char original = golden[at];

        /* These differ in the first of their six bits, which is never padding. */
        golden[at] = original >= 'A' && original <= 'f' && original != '_' ? 'z' : 'A';
        assert_refused(text, ERR_INVALID, "mistyped");
        golden[at] = '!';
        assert_refused(text, ERR_INVALID, "mistyped");
        golden[at] = original;
    }
    golden[text.size++] = 'A';
    assert_refused(text, ERR_INVALID, "mistyped");
}

Test(invitation, other_texts_are_named)
{
    struct bytes newer = {0};

    cr_assert_eq(invitation_token_parse(golden_token(), &token), ERR_OK);
    token.kind = INVITATION_KIND_END;
    invitation_token_format(&token, &newer);
    assert_refused(bytes_text(&newer), ERR_VERSION, "newer release");
    assert_refused(slice_from_text("mrt_0123456789abcdef1234567890"), ERR_INVALID, "of a client");
    assert_refused(slice_from_text("K10abc::server:xyz"), ERR_INVALID, "not an invitation");
    assert_refused(slice_from_text(""), ERR_INVALID, "not an invitation");
    bytes_fini(&newer);
}
