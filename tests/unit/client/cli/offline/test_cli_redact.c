#include "client/cli/offline/cli_redact.h"

#include <criterion/criterion.h>

#include "storage/block/entry.h"

static const char plain[] = "url: http://a", with_token[] = "url: http://a\ntoken: b";

static struct cli_redact site_with(const char *present, bool is_managed)
{
    struct cli_redact redact = {.is_active = true, .omits_present = !is_managed, .saved = 10};
    struct document_edit edit = {slice_from_text("webhooks/w"), slice_from_text(present), false};

    cr_assert_eq(
        documents_apply(&redact.documents, &(struct documents_change){.edits = &edit, .count = 1}),
        ERR_OK);
    return redact;
}

/* Whether the entry at `index` still has the text that it stores. */
static bool keeps(const struct cli_redact *redact, uint64_t index, const char *name,
                  const char *text)
{
    struct document_edit edit = {slice_from_text(name), slice_from_text(text), false};
    struct entry_header header;
    struct bytes body = {0};
    struct buf *entry;
    bool is_kept;

    documents_put_change(&(struct documents_change){.edits = &edit, .count = 1}, &body);
    entry = entry_new((struct entry_header){.kind = ENTRY_DOCUMENTS}, &body);
    cr_assert_eq(cli_redact_entry(redact, index, &entry), ERR_OK);
    cr_assert_eq(entry_check(entry->bytes, entry->size, &header), ERR_OK);
    cr_assert_eq(entry->size, sizeof header + body.size);
    is_kept = slice_contains((struct slice){(const char *)entry->bytes, entry->size}, text);
    buf_unref(entry);
    bytes_fini(&body);
    return is_kept;
}

Test(cli_redact, a_managed_site_loses_only_replaced_texts)
{
    struct cli_redact redact = site_with(with_token, true);

    cr_assert(keeps(&redact, 10, "webhooks/w", with_token));
    cr_assert(!keeps(&redact, 10, "webhooks/w", plain));
    cr_assert(!keeps(&redact, 10, "webhooks/dropped", plain));
    cr_assert(keeps(&redact, 11, "webhooks/w", plain));
    cr_assert(keeps(&redact, 10, "webhooks/w", "\1encrypted"));
    cr_assert(keeps(&redact, 10, "rules/w", plain));
    cli_redact_fini(&redact);
    cr_assert(keeps(&redact, 0, "webhooks/w", with_token));
}

Test(cli_redact, a_site_without_a_key_also_loses_credentials)
{
    struct cli_redact redact = site_with(with_token, false);

    cr_assert(!keeps(&redact, 10, "webhooks/w", with_token));
    cr_assert(!keeps(&redact, 11, "webhooks/w", with_token));
    cr_assert(keeps(&redact, 11, "webhooks/w", plain));
    cli_redact_fini(&redact);
}
