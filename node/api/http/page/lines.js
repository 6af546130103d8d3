// lines.js - turns the columns of a result into the lines of a chart, with their gaps.

const LINES_MAX = 20;
// How many distances on each side of a point tell the usual one.
const NEIGHBORS = 8;

const isString = cell => typeof cell == 'string';
const isPlotted = cell => isNumber(cell) || typeof cell == 'boolean';
// A field that numbers states or events, or that someone sets. There is nothing between two of its values, and their
// mean is meaningless.
const isCode = name => /(^|[^a-z])(code|id|state|status|error|fault|alarm|mode|set_?point)$|[a-z]code$/i.test(name);
const quantile = (numbers, share) => [...numbers].sort((a, b) => a - b)[Math.floor((numbers.length - 1) * share)];
const distancesOf = times => times.slice(1).map((time, at) => Math.abs(time - times[at]));
// Date.parse() drops microseconds, and points with the same time would hide each other.
const timeOf = text => Date.parse(text) + +('0.' + (/\.\d{3}(\d+)/.exec(text)?.[1] ?? 0));

// The longest distance between two points that is not an outage. The upper quartile allows for irregular reports, and
// the median for a device that fails often.
const gapLimit = distances => Math.min(2.5 * quantile(distances, 0.75), 10 * quantile(distances, 0.5));

// The times and values of a line. A null is a gap: in a window without a value, after a step that PromQL has left out,
// and where a device has been silent for unusually long. A state holds until its next point, unless it has no
// duration.
function pointsOf({points, isState, noDuration}, step) {
  const limit = noDuration ? 0 : step ?? (isState ? Infinity : undefined);
  const distances = distancesOf(points.map(point => point.time)), times = [], values = [];
  // Finding the usual distance is slow, and needless for one that is close to the shortest.
  const shortest = distances.reduce((least, distance) => Math.min(least, distance), Infinity);
  points.forEach(({time, value}, at) => {
    const distance = distances[at - 1], near = () => distances.slice(Math.max(0, at - 1 - NEIGHBORS), at + NEIGHBORS);
    if (distance > (limit ?? (distance <= 2 * shortest ? Infinity : gapLimit(near().filter(Boolean))))) {
      // A stepped line is drawn up to its null.
      times.push(time - distance * 0.999);
      values.push(null);
    }
    times.push(time);
    values.push(value);
  });
  return [times, values];
}

// Raw rows that have tags as columns belong to several devices. Returns a series for each.
function splitByTags(one) {
  const places = (one.tagColumns ?? []).map(name => one.columns.indexOf(name)), parts = new Map();
  for (const row of one.values) {
    const pairs = places.filter(at => row[at]).map(at => [one.columns[at], row[at]]), key = JSON.stringify(pairs);
    if (!parts.has(key)) parts.set(key, {...one, tags: {...one.tags, ...Object.fromEntries(pairs)}, values: []});
    parts.get(key).values.push(row);
  }
  return [...parts.values()];
}

// What a legend calls a column: its field, and its function unless that goes without saying.
function labelOfColumn(selection, columns, at, hasBars) {
  const {call, field, alias} = roleOf(selection, columns, at);
  if (!field || alias && alias != aliasOf(call, field)) return columns[at] == 'value' ? '' : columns[at];
  const isAlone = selection.columns.filter(role => role.field == field).length < 2;
  const isPlain = !call || hasBars || isAlone && /^(mean|last)$/.test(call);
  return !isPlain ? aliasOf(call, field) : field == 'value' ? '' : field;
}

function lineOf(name, tags, label, role, points) {
  const title = [name, label].filter(Boolean).join('.');
  return {name: [title, ...Object.entries(tags).map(tag => tag.join('='))].join(' ').trim() || 'value', title, label,
    tags, origin: {name, ...role}, points, bars: points.filter(({min, max}) => min != null && min < max)};
}

