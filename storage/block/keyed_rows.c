#include "storage/block/keyed_rows.h"

#include "storage/block/row_set.h"

void keyed_rows_put(const struct tombstone *tombstone, struct slice keys, struct bytes *out)
{
    struct bytes encoded = {0};

    tombstone_put(tombstone, &encoded);
    bytes_put_u8(out, 0);
    bytes_put_string(out, encoded.data, encoded.size);
    bytes_put(out, keys.data, keys.size);
    out->failed |= encoded.failed;
    bytes_fini(&encoded);
}

static bool has_valid_keys(const struct tombstone *tombstone, struct reader keys)
{
    if (tombstone->rows.size == 0 || reader_left(&keys) > KEYED_ROWS_KEYS_SIZE_MAX)
        return false;
    for (uint32_t left = row_set_series_count(tombstone->rows); left > 0; left--) {
        struct slice key = reader_slice(&keys, KEY_SIZE_MAX);
        struct key_parts parts;

        if (keys.bad || key_parse(key.data, key.size, &parts) != 0 ||
            !tombstone_has_table(tombstone, (struct slice){key.data, parts.table_key_size}))
            return false;
    }
    return reader_done(&keys);
}

enum err keyed_rows_get(struct slice bytes, struct tombstone *ret_tombstone,
                        struct reader *ret_keys)
{
    struct reader keys = reader_on(bytes.data, bytes.size);
    struct slice encoded = bytes;
    struct tombstone tombstone;
    enum err err;

    (void)reader_take(&keys, keyed_rows_is(bytes) ? 1 : bytes.size);
    if (keyed_rows_is(bytes))
        encoded = reader_slice(&keys, TOMBSTONE_SIZE_MAX);
    err = tombstone_get(encoded.data, encoded.size, &tombstone);
    if (err != ERR_OK)
        return err;
    if (keyed_rows_is(bytes) && !has_valid_keys(&tombstone, keys))
        return err_set(ERR_INVALID,
                       "a delete of rows by their keys requires one key of its tables for each "
                       "series, and at most %d bytes of them",
                       (int)KEYED_ROWS_KEYS_SIZE_MAX);
    *ret_tombstone = tombstone;
    *ret_keys = keys;
    return ERR_OK;
}
