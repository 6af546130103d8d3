#include "client/cli/offline/cli_former.h"

#include <inttypes.h>

#include "client/cli/offline/cli_state.h"
#include "client/common/protocol/level.h"
#include "storage/base/clk.h"

#define DOCUMENT DOCUMENT_SITE "former-names"

static struct slice names_of(const struct cli_state *state)
{
    const struct document *document = documents_find(&state->documents, slice_from_text(DOCUMENT));

    return document != NULL ? document_body(document) : slice_from_text("");
}

enum err cli_former_check(const char *backup, uint64_t cluster, bool splits)
{
    struct cli_state state;
    struct reader names;
    enum err err = cli_state_load(backup, false, &state);

    if (err != ERR_OK)
        return err;
    names = reader_on(names_of(&state).data, names_of(&state).size);
    while (err == ERR_OK && reader_left(&names) > 0) {
        if (reader_u64(&names) == cluster)
            err = err_set(ERR_INVALID,
                          "the site had this name before it was split, so a running client could "
                          "write to the wrong series: choose another --cluster");
    }
    if (err == ERR_OK && splits && state.level < LEVEL_DOCUMENTS)
        err = err_set(ERR_INVALID,
                      "--split needs feature level %d, but the backup has level %" PRIu32
                      ": restore it without --split, start the site, and split a new backup",
                      (int)LEVEL_DOCUMENTS, state.level);
    cli_state_fini(&state);
    return err;
}

static enum err put_change(const struct cli_state *state, uint64_t cluster, struct bytes *out)
{
    struct document_edit edit = {.name = slice_from_text(DOCUMENT)};
    const struct documents_change change = {state->documents.version, clk_wall_ns(),
                                            slice_from_text(""), &edit, 1};
    struct bytes names = {0};
    enum err err;

    bytes_put(&names, names_of(state).data, names_of(state).size);
    bytes_put_u64(&names, cluster);
    edit.body = bytes_text(&names);
    err = documents_check(&state->documents, &change);
    documents_put_change(&change, out);
    bytes_put_slice(out, slice_from_text("")); /* The site map stays. */
    if (err == ERR_OK && (names.failed || out->failed))
        err = err_set(ERR_NO_MEMORY, "no memory for the site's former names");
    bytes_fini(&names);
    return err;
}

enum err cli_former_add(const struct cli_copy *copy, const char *dir, uint64_t cluster)
{
    struct bytes body = {0}, entries = {0};
    struct cli_state state;
    enum err err = cli_state_load(dir, false, &state);

    if (err != ERR_OK)
        return err;
    err = put_change(&state, cluster, &body);
    bytes_put_u8(&entries, ENTRY_DOCUMENTS);
    bytes_put_slice(&entries, bytes_text(&body));
    if (err == ERR_OK && entries.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for the site's former names");
    if (err == ERR_OK)
        err = cli_copy_log_append(copy, dir, state.end, bytes_slice(&entries));
    bytes_fini(&entries);
    bytes_fini(&body);
    cli_state_fini(&state);
    return err;
}
