/*
 * Firmware for wasm32, whose host provides the connection. Its flash is memory, with one worn-out
 * page. Each of two starts stores 100 rows, and the second delivers them all.
 */
#include "client/embedded/millrace_sender.h"

bool host_send(void *context, const void *data, size_t size);
bool host_receive(void *context, void *data, size_t size);
enum millrace_outbox_result run(void);

enum { PAGE_BYTES = 1024, PAGE_COUNT = 16, WORN_PAGE = 3 };

static volatile uint8_t cells[PAGE_BYTES * PAGE_COUNT];

static bool flash_read(void *context, uint32_t at, void *data, size_t size)
{
    (void)context;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)data)[i] = cells[at + i];
    return true;
}

static bool flash_program(void *context, uint32_t at, const void *data, size_t size)
{
    (void)context;
    for (size_t i = 0; i < size; i++)
        cells[at + i] &= ((const uint8_t *)data)[i];
    return true;
}

static bool flash_erase(void *context, uint32_t at)
{
    (void)context;
    for (size_t i = 0; i < PAGE_BYTES && at != WORN_PAGE * PAGE_BYTES; i++)
        cells[at + i] = 0xff;
    return true;
}

static uint32_t clock_ms(void *context)
{
    (void)context;
    return 0;
}

enum millrace_outbox_result run(void)
{
    static const struct millrace_device device = {
        PAGE_BYTES, PAGE_COUNT, 4, false, NULL, flash_read, flash_program, flash_erase, clock_ms};
    static struct millrace_sender sender = {.send = host_send, .receive = host_receive};
    enum millrace_outbox_result result = MILLRACE_OUTBOX_OK;
    struct millrace_outbox box;
    struct millrace_line line;

    for (int i = 0; i < 200 && result == MILLRACE_OUTBOX_OK; i++) {
        if (i % 100 == 0)
            result = millrace_outbox_open(&box, &device);
        millrace_line_begin(&line, "pump");
        millrace_line_decimal(&line, "bar", 100 * i, 2);
        if (result == MILLRACE_OUTBOX_OK)
            result = millrace_outbox_put(&box, line.text, line.size);
    }
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_start(&sender, "plant", NULL);
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_set_time(&sender, &box);
    return result == MILLRACE_OUTBOX_OK ? millrace_sender_drain(&sender, &box) : result;
}
