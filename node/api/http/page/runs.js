// runs.js - reads the states and steps of a simple InfluxQL query with GROUP BY run().
//
// The query's own result cannot say how long a value holds: its windows hide short states, and the last change may be
// before its range. So the node finds the runs of each series. A state may change every second, so an outer query sums
// up the runs that begin in each window. That bounds the result, and a run that is alone there keeps its exact times.

const RUN_FIELDS_MAX = 20, RUN_CELLS_MAX = 300000;
// Times that differ by fewer milliseconds are equal but for rounding.
const SAME_TIME = 0.01;
const RUN_CALL = new RegExp(`^run\\s*\\(\\s*${IDENTIFIER}\\s*(,[^)]*)?\\)`, 'i');

// The selection of a query that itself groups by the runs of a field, with the `maxAge` that follows the field.
function runSelectionOf(q) {
  const outer = outerOf(q), at = outer.search(/\brun\s*\(/i);
  const [, field, maxAge = ''] = at >= 0 && RUN_CALL.exec(q.slice(at)) || [];
  const selection = field && influxqlSelection(`SELECT ${field} ${q.slice(outer.search(/\bFROM\b/i))}`);
  return selection && {...selection, maxAge};
}

// The second statement finds the last report of each series, which may be outside the range.
function runsQuery({table, where, tags, others, maxAge = '', tz = ''}, field, isText) {
  const rows = fromClause(table, where ? [where] : []) + '\n';
  const timeless = others.filter(text => text && !/^"?time"?\s*[<>]/i.test(text)).map(text => `(${text}\n)`);
  const runs = `SELECT ${quote(field)} AS "#value", duration(1ms) AS "#ms" ${rows}` +
    `GROUP BY run(${quote(field)}${maxAge}), *`;
  return 'SELECT first_time("#ms") / 1000000, last_time("#ms") / 1000000, last("#ms"), ' +
    `${isText ? 'sum("#ms")' : 'min("#value"), last("#value"), max("#value")'} FROM (${runs}) ` +
    `GROUP BY time($interval), ${isText ? '"#value", ' : ''}* fill(none) ${tz};\n` +
    `SELECT last(${quote(field)}) ${fromClause(table, [...conditionsOf(tags), ...timeless])} GROUP BY * ${tz}`;
}

// ---- From windows to points ----

// The bands (states.js) of the runs that begin in one window. `runs` has an entry for each text: when its `first` and
// its `last` run begin, the `length` of the last, and the `total` of all. The order of texts that recur is unknown, so
// they become stripes. Only a run that outlasts the window then keeps its own band.
function bandsOfWindow(runs, step) {
  const isExact = ({first, last, length}) => first == last || length > step;
  const bands = runs.filter(isExact).map(({last, length, value}) => ({time: last, to: last + length, value}));
  const recurring = runs.filter(({first, last}) => first < last);
  if (!recurring.length) return bands;
  const shares = recurring.map(one => ({value: one.value, ms: one.total - isExact(one) * one.length}));
  return [...stripesOf(shares, Math.min(...recurring.map(one => one.first)),
    Math.max(...recurring.map(one => one.last + !isExact(one) * one.length))), ...bands];
}

function bandsOfRuns(series, step) {
  const runs = series.flatMap(({tags, values}) => values.map(([window, first, last, length, total]) =>
    ({window, first, last, length, total, value: tags['#value']})));
  return [...groupsOf(runs, one => one.window).values()].flatMap(own => bandsOfWindow(own, step))
    .sort((a, b) => a.time - b.time);
}

// The cursor needs points within a long step too. A null ends the line where the value is unknown.
function stepsOfRuns([{values}], step) {
  const every = Math.max(step, (values.at(-1)[2] + values.at(-1)[3] - values[0][1]) / STEPS_MAX);
  return values.flatMap(([, first, last, length, ...cells], at) => {
    const [min, value, max] = cells.map(Number), to = last + length, next = values[at + 1]?.[1] ?? Infinity;
    const points = [{time: first, value, min, max}];
    for (let time = Math.floor(last / every + 1) * every; time < to - SAME_TIME; time += every)
      points.push({time, value});
    return next - to < SAME_TIME ? points : [...points, {time: to, value}, {time: to + SAME_TIME / 2, value: null}];
  });
}

// ---- Lines ----

// A line for each series of a field. Its `reportedAt` is the time of its last row.
async function runLines(source, span, selection, role, isText) {
  const q = runsQuery(selection, role.field, isText);
  const {series, latest, isCut, window} = await fitted(span, async own => {
    const [runs, latest] = await execute(source, {q, language: 'influxql'}, own, RUN_CELLS_MAX);
    return {...runs, latest, isCut: runs.isCut || latest.isCut};
  });
  if (isCut) throw Error('It has too many series or different texts.');
  const tagsOfSeries = ({tags = {}}) =>
    Object.fromEntries(Object.entries(tags).filter(([tag, value]) => value && tag != '#value'));
  const keyOf = one => JSON.stringify(tagsOfSeries(one));
  const reports = new Map(latest.series.map(one => [keyOf(one), timeOf(one.values[0][0])]));
  const roles = selection.columns.length ? selection.columns : [role], at = roles.indexOf(role) + 1;
  const columns = ['time', ...roles.map(({alias, call, field}) => alias ?? call ?? field)];
  const label = labelOfColumn(selection, columns, at, isBetweenPeaks(selection, columns, at));
  return [...groupsOf(series, keyOf)].map(([key, own]) => ({
    ...lineOf(own[0].name, tagsOfSeries(own[0]), label, role, (isText ? bandsOfRuns : stepsOfRuns)(own, window)),
    isState: true, isStepped: true, isText, step: span.step, reportedAt: reports.get(key)}));
}

// The roles whose lines come from runs. The first or the most frequent text of a window is not the one that holds, and
// a number that fill() treats in its own way keeps that.
function heldRoles({lines, isSparse}, {columns, where}, types) {
  const roles = columns.length ? columns : [...types.keys()].map(field => ({field}));
  return roles.filter(({field, call = 'last'}) => {
    const own = lines.filter(({origin}) => origin.field == field);
    if (call != 'last' || !types.has(field) || own.some(line => line.freeText)) return false;
    return types.get(field) == 'string' || isSparse && /\$from\b/.test(where) &&
      (types.get(field) == 'boolean' || isCode(field) || own.some(line => line.isState));
  });
}

// Replaces the states among the lines of a result by their runs. If the query has none, its states are marks, and
// `noDuration` says why. If the node cannot deliver them, the states are left out, since windows would hide faults.
// `q` has no variables. The source may have a `runsSignal`, which ends only the reading of runs.
async function addRuns(source, q, span, result) {
  const typed = runSelectionOf(q), selection = typed || result.selection;
  const types = new Map(selection ? await fieldsOf(selection.table, source).catch(unlessRefused) : []);
  const roles = selection ? heldRoles(result, selection, types) : [];
  const roleOfLine = ({origin, isText}) => roles.find(({field, call}) =>
    typed ? isText || [origin.field, origin.call].includes(field) : origin.field == field && origin.call == call);
  const read = async (role, at) => {
    const own = result.lines.filter(line => roleOfLine(line) == role);
    const marks = noDuration => own.map(line => ({...line, noDuration}));
    if (hasLimits(q)) return marks('the query has a LIMIT or an OFFSET');
    if (at >= RUN_FIELDS_MAX) return marks(`the query has more than ${RUN_FIELDS_MAX} such fields`);
    const signal = source.runsSignal ?? source.signal;
    return runLines({...source, signal}, span, selection, role, types.get(role.field) == 'string').catch(error => {
      if (/condition on a field/.test(error.message)) return marks('conditions may hide the rows that end them');
      if (!signal?.aborted) unlessRefused(error);
      result.messages.push(`${role.field} is not drawn. ` +
        (signal?.aborted ? 'Its runs take too long to read. Select a shorter range or fewer series.' : error.message));
      return [];
    });
  };
  const noDuration = selection ? 'only last() of a window is a state that holds' : 'the query is not a simple one';
  result.lines = [...result.lines.filter(line => !roleOfLine(line)).map(one => one.isText ? {...one, noDuration} : one),
    ...markFreeText((await Promise.all(roles.map(read))).flat())];
}

const durationNotes = lines => [...new Set(lines.map(line => line.noDuration).filter(Boolean))]
  .map(reason => `States are drawn as marks without a duration, and may be incomplete, because ${reason}.`);
