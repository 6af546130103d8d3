#include "client/postgresql/ranges.h"

static struct range range_at(const List *ranges, int at)
{
    return *(const struct range *)list_nth(ranges, at);
}

static List *append(List *set, struct range range)
{
    if (range.from_ns >= range.to_ns)
        return set;
    return lappend(set, memcpy(palloc(sizeof range), &range, sizeof range));
}

List *ranges_of(struct range range)
{
    return append(NIL, range);
}

static int by_start(const ListCell *a, const ListCell *b)
{
    const struct range *left = lfirst(a), *right = lfirst(b);

    return (left->from_ns > right->from_ns) - (left->from_ns < right->from_ns);
}

List *ranges_unite(const List *ranges)
{
    List *sorted = list_copy(ranges), *set = NIL;

    list_sort(sorted, by_start);
    for (int i = 0; i < list_length(sorted); i++) {
        struct range next = range_at(sorted, i), *last = set != NIL ? llast(set) : NULL;

        if (last != NULL && next.from_ns <= last->to_ns)
            last->to_ns = Max(last->to_ns, next.to_ns);
        else
            set = append(set, next);
    }
    return set;
}

List *ranges_intersect(const List *left, const List *right)
{
    List *set = NIL;

    for (int i = 0, j = 0; i < list_length(left) && j < list_length(right);) {
        struct range a = range_at(left, i), b = range_at(right, j);

        set = append(set, (struct range){Max(a.from_ns, b.from_ns), Min(a.to_ns, b.to_ns)});
        if (a.to_ns < b.to_ns)
            i++;
        else
            j++;
    }
    return set;
}

struct range ranges_hull(const List *set)
{
    if (set == NIL)
        return (struct range){PG_INT64_MIN, PG_INT64_MIN};
    return (struct range){range_at(set, 0).from_ns, range_at(set, list_length(set) - 1).to_ns};
}

static int by_length(const ListCell *a, const ListCell *b)
{
    const struct range *left = lfirst(a), *right = lfirst(b);
    uint64 left_ns = (uint64)left->to_ns - (uint64)left->from_ns;
    uint64 right_ns = (uint64)right->to_ns - (uint64)right->from_ns;

    return (left_ns > right_ns) - (left_ns < right_ns);
}

List *ranges_coarsen(const List *set, int count_max)
{
    List *gaps = NIL;

    for (int i = 1; i < list_length(set); i++)
        gaps = append(gaps, (struct range){range_at(set, i - 1).to_ns, range_at(set, i).from_ns});
    list_sort(gaps, by_length);
    gaps = list_truncate(gaps, Max(list_length(set) - count_max, 0));
    return ranges_unite(list_concat(gaps, set));
}
