// The script of the page at /. Text reaches the document as text nodes only; the policy forbids all else.
// embed.cmake drops indentation and whole lines of comments, so no string spans lines.
const CELLS_READ = 200000, ROWS_SHOWN = 500, LINES_DRAWN = 12, POLL_MS = 2000;
// Round widths of windows and of steps on the axis, in seconds.
const WIDTHS = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 28800, 43200, 86400];
const $ = id => document.getElementById(id);
const put = (id, ...children) => $(id).replaceChildren(...children);
const short = (number, digits = 3) =>
  number.toLocaleString('en', {maximumSignificantDigits: digits,
    notation: number && Math.abs(Math.log10(Math.abs(number)) - 5) > 9 ? 'scientific' : 'compact'}).replace('B', 'G');
const bytes = number => short(number).replace(/[KMGT]?$/, ' $&B');
const quote = name => `"${name.replace(/["\\]/g, '\\$&').replace(/\n/g, '\\n')}"`;
const iso = ms => new Date(ms).toISOString();
const isNumber = cell => typeof cell == 'number' || typeof cell == 'bigint';
const roundUp = least => [1, 2, 5, 10].map(n => n * 10 ** Math.floor(Math.log10(least))).find(n => n >= least);
const roundTime = ms =>
  ms < 1000 ? roundUp(Math.max(ms, 1)) : 1000 * (WIDTHS.find(s => s * 1000 >= ms) ?? 86400 * roundUp(ms / 864e5));
let before, running;

function make(name, attributes, ...children) {
  const element = /^(svg|path|line|text)$/.test(name)
    ? document.createElementNS('http://www.w3.org/2000/svg', name) : document.createElement(name);
  for (const key in attributes) element.setAttribute(key, attributes[key]);
  element.append(...children);
  return element;
}

function table(names, rows, isRight = at => rows.some(row => isNumber(row[at]))) {
  const kinds = names.map((_, at) => isRight(at) ? {class: 'number'} : {});
  const line = (name, row) => make('tr', {}, ...row.map((cell, at) => make(name, kinds[at], cell ?? '')));
  return make('table', {}, line('th', names), ...rows.map(row => line('td', row)));
}

// ---- Asking ----

async function get(path, signal) {
  const headers = {'X-Requested-With': 'millrace'};
  if (sessionStorage.token) headers.Authorization = 'Token ' + sessionStorage.token;
  const answer = await fetch(path, {headers, signal, cache: 'no-store'}).catch(() => {
    throw Error('The node is not responding.');
  });
  if (answer.ok) return answer;
  const body = await answer.json().catch(() => ({error: answer.statusText}));
  throw Error(body.error, {cause: answer.status});
}

// Integers keep all their digits.
const exact = (_, value, text) => /^-?\d{16,}$/.test(text?.source) ? BigInt(text.source) : value;

// The results of all statements, with their chunks joined. Hanging up ends the query at the node.
async function query(q) {
  const answer = await get('query?' + new URLSearchParams({q, db: $('db').value, chunked: true, chunk_size: 1000,
    consistency: before.ready ? 'leader' : 'any'}), running.signal);
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader(), results = [];
  let rest = '', cells = 0;
  for (let piece; !(piece = await reader.read()).done;) {
    const lines = (rest + piece.value).split('\n');
    rest = lines.pop();
    for (const line of lines) {
      const chunk = JSON.parse(line, exact), part = chunk.results?.[0] ?? chunk;
      if (part.error) throw Error(part.error);
      const result = results[part.statement_id] ??= {series: [], messages: []};
      if (cells >= CELLS_READ) {
        result.messages.push({text: 'The result is too large for the web UI. Use millrace query to see all of it.'});
        reader.cancel();
        return results;
      }
      result.messages.push(...part.messages ?? []);
      for (const series of part.series ?? []) {
        cells += (series.values ??= []).length * series.columns.length;
        if (result.series.at(-1)?.partial) series.values = result.series.pop().values.concat(series.values);
        result.series.push(series);
      }
    }
  }
  return results;
}

const rowsOf = async q => (await query(q))[0].series[0]?.values ?? [];

// ---- The plot ----

