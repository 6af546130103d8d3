#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/payload/sparkplug_seq.h"

/* Takes numbers of data messages, such as "3 5-9". The prefix N marks the birth of the node, R a
 * retained one, and C the copy of an earlier message. Returns the numbers that gave a gap, each
 * with "?", or a restart, with "!". */
static const char *orders_of(const char *script)
{
    static char text[200];
    struct sparkplug_seq seq = {0};
    struct bytes out = {0};
    uint64_t time = 0, times[256] = {0};
    size_t size = 0;

    text[0] = '\0';
    for (char *end; *script != '\0'; script = end + (*end == ' ')) {
        bool is_birth = *script == 'N' || *script == 'R', is_copy = *script == 'C';
        struct sparkplug_topic topic = {.kind = is_birth ? SPARKPLUG_BIRTH : SPARKPLUG_DATA};
        unsigned long first = strtoul(script + (is_birth || is_copy), &end, 10);
        unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : first;

        for (unsigned long number = first; number <= last; number++) {
            enum sparkplug_order order;

            bytes_clear(&out);
            if (!is_copy)
                times[number % 256] = ++time;
            protobuf_put(&out, SPARKPLUG_PAYLOAD_TIME, times[number % 256]);
            protobuf_put(&out, SPARKPLUG_PAYLOAD_SEQ, number);
            order = sparkplug_seq_next(
                &seq, &topic, (struct slice){(const char *)out.data, out.size}, *script == 'R');
            if (order != SPARKPLUG_IN_ORDER)
                size += (size_t)snprintf(text + size, sizeof text - size, "%lu%c", number,
                                         order == SPARKPLUG_GAP ? '?' : '!');
            cr_assert_lt(size, sizeof text);
        }
    }
    bytes_fini(&out);
    return text;
}

#define EXPECT(script, orders) cr_assert_str_eq(orders_of(script), orders)

Test(sparkplug_seq, complete_sequences_have_no_gap)
{
    EXPECT("N0 1-255 0-9 N0 1 N7 8", "");
    EXPECT("N0 0 0 0", "");
    EXPECT("N0 1-600", "");
    EXPECT("N0 1-256 0-256 0-9", "");
}

Test(sparkplug_seq, lost_messages_are_a_gap)
{
    EXPECT("N0 2 4 6 40 200", "2?4?6?40?200?");
    EXPECT("N0 1-250 3 4", "3?");
    EXPECT("N0 1-192 1", "1?");
    EXPECT("N0 1-254 0-255 1", "0?1?");
    EXPECT("N0 1 2 80 160 3", "80?160?3?"); /* The broker withholds a busy device. */
}

Test(sparkplug_seq, repeated_and_overtaken_messages_are_a_gap)
{
    EXPECT("N0 1 1 2 C2 3", "1?2?");
    EXPECT("N0 1-5 C3-5 6", "3?");
    EXPECT("N0 1 3 2 4 5", "3?2?4?");
    EXPECT("N0 1-255 0 2-20 1 21", "2?1?21?");
    EXPECT("N0 1-255 1 0 2", "1?0?2?");
    EXPECT("N0 1-99 N0 100 1 2", "100?1?");
}

Test(sparkplug_seq, a_small_number_that_nothing_explains_is_a_restart)
{
    EXPECT("N0 1-3 1-9", "1!");
    EXPECT("N0 1-191 1", "1!");
    EXPECT("N0 1-99 7", "7!");
    EXPECT("N0 1-99 8", "8?");
    EXPECT("N0 1 3-50 2", "3?2!");
    EXPECT("N0 1 2 120 N0 1-99 1", "120?1!");
}

Test(sparkplug_seq, any_number_may_follow_a_retained_birth)
{
    EXPECT("R0 1 2", "");
    EXPECT("R100 3 4", "3?");
    EXPECT("R0 137-150 1", "137?1!");
}
