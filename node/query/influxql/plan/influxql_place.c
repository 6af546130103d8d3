#include "node/query/influxql/plan/influxql_place.h"

#include "node/query/influxql/plan/influxql_plan.h"
#include "storage/base/crc32c.h"
#include "storage/query/order_key.h"

void influxql_place_put(const struct influxql_place *place, struct bytes *out)
{
    bytes_put_u64(out, (uint64_t)place->now_ns);
    bytes_put_u32(out, place->shape);
    bytes_put_slice(out, place->table);
    bytes_put_slice(out, place->key);
    bytes_put_u64(out, (uint64_t)place->time_ns);
    bytes_put_u64(out, place->rows);
}

enum err influxql_place_get(struct slice bytes, struct influxql_place *ret_place)
{
    struct reader reader = reader_on(bytes.data, bytes.size);
    struct influxql_place place;

    place.now_ns = (int64_t)reader_u64(&reader);
    place.shape = reader_u32(&reader);
    place.table = reader_slice(&reader, NAME_SIZE_MAX);
    place.key = reader_slice(&reader, ORDER_KEY_MAX);
    place.time_ns = (int64_t)reader_u64(&reader);
    place.rows = reader_u64(&reader);
    if (!reader_done(&reader) || place.now_ns < 0 || place.now_ns == INT64_MAX ||
        place.key.size == 0 || memchr(place.key.data, 0, place.key.size) != NULL)
        return err_set(ERR_INVALID, "the place at which to resume the response is malformed");
    *ret_place = place;
    return ERR_OK;
}

/* Two databases may have the same row, which a place cannot tell apart. */
bool influxql_place_suffices(const struct influxql_plan *plan)
{
    const struct influxql_clauses *clauses = plan->clauses;

    for (uint32_t i = 0; i < plan->table_count; i++) {
        if (plan->databases[i] != NULL)
            return false;
    }
    return clauses->into == NULL && clauses->series_limit == 0 && clauses->series_offset == 0 &&
           clauses->fill != INFLUXQL_FILL_PREVIOUS;
}

uint32_t influxql_place_shape(const struct influxql_plan *plan)
{
    uint32_t sum = 0;

    for (uint32_t i = 0; i < plan->group_count; i++)
        sum = crc32c(sum, plan->groups[i], strlen(plan->groups[i]) + 1);
    for (uint32_t i = 0; i < plan->term_count; i++) {
        uint8_t type = (uint8_t)plan->formula.terms[plan->terms[i]].type;

        sum = crc32c(sum, plan->columns[i + 1], strlen(plan->columns[i + 1]) + 1);
        sum = crc32c(sum, &type, sizeof type);
    }
    return sum;
}
