/*
 * protobuf_fields.h - reads the fields of a Protocol Buffers message by key, whatever their order.
 *
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_PROTOBUF_FIELDS_H
#define NODE_WRITE_DECODE_PROTOBUF_FIELDS_H

#include "client/common/formats/protobuf.h"

enum { PROTOBUF_FIELDS_NUMBERS = 16 };

/** The last value of each field whose number is below PROTOBUF_FIELDS_NUMBERS. */
struct protobuf_fields {
    uint32_t present; /* A bit for each number. */
    struct protobuf_field last[PROTOBUF_FIELDS_NUMBERS];
};

/** Returns false if the message is corrupt. The fields borrow from it. */
static inline bool protobuf_fields_read(struct protobuf_fields *fields, struct slice message)
{
    struct reader rest = protobuf_on(message);
    struct protobuf_field field;

    fields->present = 0;
    while (protobuf_next(&rest, &field)) {
        if (field.key >> 3 < PROTOBUF_FIELDS_NUMBERS) {
            fields->present |= 1u << (field.key >> 3);
            fields->last[field.key >> 3] = field;
        }
    }
    return !rest.bad;
}

static inline bool protobuf_fields_has(const struct protobuf_fields *fields, unsigned key)
{
    return (fields->present >> (key >> 3) & 1) != 0 && fields->last[key >> 3].key == key;
}

/** The value of a numeric field, or 0 if it is absent. */
static inline uint64_t protobuf_fields_number(const struct protobuf_fields *fields, unsigned key)
{
    return protobuf_fields_has(fields, key) ? fields->last[key >> 3].number : 0;
}

/** The value of a string or a message, which is empty if it is absent. */
static inline struct slice protobuf_fields_bytes(const struct protobuf_fields *fields, unsigned key)
{
    return protobuf_fields_has(fields, key) ? fields->last[key >> 3].bytes : (struct slice){"", 0};
}

/** Advance to the next field with this key. Returns false as protobuf_next() does. */
static inline bool protobuf_fields_next(struct reader *rest, unsigned key, struct slice *ret_bytes)
{
    struct protobuf_field field;

    while (protobuf_next(rest, &field)) {
        if (field.key == key) {
            *ret_bytes = field.bytes;
            return true;
        }
    }
    return false;
}

/** Decode a sint32 or a sint64. */
static inline int64_t protobuf_fields_signed(uint64_t number)
{
    return (int64_t)(number >> 1) ^ -(int64_t)(number & 1);
}

/** A position in a repeated number. Senders may pack its elements or not, and may mix both. */
struct protobuf_list {
    struct reader rest, packed;
    unsigned key; /* That of an element which is not packed: a varint or a fixed64. */
};

static inline struct protobuf_list protobuf_list_on(struct slice message, unsigned key)
{
    return (struct protobuf_list){.rest = protobuf_on(message), .key = key};
}

/** Returns false after the last element, or if the list is corrupt. */
static inline bool protobuf_list_next(struct protobuf_list *list, uint64_t *ret_number)
{
    struct protobuf_field field;

    while (reader_left(&list->packed) == 0) {
        if (list->packed.bad || !protobuf_next(&list->rest, &field))
            return false;
        if (field.key == list->key) {
            *ret_number = field.number;
            return true;
        }
        if (field.key == PROTOBUF_BYTES(list->key >> 3))
            list->packed = protobuf_on(field.bytes);
    }
    *ret_number = (list->key & 7) == PROTOBUF_VARINT(0) ? protobuf_varint(&list->packed)
                                                        : reader_u64(&list->packed);
    return !list->packed.bad;
}

static inline bool protobuf_list_is_corrupt(const struct protobuf_list *list)
{
    return list->rest.bad || list->packed.bad;
}

#endif
