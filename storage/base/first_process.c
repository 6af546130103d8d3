#include "storage/base/first_process.h"

#include <signal.h>
#include <unistd.h>

static void end(int number)
{
    _exit(128 + number);
}

void first_process_take_signals(void)
{
    if (getpid() != 1)
        return;
    (void)signal(SIGTERM, end);
    (void)signal(SIGINT, end);
}
