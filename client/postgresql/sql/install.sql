\echo Use "CREATE EXTENSION millrace" to load this file. \quit

-- Everything here runs with the rights of its caller, so every role may use the schema.
GRANT USAGE ON SCHEMA millrace TO PUBLIC;

CREATE FUNCTION millrace._handler() RETURNS fdw_handler
    LANGUAGE c STRICT AS 'MODULE_PATHNAME', 'millrace_sql_handler';
CREATE FUNCTION millrace._validator(text[], oid) RETURNS void
    LANGUAGE c STRICT AS 'MODULE_PATHNAME', 'millrace_sql_validator';
CREATE FOREIGN DATA WRAPPER millrace HANDLER millrace._handler VALIDATOR millrace._validator;

