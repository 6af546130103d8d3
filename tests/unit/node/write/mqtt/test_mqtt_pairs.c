/*
 * When equal messages in a row count as copies.
 */
#include "node/write/mqtt/mqtt_pairs.h"

#include <criterion/criterion.h>

static struct mqtt_pairs pairs;

/* Each letter is a message. Returns those that are stored. */
static const char *stored(uint64_t filters, uint32_t filter_count, const char *messages)
{
    static char text[64];
    char *end = text;

    for (; *messages != '\0'; messages++) {
        if (!mqtt_pairs_is_copy(&pairs, filters, filter_count, (uint8_t)*messages))
            *end++ = *messages;
    }
    *end = '\0';
    return text;
}

Test(mqtt_pairs, copies_are_dropped_after_the_evidence_and_pulses_keep_their_number)
{
    cr_assert_str_eq(stored(1, 2, "AABBCCDDEEPPPPPPFF"), "AABBCCDDEPPPF");
    cr_assert_str_eq(stored(2, 3, "AAABBBCCCDDDEEEPPPPPP"), "AAABBBCCCDDDEPP");
}

Test(mqtt_pairs, pulses_are_no_evidence)
{
    cr_assert_str_eq(stored(1, 2, "PPPPPPPPPPPP"), "PPPPPPPPPPPP");
    cr_assert_str_eq(stored(2, 2, "PPQQPPQQPPQQPPQQ"), "PPQQPPQQPPQQPPQQ");
}

Test(mqtt_pairs, a_single_message_refutes_its_group_for_good)
{
    cr_assert_str_eq(stored(1, 2, "ABBCCDDEEFFGG"), "ABBCCDDEEFFGG");
    cr_assert_str_eq(stored(2, 2, "AABBCCDDEEFGGHH"), "AABBCCDDEFGGHH");
}

Test(mqtt_pairs, groups_beyond_the_limit_are_stored)
{
    for (uint64_t i = 0; i < MQTT_PAIRS_GROUPS_MAX; i++)
        cr_assert_str_eq(stored(i, 2, "AABBCCDDEE"), "AABBCCDDE");
    cr_assert_str_eq(stored(MQTT_PAIRS_GROUPS_MAX, 2, "AABBCCDDEE"), "AABBCCDDEE");
}