// Windows of the form (min, X, max) are one line for X, with a bar from min to max. The mean of all series keeps three
// lines. In a sparse result, a null only means that the field was written at other times.
// A line of texts is a state (states.js). PromQL, which has a `step`, has no texts but NaN and the infinities.
function linesOf({series, isSparse, step, selection}) {
  const number = cell => isPlotted(cell) ? Number(cell) : null;
  const all = series.flatMap(splitByTags);
  return markFreeText(all.flatMap(({name, tags, columns, values, tagColumns}) => columns.flatMap((column, at) => {
    const hasBarsAt = at => isBetweenPeaks(selection, columns, at) &&
      (Object.keys(tags).length > 0 || roleOf(selection, columns, at).call != 'mean');
    if (columns[0] != 'time' || !at || hasBarsAt(at - 1) || hasBarsAt(at + 1)) return [];
    const isText = !values.some(row => isPlotted(row[at]));
    if (isText && (step || tagColumns?.includes(column) || !values.some(row => isString(row[at])))) return [];
    const hasBars = hasBarsAt(at), role = roleOf(selection, columns, at);
    const points = values.filter(row => isSparse || isText ? row[at] != null : row[at] !== undefined).map(row => ({
      time: timeOf(row[0]), value: isText && isString(row[at]) ? row[at] : number(row[at]),
      ...hasBars && {min: number(row[at - 1]), max: number(row[at + 1])},
    })).sort((a, b) => a.time - b.time);
    const isState = isCode(column) || role.call == 'last' && isCode(role.field) ||
      step && isCode(name) || values.every(row => !isNumber(row[at]) || step && (row[at] == 0 || row[at] == 1));
    return {...lineOf(name, tags, labelOfColumn(selection, columns, at, hasBars), role, points), isState, isText,
      isStepped: isState || role.call == 'last' && hasBars};
  })));
}

// Raw rows bring their series in the order of their reports, which changes with each refresh.
function inOrderOfTags(lines) {
  return lines.map(line => [pairsOf(line.tags), line]).sort(([a], [b]) => compareNames(a, b)).map(([, line]) => line);
}

// A field may have no line, which a chart of several fields must not hide.
function missingFields({series, selection, lines = []}) {
  const hasValues = field => lines.some(line => line.origin.field == field) || series.some(({columns, values}) =>
    columns.some((_, at) => at && roleOf(selection, columns, at).field == field &&
      values.some(row => row[at] != null && row[at] !== ENDED)));
  const fields = selection?.columns?.filter(role => role.call).map(role => role.field) ?? [];
  const names = [...new Set(fields)].filter(field => !hasValues(field));
  return names.length ? `This time range has no value of ${names.join(' or ')}.` : '';
}

// Names for things that have a `title` and `tags`, without the parts that they all share. A line always has its field.
function shortNames(all) {
  const differs = of => all.some(one => of(one) != of(all[0])), hasTitles = differs(one => one.title);
  const hasTables = differs(one => one.origin.name), keys = [...new Set(all.flatMap(one => Object.keys(one.tags)))];
  const shown = all.length > 1 ? keys.filter(key => differs(one => one.tags[key])) : keys;
  return all.map(({title, label, tags}) => [label == null ? hasTitles && title : !hasTables && label || title,
    ...shown.map(key => tags[key])].filter(Boolean).join(' · ') || title || 'value');
}

// Raw rows do not say which of their columns are tags. A chart must know that even of one row, or it would draw a tag
// as a state.
async function markTagColumns(source, result, q, rowsMin = 2) {
  const [first] = result.series, isRaw = !/\btime\s*\(/i.test(q);
  result.isSparse = isRaw || /\bfill\s*\(\s*none\s*\)/i.test(q);
  if (!isRaw || first?.columns[0] != 'time' || first.values.length < rowsMin) return;
  const tags = new Map();
  for (const name of [...new Set(result.series.map(one => one.name))].slice(0, LINES_MAX))
    tags.set(name, await tagsOf(name, source));
  for (const one of result.series) one.tagColumns = tags.get(one.name)?.filter(tag => one.columns.includes(tag));
}
