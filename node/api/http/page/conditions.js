// conditions.js - what the WHERE clause of a simple query leaves out: other series, other times, or single rows.
//
// A state lasts until the next row only if the result has that row. A condition on a field may have removed it, and so
// may a condition on the time.

const TIME_UNITS = {w: 7 * DAY, ...UNITS, u: 1e-3, µ: 1e-3, ns: 1e-6, '': 1e-6};
const TIME_TERM = /([+-]?)\s*(?:now\s*\(\s*\)|\$(\w+)|'([^']*)'|((?:\d+(?:ns|ms|[uµsmhdw])?)+))\s*/giy;
const TIME_BOUND = /^(?:time|"time")\s*(<=?|>=?)\s*([^]*)$/i;

// The milliseconds of an expression such as now() - 4h, or NaN. With tz(), the zone of a date may not be the page's.
function millisecondsOf(text, span, hasOwnZone) {
  const terms = [...text.matchAll(TIME_TERM)];
  if (!terms.length || terms.map(([term]) => term).join('') != text) return NaN;
  const lengthOfParts = parts => [...parts.toLowerCase().matchAll(/(\d+)(\D*)/g)]
    .reduce((sum, [, count, unit]) => sum + count * TIME_UNITS[unit], 0);
  return terms.reduce((sum, [, sign, name, date, parts]) => sum + (sign == '-' ? -1 : 1) * (
    name ? span[name == 'interval' ? 'step' : name] : parts ? lengthOfParts(parts) : date == null ? now()
    : hasOwnZone && !/(Z|[+-]\d\d:\d\d)$/.test(date) ? NaN : parseTime(date)), 0);
}

// The width of the windows of a statement in milliseconds, or 0 if it has none or the width is unknown.
function windowOf(q, span) {
  const at = /;\s*\S/.test(outerOf(q)) ? -1 : outerOf(q).search(/\btime\s*\(/i);
  return at >= 0 && millisecondsOf(/\(\s*([^,)]*)/.exec(q.slice(at))[1], span) || 0;
}

const withoutComments = text => text.replace(LITERAL, (found, comment) => comment ? ' ' : found);

// The conditions that must all be true.
function conjunctsOf(text) {
  if (/^\(\s*\)$/.test(outerOf(text))) return conjunctsOf(text.slice(1, -1).trim());
  const parts = splitOuter(text, /\bOR\b/gi).length > 1 ? [text] : splitOuter(text, /\bAND\b/gi);
  return parts.length > 1 ? parts.flatMap(conjunctsOf) : parts.filter(Boolean);
}

// The names in a condition, except those that it marks as tags.
function namesIn(condition) {
  const bare = condition.replace(LITERAL, text => text[0] == '"' ? text : ' ');
  return [...bare.matchAll(new RegExp(`${IDENTIFIER}(::\\w+)?`, 'gi'))]
    .filter(([, , type]) => !/tag/i.test(type ?? '')).map(([, name]) => unquoted(name));
}

// Returns the times `from` and `to` that a query covers, and the conditions `onTags` that choose its series.
// `isFiltered` says that it may leave out rows of those series between the two times. `types` has the table's fields.
function scopeOf({where, tz}, span, types) {
  const scope = {from: -Infinity, to: Infinity, onTags: [], isFiltered: false};
  for (const condition of conjunctsOf(withoutComments(where).trim())) {
    const [, operator, text] = TIME_BOUND.exec(condition) ?? [];
    const time = operator ? Math.floor(millisecondsOf(text, span, !!tz)) + /^(>|<=)$/.test(operator) : NaN;
    if (!isNaN(time) && operator[0] == '<') scope.to = Math.min(scope.to, time);
    else if (!isNaN(time)) scope.from = Math.max(scope.from, time);
    else if (namesIn(condition).some(name => /^time$/i.test(name) || types.has(name))) scope.isFiltered = true;
    else scope.onTags.push(`(${condition})`);
  }
  return scope;
}

// The tags by which a statement groups its windows, or undefined if each series has its own.
function groupTagsOf(q) {
  const clause = /\bGROUP\s+BY\b([^]*?)(?:\b(?:fill|tz|ORDER|S?LIMIT|S?OFFSET)\b|;|$)/di;
  const [, edges] = clause.exec(outerOf(q))?.indices ?? [];
  const items = edges ? splitOuter(withoutComments(q.slice(...edges)), /,/g) : [];
  return items.some(item => /^[*/]/.test(item)) ? undefined : items.map(item => unquoted(item.replace(/::tag$/i, '')));
}
