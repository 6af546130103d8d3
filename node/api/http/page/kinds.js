// kinds.js - fits the query of a panel to its kind.
//
// A panel keeps its query when its kind is changed. But the last window of a chart is a mean that no device has
// reported, and the last value makes a chart of one dot. The editor saves the query that fits, and a panel that was
// saved in any other way runs it too. Windows of a fixed width and other aggregates are their author's choice.

const RANGE_BOUND = /time (>= \$from|< \$to)/i;

// Whether a query reads its fields in a way that is wrong for this kind of panel.
function isMisfit(kind, q, {columns}) {
  const calls = columns.map(role => role.call ?? ''), isWindows = /\b(time|run)\s*\(/i.test(outerOf(q));
  if (!calls.length || !calls.every(call => READING_CALL.test(call) || call == 'increase')) return false;
  if (kind == 'chart') return !isWindows && calls.every(call => call == 'last');
  if (kind != 'value') return false;
  // Rows of all series together may lack those of a silent one.
  return isWindows ? /\b(time\s*\(\s*\$interval|run\s*\()/i.test(syntaxOf(q))
    : calls.every(call => !call) && !/\bLIMIT\s+1\b/i.test(outerOf(q));
}

// In PromQL, a selector alone has the last sample, however long ago its device has reported.
function fittingPromql(kind, q) {
  const [, before, , , after] = SIMPLE_PROMQL.exec(q) ?? [], [, call] = /(\w+)_over_time\(/.exec(before) ?? [];
  return kind == 'value' && call && READING_CALL.test(call) && /^\[\$interval\]/.test(after)
    ? q.slice(before.length, -after.length) : q;
}

// The query of a panel, or else the one that the tree suggests for the same fields and series, in its kind.
async function fittingQuery({db, policy, kind, query, language = 'influxql'}, signal) {
  if (language != 'influxql') return fittingPromql(kind, query);
  const selection = influxqlSelection(query), source = {db, policy, signal};
  if (!selection || !isMisfit(kind, query, selection)) return query;
  const {table, tags, others} = selection, tagNames = await tagsOf(table, source);
  const fields = selection.fields.filter(name => !tagNames.includes(name));
  const {panel} = await suggestion(source, {table, fields, tags}, language);
  const kept = others.filter(text => text && !/^"?time"?\s*[<>]/i.test(text))
    .map(text => `${splitOuter(text, /\bOR\b/gi).length > 1 ? `(${text})` : text} AND `);
  return panel.queries[kind].replace(RANGE_BOUND, bound => kept.join('') + bound);
}
