-- One thing, such as a device, can have several series. They may run side by side (phases) or replace each other
-- (firmware versions), and the readings of a sensor that reports only changes cannot tell which. So the caller says it:
-- the tags of `matching` and `per` identify a thing, and those of `across` change during its life. If any other tag
-- varies within a thing, held fails, because its caller would count time twice or mix unrelated values.

CREATE FUNCTION millrace._site_tags(relation regclass) RETURNS text[]
    LANGUAGE c STABLE STRICT AS 'MODULE_PATHNAME', 'millrace_sql_site_tags';

-- The expression for an object of these tags. It has casts, because an empty array has no type of its own.
CREATE FUNCTION millrace._tags_expression(names text[]) RETURNS text
    LANGUAGE sql STABLE
    RETURN format('jsonb_strip_nulls(jsonb_object(%L::text[], ARRAY[%s]::text[]))', names,
                  array_to_string(ARRAY(SELECT quote_ident(name) FROM unnest(names) name), ', '));

-- The result type lets these two stand in the expression for the end of a period, which is evaluated for every reading.
CREATE FUNCTION millrace._fail_series(one jsonb, other jsonb) RETURNS timestamptz
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION 'millrace.held cannot tell whether the series % and % are one thing or two', one, other
        USING ERRCODE = 'cardinality_violation',
              HINT = format('Add each of the tags %s to "per" if its values exist side by side, as devices or phases '
                            'do, or to "across" if one replaces another, as firmware versions do.',
                            ARRAY(SELECT key FROM jsonb_object_keys(one || other) key
                                  WHERE one -> key IS DISTINCT FROM other -> key));
END $$;

CREATE FUNCTION millrace._fail_tie(tags jsonb, stamp timestamptz) RETURNS timestamptz
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION 'millrace.held found two values for % at %', tags, stamp USING ERRCODE = 'cardinality_violation',
        HINT = 'A tag whose values exist side by side belongs in "per", not in "across".';
END $$;

-- Check the tags that the caller of held has named, against those of the foreign table and those in Millrace.
CREATE FUNCTION millrace._check_tags(source regclass, identifying text[], across text[]) RETURNS void
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    locals text[];
    names text[];
    tag text;
BEGIN
    SELECT array_agg(local::text), array_agg(name) INTO locals, names FROM millrace._columns(source) WHERE kind = 'tag';
    FOR tag IN SELECT unnest(millrace._site_tags(source)) EXCEPT SELECT unnest(names || across) ORDER BY 1 LOOP
        RAISE EXCEPTION '% lacks the tag "%", so millrace.held cannot tell its series apart', source, tag
            USING ERRCODE = 'undefined_column',
                  HINT = 'Call millrace.refresh(), or add the tag to "across" if one of its values replaces another.';
    END LOOP;
    FOR tag IN SELECT unnest(identifying) EXCEPT SELECT unnest(locals) ORDER BY 1 LOOP
        RAISE EXCEPTION '% has no tag "%"', source, tag USING ERRCODE = 'undefined_column';
    END LOOP;
END $$;

-- The periods during which each value of a field held, for each thing whose tags match. A value holds until the next
-- one, but at most for max_age. The last value before the range is read too, so that the first period is not missing.
CREATE FUNCTION millrace.held(relation regclass, field name, matching jsonb, since timestamptz, until timestamptz,
                              max_age interval DEFAULT NULL, per text[] DEFAULT NULL, across text[] DEFAULT NULL)
    RETURNS TABLE (tags jsonb, began timestamptz, ended timestamptz, seconds float8, value float8, state text)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    source regclass := coalesce(millrace._foreign_table(relation), relation);
    field_type regtype;
    time_column name;
    order_column name;
    tag_names text[];
    keys text;
    identifying text[] := ARRAY(SELECT jsonb_object_keys(matching)) || per;
    conditions text;
