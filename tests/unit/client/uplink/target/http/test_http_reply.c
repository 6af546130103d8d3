/*
 * The responses of line protocol servers, and what of them an error may show.
 */
#include "client/uplink/target/http/http_reply.h"

#include <criterion/criterion.h>

Test(http_reply, only_the_servers_own_words_decide)
{
    static const struct {
        long status;
        const char *body;
        struct http_reply reply;
    } cases[] = {
        {204, "", {HTTP_REPLY_STORED, 0, 0}},
        {200, "", {HTTP_REPLY_STORED, 0, 0}},
        {200, "OK", {HTTP_REPLY_PAGE, 0, 0}},
        {302, "", {HTTP_REPLY_FAILED, 0, 0}},
        {413, "", {HTTP_REPLY_TOO_LARGE, 0, 0}},
        {400, "", {HTTP_REPLY_REJECTED, 0, 0}},
        {500, "partial write: x dropped=1", {HTTP_REPLY_FAILED, 0, 0}},
        {400,
         "{\"error\":\"partial write: max-series-per-database limit exceeded: (9) dropped=4\"}",
         {HTTP_REPLY_FAILED, 0, 0}},
        {400, "{\"error\":\"max-values-per-tag limit exceeded\"}", {HTTP_REPLY_FAILED, 0, 0}},
        {400,
         "{\"error\":\"partial write: shard 7 is pending deletion dropped=4\"}",
         {HTTP_REPLY_FAILED, 0, 0}},
        {422,
         "{\"code\":\"unprocessable entity\",\"message\":\"failure writing points to database: "
         "partial write: points beyond retention policy dropped=12\"}",
         {HTTP_REPLY_PARTIAL, 12, 0}},
        {400,
         "{\"error\":\"partial write: field type conflict: input field \\\"max-values-per-tag has "
         "reached dropped=9\\\" is type float dropped=3\",\"lines\":[\" dropped=8\"]}",
         {HTTP_REPLY_PARTIAL, 3, 0}},
        {400,
         "{\"error\":\"partial write: unable to parse 'a': x\\nunable to parse 'b': x dropped=0\"}",
         {HTTP_REPLY_PARTIAL, 0, 2}},
        {400,
         "{\"error\":\"unable to parse 't s=partial write: x dropped=1': bad\"}",
         {HTTP_REPLY_REJECTED, 0, 1}},
        {400, "{\"error\":\"partial write: cut short dropped=1", {HTTP_REPLY_REJECTED, 0, 0}},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct http_reply reply =
            http_reply_read(cases[i].status, false, NULL, slice_from_text(cases[i].body));

        cr_expect(reply.kind == cases[i].reply.kind && reply.dropped == cases[i].reply.dropped &&
                      reply.unparsed == cases[i].reply.unparsed,
                  "%s", cases[i].body);
    }
    cr_assert_eq(http_reply_read(400, false, "capacity", slice_from_text("reworded")).kind,
                 HTTP_REPLY_FAILED);
    cr_assert_eq(
        http_reply_read(400, false, "limit", slice_from_text("partial write: tag quota dropped=1"))
            .kind,
        HTTP_REPLY_PARTIAL);
    cr_assert_eq(http_reply_read(200, true, NULL, (struct slice){0}).kind, HTTP_REPLY_PAGE);
}

Test(http_reply, a_quote_has_no_query_and_no_secret)
{
    static const char *const cases[][2] = {
        {"at /write?p=x&u=y; why? no", "at /write why? no"},
        {"to=%2Fwrite%3fp%3Dx end\n", "to=%2Fwrite end"},
        {"http://me:p@ss@host/a@b", "http://host/a@b"},
        {"\x1b[0m secret secretive", " [0m *** ***"},
        {"123456789012345678901secret", "123456789012345678901**"},
    };
    struct slice secrets[] = {slice_from_text("secret"), slice_from_text("secretive"), {0}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char out[24];

        http_reply_quote(slice_from_text(cases[i][0]), secrets, 3, out, sizeof out);
        cr_expect_str_eq(out, cases[i][1]);
    }
}
