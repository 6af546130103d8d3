#include "client/gateway/opcua/opcua_value.h"

#include <stdio.h>

#include "client/common/payload/payload_build.h"
#include "storage/base/integers.h"
#include "storage/text/hex.h"
#include "storage/text/number_text.h"

#define TOO_MANY    "it has more than 1024 elements and members"
#define TOO_LONG    "it is a text of more than 16 KiB"
#define TOO_DEEP    "its members are nested too deeply, or their paths are too long"
#define UNDEFINED   "its structure has no DataTypeDefinition, as on servers before OPC UA 1.04"
#define UNSUPPORTED "its type is not supported"
#define MISMATCH    "its bytes do not match the server's definition of its structure"
#define NO_MEMORY   "there is no memory to convert it"

/* The last second of the year 9999, which the standard takes for all later times too. */
#define DATE_MAX_S INT64_C(253402300799)

/* Null values and empty structures have no leaves, so the work needs a limit of its own. */
enum { STEPS_MAX = 16 * OPCUA_LEAVES_MAX };

struct walk {
    const struct opcua_types *types;
    opcua_leaf_fn take; /* NULL while the value is only checked. */
    void *ctx;
    const char *problem; /* The first one. It ends the walk. */
    uint32_t leaves, steps, depth;
    struct bytes text;
    struct opcua_path path;
};

static void walk_value(struct walk *walk, const UA_DataType *type, const void *data);
static void walk_encoded(struct walk *walk, struct opcua_type type, struct reader *bytes);

static void fail(struct walk *walk, const char *problem)
{
    if (walk->problem == NULL)
        walk->problem = problem;
}

/* Go down one level. Every call needs an ascend(), even if it returns false. */
static bool descend(struct walk *walk)
{
    if (++walk->steps > STEPS_MAX)
        fail(walk, TOO_MANY);
    if (++walk->depth > OPCUA_DEPTH_MAX)
        fail(walk, TOO_DEEP);
    return walk->problem == NULL;
}

static void ascend(struct walk *walk)
{
    walk->depth--;
}

/* Make the path that of a child of the ancestor whose path has `parent` bytes. */
static void name_member(struct walk *walk, size_t parent, struct slice name)
{
    walk->path.size = parent;
    if (!opcua_path_add(&walk->path, name))
        fail(walk, TOO_DEEP);
}

static void name_element(struct walk *walk, size_t parent, size_t index)
{
    char text[NUMBER_TEXT_CAPACITY];

    name_member(walk, parent, (struct slice){text, (size_t)(number_text_uint(text, index) - text)});
}

/* ---- Leaves -------------------------------------------------------------------------------- */

static void put(struct walk *walk, enum field_type type, uint64_t bits, struct slice text)
{
    if (++walk->leaves > OPCUA_LEAVES_MAX)
        fail(walk, TOO_MANY);
    if (walk->problem == NULL && walk->take != NULL)
        walk->take(walk->ctx, &(struct line_field){.name = opcua_path_slice(&walk->path),
                                                   .type = type,
                                                   .bits = bits,
                                                   .text = text});
}

/* The standard demands UTF-8, but PLCs pass on the bytes of their Latin-1 strings. */
static void put_text(struct walk *walk, struct slice text)
{
    if (text.size <= OPCUA_TEXT_MAX)
        text = encoding_as_utf8(text, &walk->text);
    if (walk->text.failed || text.size > OPCUA_TEXT_MAX)
        fail(walk, walk->text.failed ? NO_MEMORY : TOO_LONG);
    put(walk, FIELD_STRING, 0, text);
}

static void put_hex(struct walk *walk, const UA_ByteString *bytes)
{
    size_t size = min_size(bytes->length, OPCUA_TEXT_MAX);

    bytes_clear(&walk->text);
    if (size > 0 && bytes_add(&walk->text, 2 * size) != NULL)
        (void)hex_encode(bytes->data, size, (char *)walk->text.data);
    put_text(walk, bytes_text(&walk->text));
}

