#include "client/cli/offline/cli_former.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>

#include "client/cli/offline/cli_state.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/restore_record.h"
#include "replication/log/log.h"
#include "storage/base/integers.h"
#include "storage/disk/file.h"

#define DOCUMENT DOCUMENT_SITE "former-names"

enum { SITE_NAME_MAX = 63, TERM_STEP = 1 << 20 };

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

/* ---- The name of the backup's site ----------------------------------------------------------- */

/* If a piece of the text is the name with this hash, append it as a string. */
static bool find_name(struct slice text, uint64_t cluster, struct bytes *out)
{
    for (size_t at = 0; at < text.size; at++) {
        for (size_t size = min_u64(text.size - at, SITE_NAME_MAX); size > 0; size--) {
            if (key_hash(text.data + at, size) == cluster) {
                bytes_put_string(out, text.data + at, size);
                return true;
            }
        }
    }
    return false;
}

static bool find_in_file(const char *path, uint64_t cluster, struct bytes *out)
{
    uint8_t *text;
    size_t size;
    bool is_found;

    if (disk_read_all(disk_system(), path, DOCUMENT_SIZE_MAX, &text, &size) != ERR_OK)
        return false;
    is_found = find_name((struct slice){(const char *)text, size}, cluster, out);
    free(text);
    return is_found;
}

/* Append the name as a string, if any text that may mention it does. "dev" is the default. */
static void recover_name(const struct cli_former *former, const struct cli_state *state,
                         struct bytes *out)
{
    static const char *const documents[] = {SITE_CA_DOCUMENT, DOCUMENT_SITE "backups",
                                            DOCUMENT_SETTINGS};
    static const char *const files[] = {"/etc/millrace/member.yaml", "/etc/millrace/millraced.yaml",
                                        "/var/lib/millrace-membership/site"};
    uint64_t cluster = former->backup->cluster;
    char path[PATH_MAX];
    bool is_found = find_name(slice_from_text(former->name), cluster, out) ||
                    find_name(slice_from_text("dev"), cluster, out) ||
                    (realpath(former->backup->dir, path) != NULL &&
                     find_name(slice_from_text(path), cluster, out));

    for (size_t i = 0; i < sizeof documents / sizeof *documents && !is_found; i++) {
        const struct document *document =
            documents_find(&state->documents, slice_from_text(documents[i]));

        is_found = document != NULL && find_name(document_body(document), cluster, out);
    }
    for (size_t i = 0; i < sizeof files / sizeof *files && !is_found; i++)
        is_found = find_in_file(files[i], cluster, out);
}

/* ---- The entries ----------------------------------------------------------------------------- */

static enum err put_change(const struct cli_former *former, const struct cli_state *state,
                           struct bytes *out)
{
    const struct slice ids_name = slice_from_text(RESTORE_RECORD_CLIENT_IDS);
    struct document_edit edits[3] = {
        {.name = slice_from_text(RESTORE_RECORD_UNCONFIRMED), .body = slice_from_text("")}};
    /* The site's own documents have no history, so they need no time. */
    struct documents_change change = {state->documents.version, 0, slice_from_text(""), edits, 1};
    struct bytes names = {0}, ids = {0};
    enum err err;

    if (former->splits) {
        bytes_put(&names, names_of(state).data, names_of(state).size);
        bytes_put_u64(&names, former->backup->cluster);
        edits[change.count++] =
            (struct document_edit){.name = slice_from_text(DOCUMENT), .body = bytes_text(&names)};
    }
    if (documents_find(&state->documents, ids_name) == NULL)
        recover_name(former, state, &ids);
    if (ids.size > 0)
        edits[change.count++] = (struct document_edit){.name = ids_name, .body = bytes_text(&ids)};
    err = documents_check(&state->documents, &change);
    documents_put_change(&change, out);
    bytes_put_slice(out, slice_from_text("")); /* The site map stays. */
    out->failed |= names.failed || ids.failed;
    bytes_fini(&names);
    bytes_fini(&ids);
    return err;
}

/* Raft takes two entries with the same index and term to be equal, but one machine may find the
 * old name where another does not. So each has a term of its own, beyond those of the old site. */
static enum err begin_term(const struct cli_copy *copy, const char *dir, uint64_t term)
{
    struct log_record record = {.kind = LOG_TERM, .term = term};
    struct log *log;
    enum err err = cli_copy_log_open(copy, dir, &log);

    if (err != ERR_OK)
        return err;
    err = log_write(log, (struct log_record *const[]){&record}, 1);
    if (err == ERR_OK)
        err = log_finish(log);
    log_close(log);
    return err;
}

enum err cli_former_add(const struct cli_former *former, const char *dir)
{
    struct bytes level = {0}, body = {0}, entries = {0};
    struct cli_state state;
    enum err err = cli_state_load(dir, false, &state);

    if (err != ERR_OK)
        return err;
    if (state.level < LEVEL_DOCUMENTS) { /* The site would not save the documents. */
        bytes_put_u32(&level, LEVEL_DOCUMENTS);
        bytes_put_u8(&entries, ENTRY_LEVEL);
        bytes_put_slice(&entries, bytes_text(&level));
    }
    err = put_change(former, &state, &body);
    bytes_put_u8(&entries, ENTRY_DOCUMENTS);
    bytes_put_slice(&entries, bytes_text(&body));
    if (err == ERR_OK && (level.failed || body.failed || entries.failed))
        err = err_set(ERR_NO_MEMORY, "no memory for the documents of the restored site");
    if (err == ERR_OK && former->is_replicated)
        err = begin_term(former->copy, dir, state.end.term += TERM_STEP + former->copy->node);
    if (err == ERR_OK)
        err = cli_copy_log_append(former->copy, dir, state.end, bytes_slice(&entries));
    bytes_fini(&entries);
    bytes_fini(&body);
    bytes_fini(&level);
    cli_state_fini(&state);
    return err;
}
