#include "client/cli/offline/cli_carry.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/protocol/access_revoked.h"
#include "client/common/protocol/level.h"
#include "storage/disk/file.h"
#include "tests/support/seed.h"

enum { ROUNDS = 2000, STEPS = 12 };

static const char *const names[] = {"ann", "bob"}, *const databases[] = {"a", "b", "c"};

/* ---- Clients --------------------------------------------------------------------------------- */

static void change_at_random(struct access *access, uint64_t *chance)
{
    static const uint8_t ops[] = {ACCESS_SET,       ACCESS_SET,        ACCESS_ADD_TOKEN,
                                  ACCESS_ADD_TOKEN, ACCESS_DROP_TOKEN, ACCESS_DROP_NEWER,
                                  ACCESS_DROP};
    static const char *const tags[] = {"", "site=x", "site=y"};
    const uint64_t token[ACCESS_HASH_SIZE / 8] = {seed_next(chance)};
    struct access_order order = {.op = ops[seed_below(chance, sizeof ops)],
                                 .name = slice_from_text(names[seed_below(chance, 2)]),
                                 .roles = (uint8_t)(1 + seed_below(chance, ACCESS_ROLES)),
                                 .token = {(const char *)token, sizeof token},
                                 .limits = {seed_below(chance, 3)}};
    struct bytes list = {0};
    enum err err;

    for (size_t i = 0; i < 3 && (order.roles & ACCESS_ADMIN) == 0; i++)
        if (seed_below(chance, 3) == 0)
            bytes_put_slice(&list, slice_from_text(databases[i]));
    order.databases = bytes_text(&list);
    order.tag = slice_from_text(tags[order.roles == ACCESS_WRITER ? seed_below(chance, 3) : 0]);
    err = access_apply(access, &order);
    cr_assert(err == ERR_OK || err == ERR_NOT_FOUND || err == ERR_LIMIT);
    bytes_fini(&list);
}

/* One bit for each thing that a client can do. */
static uint32_t rights_of(const struct access_client *client)
{
    static const char *const tags[] = {"site=x", "site=y"};
    uint32_t rights = 0;

    for (size_t i = 0; client != NULL && i < 3; i++) {
        struct slice database = slice_from_text(databases[i]);

        for (unsigned role = ACCESS_READER; role <= ACCESS_EDITOR; role *= 2)
            rights = 2 * rights + access_allows(client, role | ACCESS_ADMIN, database);
        for (size_t t = 0; t < 2; t++)
            rights =
                2 * rights +
                (access_allows(client, ACCESS_WRITER | ACCESS_ADMIN | ACCESS_BOUND, database) &&
                 (client->tag[0] == '\0' || strcmp(client->tag, tags[t]) == 0));
    }
    return rights;
}

static uint64_t limit_of(const struct access_client *client)
{
    return client->limits[0] != 0 ? client->limits[0] : UINT64_MAX;
}

static void check_client(const struct access *backup, const struct access *later,
                         const struct access *restored, struct slice name)
{
    const struct access_client *a = access_by_name(backup, name), *b = access_by_name(later, name),
                               *left = access_by_name(restored, name);
    uint32_t tokens = 0;

    for (uint32_t i = 0; a != NULL && i < a->token_count; i++)
        cr_assert_eq(access_revoked_has(restored, a->tokens[i]),
                     access_by_token(later, a->tokens[i]) == NULL);
    cr_assert_eq(rights_of(left), rights_of(a) & rights_of(b));
    if (left == NULL)
        return;
    cr_assert_eq(limit_of(left), limit_of(a) < limit_of(b) ? limit_of(a) : limit_of(b));
    for (uint32_t i = 0; i < a->token_count; i++) {
        bool is_valid = access_by_token(later, a->tokens[i]) != NULL;

        cr_assert_eq(access_by_token(restored, a->tokens[i]) != NULL, is_valid);
        tokens += is_valid;
    }
    cr_assert_eq(left->token_count, tokens);
}

Test(cli_carry, a_client_keeps_exactly_what_both_states_allow)
{
    uint64_t chance = seed_of_run("cli_carry");

    for (int round = 0; round < ROUNDS; round++) {
        /* Every other backup is from before the upgrade that began to remember revoked tokens. */
        struct cli_state later = {.level = LEVEL, .access.keeps_revoked = true},
                         restored = {.level = round % 2 == 0 ? LEVEL : LEVEL_REVOKED - 1};
        struct cli_carry carry = {0};
        struct access backup;

        for (int step = 0; step < STEPS; step++)
            change_at_random(&later.access, &chance);
        backup = access_share(&later.access);
        restored.access = access_share(&backup);
        for (uint64_t left = seed_below(&chance, STEPS); left > 0; left--)
            change_at_random(&later.access, &chance);
        cr_assert_eq(cli_carry_clients(&carry, &restored, &later), ERR_OK, "%s", err_detail());
        for (size_t i = 0; i < 2; i++)
            check_client(&backup, &later.access, &restored.access, slice_from_text(names[i]));
        cr_assert_eq(restored.access.revoked_count, later.access.revoked_count);
        access_fini(&backup);
        cli_carry_fini(&carry);
        cli_state_fini(&restored);
        cli_state_fini(&later);
    }
}

