#include "storage/text/nearest_name.h"

#include "storage/base/integers.h"

enum { FAR = 2 * NEAREST_NAME_COMPARED_MAX };

static int lower(char sign)
{
    return sign >= 'A' && sign <= 'Z' ? sign - 'A' + 'a' : sign;
}

static bool is_same(char a, char b)
{
    return lower(a) == lower(b);
}

size_t nearest_name_distance(struct slice a, struct slice b, size_t most)
{
    uint8_t costs[3][NEAREST_NAME_COMPARED_MAX + 1]; /* The last three rows of the usual table. */

    most = min_size(most, NEAREST_NAME_COMPARED_MAX);
    if (a.size > b.size + most || b.size > a.size + most)
        return FAR;
    for (; a.size > 0 && b.size > 0 && is_same(*a.data, *b.data); a.size--, b.size--) {
        a.data++;
        b.data++;
    }
    a.size = min_size(a.size, NEAREST_NAME_COMPARED_MAX);
    b.size = min_size(b.size, NEAREST_NAME_COMPARED_MAX);
    for (size_t i = 0; i <= a.size; i++) {
        uint8_t *row = costs[i % 3], *above = costs[(i + 2) % 3], *before = costs[(i + 1) % 3];
        size_t least = FAR;

        /* A path that leaves the diagonal by more than `most` costs more than that. */
        memset(row, FAR, sizeof costs[0]);
        for (size_t j = i > most ? i - most : 0; j <= min_size(b.size, i + most); j++) {
            size_t cost = i + j;

            if (i > 0 && j > 0)
                cost = min_size(min_size(above[j], row[j - 1]) + 1,
                                above[j - 1] + (size_t)!is_same(a.data[i - 1], b.data[j - 1]));
            if (i > 1 && j > 1 && is_same(a.data[i - 1], b.data[j - 2]) &&
                is_same(a.data[i - 2], b.data[j - 1]))
                cost = min_size(cost, before[j - 2] + 1u);
            row[j] = (uint8_t)cost;
            least = min_size(least, cost);
        }
        if (least > most)
            return FAR;
    }
    return costs[a.size % 3][b.size];
}

bool nearest_name_offer(struct nearest_name *nearest, struct slice name)
{
    struct slice typed = nearest->typed;
    size_t most = min_size((typed.size + 1) / 3, NEAREST_NAME_EDITS_MAX), distance;

    if (typed.size == 0 || name.size == 0)
        return false;
    if (memmem(name.data, name.size, typed.data, typed.size) != NULL)
        distance = name.size - typed.size;
    else if ((distance = nearest_name_distance(typed, name, most)) > most)
        return false;
    if (distance >= nearest->distance)
        return false;
    nearest->distance = distance;
    return true;
}

bool nearest_name_is_slip(struct slice typed, struct slice known)
{
    enum { SIZE_MIN = 4 };
    size_t edits = typed.size >= SIZE_MIN &&
                   (typed.data[typed.size - 1] < '0' || typed.data[typed.size - 1] > '9');

    return nearest_name_distance(typed, known, edits) <= edits;
}
