// selection.js - reads from a simple query which fields and series it shows.
//
// Links and dashboards hold only the text of a query. So legends, the ticks in the tree, downloads of readings and the
// limits of alarms all depend on that text, and work for a typed query too. Any other query has no selection.
//
// A selection is {table, fields, tags}, where `tags` maps a tag to the values that it may have. In InfluxQL, it also
// has the texts of `where`, of the `others` among its conditions and of `tz`, and a role for each of its `columns`
// after the time. In PromQL, it has the `call` around its selector, and may name a `metric` instead of a table.
// A role is {call, field, alias}, each if it is known.

// ---- The syntax of InfluxQL ----

// Matches a quoted text, a comment, or a regular expression together with what precedes it.
const LITERAL = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|(--.*|\/\*[^]*?\*\/)|([(,~]\s*)\/(?!\*)(?:\\.|[^/\\])*\//g;

// A text of the same length, in which a search finds only syntax. A regular expression becomes a wildcard.
const syntaxOf = q => q.replace(LITERAL, (text, comment, before) =>
  comment ? ' '.repeat(text.length) : (before ?? '').padEnd(text.length, before ? '*' : '"'));

// Likewise, without what is in parentheses.
function outerSyntaxOf(syntax) {
  let depth = 0;
  return syntax.replace(/[^]/g, letter => (letter == '(' ? depth++ : letter == ')' ? --depth : depth) ? ' ' : letter);
}

// Splits a text at the separators that are outside of quotes and parentheses.
function splitOuter(text, separator) {
  const found = [...outerSyntaxOf(syntaxOf(text)).matchAll(separator)];
  const starts = [0, ...found.map(match => match.index + match[0].length)];
  return starts.map((start, at) => text.slice(start, found[at]?.index).trim());
}

const unquoted = text => !/^["']/.test(text) ? text
  : text.slice(1, -1).replace(/\\(.)/g, (_, letter) => letter == 'n' ? '\n' : letter);

// The texts that a regular expression such as a|b\.c matches, or undefined if it is no such list.
function literalsOf(regex) {
  const found = regex.match(/(?:\\.|[^|\\])+/g)?.map(one => /^\^?((?:\\[\Wn]|[^\\^$.*+?()[\]{}])+)\$?$/.exec(one)?.[1]);
  return found?.every(Boolean) ? found.map(text => unquoted(`"${text}"`)) : undefined;
}

// ---- InfluxQL ----

const IDENTIFIER = /("(?:\\.|[^"\\])*"|[a-z_]\w*)/.source;
const CLAUSES = new RegExp(/^\s*SELECT\b([^;]*?)\bFROM\b([^;]*?)(?:\bWHERE\b([^;]*?))?/.source +
  /(?:\b(?:GROUP\s+BY|ORDER\s+BY|S?LIMIT|S?OFFSET|fill|tz)\b[^;]*)?(?:;\s*)?$/.source, 'di');
const COLUMN = new RegExp(
  `^(?:(\\w+)\\s*\\(\\s*${IDENTIFIER}(?:::field)?\\s*\\)|${IDENTIFIER}(?:::\\w+)?)(?:\\s+AS\\s+${IDENTIFIER})?$`, 'i');
const COMPARISON = new RegExp(`^${IDENTIFIER}(?:::tag)?\\s*(?:=\\s*('(?:\\\\.|[^'\\\\])*')|=~\\s*/(\\^.*\\$)/)$`, 'i');

// Returns [tag, values] for a condition that lists the values of one tag.
function listOfCondition(condition) {
  const found = splitOuter(condition.replace(/^\(([^]*)\)$/, '$1'), /\bOR\b/gi).map(one => COMPARISON.exec(one));
  if (!found.every(one => one && unquoted(one[1]) == unquoted(found[0][1]))) return;
  const lists = found.map(([, , text, regex]) => text ? [unquoted(text)] : literalsOf(regex));
  if (lists.every(Boolean)) return [unquoted(found[0][1]), lists.flat()];
}

// Returns the texts after SELECT, FROM and WHERE, if the query is one statement on one table.
function clausesOf(q) {
  const [, list, from, where = ''] =
    CLAUSES.exec(outerSyntaxOf(syntaxOf(q)))?.indices.map(edges => edges && q.slice(...edges).trim()) ?? [];
  return list && new RegExp(`^${IDENTIFIER}$`, 'i').test(from) ? {list, from, where} : {};
}

// The conditions that must all be true.
const splitConditions = where => splitOuter(where, /\bOR\b/gi).length > 1 ? [where] : splitOuter(where, /\bAND\b/gi);

function influxqlSelection(q) {
  const {list, from, where} = clausesOf(q);
  if (!list) return;
  const columns = list == '*' ? [] : splitOuter(list, /,/g).map(text => {
    const [, call, argument, field = argument, alias] = COLUMN.exec(text) ?? [];
    return field && {call: call?.toLowerCase(), field: unquoted(field), alias: alias && unquoted(alias)};
  });
  if (!columns.every(role => role && role.field != 'time')) return;
  const conditions = splitConditions(where);
  const others = conditions.filter(text => !listOfCondition(text) && !/=~\s*\/\.\*\/$/.test(text));
  return {table: unquoted(from), fields: [...new Set(columns.map(role => role.field))], columns, where, others,
    tz: /\btz\s*\(\s*'[^']*'\s*\)(?=[\s;]*$)/i.exec(q)?.[0],
    tags: new Map(conditions.map(listOfCondition).filter(Boolean))};
}

// ---- PromQL ----

// One selector, alone or in a function of a range: what precedes it, its name, its matchers, and what follows.
const SIMPLE_PROMQL = /^(\s*(?:\w+\()?)([\w:]*)(?:\{((?:"(?:\\.|[^"\\])*"|[^"{}])*)\})?((?:\[[^\]]*\])?\)?\s*)$/;
const MATCHER = new RegExp(`^(?:${IDENTIFIER}\\s*(=~?)\\s*)?("(?:\\\\[\\\\"n]|[^"\\\\])*")$`, 'i');

