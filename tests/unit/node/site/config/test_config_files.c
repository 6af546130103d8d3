#include "node/site/config/config_files.h"

#include <criterion/criterion.h>

#include "client/common/net/site_key.h"
#include "client/common/protocol/gateway_mark.h"
#include "node/site/authority/authority.h"
#include "node/worker/node.h"

static struct node node;
static struct meta_state state;
static struct site_key key;
static struct order_request request;

/* ---- What the service calls ---------------------------------------------------------------- */

const struct meta_state *meta_state(const struct meta *meta)
{
    (void)meta;
    return &state;
}

enum err meta_service_commit(struct meta *meta, const struct meta_change *change,
                             struct order_request *waiting)
{
    (void)meta, (void)waiting;
    return documents_apply(&state.documents,
                           &(struct documents_change){.base = state.documents.version,
                                                      .client = change->client,
                                                      .edits = change->edits,
                                                      .count = change->edit_count});
}

enum err meta_service_confirm(struct meta *meta, struct order_request *waiting)
{
    (void)meta, (void)waiting;
    return ERR_OK;
}

enum err authority_encrypt(const struct node *own, struct slice document, struct slice plain,
                           struct bytes *out)
{
    (void)own;
    return site_key_encrypt(&key, document, plain, out);
}

enum err authority_decrypt(const struct node *own, struct slice document, struct slice body,
                           struct bytes *ret_plain)
{
    (void)own;
    return site_key_decrypt(&key, document, body, ret_plain);
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void change_client(uint8_t op, const char *name)
{
    static uint8_t hash[ACCESS_HASH_SIZE];
    struct access_order change = {.op = op, .name = slice_from_text(name)};

    hash[0]++;
    if (op == ACCESS_SET)
        change.roles = ACCESS_ADMIN;
    if (op == ACCESS_ADD_TOKEN)
        change.token = (struct slice){(const char *)hash, sizeof hash};
    cr_assert_eq(access_apply(&state.access, &change), ERR_OK);
}

static void add_gateway(const char *name)
{
    char text[DOCUMENT_NAME_MAX + 1];
    struct document_edit mark = {gateway_mark_name(slice_from_text(name), text), .body = {"", 0}};
    struct meta_change change = {slice_from_text(name), &mark, .edit_count = 1};

    change_client(ACCESS_SET, name);
    change_client(ACCESS_ADD_TOKEN, name);
    cr_assert_eq(meta_service_commit(NULL, &change, NULL), ERR_OK);
}

static void set_up(void)
{
    add_gateway("a");
    add_gateway("b");
}

static void tear_down(void)
{
    bytes_fini(&request.answer);
    documents_fini(&state.documents);
    access_fini(&state.access);
}

TestSuite(config_files, .init = set_up, .fini = tear_down);

static enum err save(const char *client, const char *files)
{
    struct config_request config = {.op = CONFIG_SAVE_FILES, .report = slice_from_text(files)};

    return config_files_serve(&node, slice_from_text(client), &config, &request);
}

static enum err get(const char *client, const char *owner)
{
    struct config_request config = {.op = CONFIG_GET_FILES, .prefix = slice_from_text(owner)};

    return config_files_serve(&node, slice_from_text(client), &config, &request);
}

static bool receives(const char *client, const char *owner, const char *files)
{
    return get(client, owner) == ERR_OK &&
           slice_equal(bytes_text(&request.answer), slice_from_text(files));
}

Test(config_files, only_changed_files_are_committed)
{
    uint64_t version = state.documents.version;

    cr_assert(save("a", "one") == ERR_OK && save("a", "one") == ERR_OK && receives("a", "", "one"));
    cr_assert_eq(state.documents.version, version + 1);
    cr_assert(save("a", "two") == ERR_OK && receives("a", "", "two"));
}

Test(config_files, no_files_drop_the_copy_only_with_the_token_that_saved_it)
{
    cr_assert(save("a", "one") == ERR_OK && save("a", "") == ERR_OK);
    cr_assert_eq(request.answer.data[0], 0);
    cr_assert_eq(get("a", ""), ERR_NOT_FOUND);

    cr_assert_eq(save("a", "one"), ERR_OK);
    change_client(ACCESS_DROP_TOKEN, "a");
    change_client(ACCESS_ADD_TOKEN, "a");
    cr_assert_eq(save("a", ""), ERR_OK);
    cr_assert_eq(request.answer.data[0], 1, "the gateway is told that it lacks its files");
    cr_assert(receives("a", "", "one"));
}

Test(config_files, only_a_gateway_gets_files_and_those_of_others_only_without_their_token)
{
    cr_assert_eq(save("a", "one"), ERR_OK);
    cr_assert_eq(get("b", "a"), ERR_DENIED);
    change_client(ACCESS_DROP_TOKEN, "a");
    cr_assert(receives("b", "a", "one"));
    change_client(ACCESS_SET, "admin");
    cr_assert(get("admin", "a") == ERR_DENIED && save("admin", "one") == ERR_DENIED);
}

Test(config_files, it_needs_the_site_key)
{
    cr_assert_eq(save("a", "one"), ERR_OK);
    key.bytes[0]++;
    cr_assert_eq(get("a", ""), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "need the site.key that the backup had"));
}

Test(config_files, the_copies_share_a_limit_and_those_of_dropped_clients_do_not_count)
{
    static char large[CONFIG_FILES_SIZE_MAX / 3 + 1];

    memset(large, 'x', sizeof large - 1);
    add_gateway("c");
    cr_assert(save("a", large) == ERR_OK && save("b", large) == ERR_OK);
    cr_assert_eq(save("c", large), ERR_LIMIT);
    change_client(ACCESS_DROP, "a");
    cr_assert_eq(save("c", large), ERR_OK);
    cr_assert_null(documents_find(&state.documents, slice_from_text(CONFIG_FILES "a")));
}