function draw(svg, lines) {
  const right = svg.clientWidth - 10, top = 10, bottom = 220;
  let from = Infinity, to = -Infinity, low = Infinity, high = -Infinity;
  for (const [time, value] of lines.flatMap(line => line.points)) {
    from = Math.min(from, time);
    to = Math.max(to, time);
    low = Math.min(low, value ?? low);
    high = Math.max(high, value ?? high);
  }
  const flat = high - low <= Math.abs(high) / 1e12;
  const step = roundUp(flat ? Math.abs(high) / 4 : high / 5 - low / 5) || 1, first = Math.floor(low / step) - flat;
  const steps = Math.ceil(high / step) + flat - first;
  const labels = Array.from({length: steps + 1}, (_, at) => short((first + at) * step, 14));
  const left = 12 + 8 * Math.max(...labels.map(label => label.length));
  const x = time => left + (time - from) / (to - from || 1) * (right - left);
  const y = at => bottom - at / steps * (bottom - top);
  const text = (x, y, anchor, words) => make('text', {x, y, 'text-anchor': anchor}, words);
  const every = roundTime((to - from) * 75 / Math.max(right - left, 75));
  const shown = every >= 6e4 ? [11, 16] : every >= 1000 ? [11, 19] : [14, 23];

  svg.replaceChildren(text(left, 256, 'start', `from ${iso(from).slice(0, 19).replace('T', ' ')} UTC`));
  labels.forEach((label, at) =>
    svg.append(make('line', {x1: left, x2: right, y1: y(at), y2: y(at)}), text(left - 8, y(at) + 4, 'end', label)));
  for (let time = Math.ceil(from / every) * every; time <= to && x(time) < right - 26; time += every)
    svg.append(make('line', {x1: x(time), x2: x(time), y1: top, y2: bottom + 5}),
      text(Math.max(x(time), 36), 238, 'middle', iso(time).slice(...time % 864e5 ? shown : [0, 10])));
  for (const {points, color} of lines) {
    // A null is a gap, and a value between two gaps a ring.
    const has = at => points[at]?.[1] != null;
    const d = points.map(([time, value], at) => !has(at) ? '' : (has(at - 1) ? 'L' : 'M') +
      [x(time), y(value / step - first)] + (has(at - 1) || has(at + 1) ? '' : 'm0-1a1 1 0 1 0 .1 0')).join('');
    svg.appendChild(make('path', {d})).style.color = color;
  }
}

function plot(series) {
  const all = series.flatMap(({name, tags = {}, columns, values}) => columns.flatMap((column, at) =>
    columns[0] == 'time' && values.some(row => isNumber(row[at])) ? {
      name: [`${name}.${column}`, ...Object.entries(tags).map(tag => tag.join('='))].join(' '),
      points: values.map(row => [Date.parse(row[0]), isNumber(row[at]) ? Number(row[at]) : null]),
    } : []));
  if (!all.some(line => line.points.length > 1)) return [];
  const lines = all.slice(0, LINES_DRAWN), legend = make('ul');
  const svg = make('svg', {role: 'img', 'aria-label': 'Plot of the table below'});
  lines.forEach((line, at) => {
    line.color = `hsl(${205 + at * 137.5} 70% var(--light))`;
    legend.appendChild(make('li', {}, line.name)).style.color = line.color;
  });
  if (all.length > LINES_DRAWN) legend.append(make('li', {}, `${all.length - LINES_DRAWN} more not shown`));
  new ResizeObserver(() => draw(svg, lines)).observe(legend);
  return [svg, legend];
}

// ---- The query box ----

function show({series, messages}) {
  const notes = messages.map(message => make('p', {}, message.text));
  const named = series.some(one => one.name != series[0].name), tags = Object.keys(series[0]?.tags ?? {});
  const rows = series.flatMap(one =>
    one.values.map(row => [...named ? [one.name] : [], ...tags.map(tag => one.tags?.[tag]), ...row]));
  if (!rows.length) return [...notes, make('p', {}, 'No rows. Check the names and the time range.')];
  return [...notes, ...plot(series), make('div', {tabindex: 0},
    table([...named ? ['table'] : [], ...tags, ...series[0].columns], rows.slice(0, ROWS_SHOWN))),
  make('span', {}, `Rows 1 to ${Math.min(rows.length, ROWS_SHOWN)} of ${rows.length}`)];
}