/* ---- Documents ------------------------------------------------------------------------------- */

static const struct restore_record record = {1700000000, 1700000100, 1700000200};

static const struct {
    const char *name, *backup, *later, *restored; /* NULL: it does not exist. */
} rows[] = {
    {"site/ca", "old", "new", "new"},
    {"site/ca-exposed", NULL, "", ""},
    {"site/invitation-00010203", "open", "open", NULL},
    {"uplinks/hq", "all", "pump", "pump"},
    {"uplinks/gone", "all", NULL, NULL},
    {"uplinks/new", NULL, "pump", "pump"},
    {"secrets/changed", "old", "new", "new"},
    {"secrets/dropped", "old", NULL, "old"},
    {"webhooks/gone", "x", NULL, NULL},
    {"webhooks/new", NULL, "x", NULL},
    {"rules/a", "old", "new", "old"},
    {"settings", "mqtt: {port: 1}\ntls: {client_ca: x}\n",
     "mqtt: {port: 2}\naccess: {required: true}\n",
     "access:\n  required: true\nmqtt:\n  port: 1\n"},
};

static void put(struct cli_state *state, const char *name, const char *body)
{
    const struct document_edit edit = {slice_from_text(name), slice_from_text(body ? body : ""),
                                       body == NULL};
    const struct documents_change change = {state->documents.version, 0, {"", 0}, &edit, 1};

    cr_assert_eq(documents_apply(&state->documents, &change), ERR_OK, "%s", err_detail());
}

static void assert_has(const struct cli_state *state, const char *name, const char *body)
{
    const struct document *found = documents_find(&state->documents, slice_from_text(name));

    cr_assert_eq(found != NULL, body != NULL, "%s", name);
    if (found != NULL)
        cr_assert(slice_is(document_body(found), body), "%s: %.*s", name, (int)found->body->size,
                  (const char *)found->body->bytes);
}

Test(cli_carry, only_documents_that_grant_or_restrict_are_carried)
{
    struct cli_state state = {.level = LEVEL_DOCUMENTS}, later = {0};
    struct cli_carry carry = {0};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        put(&state, rows[i].name, rows[i].backup);
        put(&later, rows[i].name, rows[i].later);
    }
    cr_assert_eq(cli_carry_documents(&carry, &state, &later, &record), ERR_OK, "%s", err_detail());
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_has(&state, rows[i].name, rows[i].restored);
    cli_carry_fini(&carry);
    cli_state_fini(&state);
    cli_state_fini(&later);
}

Test(cli_carry, the_level_stays_while_a_rollback_is_possible)
{
    struct cli_state state = {.level = LEVEL_REVOKED - 1}, later = {.level = LEVEL_REVOKED - 1};
    struct cli_carry carry = {0};

    cr_assert_eq(cli_carry_clients(&carry, &state, &later), ERR_OK);
    cr_assert_eq(state.level, LEVEL_REVOKED - 1);
    put(&state, "site/ca", "managed");
    cr_assert_eq(cli_carry_clients(&carry, &state, &later), ERR_OK);
    cr_assert_eq(state.level, LEVEL_REVOKED);
    cli_carry_fini(&carry);
    cli_state_fini(&state);
}

Test(cli_carry, a_site_that_became_managed_later_gets_only_the_golden_record)
{
    struct cli_state state = {.level = LEVEL_DOCUMENTS}, later = {0}, old = {.level = LEVEL_FIRST};
    struct cli_carry carry = {0};
    struct slice golden;
    uint8_t *bytes;

    put(&later, "site/ca", "new");
    cr_assert_eq(cli_carry_documents(&carry, &old, &later, &record), ERR_OK);
    cr_assert_eq(carry.entries.size, 0);
    cr_assert_eq(cli_carry_documents(&carry, &state, &later, &record), ERR_OK);
    cr_assert_eq(state.documents.count, 1);
    cr_assert_eq(
        disk_read_all(disk_system(), GOLDEN_DIR "/restore_record_v1.bin", 99, &bytes, &golden.size),
        ERR_OK);
    golden.data = (const char *)bytes;
    cr_assert(slice_equal(document_body(&state.documents.items[0]), golden));
    cr_assert_eq(restore_record_get(golden).known_s, record.known_s);
    free(bytes);
    cli_carry_fini(&carry);
    cli_state_fini(&state);
    cli_state_fini(&later);
}
