/*
 * Firmware for QEMU's micro:bit, whose UART is the connection. It waits for eight dots and the
 * number of this start. Unless that is 0, it stores 200 rows. It then delivers its outbox, and
 * sends 24 bytes with the result.
 */
#include "client/embedded/millrace_sender.h"

#define REGISTER(address) (*(volatile uint32_t *)(uintptr_t)(address))

enum { UART = 0x40002000, TIMER = 0x40008000, NVMC = 0x4001e000, QUEUE = 0x8000 };

static bool flash_read(void *context, uint32_t at, void *data, size_t size)
{
    (void)context;
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)data)[i] = *(volatile uint8_t *)(QUEUE + at + i);
    return true;
}

static bool flash_program(void *context, uint32_t at, const void *data, size_t size)
{
    (void)context;
    REGISTER(NVMC + 0x504) = 1;
    REGISTER(QUEUE + at) = *(const uint32_t *)data;
    return size == 4;
}

static bool flash_erase(void *context, uint32_t at)
{
    (void)context;
    REGISTER(NVMC + 0x504) = 2;
    REGISTER(NVMC + 0x508) = QUEUE + at;
    return true;
}

static uint32_t clock_ms(void *context)
{
    (void)context;
    REGISTER(TIMER + 0x040) = 1;
    return REGISTER(TIMER + 0x540) >> 10; /* It counts microseconds. */
}

static bool uart_send(void *context, const void *data, size_t size)
{
    (void)context;
    for (size_t i = 0; i < size; i++) {
        REGISTER(UART + 0x11c) = 0;
        REGISTER(UART + 0x51c) = ((const uint8_t *)data)[i];
        while (REGISTER(UART + 0x11c) == 0)
            continue;
    }
    return true;
}

static bool uart_receive(void *context, void *data, size_t size)
{
    (void)context;
    for (size_t i = 0; i < size; i++) {
        while (REGISTER(UART + 0x108) == 0)
            continue;
        REGISTER(UART + 0x108) = 0;
        ((uint8_t *)data)[i] = (uint8_t)REGISTER(UART + 0x518);
    }
    return true;
}

static void start(void)
{
    static const struct millrace_device device = {
        1024, 200, 4, false, NULL, flash_read, flash_program, flash_erase, clock_ms};
    enum millrace_outbox_result result;
    struct millrace_sender sender;
    struct millrace_outbox box;
    struct millrace_line line;
    uint8_t number = 0;

    for (size_t i = 0; i < sizeof sender; i++)
        ((volatile char *)&sender)[i] = 0;
    sender.send = uart_send;
    sender.receive = uart_receive;
    REGISTER(TIMER + 0x508) = 3;
    REGISTER(TIMER + 0x510) = 4;
    REGISTER(TIMER + 0x000) = 1;
    REGISTER(UART + 0x500) = 4;
    REGISTER(UART + 0x000) = REGISTER(UART + 0x008) = 1;
    uart_send(NULL, "ready to start", 14);
    for (int dots = 0; uart_receive(NULL, &number, 1) && dots < 8;)
        dots = number == '.' ? dots + 1 : 0;
    result = millrace_outbox_open(&box, &device);
    for (int i = 0; number > 0 && i < 200 && result == MILLRACE_OUTBOX_OK; i++) {
        for (uint32_t before_ms = clock_ms(NULL); clock_ms(NULL) == before_ms;)
            continue;
        millrace_line_begin(&line, "pump");
        millrace_line_integer(&line, "bar", (number - 1) * 200 + i);
        result = millrace_outbox_put(&box, line.text, line.size);
    }
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_start(&sender, "plant", NULL);
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_set_time(&sender, &box);
    if (result == MILLRACE_OUTBOX_OK)
        result = millrace_sender_drain(&sender, &box);
    number = (uint8_t)result;
    for (int i = 0; i < 24; i++)
        uart_send(NULL, &number, 1);
    for (;;)
        continue;
}

__attribute__((section(".vectors"), used)) static const struct {
    uintptr_t stack;
    void (*reset)(void);
} vectors = {0x20004000, start};
