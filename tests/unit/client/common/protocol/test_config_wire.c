/* The payloads of FRAME_CONFIG. */
#include "client/common/protocol/config_wire.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static struct config_edit edit_of(const char *name, const char *body)
{
    return (struct config_edit){{slice_from_text(name), slice_from_text(body), body[0] == '\0'}, 7};
}

static enum err round_trip(struct config_request request)
{
    struct bytes bytes = {0};
    enum err err;

    config_wire_put_request(&request, &bytes);
    err = config_wire_get_request(bytes_text(&bytes), &request);
    if (err == ERR_OK)
        free(request.edits);
    bytes_fini(&bytes);
    return err;
}

Test(config_wire, a_request_is_read_only_if_it_is_whole)
{
    struct config_edit edits[] = {edit_of("rules/a", "groups: []"), edit_of("settings", "")};
    struct config_request request = {CONFIG_CHANGE, CONFIG_FORCE, .edits = edits, .count = 2}, back;
    struct bytes bytes = {0};

    config_wire_put_request(&request, &bytes);
    for (size_t size = 0; size < bytes.size; size++)
        cr_assert_eq(config_wire_get_request((struct slice){(char *)bytes.data, size}, &back),
                     ERR_INVALID);
    cr_assert_eq(config_wire_get_request(bytes_text(&bytes), &back), ERR_OK);
    cr_assert(back.flags == CONFIG_FORCE && back.count == 2 && back.edits[0].base == 7);
    cr_assert(slice_is(back.edits[0].edit.body, "groups: []") && back.edits[1].edit.drop);
    free(back.edits);
    bytes_fini(&bytes);
}

Test(config_wire, each_field_of_a_request_is_checked)
{
    static char large[DOCUMENT_SIZE_MAX + 1];
    struct config_edit edits[] = {edit_of("rules/a", "x"), edit_of("rules/a", "")};
    struct config_request request = {CONFIG_CHANGE, .edits = edits, .count = 2};

    cr_assert_eq(round_trip((struct config_request){.op = CONFIG_REWRITE + 1}), ERR_INVALID);
    cr_assert_eq(round_trip((struct config_request){CONFIG_READ, .flags = CONFIG_FLAGS + 1}),
                 ERR_INVALID);
    cr_assert_eq(round_trip(request), ERR_INVALID);
    edits[1] = edit_of("secrets/..", "x");
    cr_assert_eq(round_trip(request), ERR_INVALID);
    edits[1] = edit_of("secrets/a", "x");
    cr_assert_eq(round_trip(request), ERR_OK);
    edits[1].edit.body = (struct slice){large, sizeof large};
    cr_assert_eq(round_trip(request), ERR_TOO_LARGE);
}