async function run() {
  const start = Date.now(), results = await query($('q').value);
  put('took', `${Date.now() - start} ms`);
  put('answer', ...results.flatMap(show));
}

// A first query, fitted to the newest rows of the table, however old or sparse they are.
async function suggest() {
  const from = 'FROM ' + quote($('from').value), typed = $('q').value;
  const pick = (rows, liked) => (rows.find(row => liked.test(row[0])) ?? rows[0])?.[0];
  const field = pick((await rowsOf('SHOW FIELD KEYS ' + from)).filter(row => !/string|boolean/.test(row[1])),
    /^(value|usage_user|used_percent)$/);
  const tag = pick(await rowsOf('SHOW TAG KEYS ' + from), /^host$/);
  const few = tag && !(await rowsOf(`SHOW TAG VALUES ${from} WITH KEY = ${quote(tag)} LIMIT 13`))[LINES_DRAWN];
  const newest = field ? await rowsOf(`SELECT ${quote(field)} ${from} ORDER BY time DESC LIMIT 1000`) : [];
  let q = `SELECT * ${from} ORDER BY time DESC LIMIT 100`;
  if (newest.length > 9) {
    const end = Date.parse(newest[0][0]), [[oldest]] = await rowsOf(`SELECT ${quote(field)} ${from} LIMIT 1`);
    const span = roundTime(Math.max(end - Date.parse(newest.at(-1)[0]), Math.min(end - Date.parse(oldest), 36e5), 6e4));
    const duration = ms => ms % 6e4 ? ms / 1000 + 's' : ms % 36e5 ? ms / 6e4 + 'm' : ms / 36e5 + 'h';
    const range = Math.abs(Date.now() - end) < span / 4
      ? 'now() - ' + duration(span) : `'${iso(end - span)}' AND time < '${iso(end + 1000)}'`;
    const calls = (few || !tag ? ['mean'] : ['min', 'mean', 'max']).map(name => `${name}(${quote(field)})`);
    q = `SELECT ${calls.join(', ')} ${from} WHERE time >= ${range}\n` +
      `GROUP BY time(${duration(roundTime(Math.max(span / 360, 1000)))})${few ? ', ' + quote(tag) : ''} fill(none)`;
  }
  if ($('q').value != typed) return put('took');
  $('q').value = q;
  await run();
}

async function offer(id, q, next) {
  const rows = await rowsOf(q);
  put(id, ...rows.map(([name]) => new Option(name, name)));
  if (rows.length) return next();
  put('took');
  put('answer', make('p', {}, 'There is no data yet. Run ', make('code', {}, 'millrace collect'),
    ' or send line protocol to /write, then reload this page.'));
}

const listTables = () => offer('from', 'SHOW MEASUREMENTS LIMIT 5000', suggest);

// One thing at a time: what was asked before is given up.
function start(work) {
  running?.abort();
  const own = running = new AbortController();
  put('error');
  put('took', 'Running…');
  work().catch(error => {
    if (own != running) return;
    put('took');
    put('answer');
    put('error', error.message.replace(/this statement changes data.*/, 'The web UI is read-only. Use the CLI.'));
  });
}

// ---- The site ----

const alarm = text => make('b', {class: 'error'}, text);

function showNodes(status, map, leads) {
  put('nodes', table(['node', 'address', 'zone', 'state', 'replicas', 'leads'], status.nodes.map(node => {
    const member = map?.nodes.find(one => one.id == node.server) ?? {replicas: status.shards.length};
    const state = /dead|leaving/.test(member.state) ? member.state : node.up ? 'up' : 'down';
    return [node.server, `${node.host}:${node.http_port}`, member.zone,
      !node.up ? alarm(state) : state == 'up' && node.server == status.server ? 'this node' : state,
      member.arbiter ? 'arbiter' : member.replicas, leads(node.server)];
  }), at => at > 3));
}

