/*
 * A series of changes to the site's documents. What they lead to can be saved and read again.
 * The same bytes are also each payload of FRAME_CONFIG.
 */
#include <stdlib.h>

#include "client/common/protocol/config_wire.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void decode_config(struct slice bytes)
{
    struct config_request request, again;
    struct config_listing listing;
    struct config_outcome outcome;
    struct bytes encoded = {0};

    if (config_wire_get_request(bytes, &request) == ERR_OK) {
        config_wire_put_request(&request, &encoded);
        CHECK(config_wire_get_request(bytes_text(&encoded), &again) == ERR_OK);
        CHECK(again.count == request.count && again.flags == request.flags);
        free(again.edits);
        free(request.edits);
    }
    if (config_wire_get_listing(bytes, &listing) == ERR_OK)
        documents_fini(&listing.documents);
    if (config_wire_get_outcome(bytes, &outcome) == ERR_OK)
        CHECK(outcome.settings.size < bytes.size);
    bytes_fini(&encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader = reader_on(data, size);
    struct documents documents = {0}, back;
    struct documents_change change;
    struct document_edit *edits;
    struct bytes saved = {0};

    decode_config((struct slice){(const char *)data, size});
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