BEGIN
    SELECT min(type::oid) FILTER (WHERE kind = 'field' AND local = field),
           min(local::text) FILTER (WHERE kind = 'time' AND type = 'timestamptz'::regtype),
           min(local::text) FILTER (WHERE kind = 'time' AND type = 'int8'::regtype),
           coalesce(array_agg(local::text) FILTER (WHERE kind = 'tag' AND (local = ANY (across)) IS NOT TRUE), '{}'),
           string_agg(quote_ident(local), ', ') FILTER (WHERE kind = 'tag')
    INTO field_type, time_column, order_column, tag_names, keys
    FROM millrace._columns(source) WHERE source IN (SELECT ftrelid FROM pg_foreign_table);
    IF field_type IS NULL OR time_column IS NULL THEN
        RAISE EXCEPTION '% is not a Millrace table with a time and the field "%"', relation, field
            USING ERRCODE = 'undefined_column';
    END IF;
    IF identifying && across THEN
        RAISE EXCEPTION 'a tag of "across" cannot also be in "matching" or "per"'
            USING ERRCODE = 'invalid_parameter_value';
    END IF;
    PERFORM millrace._check_tags(source, identifying, across);
    SELECT string_agg(CASE WHEN wanted IS NULL THEN format(' AND %I IS NULL', key)
                           ELSE format(' AND %I = %L', key, wanted) END, '')
    INTO conditions FROM jsonb_each_text(matching) pair(key, wanted);
    IF EXISTS (SELECT FROM jsonb_each(matching) pair WHERE jsonb_typeof(pair.value) IN ('array', 'object')) THEN
        RAISE EXCEPTION 'millrace.held can match only one value of each tag' USING ERRCODE = 'invalid_parameter_value',
            HINT = 'Call it for each value, or filter its column "tags".';
    END IF;
    -- least() and greatest() would ignore a null, and the value from before the range would seem to hold on.
    IF since IS NULL OR until IS NULL THEN
        RETURN;
    END IF;
    RETURN QUERY EXECUTE format($query$
        SELECT tags, began, ended, (extract(epoch FROM ended) - extract(epoch FROM began))::float8, %7$s, reading::text
        FROM (SELECT tags, reading, greatest(stamp, $1) AS began,
                     CASE WHEN lead(tags) OVER life <> tags THEN millrace._fail_series(tags, lead(tags) OVER life)
                          WHEN $5 AND lead(place) OVER life = place AND lead(reading) OVER life <> reading
                              THEN millrace._fail_tie(tags, stamp)
                          ELSE least(lead(stamp) OVER life, stamp + $3, $2) END AS ended
              FROM ((SELECT DISTINCT ON (%8$s) %5$s, %3$I, %4$I, %2$I FROM %1$s t
                     WHERE %2$I IS NOT NULL %6$s AND %3$I < $1 AND %3$I >= $4 ORDER BY %8$s, t.%4$I DESC)
                    UNION ALL
                    SELECT %5$s, %3$I, %4$I, %2$I FROM %1$s
                    WHERE %2$I IS NOT NULL %6$s AND %3$I >= $1 AND %3$I < $2
                   ) readings(thing, tags, stamp, place, reading)
              WINDOW life AS (PARTITION BY thing ORDER BY place)) periods
        WHERE began < ended ORDER BY 1, 2$query$,
        source, field, time_column, coalesce(order_column, time_column),
        millrace._tags_expression(identifying) || ', ' || millrace._tags_expression(tag_names), conditions,
        CASE field_type WHEN 'text'::regtype THEN 'NULL::float8' WHEN 'bool'::regtype THEN 'reading::int::float8'
                        ELSE 'reading::float8' END,
        coalesce(keys, '1'))
    -- A day or a month of max_age has no fixed length, so the search goes back somewhat further.
    USING since, until, max_age, coalesce(since - max_age - max_age / 8, '-infinity'),
          across IS NOT NULL AND order_column IS NOT NULL; -- Only nanoseconds can show that two times are equal.
END $$;
COMMENT ON FUNCTION millrace.held IS 'The periods during which each value of a field held, clipped to a range';