static void put_date(struct walk *walk, UA_DateTime date)
{
    int64_t ticks = max_i64(date, 0);
    int64_t unix_s = ticks / UA_DATETIME_SEC - UA_DATETIME_UNIX_EPOCH / UA_DATETIME_SEC;
    char text[NUMBER_TEXT_SIZE];

    number_text_utc(min_i64(unix_s, DATE_MAX_S),
                    unix_s > DATE_MAX_S ? 0 : (uint32_t)(ticks % UA_DATETIME_SEC * 100), text);
    put_text(walk, slice_from_text(text));
}

static void put_guid(struct walk *walk, const UA_Guid *guid)
{
    char text[40];

    (void)snprintf(text, sizeof text, UA_PRINTF_GUID_FORMAT, UA_PRINTF_GUID_DATA(*guid));
    put_text(walk, slice_from_text(text));
}

static void put_id(struct walk *walk, const UA_ExpandedNodeId *id)
{
    UA_String text = UA_STRING_NULL;

    if (UA_ExpandedNodeId_print(id, &text) != UA_STATUSCODE_GOOD)
        fail(walk, NO_MEMORY);
    put_text(walk, opcua_session_slice(text));
    UA_String_clear(&text);
}

/* Returns false if it is no number. */
static bool put_number(struct walk *walk, const UA_DataType *type, const void *data)
{
    enum field_type kind = FIELD_INT;
    int64_t bits;

    switch (type->typeKind) {
    case UA_DATATYPEKIND_BOOLEAN: /* The library copies arrays of them without normalizing. */
        bits = *(const uint8_t *)data != 0;
        break;
    case UA_DATATYPEKIND_SBYTE:
        bits = (int64_t) * (const int8_t *)data;
        break;
    case UA_DATATYPEKIND_BYTE:
        bits = *(const uint8_t *)data;
        break;
    case UA_DATATYPEKIND_INT16:
        bits = *(const int16_t *)data;
        break;
    case UA_DATATYPEKIND_UINT16:
        bits = *(const uint16_t *)data;
        break;
    case UA_DATATYPEKIND_INT32:
    case UA_DATATYPEKIND_ENUM:
        bits = *(const int32_t *)data;
        break;
    case UA_DATATYPEKIND_UINT32:
    case UA_DATATYPEKIND_STATUSCODE:
        bits = *(const uint32_t *)data;
        break;
    case UA_DATATYPEKIND_INT64:
        bits = *(const int64_t *)data;
        break;
    case UA_DATATYPEKIND_UINT64:
    case UA_DATATYPEKIND_DOUBLE:
        kind = type->typeKind == UA_DATATYPEKIND_DOUBLE ? FIELD_FLOAT : FIELD_UINT;
        memcpy(&bits, data, sizeof bits);
        break;
    case UA_DATATYPEKIND_FLOAT:
        kind = FIELD_FLOAT;
        bits = walk->take == NULL
                   ? 0
                   : (int64_t)float_to_bits(payload_build_widen(*(const float *)data));
        break;
    default:
        return false;
    }
    put(walk, kind, (uint64_t)bits, slice_from_text(""));
    return true;
}

/* ---- Values that the library has decoded --------------------------------------------------- */

/* The elements are in the order in which the last index changes fastest. */
static void walk_array(struct walk *walk, const UA_Variant *array)
{
    size_t parent = walk->path.size, rank = array->arrayDimensionsSize;

    for (size_t i = 0; i < array->arrayLength && walk->problem == NULL; i++) {
        size_t rest = i, stride = array->arrayLength;

        walk->path.size = parent;
        for (size_t k = 0; k + 1 < rank && walk->problem == NULL; k++) {
            if (array->arrayDimensions[k] == 0 || stride % array->arrayDimensions[k] != 0) {
                fail(walk, "its dimensions do not match its length");
                return;
            }
            stride /= array->arrayDimensions[k];
            name_element(walk, walk->path.size, rest / stride);
            rest %= stride;
        }
        name_element(walk, walk->path.size, rest);
        walk_value(walk, array->type, (const char *)array->data + i * array->type->memSize);
    }
}

