// request.js - requests to the node. It refuses every statement of this page that would change data.
//
// Both languages return a list of results, one for each statement, in the shape that InfluxQL has:
//   {series: [{name, tags, columns, values}], messages: [text], isCut, step}
// For the chart, `isSparse` marks rows that exist only where a field has a value, `tagColumns` the columns of a series
// that are tags, and `isSampled` PromQL whose steps have a value only if a device has reported. `selection` is that of
// the query (selection.js), `lines` has what a chart draws, and `why` explains an empty result.
// A source is {db, policy, signal}; an empty policy is the default one. It may also have `tz`, the zone of InfluxQL
// without tz(), and its own `consistency`.

// A node that is not ready still shows the rows that it has.
let consistency = 'leader';

// A script cannot tell a refused certificate from an outage, so the message names both.
const NO_RESPONSE = location.protocol == 'https:'
  ? 'The node is not responding, or this browser no longer trusts its certificate.' : 'The node is not responding.';
const STATUS_TIMEOUT_MS = 5000;

// With a `body`, it is a POST. The cause of an error is its status, but only if the node itself has responded.
async function get(path, parameters, signal, body) {
  const headers = {'X-Requested-With': 'millrace', ...tokenOf() && {Authorization: 'Token ' + tokenOf()}};
  const response = await fetch(`${path}?${new URLSearchParams(parameters)}`,
    {headers, signal, cache: 'no-store', ...body != null && {method: 'POST', body}}).catch(() => {
    throw Error(NO_RESPONSE);
  });
  const isNode = response.headers.get('X-Influxdb-Version')?.includes('millrace');
  if (response.ok && isNode) return response;
  const {error} = await response.json().catch(() => null) ?? {};
  throw Error(error ?? (isNode ? response.statusText : 'A proxy or a login page responds instead of the node.'),
    {cause: isNode && response.status});
}

// Runs a task with a signal that also ends it after `ms`. On a stalled link, a request would never end by itself.
async function within(ms, signal, task) {
  const own = new AbortController(), stop = () => own.abort(), timer = setTimeout(stop, ms);
  signal?.addEventListener('abort', stop);
  try {
    signal?.throwIfAborted();
    return await task(own.signal);
  } catch (error) {
    throw own.signal.aborted ? Error(NO_RESPONSE) : error;
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', stop);
  }
}

// The status also sets the clock, so no cache on the way may have a response for its URL.
const readStatus = signal => within(STATUS_TIMEOUT_MS, signal, async signal => {
  const status = await (await get('page/status', {nonce: Math.random()}, signal)).json();
  setClock(status.clock.unix_ms);
  return {...status, at: performance.now()};
});

// ---- InfluxQL ----

const escaped = (text, mark) => mark + text.replaceAll('\\', '\\\\').replaceAll(mark, '\\' + mark)
  .replaceAll('\n', '\\n') + mark;
const quote = name => escaped(name, '"');
const literal = text => escaped(text, '\'');

