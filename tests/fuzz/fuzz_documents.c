/*
 * A series of changes to the site's documents. What they lead to can be saved and read again.
 */
#include <stdlib.h>

#include "client/common/protocol/documents.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader = reader_on(data, size);
    struct documents documents = {0}, back;
    struct documents_change change;
    struct document_edit *edits;
    struct bytes saved = {0};

    while (documents_get_change(&reader, &change, &edits) == ERR_OK) {
        enum err err;

        change.base = documents.version;
        err = documents_apply(&documents, &change);
        CHECK(documents.version == change.base + (err == ERR_OK));
        free(edits);
    }
    documents_put(&documents, &saved);
    CHECK(documents_get(bytes_text(&saved), &back) == ERR_OK);
    CHECK(back.count == documents.count && documents_size(&back) == documents_size(&documents));
    documents_fini(&back);
    documents_fini(&documents);
    bytes_fini(&saved);
    return 0;
}
