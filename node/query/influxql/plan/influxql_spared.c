#include "node/query/influxql/plan/influxql_spared.h"

#include "storage/text/nearest_name.h"

#define DELIMITERS "'\" =~|,"

enum { VALUES_MAX = 100000 };

void influxql_spared_add(struct influxql_spared *spared, const char *name, const char *value)
{
    if (spared->count < INFLUXQL_SPARED_MAX && value[0] != '\0' && strlen(name) <= NAME_SIZE_MAX &&
        strlen(value) <= NAME_SIZE_MAX)
        spared->values[spared->count++] = (struct query_match){name, value, QUERY_EQUAL};
}

static bool is_meant(const char *typed, struct slice known)
{
    for (const char *at = typed; *(at += strspn(at, DELIMITERS)) != '\0';
         at += strcspn(at, DELIMITERS)) {
        if (strncmp(at, known.data, known.size) == 0 && strlen(at) >= known.size &&
            strchr(DELIMITERS, at[known.size]) != NULL)
            return true;
    }
    return nearest_name_is_slip(slice_from_text(typed), known);
}

static enum err check_values(const struct query_match *match, const struct columns *values)
{
    for (uint32_t row = 0; values->count > 0 && row < values->rows; row++) {
        struct slice known = columns_text(&values->columns[0], row);

        if (known.size > 0 && !slice_is(known, match->value) && is_meant(match->value, known))
            return err_set(
                ERR_INVALID,
                "tag \"%s\" has no value \"%s\", so the delete would spare no row; did "
                "you mean \"%s\"? If not, write !~ with a regular expression in InfluxQL",
                quote(slice_from_text(match->name)).text, quote(slice_from_text(match->value)).text,
                quote(known).text);
    }
    return ERR_OK;
}

static void next_value(struct influxql_spared *spared)
{
    spared->at++;
    spared->table = 0;
    spared->lists = false;
}

static enum err take_result(struct influxql_spared *spared, const struct influxql_from *from,
                            const struct job_request *request)
{
    enum err err = err_restore(&request->outcome);

    if (err == ERR_OK && spared->lists)
        err = check_values(&spared->values[spared->at], &request->columns);
    else if (err == ERR_LIMIT && spared->lists) /* They are too many to compare. */
        err = ERR_OK;
    if (!spared->lists && request->columns.rows > 0) {
        next_value(spared);
    } else if (++spared->table == from->count) {
        spared->has_lacked = true;
        spared->table = 0;
        if (spared->lists)
            next_value(spared);
        else
            spared->lists = true;
    }
    return err;
}

enum err influxql_spared_step(struct influxql_spared *spared, const struct influxql_from *from,
                              struct job_request *request, struct job_env *env,
                              enum job_next *ret_next)
{
    enum err err = spared->waits ? take_result(spared, from, request) : ERR_OK;
    const struct query_match *match;

    job_request_clear(env, request);
    *ret_next = JOB_DONE;
    if (err != ERR_OK || spared->at == spared->count || from->count == 0)
        return err;
    match = &spared->values[spared->at];
    request->query = (struct query){.database = from->tables[spared->table]->database,
                                    .table = from->tables[spared->table]->name,
                                    .fields = {match->name},
                                    .field_count = 1,
                                    .where = {*match},
                                    .where_count = !spared->lists,
                                    .from_ns = INT64_MIN,
                                    .to_ns = INT64_MAX,
                                    .about = QUERY_VALUES,
                                    .limit = VALUES_MAX};
    env->requests = request;
    env->request_count = 1;
    spared->waits = true;
    *ret_next = JOB_REQUEST;
    return ERR_OK;
}
