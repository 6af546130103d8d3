#include "client/cli/offline/cli_state.h"

#include <criterion/criterion.h>

static void apply_change(struct cli_state *state, uint64_t base, const char *dropped)
{
    const struct document_edit edit = {slice_from_text("rules/a"), slice_from_text("x"), false};
    const struct access_order orders[] = {
        {.op = ACCESS_SET, .name = slice_from_text("ann"), .roles = ACCESS_READER},
        {.op = ACCESS_DROP, .name = slice_from_text(dropped)}};
    struct bytes body = {0}, piece = {0};

    documents_put_change(&(struct documents_change){base, 0, slice_from_text(""), &edit, 1}, &body);
    bytes_put_slice(&body, slice_from_text(""));
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++) {
        bytes_clear(&piece);
        access_put_order(&orders[i], &piece);
        bytes_put_slice(&body, bytes_text(&piece));
    }
    cr_assert_eq(cli_state_apply(state, ENTRY_DOCUMENTS, bytes_text(&body)), ERR_OK);
    bytes_fini(&piece);
    bytes_fini(&body);
}

Test(cli_state, an_entry_takes_effect_completely_or_not_at_all)
{
    struct cli_state state = {0};

    apply_change(&state, 0, "nobody");
    apply_change(&state, 5, "ann");
    cr_assert(state.access.count == 0 && state.documents.version == 0);
    apply_change(&state, 0, "ann");
    cr_assert(state.access.count == 0 && state.documents.count == 1);
    cli_state_fini(&state);
}

Test(cli_state, a_saved_state_counts_even_if_its_log_is_cut)
{
    const struct cli_state backup = {.saved = 8, .end = {3, 10}}, ahead = {.end = {3, 11}},
                           cut = {.saved = 20, .end = {1, 2}};

    cr_assert(cli_state_is_later(&ahead, &backup) && !cli_state_is_later(&backup, &ahead));
    cr_assert(cli_state_is_later(&cut, &ahead) && !cli_state_is_later(&ahead, &cut));
    cr_assert_not(cli_state_is_later(&backup, &backup));
}
