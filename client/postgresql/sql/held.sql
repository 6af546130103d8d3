-- The periods during which each value of a field held, for each series whose tags match. A value holds until the next
-- one, but at most for max_age. The last value before the range is read too, so that the first period is not missing.
CREATE FUNCTION millrace.held(relation regclass, field name, matching jsonb, since timestamptz, until timestamptz,
                              max_age interval DEFAULT NULL)
    RETURNS TABLE (tags jsonb, began timestamptz, ended timestamptz, seconds float8, value float8, state text)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    source regclass := coalesce(millrace._foreign_table(relation), relation);
    field_type regtype;
    time_column name;
    order_column name;
    tag_names text[];
    keys text;
    pairs text;
    conditions text;
    unknown text;
BEGIN
    SELECT min(type::oid) FILTER (WHERE kind = 'field' AND local = field),
           min(local::text) FILTER (WHERE kind = 'time' AND type = 'timestamptz'::regtype),
           min(local::text) FILTER (WHERE kind = 'time' AND type = 'int8'::regtype),
           coalesce(array_agg(local::text) FILTER (WHERE kind = 'tag'), '{}'),
           string_agg(quote_ident(local), ', ') FILTER (WHERE kind = 'tag')
    INTO field_type, time_column, order_column, tag_names, keys
    FROM millrace._columns(source) WHERE source IN (SELECT ftrelid FROM pg_foreign_table);
    IF field_type IS NULL OR time_column IS NULL THEN
        RAISE EXCEPTION '% is not a Millrace table with a time and the field "%"', relation, field
            USING ERRCODE = 'undefined_column';
    END IF;
    SELECT min(key) FILTER (WHERE key <> ALL (tag_names)),
           string_agg(CASE WHEN wanted IS NULL THEN format(' AND %I IS NULL', key)
                           ELSE format(' AND %I = %L', key, wanted) END, '')
    INTO unknown, conditions FROM jsonb_each_text(matching) pair(key, wanted);
    IF unknown IS NOT NULL THEN
        RAISE EXCEPTION '% has no tag "%"', relation, unknown USING ERRCODE = 'undefined_column';
    END IF;
    IF EXISTS (SELECT FROM jsonb_each(matching) pair WHERE jsonb_typeof(pair.value) IN ('array', 'object')) THEN
        RAISE EXCEPTION 'millrace.held can match only one value of each tag' USING ERRCODE = 'invalid_parameter_value',
            HINT = 'Call it for each value, or filter its column "tags".';
    END IF;
    -- least() and greatest() would ignore a null, and the value from before the range would seem to hold on.
    IF since IS NULL OR until IS NULL THEN
        RETURN;
    END IF;
    -- An empty array has no type of its own, and a table without tags is one series.
    pairs := format('jsonb_strip_nulls(jsonb_object(%L::text[], ARRAY[%s]::text[]))', tag_names, keys);
    RETURN QUERY EXECUTE format($query$
        SELECT tags, began, ended, (extract(epoch FROM ended) - extract(epoch FROM began))::float8, %7$s, reading::text
        FROM (SELECT tags, reading, greatest(stamp, $1) AS began,
                     least(lead(stamp) OVER (PARTITION BY tags ORDER BY place), stamp + $3, $2) AS ended
              FROM ((SELECT DISTINCT ON (%8$s) %5$s, %3$I, %4$I, %2$I FROM %1$s t
                     WHERE %2$I IS NOT NULL %6$s AND %3$I < $1 AND %3$I >= $4 ORDER BY %8$s, t.%4$I DESC)
                    UNION ALL
                    SELECT %5$s, %3$I, %4$I, %2$I FROM %1$s
                    WHERE %2$I IS NOT NULL %6$s AND %3$I >= $1 AND %3$I < $2) readings(tags, stamp, place, reading)
             ) periods
        WHERE began < ended ORDER BY 1, 2$query$,
        source, field, time_column, coalesce(order_column, time_column), pairs, conditions,
        CASE field_type WHEN 'text'::regtype THEN 'NULL::float8' WHEN 'bool'::regtype THEN 'reading::int::float8'
                        ELSE 'reading::float8' END,
        coalesce(keys, '1'))
    -- A day or a month of max_age has no fixed length, so the search goes back somewhat further.
    USING since, until, max_age, coalesce(since - max_age - max_age / 8, '-infinity');
END $$;
COMMENT ON FUNCTION millrace.held IS 'The periods during which each value of a field held, clipped to a range';
