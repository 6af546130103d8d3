#include "client/gateway/opcua/opcua_value.h"

#include <criterion/criterion.h>

#include "client/common/formats/line_write.h"

#define ID(space, number)             \
    {                                 \
        space, UA_NODEIDTYPE_NUMERIC, \
        {                             \
            number                    \
        }                             \
    }
#define FIELD(text, space, type, rank, optional)                                 \
    {                                                                            \
        .name = {sizeof text - 1, (UA_Byte *)text}, .dataType = ID(space, type), \
        .valueRank = rank, .isOptional = optional                                \
    }
#define BODY(text)            \
    (struct slice)            \
    {                         \
        text, sizeof text - 1 \
    }

enum { TYPE = 1, ENCODING = 2 };

static UA_StructureField fields[] = {FIELD("n", 0, UA_NS0ID_INT16, -1, true),
                                     FIELD("s", 0, UA_NS0ID_STRING, 1, false),
                                     FIELD("self", 1, TYPE, -1, true)};
static UA_StructureDefinition definition = {
    .defaultEncodingId = ID(1, ENCODING), .fields = fields, .fieldsSize = 2};
static struct opcua_types_entry entry = {ID(1, TYPE), {NULL, &definition}, &definition};
static const struct opcua_types types = {&entry, 1, 1, 0};

static void take(void *ctx, const struct line_field *leaf)
{
    cr_assert(line_write_field(true, leaf->name, leaf->type, leaf->bits, leaf->text, ctx));
}

/* `expected` is the leaves, each after a space, or a part of the problem. */
static void expect(UA_Variant value, const char *expected)
{
    struct bytes out = {0};
    const char *problem = opcua_value_flatten(&types, slice_from_text("v"), &value, take, &out);

    if (problem != NULL)
        cr_assert(out.size == 0 && *expected != '\0' && strstr(problem, expected), "%s", problem);
    else
        cr_assert(slice_is(bytes_text(&out), expected), "%.*s", (int)out.size, out.data);
    bytes_fini(&out);
}

static void expect_body(uint32_t encoding, struct slice body, const char *expected)
{
    UA_ExtensionObject object = {
        .encoding = UA_EXTENSIONOBJECT_ENCODED_BYTESTRING,
        .content.encoded = {ID(1, encoding), {body.size, (UA_Byte *)(uintptr_t)body.data}}};

    expect((UA_Variant){.type = OPCUA_TYPE(EXTENSIONOBJECT), .data = &object}, expected);
}

Test(opcua_value, scalars_are_stored_as_they_were_meant)
{
    expect((UA_Variant){0}, "");
    expect((UA_Variant){.type = OPCUA_TYPE(FLOAT), .data = &(float){21.3F}}, " v=21.3");
    expect((UA_Variant){.type = OPCUA_TYPE(BOOLEAN), .data = &(uint8_t){0xff}}, " v=1i");
    expect((UA_Variant){.type = OPCUA_TYPE(DATETIME), .data = &(int64_t){-1}},
           " v=\"1601-01-01T00:00:00Z\"");
    expect((UA_Variant){.type = OPCUA_TYPE(DATETIME), .data = &(int64_t){INT64_MAX}},
           " v=\"9999-12-31T23:59:59Z\"");
    expect((UA_Variant){.type = OPCUA_TYPE(STRING), .data = &(UA_String){3, (UA_Byte *)"T\xfcr"}},
           " v=\"T\xc3\xbcr\"");
    expect((UA_Variant){.type = OPCUA_TYPE(RANGE), .data = &(UA_Range){-1, 2.5}},
           " v/Low=-1 v/High=2.5");
    expect((UA_Variant){.type = OPCUA_TYPE(DATAVALUE), .data = &(UA_DataValue){.status = 0}},
           "not supported");
}

Test(opcua_value, a_value_beyond_a_limit_is_left_out_wholly)
{
    static UA_Byte many[OPCUA_TEXT_MAX + 1];
    UA_Variant array = {
        .type = OPCUA_TYPE(BYTE), .data = many, .arrayLength = OPCUA_LEAVES_MAX + 1};

    expect(array, "more than 1024");
    expect((UA_Variant){.type = OPCUA_TYPE(STRING), .data = &(UA_String){sizeof many, many}},
           "16 KiB");
    expect((UA_Variant){.type = OPCUA_TYPE(BYTESTRING),
                        .data = &(UA_String){sizeof many / 2 + 1, many}},
           "16 KiB");
    array.arrayLength = 3;
    array.arrayDimensions = (UA_UInt32[]){2, 2};
    array.arrayDimensionsSize = 2;
    expect(array, "dimensions");
}

Test(opcua_value, a_structure_must_match_its_definition_exactly)
{
    expect_body(ENCODING, BODY("\xfe\xff\1\0\0\0\1\0\0\0x"), " v/n=-2i v/s/0=\"x\"");
    expect_body(ENCODING, BODY("\7\0\xff\xff\xff\xff"), " v/n=7i");
    expect_body(ENCODING, BODY("\7\0\0\0\0\0\0"), "do not match");
    expect_body(ENCODING, BODY("\7\0\0\0\0"), "do not match");
    expect_body(ENCODING, BODY("\7\0\xff\xff\xff\x7f"), "do not match");
    expect_body(ENCODING + 1, BODY("\7\0\0\0\0\0"), "no DataTypeDefinition");
}

Test(opcua_value, optional_fields_and_unions_have_only_what_is_present)
{
    definition.fieldsSize = 3;
    definition.structureType = UA_STRUCTURETYPE_STRUCTUREWITHOPTIONALFIELDS;
    expect_body(ENCODING, BODY("\2\0\0\0\0\0\0\0\1\0\0\0\5\0\0\0\0\0"), " v/self/n=5i");
    expect_body(ENCODING, BODY("\4\0\0\0\0\0\0\0"), "do not match");
    definition.structureType = UA_STRUCTURETYPE_UNION;
    expect_body(ENCODING, BODY("\1\0\0\0\5\0"), " v/n=5i");
    expect_body(ENCODING, BODY("\0\0\0\0"), "");
    expect_body(ENCODING, BODY("\4\0\0\0"), "do not match");
}

Test(opcua_value, a_definition_cannot_cause_endless_work)
{
    definition.fields = &fields[2];
    definition.fieldsSize = 1;
    expect_body(ENCODING, BODY(""), "too deeply");
    fields[2].valueRank = 1;
    expect_body(ENCODING, BODY("\xff\xff\xff\x7f"), "more than 1024");
}
