\echo Use "ALTER EXTENSION millrace UPDATE" to load this file. \quit

-- Users' views depend on the public routines, so those are only ever replaced. Internal ones are dropped here if they
-- are gone, or if their parameters or results have changed.

DROP FUNCTION millrace._is_latin1(name, text, text, text), millrace._site_columns(name),
    millrace._new_columns(text, jsonb);
DROP PROCEDURE millrace._update_view(regclass, name);

DROP FUNCTION millrace._tags_expression(text[]), millrace._fail_series(jsonb, jsonb),
    millrace._fail_tie(jsonb, timestamptz);