static void walk_variant(struct walk *walk, const UA_Variant *value)
{
    if (value->type != NULL && UA_Variant_isScalar(value))
        walk_value(walk, value->type, value->data);
    else if (value->type != NULL)
        walk_array(walk, value);
}

/* The library decodes the structures of the standard, such as Range, into C structures. */
static void walk_members(struct walk *walk, const UA_DataType *type, const char *at)
{
    size_t parent = walk->path.size;

    for (size_t i = 0; i < type->membersSize && walk->problem == NULL; i++) {
        const UA_DataTypeMember *member = &type->members[i];
        UA_Variant array = {.type = member->memberType};

        at += member->padding;
        name_member(walk, parent, slice_from_text(member->memberName));
        if (member->isArray) {
            memcpy(&array.arrayLength, at, sizeof(size_t));
            memcpy(&array.data, at + sizeof(size_t), sizeof(void *));
            walk_array(walk, &array);
        } else {
            walk_value(walk, member->memberType, at);
        }
        at += member->isArray ? sizeof(size_t) + sizeof(void *) : member->memberType->memSize;
    }
}

static void walk_object(struct walk *walk, const UA_ExtensionObject *object)
{
    if (object->encoding >= UA_EXTENSIONOBJECT_DECODED) {
        walk_value(walk, object->content.decoded.type, object->content.decoded.data);
    } else if (object->encoding == UA_EXTENSIONOBJECT_ENCODED_BYTESTRING) {
        struct slice body = opcua_session_slice(object->content.encoded.body);
        struct reader bytes = reader_on(body.data, body.size);

        walk_encoded(walk, opcua_types_find(walk->types, &object->content.encoded.typeId), &bytes);
        if (!reader_done(&bytes))
            fail(walk, MISMATCH);
    } else if (object->encoding == UA_EXTENSIONOBJECT_ENCODED_XML) {
        fail(walk, UNSUPPORTED);
    }
}

static void walk_other(struct walk *walk, const UA_DataType *type, const void *data)
{
    switch (type->typeKind) {
    case UA_DATATYPEKIND_STRING:
    case UA_DATATYPEKIND_XMLELEMENT:
        put_text(walk, opcua_session_slice(*(const UA_String *)data));
        break;
    case UA_DATATYPEKIND_LOCALIZEDTEXT:
        put_text(walk, opcua_session_slice(((const UA_LocalizedText *)data)->text));
        break;
    case UA_DATATYPEKIND_QUALIFIEDNAME:
        put_text(walk, opcua_session_slice(((const UA_QualifiedName *)data)->name));
        break;
    case UA_DATATYPEKIND_BYTESTRING:
        put_hex(walk, data);
        break;
    case UA_DATATYPEKIND_DATETIME:
        put_date(walk, *(const UA_DateTime *)data);
        break;
    case UA_DATATYPEKIND_GUID:
        put_guid(walk, data);
        break;
    case UA_DATATYPEKIND_NODEID:
        put_id(walk, &(UA_ExpandedNodeId){.nodeId = *(const UA_NodeId *)data});
        break;
    case UA_DATATYPEKIND_EXPANDEDNODEID:
        put_id(walk, data);
        break;
    case UA_DATATYPEKIND_VARIANT:
        walk_variant(walk, data);
        break;
    case UA_DATATYPEKIND_EXTENSIONOBJECT:
        walk_object(walk, data);
        break;
    case UA_DATATYPEKIND_STRUCTURE:
        walk_members(walk, type, data);
        break;
    default: /* A DataValue is among these, because its own status would be lost. */
        fail(walk, UNSUPPORTED);
    }
}

static void walk_value(struct walk *walk, const UA_DataType *type, const void *data)
{
    if (descend(walk) && !put_number(walk, type, data))
        walk_other(walk, type, data);
    ascend(walk);
}

/* ---- Structures that the server defines (OPC 10000-6, 5.2.6 to 5.2.8) ---------------------- */

