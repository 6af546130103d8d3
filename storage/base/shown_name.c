#include "storage/base/shown_name.h"

#include <string.h>

static const char long_sign[] = "\xe2\x90\x80", short_sign[] = "\x1a";

struct slice shown_name(struct slice stored, char room[NAME_SIZE_MAX])
{
    size_t size = 0;
    const char *sign;

    if (stored.size == 0 || stored.size > NAME_SIZE_MAX ||
        memchr(stored.data, '\0', stored.size) == NULL)
        return stored;
    for (size_t i = 0; i < stored.size; i++)
        size += stored.data[i] == '\0' ? strlen(long_sign) : 1;
    sign = size <= NAME_SIZE_MAX ? long_sign : short_sign;
    size = 0;
    for (size_t i = 0; i < stored.size; i++) {
        if (stored.data[i] != '\0')
            room[size++] = stored.data[i];
        else
            for (const char *at = sign; *at != '\0'; at++)
                room[size++] = *at;
    }
    return (struct slice){room, size};
}

struct slice shown_name_stored(const char *shown, char *room)
{
    struct slice asked = {shown, strlen(shown)}, stored = {room, 0};
    const char *sign = strstr(shown, long_sign) != NULL ? long_sign : short_sign;

    while (*shown != '\0') {
        bool is_sign = strncmp(shown, sign, strlen(sign)) == 0;

        room[stored.size++] = (char)(is_sign ? 0 : *shown);
        shown += is_sign ? strlen(sign) : 1;
    }
    return shown_name_is(stored, asked) ? stored : asked;
}

bool shown_name_is(struct slice stored, struct slice asked)
{
    char room[NAME_SIZE_MAX];
    size_t at = 0;

    if (stored.size > asked.size)
        return false;
    while (at < stored.size && stored.data[at] == asked.data[at])
        at++;
    if (at == stored.size)
        return at == asked.size;
    return stored.data[at] == '\0' && slice_equal(shown_name(stored, room), asked);
}

bool shown_name_has_sign(const char *asked)
{
    return strstr(asked, long_sign) != NULL || strstr(asked, short_sign) != NULL;
}