function showMoves(map) {
  $('placement').hidden = !map || map.settled;
  put('waits', map?.waits_for ?? '');
  put('moves', ...map?.moves.length ? [table(['shard', 'from', 'to', 'progress', 'copied'], map.moves.map(move => [
    move.shard, move.from || '', move.to || '',
    make('progress', move.bytes ? {max: move.bytes, value: move.copied_bytes} : {}),
    `${bytes(move.copied_bytes)} of ${bytes(move.bytes)}`]), at => at > 3)] : []);
}

function showSite(site) {
  const map = site.site, sum = of => site.shards.reduce((total, shard) => total + of(shard), 0);
  // A node that starts again counts anew, and a replica that has just arrived brings all its rows.
  const rate = what => shard => before?.uptime_s <= site.uptime_s && before.shards[shard.shard].hosted
    ? Math.max(0, shard[what] - before.shards[shard.shard][what]) * 1000 / (site.at - before.at) : 0;
  // A node counts only the shards that it stores.
  const budget = site.write_budget, here = site.shards.every(shard => shard.hosted) ? '' : ' here';
  document.title = `${site.cluster} · node ${site.server} · Millrace`;
  put('who', `site ${site.cluster} · node ${site.server} · ${site.version}`);
  put('rates', ...Object.entries({
    ['Points/s' + here]: short(before ? sum(rate('points')) : site.points_per_s),
    ['Rows/s' + here]: before ? short(sum(rate('rows'))) : '…',
    ['Series' + here]: short(sum(shard => shard.series)),
    ['Stored' + here]: bytes(sum(shard => shard.segment_bytes + shard.head_bytes)),
    Memory: bytes(site.memory_bytes),
    'Written/day': site.disk.written_bytes_per_day ? bytes(site.disk.written_bytes_per_day) : '…',
    ...budget.bytes_per_day && {
      'Write budget': budget.paced ? `paced, ${budget.interval_ms} ms` : `${bytes(budget.left_bytes)} left`},
    'Nodes up': `${site.nodes.filter(node => node.up).length} of ${site.nodes.length}`,
  }).map(([name, value]) => make('div', {class: 'card'}, make('dt', {}, name), make('dd', {}, value))));
  showNodes(site, map, id => sum(shard => shard.leader == id));
  put('shards', table(['shard', 'leader', 'replicas', 'series', 'rows/s', 'behind'], site.shards.map(shard => [
    shard.shard, shard.leader || alarm('none'),
    (map?.shards[shard.shard].voters ?? site.nodes.map(node => node.server)).join(' '),
    ...shard.hosted ? [short(shard.series), before ? short(rate('rows')(shard)) : '…', shard.behind] : ['–', '–', '–'],
  ]), at => at > 2));
  showMoves(map);
  before = site;
}

function showState(state, trouble) {
  // A screen reader speaks each change.
  if ($('state').textContent != state) put('state', state);
  if ($('trouble').textContent != trouble) put('trouble', trouble);
  $('state').className = trouble && 'bad';
}

async function poll() {
  try {
    const site = await (await get('page/status', AbortSignal.timeout(5000))).json();
    showSite({...site, at: performance.now()});
    if (!running) start(() => offer('db', 'SHOW DATABASES', listTables));
    showState(site.state, site.ready_detail);
    $('main').hidden = false;
    $('main').className = '';
    $('leave').hidden = !sessionStorage.token;
  } catch (error) {
    if (error.cause == 401 || error.cause == 403) {
      showState('', sessionStorage.token ? error.message : '');
      delete sessionStorage.token;
      $('main').hidden = $('leave').hidden = true;
      $('login').hidden = false;
      return $('token').focus();
    }
    showState('unreachable', error.message);
    $('main').className = 'old';
  }
  // A tab that nobody looks at gets no frames, and so does not ask.
  setTimeout(requestAnimationFrame, POLL_MS, poll);
}

$('login').onsubmit = () => {
  sessionStorage.token = $('token').value.trim();
  location.reload();
  return false;
};
$('leave').onclick = () => {
  delete sessionStorage.token;
  location.reload();
};
$('ask').onsubmit = () => {
  start(run);
  return false;
};
$('q').onkeydown = event => {
  if (event.key == 'Enter' && (event.ctrlKey || event.metaKey)) $('ask').requestSubmit();
};
$('db').onchange = () => start(listTables);
$('from').onchange = () => start(suggest);
poll();
