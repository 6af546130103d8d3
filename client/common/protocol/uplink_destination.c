#include "client/common/protocol/uplink_destination.h"

#include <string.h>

#include "client/common/protocol/access.h"

void uplink_destination_put(const struct uplink_destination *destination, struct bytes *out)
{
    size_t start = out->size;

    bytes_put_u8(out, UPLINK_DESTINATION_VERSION);
    bytes_put_u8(out, destination->is_site);
    bytes_put_u64(out, (uint64_t)destination->guarded_ns);
    bytes_put_slice(out, destination->into);
    bytes_put_slice(out, destination->tag);
    if (destination->tables.size > 0 &&
        out->size - start + destination->tables.size <= REGISTRY_STATE_MAX)
        bytes_put(out, destination->tables.data, destination->tables.size);
}

static struct slice read_destination_text(struct reader *reader, size_t size_max)
{
    struct slice text = reader_slice(reader, size_max);

    reader->bad |= text.size > 0 && memchr(text.data, '\0', text.size) != NULL;
    return text;
}

enum err uplink_destination_get(struct slice state, struct uplink_destination *ret_destination)
{
    struct reader reader = reader_on(state.data, state.size);
    struct uplink_destination destination = {.tables = {"", 0}};
    unsigned version = reader_u8(&reader);
    struct tag tag;

    if (version > UPLINK_DESTINATION_VERSION)
        return err_set(ERR_VERSION, "the uplink's destination has version %u: upgrade this node",
                       version);
    destination.is_site = reader_bool(&reader);
    destination.guarded_ns = (int64_t)reader_u64(&reader);
    destination.into = read_destination_text(&reader, NAME_SIZE_MAX);
    destination.tag = read_destination_text(&reader, REGISTRY_TAG_MAX);
    if (reader_left(&reader) > 0)
        destination.tables =
            (struct slice){state.data + state.size - reader_left(&reader), reader_left(&reader)};
    while (!reader.bad && reader_left(&reader) > 0)
        (void)read_destination_text(&reader, NAME_SIZE_MAX);
    if (!reader_done(&reader) || version == 0 || state.size > REGISTRY_STATE_MAX ||
        destination.into.size == 0 ||
        (destination.tag.size > 0 && !access_split_tag(destination.tag, &tag)))
        return err_set(ERR_INVALID, "the uplink's destination is malformed");
    *ret_destination = destination;
    return ERR_OK;
}

bool uplink_destination_renames(struct slice own, struct slice name)
{
    if (own.size == 0 || name.size < own.size || name.size > NAME_SIZE_MAX ||
        memcmp(name.data, own.data, own.size) != 0)
        return false;
    for (size_t i = own.size; i < name.size; i++) {
        if (name.data[i] != '_')
            return false;
    }
    return true;
}
