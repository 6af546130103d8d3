#include "storage/block/block_mixed.h"

#include "storage/base/check.h"
#include "storage/base/types.h"

/* As the size of a table's name, this would be a varint that is longer than necessary. */
static const char MARK[] = {(char)0x80, 0};

void block_mixed_begin_key(struct slice database, struct bytes *out)
{
    CHECK(database.size > 0);
    CHECK(database.size <= NAME_SIZE_MAX);
    bytes_put_slice(out, database);
    bytes_put(out, MARK, sizeof MARK);
}

struct slice block_mixed_stored_key(struct slice builder_key)
{
    struct reader reader = reader_on(builder_key.data, builder_key.size);

    (void)reader_slice(&reader, NAME_SIZE_MAX);
    if (reader_left(&reader) < sizeof MARK || memcmp(reader.at, MARK, sizeof MARK) != 0)
        return (struct slice){"", 0};
    return (struct slice){builder_key.data, builder_key.size - reader_left(&reader)};
}
