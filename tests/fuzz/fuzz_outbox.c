/*
 * Fuzzes the flash of an outbox, and the responses to its sender. The first 768 bytes are the
 * flash, and the rest are responses. Checksums are corrected, so that the fuzzer gets past them.
 */
#include "client/embedded/millrace_sender.h"

#include "tests/support/flash_rig.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { PAGE_BYTES = 128, FLASH_BYTES = 6 * PAGE_BYTES, INPUT_MAX = 4096 };

static uint8_t input[INPUT_MAX];
static size_t input_at, input_size;

static uint32_t word_at(size_t at)
{
    uint32_t word;

    memcpy(&word, input + at, 4);
    return word;
}

static void set_crc(size_t at, uint32_t seed, size_t from, size_t size)
{
    uint32_t crc = millrace_outbox_crc(seed, input + from, size);

    memcpy(input + at, &crc, 4);
}

static void correct_checksums(void)
{
    for (size_t page = 0; page < FLASH_BYTES; page += PAGE_BYTES) {
        set_crc(page + 12, 0, page, 12);
        for (size_t at = page + 16; at + 20 + input[at + 14] <= page + PAGE_BYTES;
             at += 20 + (input[at + 14] + 3u) / 4 * 4)
            set_crc(at, word_at(page + 4) * PAGE_BYTES + (uint32_t)(at - page), at + 4,
                    12u + input[at + 14]);
    }
    for (size_t at = FLASH_BYTES; at + 24 <= input_size && word_at(at + 8) <= input_size - at - 24;
         at += 24 + word_at(at + 8))
        set_crc(at + 4, 0, at + 8, 16 + word_at(at + 8));
}

static bool send_all(void *context, const void *data, size_t size)
{
    (void)context;
    return millrace_outbox_crc(0, data, size) != 0;
}

static bool receive_all(void *context, void *data, size_t size)
{
    (void)context;
    if (input_at + size > input_size)
        return false;
    memcpy(data, input + input_at, size);
    input_at += size;
    return true;
}

static void report(void *context, uint32_t code, const char *message)
{
    (void)context;
    (void)code;
    RIG_CHECK(strlen(message) < MILLRACE_OUTBOX_LINE_SIZE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct millrace_sender sender = {.send = send_all, .receive = receive_all, .report = report};
    char line[MILLRACE_OUTBOX_LINE_SIZE];
    static struct rig rig;
    uint32_t rows = 0;

    if (size == 0 || size > INPUT_MAX)
        return 0;
    memset(input, 0xff, sizeof input);
    memcpy(input, data, size);
    input_at = FLASH_BYTES;
    input_size = size;
    if (size % 2 == 0)
        correct_checksums();
    rig_init(&rig, PAGE_BYTES, FLASH_BYTES / PAGE_BYTES, 4);
    memcpy(rig.cells, input, FLASH_BYTES);
    if (millrace_outbox_open(&rig.box, &rig.device) != MILLRACE_OUTBOX_OK)
        return 0;
    millrace_outbox_put(&rig.box, "t n=1", 5);
    millrace_sender_start(&sender, "plant", NULL);
    millrace_sender_set_time(&sender, &rig.box);
    millrace_sender_drain(&sender, &rig.box);
    millrace_outbox_set_time(&rig.box, RIG_TIME_MS);
    for (uint32_t id = 0; millrace_outbox_next(&rig.box, &id, line, &size) == MILLRACE_OUTBOX_OK;
         id = 0) {
        rows++;
        RIG_CHECK(size < sizeof line && rows < FLASH_BYTES / 20);
        millrace_outbox_pop(&rig.box, id);
    }
    return 0;
}
