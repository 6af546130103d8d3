#include "storage/base/bytes.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/varint.h"

/* ---- Writing ------------------------------------------------------------------------------- */

void bytes_fini(struct bytes *bytes)
{
    free(bytes->data);
    *bytes = (struct bytes){0};
}

void bytes_wipe(struct bytes *bytes)
{
    if (bytes->data != NULL)
        explicit_bzero(bytes->data, bytes->capacity);
    bytes_fini(bytes);
}

/* Make space for `size` more bytes. This is not inlined, so that its caller can be. */
static __attribute__((noinline)) bool grow(struct bytes *bytes, size_t size)
{
    size_t need = bytes->size + size;
    size_t capacity = bytes->capacity < 256 ? 256 : bytes->capacity;
    uint8_t *data = NULL;

    if (size <= SIZE_MAX / 4 - bytes->size) { /* Otherwise `need` or `capacity` could wrap. */
        while (capacity < need)
            capacity *= 2;
        data = realloc(bytes->data, capacity);
    }
    if (data == NULL) {
        bytes->failed = true;
        return false;
    }
    bytes->data = data;
    bytes->capacity = capacity;
    return true;
}

uint8_t *bytes_add(struct bytes *bytes, size_t size)
{
    /* Callers take NULL for a failure, so a new buffer allocates even for zero bytes. */
    bool fits = bytes->data != NULL && size <= bytes->capacity - bytes->size;

    if (bytes->failed || (!fits && !grow(bytes, size)))
        return NULL;
    bytes->size += size;
    DCHECK(bytes->size <= bytes->capacity);
    return bytes->data + bytes->size - size;
}

void bytes_put(struct bytes *bytes, const void *data, size_t size)
{
    uint8_t *at = size > 0 ? bytes_add(bytes, size) : NULL;

    if (at != NULL)
        memcpy(at, data, size);
}

void bytes_put_text(struct bytes *bytes, const char *text)
{
    bytes_put(bytes, text, strlen(text));
}

void bytes_put_u8(struct bytes *bytes, uint8_t value)
{
    if (!bytes->failed && (bytes->size < bytes->capacity || grow(bytes, 1)))
        bytes->data[bytes->size++] = value;
}

void bytes_put_u16(struct bytes *bytes, uint16_t value)
{
    bytes_put(bytes, &value, sizeof value);
}

void bytes_put_u32(struct bytes *bytes, uint32_t value)
{
    bytes_put(bytes, &value, sizeof value);
}

void bytes_put_u64(struct bytes *bytes, uint64_t value)
{
    bytes_put(bytes, &value, sizeof value);
}

void bytes_put_varint(struct bytes *bytes, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        bytes_put_u8(bytes, (uint8_t)(value | 0x80));
    bytes_put_u8(bytes, (uint8_t)value);
}

void bytes_put_string(struct bytes *bytes, const void *data, size_t size)
{
    bytes_put_varint(bytes, size);
    bytes_put(bytes, data, size);
}

/* ---- Reading ------------------------------------------------------------------------------- */

const uint8_t *reader_take(struct reader *reader, size_t size)
{
    const uint8_t *at = reader->at;

    if (size > reader_left(reader)) {
        reader->bad = true;
        return NULL;
    }
    /* An empty input may have no memory, but zero bytes can be read from it. */
    if (size == 0 && at == NULL)
        return (const uint8_t *)"";
    reader->at += size;
    return at;
}

static void take_number(struct reader *reader, void *ret, size_t size)
{
    const uint8_t *at = reader_take(reader, size);

    if (at != NULL)
        memcpy(ret, at, size);
}

uint8_t reader_u8(struct reader *reader)
{
    uint8_t value = 0;

    take_number(reader, &value, sizeof value);
    return value;
}

uint16_t reader_u16(struct reader *reader)
{
    uint16_t value = 0;

    take_number(reader, &value, sizeof value);
    return value;
}

uint32_t reader_u32(struct reader *reader)
{
    uint32_t value = 0;

    take_number(reader, &value, sizeof value);
    return value;
}

uint64_t reader_u64(struct reader *reader)
{
    uint64_t value = 0;

    take_number(reader, &value, sizeof value);
    return value;
}

uint64_t reader_varint(struct reader *reader)
{
    uint64_t value = 0;
    const uint8_t *after;

    if (reader_left(reader) > 0 && *reader->at < 0x80)
        return *reader->at++;
    after = reader->bad ? NULL : varint_get(reader->at, reader->end, &value);
    if (after == NULL) {
        reader->bad = true;
        return 0;
    }
    reader->at = after;
    return value;
}

const char *reader_string(struct reader *reader, size_t max, size_t *ret_size)
{
    uint64_t size = reader_varint(reader);
    const uint8_t *at = NULL;

    if (size > max)
        reader->bad = true;
    else
        at = reader_take(reader, (size_t)size);
    *ret_size = at == NULL ? 0 : (size_t)size;
    return at == NULL ? "" : (const char *)at;
}

struct slice reader_text(struct reader *reader, size_t min, size_t max)
{
    struct slice text = reader_slice(reader, max);

    reader->bad |= text.size < min || memchr(text.data, 0, text.size) != NULL;
    return text;
}

void reader_copy_text(struct reader *reader, size_t min, size_t max, char *ret_text)
{
    struct slice text = reader_text(reader, min, max);

    memcpy(ret_text, text.data, text.size);
    ret_text[text.size] = '\0';
}

/* ---- Arrays of other types ----------------------------------------------------------------- */

bool array_enlarge(void *array, uint32_t *capacity, uint32_t wanted, size_t size, bool zeroed)
{
    uint8_t *elements;

    if (wanted <= *capacity || wanted > SIZE_MAX / size) /* The doubling or the size overflows. */
        return false;
    memcpy(&elements, array, sizeof elements);
    elements = realloc(elements, wanted * size);
    if (elements == NULL)
        return false;
    if (zeroed)
        memset(elements + *capacity * size, 0, (wanted - *capacity) * size);
    memcpy(array, &elements, sizeof elements);
    *capacity = wanted;
    return true;
}

int array_compare_u32(const void *left, const void *right)
{
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;

    return (a > b) - (a < b);
}

int array_compare_u64(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

int array_compare_i64(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return (a > b) - (a < b);
}

int array_compare_text(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}
