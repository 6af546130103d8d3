/*
 * keys/member.json, which the node's user can write. Whatever is accepted gives root a member.yaml
 * whose texts stay within their quotes.
 */
#include "client/cli/setup/cli_files.h"
#include "storage/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct cli_machine_settings settings = {.listen_host = "10.0.0.1"};
    struct member_file member;
    struct bytes text = {0};
    size_t quotes = 0;

    if (member_file_parse((struct slice){(const char *)data, size}, &member) != ERR_OK)
        return 0;
    CHECK(cli_files_format_member(&settings, &member, false, &text) == ERR_OK);
    for (size_t i = 0; i < text.size; i++) {
        CHECK(text.data[i] != '\\');
        quotes += text.data[i] == '"';
    }
    CHECK(quotes == 4);
    bytes_fini(&text);
    return 0;
}
