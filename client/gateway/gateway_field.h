/*
 * gateway_field.h - one value of a Modbus device: where it is, and how its words become a field.
 *
 *     words --order--> raw value --bits--> --missing?--> type --exponent, scale, offset--> field
 *
 * ORDER    The letters are the bytes of a 32-bit value on the wire, with A the most significant.
 *          For every width, CDAB reverses the words, BADC swaps the bytes of each word, and DCBA
 *          does both. The words of a text are never reversed.
 * TYPES    Whole numbers are integers; only u64 is unsigned. A scaled value is a float. An f32
 *          becomes the shortest decimal that gives it back: 21.3, not 21.299999237.
 * SCALING  It is done in integers, with one division at the end, so 3 times 0.1 is 0.3. Such
 *          decimals also compress several times better.
 * EXPONENT The register of a SunSpec scale factor changes with the value, so both are one span.
 * Thread   Any. There is no I/O and no state.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_FIELD_H
#define CLIENT_GATEWAY_GATEWAY_FIELD_H

#include "client/common/formats/line_protocol.h"

#define GATEWAY_ORDERS "ABCD, CDAB, BADC, DCBA"
#define GATEWAY_TYPES  "u16, i16, u32, i32, u64, i64, f32, f64, text, umod10k, imod10k"

enum {
    GATEWAY_MISSING_MAX = 8,
    GATEWAY_TEXT_PER_WORD = 6, /* Bytes: two characters of Windows-1252 as UTF-8. */
};

enum gateway_area { GATEWAY_COIL, GATEWAY_DISCRETE, GATEWAY_HOLDING, GATEWAY_INPUT, GATEWAY_AREAS };

/* Bit 0 reverses the words, and bit 1 swaps the bytes. */
enum gateway_order { GATEWAY_ABCD, GATEWAY_CDAB, GATEWAY_BADC, GATEWAY_DCBA, GATEWAY_ORDER_COUNT };

enum gateway_type {
    GATEWAY_U16,
    GATEWAY_I16,
    GATEWAY_U32,
    GATEWAY_I32,
    GATEWAY_U64,
    GATEWAY_I64,
    GATEWAY_F32,
    GATEWAY_F64,
    GATEWAY_TEXT,
    GATEWAY_UMOD10K, /* Each word has four decimal digits; the most significant may have five. */
    GATEWAY_IMOD10K, /* Likewise, and each word has the sign. */
    GATEWAY_BIT,     /* One bit of a register, a coil, or a discrete input. */
};

/** The value is (raw * factor + offset) / divisor. */
struct gateway_scale {
    int64_t factor, offset;
    int64_t divisor; /* A power of ten, or 0 if the value is not scaled. */
};

struct gateway_field {
    struct slice name; /* It is followed by a NUL. */
    enum gateway_area area;
    uint16_t address; /* From 0, as on the wire. */
    uint16_t count;   /* Its registers, or 1 for a bit. They do not reach past the last address. */
    enum gateway_type type;
    enum gateway_order order;
    uint8_t bit;       /* For GATEWAY_BIT, or the lowest of a range; 0 is the least significant. */
    uint8_t bit_count; /* The width of a range of bits in an integer, or 0 for all bits. */
    int16_t exponent_at; /* The register with its power of ten, relative to `address`, or 0. */
    uint8_t missing_count;
    uint64_t missing[GATEWAY_MISSING_MAX]; /* Raw values that stand for no value. */
    struct gateway_scale scale;
};

/** "coil", "discrete", "holding" or "input". Static. */
const char *gateway_field_area_name(enum gateway_area area);

static inline bool gateway_field_area_has_bits(enum gateway_area area)
{
    return area == GATEWAY_COIL || area == GATEWAY_DISCRETE;
}

/** The span of the addresses that have to be read in one request: its first, and its end. */
static inline uint32_t gateway_field_first(const struct gateway_field *field)
{
    return (uint32_t)(field->address + (field->exponent_at < 0 ? field->exponent_at : 0));
}

static inline uint32_t gateway_field_end(const struct gateway_field *field)
{
    return (uint32_t)(field->address +
                      (field->exponent_at > 0 ? field->exponent_at + 1 : field->count));
}

/** The bits of a number's raw value. */
static inline int gateway_field_width(const struct gateway_field *field)
{
    return field->bit_count > 0 ? field->bit_count : 16 * field->count;
}

static inline bool gateway_field_is_signed(const struct gateway_field *field)
{
    return field->type == GATEWAY_I16 || field->type == GATEWAY_I32 || field->type == GATEWAY_I64;
}

static inline bool gateway_field_is_modulo(const struct gateway_field *field)
{
    return field->type == GATEWAY_UMOD10K || field->type == GATEWAY_IMOD10K;
}

/** Convert two decimal texts. Returns false if one is not a number, or if together they need over
 * 18 digits. */
bool gateway_field_scale(const char *factor, const char *offset, struct gateway_scale *ret_scale);

/**
 * Decode a field.
 *
 * words    The word at its address, within its whole span. A coil or a discrete input is 0 or 1.
 * text     GATEWAY_TEXT_PER_WORD bytes for each word, which a string borrows. A text ends at its
 *          first NUL, loses its trailing spaces, and becomes UTF-8 (encoding.h).
 * Returns  false if there is no value: it is listed as missing, NaN, infinite, or
 *          invalid, or its exponent is 0x8000.
 */
bool gateway_field_decode(const struct gateway_field *field, const uint16_t *words, char *text,
                          struct line_field *ret_value);

/** Return a static text that explains why the words cannot be a value of the field. Returns NULL if
 * they can, or if they mark the value as missing. */
const char *gateway_field_fault(const struct gateway_field *field, const uint16_t *words);

#endif