/* The library does not say how many bytes it has consumed. If the server's encoding is longer than
 * the library's own, bytes are left over at the end, and the value is refused. */
static void decode_built_in(struct walk *walk, const UA_DataType *type, struct reader *bytes)
{
    UA_ByteString rest = {reader_left(bytes), (UA_Byte *)(uintptr_t)bytes->at};
    void *data = UA_new(type);

    if (data == NULL) {
        fail(walk, NO_MEMORY);
        return;
    }
    if (UA_decodeBinary(&rest, data, type, NULL) != UA_STATUSCODE_GOOD ||
        reader_take(bytes, UA_calcSizeBinary(data, type)) == NULL)
        fail(walk, MISMATCH);
    walk_value(walk, type, data);
    UA_delete(data, type);
}

static void decode_field(struct walk *walk, const UA_StructureField *field, struct reader *bytes)
{
    struct opcua_type type = opcua_types_find(walk->types, &field->dataType);
    size_t parent = walk->path.size;
    int32_t count;

    if (field->valueRank == UA_VALUERANK_SCALAR) {
        walk_encoded(walk, type, bytes);
    } else if (field->valueRank == UA_VALUERANK_ONE_DIMENSION) {
        count = (int32_t)reader_u32(bytes);
        for (int32_t i = 0; i < count && walk->problem == NULL; i++) {
            name_element(walk, parent, (size_t)i);
            walk_encoded(walk, type, bytes);
        }
    } else {
        fail(walk, UNSUPPORTED);
    }
}

/* A union begins with the number of its field, and a structure with optional fields with a mask of
 * those that are present. */
static void decode_structure(struct walk *walk, const UA_StructureDefinition *structure,
                             struct reader *bytes)
{
    bool is_union = structure->structureType == UA_STRUCTURETYPE_UNION;
    bool has_mask = structure->structureType == UA_STRUCTURETYPE_STRUCTUREWITHOPTIONALFIELDS;
    uint32_t present = is_union || has_mask ? reader_u32(bytes) : 0;
    size_t parent = walk->path.size;

    if (!is_union && !has_mask && structure->structureType != UA_STRUCTURETYPE_STRUCTURE)
        fail(walk, UNSUPPORTED);
    if (structure->fieldsSize > OPCUA_LEAVES_MAX)
        fail(walk, TOO_MANY);
    for (size_t i = 0; i < structure->fieldsSize && walk->problem == NULL; i++) {
        const UA_StructureField *field = &structure->fields[i];
        bool is_present = !is_union || present == i + 1;

        if (has_mask && field->isOptional) {
            is_present = (present & 1) != 0;
            present >>= 1;
        }
        if (is_present) {
            name_member(walk, parent, opcua_session_slice(field->name));
            decode_field(walk, field, bytes);
        }
    }
    if (is_union ? present > structure->fieldsSize : present != 0)
        fail(walk, MISMATCH);
}

static void walk_encoded(struct walk *walk, struct opcua_type type, struct reader *bytes)
{
    if (type.built_in == NULL && type.structure == NULL)
        fail(walk, UNDEFINED);
    if (descend(walk) && type.built_in != NULL)
        decode_built_in(walk, type.built_in, bytes);
    else if (walk->problem == NULL && type.structure != NULL)
        decode_structure(walk, type.structure, bytes);
    ascend(walk);
}

/* ---- Callers ------------------------------------------------------------------------------- */

static const char *run(const struct opcua_types *types, struct slice path, const UA_Variant *value,
                       opcua_leaf_fn take, void *ctx)
{
    struct walk walk = {.types = types, .take = take, .ctx = ctx};

    opcua_path_set(&walk.path, path);
    walk_variant(&walk, value);
    bytes_fini(&walk.text);
    return walk.problem;
}

const char *opcua_value_flatten(const struct opcua_types *types, struct slice path,
                                const UA_Variant *value, opcua_leaf_fn take, void *ctx)
{
    const char *problem = run(types, path, value, NULL, NULL);

    return problem != NULL ? problem : run(types, path, value, take, ctx);
}
