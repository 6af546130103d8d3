// range.js - time ranges. A live range, {last: '1h'} or {last: 'today'}, moves with the site's clock. A fixed one is
// {from, to} in milliseconds.

const UNITS = {d: 864e5, h: 36e5, m: 6e4, s: 1000, ms: 1};
const RANGES = {'5m': '5 minutes', '15m': '15 minutes', '1h': 'hour', '6h': '6 hours', '24h': '24 hours',
  '7d': '7 days', '30d': '30 days', '365d': 'year'};
const LIVE_RANGES = {...Object.fromEntries(Object.entries(RANGES).map(([name, text]) => [name, 'Last ' + text])),
  today: 'Today'};
// Round widths of windows, in seconds.
const WIDTHS = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 28800, 43200, 86400];
const STEPS_MAX = 500;
// Timestamps are 64 bits of nanoseconds.
const TIME_MAX = 9.2e12;

const lengthOf = text => parseInt(text) * UNITS[text.replace(/\d+/, '')];
const roundUp = least => [1, 2, 5, 10].map(n => n * 10 ** Math.floor(Math.log10(least))).find(n => n >= least);
const roundTime = ms =>
  ms < 1000 ? roundUp(Math.max(ms, 1)) : 1000 * (WIDTHS.find(s => s * 1000 >= ms) ?? 86400 * roundUp(ms / 864e5));

function duration(ms) {
  const unit = Object.keys(UNITS).find(unit => ms % UNITS[unit] == 0);
  return ms / UNITS[unit] + unit;
}

// The times that a range covers now, and the width of its windows.
function spanOf(range) {
  const end = now(), [from, to] = range.last == 'today' ? [midnightOf(end), midnightOf(end, 1)]
    : range.last ? [end - lengthOf(range.last), end] : [range.from, range.to];
  return {from, to, step: roundTime((to - from) / STEPS_MAX)};
}

// A time without an offset is in the chosen zone. Returns NaN for anything else.
function parseTime(text) {
  const [, date, time = '00:00', offset] =
    /^\s*(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d(?::\d\d(?:\.\d+)?)?))?\s*(Z|[+-]\d\d:\d\d)?\s*$/.exec(text) ?? [];
  const ms = date ? Date.parse(`${date}T${time}${offset ?? 'Z'}`) : NaN;
  // Date.parse() takes February 31 for a day in March.
  if (!(Math.abs(ms) <= TIME_MAX) || !iso(Date.parse(date)).startsWith(date)) return NaN;
  return offset ? ms : fromWall(ms);
}

// The entries of an address for a range, and the reverse. An address without a valid range has none.
const entriesOfRange = ({last, from, to}) => last ? {last} : {from: iso(from), to: iso(to)};

function rangeOfEntries({last, from, to}) {
  const fixed = {from: parseTime(from), to: parseTime(to)};
  return fixed.from < fixed.to ? fixed : Object.hasOwn(LIVE_RANGES, last) ? {last} : undefined;
}

// A longer range around the same time.
function widened(range) {
  const names = Object.keys(RANGES), half = Math.ceil((range.to - range.from) / 2);
  if (range.last == 'today') return {last: '7d'};
  return range.last ? {last: names[names.indexOf(range.last) + 1] ?? range.last}
    : {from: Math.max(range.from - half, -TIME_MAX), to: Math.min(range.to + half, TIME_MAX)};
}

// The range before (-1) or after (1) this one. Whole days stay whole across a clock change. At the present, it is live.
function stepped(range, sign) {
  const span = spanOf(range), [from, to] = [span.from, span.to].map(ms => range.last ? ms - ms % SECOND : ms);
  const days = from == midnightOf(from) && to == midnightOf(to) ? Math.round((to - from) / DAY) : 0;
  const moved = ms => days ? midnightOf(ms, sign * days) : ms + sign * (to - from);
  const next = {from: moved(from), to: moved(to)};
  if (days == 1 && next.from == midnightOf(now())) return {last: 'today'};
  const last = Object.keys(RANGES).find(name => lengthOf(name) == to - from);
  if (sign > 0 && !days && last && next.to > now() - (to - from) / 2) return {last};
  return Math.max(-next.from, next.to) <= TIME_MAX ? next : range;
}

// The shortest range that shows the rows from `first` to `last`. It follows the clock if they are recent.
function rangeAround(first, last) {
  const name = Object.keys(RANGES).find(name => lengthOf(name) >= 0.95 * (last - first)) ?? '365d';
  return last <= now() + 1000 && now() - last < lengthOf(name) / 4 ? {last: name}
    : {from: Math.min(first, last - 6e4), to: last + 1000};
}