// Returns [label, values] for a matcher that lists the values of its label.
function listOfMatcher(matcher) {
  const [, label = '__name__', operator, text] = MATCHER.exec(matcher) ?? [];
  const values = text && (operator == '=~' ? literalsOf(unquoted(text)) : [unquoted(text)]);
  return values && [unquoted(label), values];
}

function promqlSelection(q) {
  const [, before, name, matchers = ''] = SIMPLE_PROMQL.exec(q) ?? [];
  const tags = new Map(name ? [['__name__', [name]]] : []);
  for (const matcher of splitOuter(matchers, /,/g).filter(text => text && !/=~\s*"\.\*"$/.test(text))) {
    const [label, values] = listOfMatcher(matcher) ?? [];
    if (!values || tags.has(label)) return;
    tags.set(label, values);
  }
  const [metrics, tables, fields] = ['__name__', '__table__', '__field__'].map(label => {
    const values = tags.get(label) ?? [];
    tags.delete(label);
    return values;
  });
  if (metrics.length + tables.length != 1) return;
  return {metric: metrics[0], table: tables[0], fields, tags, call: /\w+?(?=(_over_time)?\()/.exec(before)?.[0]};
}

// The names that a field can have in PromQL.
const metricsOf = (table, field) => [`${table}_${field}`, field == 'value' ? table : field];

// ---- Both languages ----

const selectionOf = (q, language) => language == 'influxql' ? influxqlSelection(q) : promqlSelection(q);

// The role of a column of a result. Without a selection, only its name is known, which may be that of its function.
function roleOf(selection, columns, at) {
  const roles = selection?.columns;
  return roles?.length === 0 ? {field: columns[at]} : roles?.length == columns.length - 1 && at ? roles[at - 1]
    : {call: columns[at]};
}

// Whether a column is between the minimum and the maximum of its field.
function isBetweenPeaks(selection, columns, at) {
  const [low, middle, high] = [at - 1, at, at + 1].map(at => at < columns.length && roleOf(selection, columns, at));
  return at > 1 && low.call == 'min' && high?.call == 'max' && low.field == middle.field && high.field == middle.field;
}
