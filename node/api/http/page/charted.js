// charted.js - reads what the chart of a query draws, for Explore and for panels.
//
// The first part of a result lacks its newest rows or its last series, so a chart never draws one that is cut off. It
// takes wider windows instead, whose bars still show each peak.

const WINDOWS_MIN = 4, WIDENING = 4;

// The first result of `read(span)` that is not cut off, as the windows get wider. Its `window` is their width.
async function fitted(span, read) {
  for (let step = span.step; ; step = roundTime(step * WIDENING)) {
    const result = await read(step == span.step ? span : {...span, step});
    if (!result.isCut || step * WINDOWS_MIN > span.to - span.from) return {...result, window: step};
  }
}

// A query for the windows of a selection of raw rows, or undefined if it has none.
async function windowsOfRows(source, q, selection) {
  if (!selection?.columns?.every(role => !role.call) || hasLimits(q) || !/\$from\b/.test(selection.where)) return;
  const {table, fields, where, tz = ''} = selection, types = new Map(await fieldsOf(table, source));
  const known = fields.length ? fields.filter(field => types.has(field)) : [...types.keys()];
  return `${windowsQuery({table, fields: known}, field => types.get(field), true, [where + '\n'])} ${tz}`;
}

// PromQL would leave them out in silence.
async function missingTexts(source, {table, fields} = {}) {
  const types = new Map(table ? await fieldsOf(table, source).catch(unlessRefused) : []);
  const texts = fields?.filter(field => types.get(field) == 'string') ?? [];
  return texts.length ? [`PromQL has no texts. To see ${texts.join(' and ')}, choose InfluxQL.`] : [];
}

// Returns a result with its `lines`. `values` has the variables, and `known` is the result of the query as it is
// written, if the caller has that.
async function chartedResult(source, {q, language}, span, cellsMax, values = {}, known) {
  const bound = withVariables(q, language, values), selection = selectionOf(bound, language);
  const read = async own => {
    const run = (q, room = 1) => execute(source, {q, language}, own, room * cellsMax, values);
    const plain = own == span && known;
    return (!plain?.isCut && await runWithMarkers(run, source, q, selection)) || plain || (await run(q))[0];
  };
  const canWiden = q.includes('$interval') && !/;\s*\S/.test(outerOf(q));
  const result = {...await (canWiden ? fitted(span, read) : read(span)), selection, lines: []};
  if (result.isCut) {
    const windows = await windowsOfRows(source, bound, selection);
    return !windows ? result
      : {...await chartedResult(source, {q: windows, language}, span, cellsMax), isUnordered: !selection.fields.length};
  }
  result.messages = [...result.messages];
  if (language == 'influxql') {
    await markTagColumns(source, result, q, 1).catch(unlessRefused);
    result.lines = linesOf(result);
    await addRuns(source, bound, span, result);
  } else {
    Object.assign(result, {lines: linesOf(result), hasNamePattern: /__name__\s*[=!]~/.test(q)});
    await breakPromqlLines(source, bound, {...span, step: result.window ?? span.step}, result, cellsMax);
    result.messages.push(...await missingTexts(source, selection));
  }
  if (result.window > span.step || result.window && result.lines.some(({origin}) => origin.call == 'increase'))
    result.messages.push(`Each point covers ${duration(result.window)}.`);
  dropFreeText(result);
  return result;
}
