/*
 * A differential fuzzer: remembered layouts must never change what a message means.
 *
 *      FLAGS TOPIC ' ' PAYLOAD '\n' ...
 *
 * FLAGS is one byte, which chooses the rules, the client, the types of the fields and the size of
 * the cache. A line without a topic edits the previous message, so that its layout nearly fits:
 *
 *      FLAGS ' ' POSITION COUNT TEXT '\n'       TEXT replaces up to seven bytes
 */
#include "client/common/payload/payload_layout.h"
#include "storage/base/clk.h"
#include "tests/support/payload_pair.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Remove and return the text before the first `stop`, or else all of it. */
static struct slice take(struct slice *rest, char stop)
{
    const char *found = memchr(rest->data, stop, rest->size);
    struct slice part = {rest->data, found != NULL ? (size_t)(found - rest->data) : rest->size};

    rest->data += part.size + (found != NULL);
    rest->size -= part.size + (found != NULL);
    return part;
}

static struct slice edit(struct slice original, struct slice command, struct bytes *out)
{
    size_t at, end;

    if (command.size < 2)
        return original;
    at = (uint8_t)command.data[0] % (original.size + 1);
    end = at + (uint8_t)command.data[1] % 8;
    bytes_clear(out);
    bytes_put(out, original.data, at);
    bytes_put(out, command.data + 2, command.size - 2);
    if (end < original.size)
        bytes_put(out, original.data + end, original.size - end);
    return bytes_text(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const clients[] = {"one", "two", "", "\xff"};
    struct payload_pair pair = payload_pair_open(0);
    struct payload_message message = {.topic = {"a", 1}, .arrival_ns = PAYLOAD_PAIR_START_NS};
    struct slice rest = {(const char *)data, size}, original = {"", 0};
    struct bytes edited = {0};

    while (rest.size > 0) {
        unsigned flags = (uint8_t)*rest.data++;
        struct slice line, topic;

        rest.size--;
        line = take(&rest, '\n');
        topic = take(&line, ' ');
        if (topic.size > 0) {
            message.topic = topic;
            original = line;
        }
        message.bytes = topic.size > 0 ? original : edit(original, line, &edited);
        message.client = slice_from_text(clients[flags >> 2 & 3]);
        message.arrival_ns += 3 * NS_PER_S;
        pair.set = (flags & 3) % PAYLOAD_PAIR_RULE_SETS;
        pair.schema = flags >> 4;
        payload_cache_limit(pair.cached, flags >= 0xf0 ? 1024 : 4 * PAYLOAD_LAYOUT_SIZE_MAX);
        (void)payload_pair_decode(&pair, message);
    }
    bytes_fini(&edited);
    payload_pair_close(&pair);
    return 0;
}
