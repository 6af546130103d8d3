#include "node/query/transform.h"

unsigned transform_type(enum transform_kind kind, unsigned type)
{
    if (kind == TRANSFORM_DIFFERENCE || kind == TRANSFORM_CUMULATIVE_SUM)
        return type;
    return kind == TRANSFORM_ELAPSED ? FIELD_INT : FIELD_FLOAT;
}

size_t transform_ring_size(const struct transform_rule *rule)
{
    return rule->kind == TRANSFORM_MOVING_AVERAGE ? (size_t)rule->argument * sizeof(uint64_t) : 0;
}

/* Each of these replaces *bits, and returns whether that is a result. */

static bool take_change(struct transform *transform, unsigned type, int64_t time_ns, uint64_t *bits)
{
    uint64_t before = transform->bits, span_ns = (uint64_t)time_ns - (uint64_t)transform->time_ns;
    double rise;

    if (transform->seen > 0 && span_ns == 0)
        return false;
    transform->bits = *bits;
    if (transform->seen == 0)
        return false;
    *bits = points_minus(type, *bits, before);
    rise = type == FIELD_UINT && transform->bits < before ? -(double)(before - transform->bits)
                                                          : points_number(type, *bits);
    if (transform->rule.kind == TRANSFORM_DERIVATIVE) {
        span_ns = time_ns < transform->time_ns ? -span_ns : span_ns;
        *bits = points_bits(rise / ((double)span_ns / (double)transform->rule.argument));
    }
    return !(transform->rule.no_falls && rise < 0);
}

static bool take_average(struct transform *transform, unsigned type, uint64_t *bits)
{
    uint64_t width = (uint64_t)transform->rule.argument;
    uint64_t *oldest = &transform->ring[transform->seen % width];

    if (transform->seen >= width)
        transform->bits = points_minus(type, transform->bits, *oldest);
    transform->bits = points_plus(type, transform->bits, *bits);
    *oldest = *bits;
    *bits = points_bits(points_number(type, transform->bits) / (double)width);
    return transform->seen + 1 >= width;
}

static bool take_elapsed(const struct transform *transform, int64_t time_ns, uint64_t *bits)
{
    int64_t span_ns = (int64_t)((uint64_t)time_ns - (uint64_t)transform->time_ns);

    *bits = (uint64_t)(span_ns / transform->rule.argument);
    return transform->seen > 0;
}

void transform_run(struct transform *transform, const int64_t *times_ns, uint32_t count,
                   struct points *points)
{
    enum transform_kind kind = transform->rule.kind;
    unsigned type = points->type;

    for (uint32_t i = 0; i < count; i++) {
        uint64_t *bits = &points->bits[i];

        if (!points->present[i])
            continue;
        if (kind == TRANSFORM_CUMULATIVE_SUM)
            *bits = transform->bits = points_plus(type, transform->bits, *bits);
        else if (kind == TRANSFORM_MOVING_AVERAGE)
            points->present[i] = take_average(transform, type, bits);
        else if (kind == TRANSFORM_ELAPSED)
            points->present[i] = take_elapsed(transform, times_ns[i], bits);
        else
            points->present[i] = take_change(transform, type, times_ns[i], bits);
        transform->time_ns = times_ns[i];
        transform->seen++;
    }
    points->type = transform_type(kind, type);
}