// A double would round a long integer, and older browsers do not show a reviver the digits. So they pass as text.
const LONG_INTEGER = /"[^"\\]*(?:\\.[^"\\]*)*"|([[,])(-?\d{16,})(?=[,\]])/g;
const parseExact = line => !/[[,]-?\d{16}/.test(line) ? JSON.parse(line) : JSON.parse(
  line.replace(LONG_INTEGER, (text, before, digits) => digits ? `${before}{"digits":"${digits}"}` : text),
  (key, value) => value?.digits && /^\d+$/.test(key) ? BigInt(value.digits) : value);

// The chunks of a response, as they arrive. Leaving the loop closes the connection, which ends the query.
async function* chunksOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  try {
    for (let piece; !(piece = await reader.read()).done;) {
      const lines = (rest + piece.value).split('\n');
      rest = lines.pop();
      yield* lines.map(parseExact);
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

async function influxql(source, q, params = {}, cellsMax = Infinity) {
  const {db, policy = '', tz, signal} = source;
  const response = await get('query', {q, db, rp: policy, params: JSON.stringify(params), chunked: true,
    chunk_size: 1000, consistency: source.consistency ?? consistency, ...tz && {tz}}, signal);
  const results = [];
  let cells = 0, isComplete = false;
  for await (const chunk of chunksOf(response)) {
    const part = chunk.results?.[0] ?? chunk;
    if (part.error) throw Error(part.error);
    const result = results[part.statement_id] ??= {series: [], messages: []};
    if (cells >= cellsMax) {
      result.isCut = true;
      return results;
    }
    isComplete = !part.partial;
    result.messages.push(...(part.messages ?? []).map(message => message.text));
    for (const series of part.series ?? []) {
      const last = result.series.at(-1);
      cells += (series.values ??= []).length * series.columns.length;
      if (last?.partial) {
        last.values.push(...series.values);
        last.partial = series.partial;
      } else {
        result.series.push(series);
      }
    }
  }
  if (!isComplete) throw Error('The response is incomplete.');
  return results;
}

const rowsOf = async (source, q, params) => (await influxql(source, q, params))[0].series[0]?.values ?? [];
const namesOf = async (source, q) => (await rowsOf(source, q)).map(row => row[0]);

// ---- PromQL ----

const prometheusGet = ({db, policy, signal, consistency: own}, path, parameters) =>
  get('api/v1/' + path, {...parameters, db, ...policy && {rp: policy}, consistency: own ?? consistency}, signal);
const prometheusList = async (source, path, parameters) =>
  (await (await prometheusGet(source, path, parameters)).json()).data;

// A sample takes about 25 bytes of JSON, and counts as two cells.
const BYTES_PER_CELL = 12;

// The JSON of a response, which is only useful whole; null if it has more than `bytesMax` bytes.
async function jsonOf(response, bytesMax) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  for (let piece; !(piece = await reader.read()).done;) {
    text += piece.value;
    if (text.length > bytesMax) return reader.cancel().then(() => null);
  }
  return JSON.parse(text);
}

// Steps are aligned to local time, as it is at `ms`.
const nextStep = (ms, step) => Math.ceil(wallOf(ms) / step) * step - offsetAt(ms);

// A range query if `span` has a step, otherwise an instant query at its end.
async function promql(source, query, {from, to, step, start}, cellsMax, parameters) {
  const response = await (step
    ? prometheusGet(source, 'query_range',
      {query, start: (start ?? nextStep(from, step)) / 1000, end: to / 1000, step: step / 1000, ...parameters})
    : prometheusGet(source, 'query', {query, time: to / 1000, ...parameters}));
  const body = await jsonOf(response, cellsMax * BYTES_PER_CELL);
  if (!body) return [{series: [], messages: [], isCut: true}];
  const {resultType, result} = body.data;
  const valueOf = text => resultType == 'string' || !Number.isFinite(+text) ? text : +text;
  const series = (/scalar|string/.test(resultType) ? [{metric: {}, value: result}] : result)
    .map(({metric: {__name__: name, ...tags}, value, values = [value]}) => ({
      name, tags, columns: ['time', 'value'],
      values: values.map(([time, text]) => [iso(Math.round(time * 1000)).replace('.000', ''), valueOf(text)]),
    }));
  return [{series, step, messages: [...body.warnings ?? [], ...body.infos ?? []]}];
}

// In a range selector, $interval or $interval + DURATION follows the step, so that no sample falls between two steps.
const withInterval = (q, step) => q.replace(/\[\s*\$interval(?:\s*\+\s*(\d+(?:ms|[smhd])))?/g,
  (_, more) => '[' + duration(step + lengthOf(more ?? '0s')));

const isSampledQuery = q => /^\s*\w+_over_time\([^[]*(\{.*\})?\[\$interval\]\)\s*$/s.test(q);

// A range query. If it is last_over_time(X[$interval]), each step also gets the least and the greatest sample.
async function promqlRange(source, q, span, cellsMax) {
  const {step} = span, isSampled = isSampledQuery(q);
  const whole = isSampled ? {...span, to: span.to + step - 1} : span;
  const run = async text => (await promql(source, withInterval(text, step), whole, cellsMax))[0];
  const result = {...await run(q), isSampled}, key = one => JSON.stringify(one.tags);
  if (!isSampled || result.isCut || !/^\s*last/.test(q) || new Set(result.series.map(key)).size < result.series.length)
    return result;
  const [lows, highs] = await Promise.all(['min', 'max'].map(async name =>
    new Map((await run(q.replace('last', name))).series.map(one => [key(one), new Map(one.values)]))));
  for (const one of result.series) {
    const [low, high] = [lows, highs].map(all => all.get(key(one)));
    one.columns = ['time', 'min', 'value', 'max'];
    one.values = one.values.map(([time, value]) => [time, low?.get(time), value, high?.get(time)]);
  }
  return result;
}

// The steps of a range query have one length, but a day with a clock change has 23 or 25 hours. So the range is split
// into runs of equal steps, each with its own $interval.
async function promqlLocalRange(source, q, span, cellsMax) {
  const {from, to, step} = span, runs = [];
  if (step > HOUR) {
    for (let wall = Math.ceil(wallOf(from) / step) * step; ; wall += step) {
      const time = fromWall(wall), before = fromWall(wall - step);
      if (isSampledQuery(q) ? before >= to : time > to) break;
      if (runs.at(-1)?.step == time - before) runs.at(-1).to = time;
      else if (time > before) runs.push({start: time, to: time, step: time - before});
    }
  }
  if (runs.length < 2) return promqlRange(source, q, span, cellsMax);
  const parts = [], series = new Map();
  // In a run, @ start() and @ end() would mean its own edges.
  const pinned = q.replace(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`|@\s*(start|end)\s*\(\s*\)/gi,
    (text, edge) => edge ? `@ ${(/start/i.test(edge) ? runs[0].start : to) / SECOND}` : text);
  // With steps of a day, [1d] looks like a local day, but leaves out an hour in autumn and repeats one in spring.
  const [, range] = [...q.matchAll(/\[\s*(\d+[mhd])\s*[\]:]/g)].find(([, text]) => lengthOf(text) == step) ?? [];
  const hint = range && `[${range}] keeps its length when the clocks change, as they do here. Use [$interval] instead.`;
  for (const run of runs) {
    const part = await promqlRange(source, pinned, run, cellsMax);
    if (part.isCut) return part;
    parts.push(part);
    for (const one of part.series) {
      const key = JSON.stringify([one.name, one.tags, one.columns]);
      cellsMax -= 2 * one.values.length;
      if (series.has(key)) series.get(key).values.push(...one.values);
      else series.set(key, one);
    }
  }
  return {...parts[0], series: [...series.values()], step: Math.max(...runs.map(run => run.step)),
    messages: [...new Set(parts.flatMap(part => part.messages)), ...hint ? [hint] : []]};
}

// ---- Both languages ----

// The zone matters for dates, and for windows that can be an hour or longer. Other queries are faster without it.
const needsZone = (q, step) =>
  zone != 'UTC' &&
  (/'\d{4}-\d\d-|\btime\s*\((?!\$interval\))/i.test(q) || step >= HOUR && q.includes('$interval'));

// Runs a query over a span. `variables` has a regular expression for each name, which is never parsed as a query.
async function execute(source, {q, language}, span, cellsMax, variables = {}) {
  if (language != 'influxql') {
    const text = withVariables(q, language, variables);
    return language == 'promql' ? [await promqlLocalRange(source, text, span, cellsMax)]
      : promql(source, withInterval(text, span.step), {to: Math.min(span.to, now())}, cellsMax);
  }
  const params = {from: iso(span.from), to: iso(span.to), interval: {duration: duration(span.step)},
    ...Object.fromEntries(Object.entries(variables).map(([name, regex]) => [name, {regex}]))};
  const tz = needsZone(q, span.step) && zone;
  return influxql({...source, tz}, q, params, cellsMax).catch(async error => {
    if (!tz || !error.message.includes('unable to find time zone ' + tz)) throw error;
    const results = await influxql(source, q, params, cellsMax);
    results[0].messages.push(`Windows and dates are in UTC, since the node lacks the zone ${tz}. ` +
      'Install tzdata, and tzdata-legacy for older names.');
    return results;
  });
}
