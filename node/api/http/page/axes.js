// axes.js - the time axis of a chart, and its one or two vertical axes.
//
// A temperature beside a power would be a flat line at zero, so it gets an axis of its own. An idle host is flat too,
// but must stay comparable with the busy ones. So the lines of one field always share an axis.
//
// A curve is a line with its `low`, `high` and `mean` value, and its `unit`. A vertical axis is {scale, curves, unit,
// isPrefixed}, and has a unit only if all its curves have it.

// Fields are split if one is this many times as large as the next. A chart that is split stays so down to the second
// ratio, or it would change back and forth with each refresh.
const SPLIT_RATIO = 5, REJOIN_RATIO = 3;
const AXIS_TITLE_LENGTH = 24, AXIS_FONT = '12px system-ui, sans-serif';
const KEEPS_UNIT = /^(min|max|mean|median|mode|first|last|percentile)?$/;

// ---- Which line has which axis ----

function curveOf(line) {
  let low = Infinity, high = -Infinity, sum = 0, count = 0;
  for (const {value, min, max} of line.points.filter(point => point.value != null)) {
    low = Math.min(low, min ?? value);
    high = Math.max(high, max ?? value);
    sum += value;
    count++;
  }
  return {line, low, high, mean: sum / count};
}

const lowestOf = curves => curves.reduce((least, {low}) => Math.min(least, low), Infinity);
const highestOf = curves => curves.reduce((most, {high}) => Math.max(most, high), -Infinity);
const quantityOf = ({origin: {name, field, call = ''}}) => JSON.stringify([name, field, KEEPS_UNIT.test(call) || call]);

// Whether lines or readings are all of one column, or of one field that several functions summarize.
const isOneQuantity = items =>
  new Set(items.map(({origin}) => origin.field ? quantityOf({origin}) : JSON.stringify(origin))).size == 1;

// Returns a function that tells whether one of the lines or readings of a result has the panel's unit. That belongs to
// the first numeric field that the query names, even if it has no rows. If the query gives its fields no order, only a
// single one can have it.
function unitOwnerOf({selection, series, hasNamePattern, isUnordered}, items) {
  const isText = item => item.isText || isString(item.value), isOne = isOneQuantity(items.filter(one => !isText(one)));
  const {table, fields = [], columns} = selection ?? {};
  if (!columns && fields.length > 1) return line => metricsOf(table, fields[0]).includes(line.origin.name);
  const first = !isUnordered && columns?.find(({field}) => !series[0]?.tagColumns?.includes(field) &&
    !items.some(item => isText(item) && item.origin.field == field));
  if (first) return line => quantityOf(line) == quantityOf({origin: {name: table, ...first}});
  // In a query that is not simple, the unit may have been meant for a column or a metric that has no values.
  if (hasNamePattern && !selection && series.every(({name}) => name && name == series[0].name)) return () => false;
  const isSilent = (_, at) => series.every(({values}) => values.every(row => row[at] == null));
  if (!selection && series[0]?.columns.some(isSilent)) return () => false;
  return item => isOne && !isText(item);
}

// The fields are divided where their sizes differ most. The panel's unit cannot be right for all fields, so only the
// lines that `ownsUnit` have it, on the left.
function verticalAxesOf(curves, unit, ownsUnit, wasSplit) {
  const sizes = new Map(), sizeOf = ({line}) => sizes.get(quantityOf(line));
  for (const curve of curves) sizes.set(quantityOf(curve.line), Math.max(sizeOf(curve) ?? 0, -curve.low, curve.high));
  const sorted = [...sizes.values()].filter(Boolean).sort((a, b) => a - b);
  const ratios = sorted.slice(1).map((size, at) => size / sorted[at]);
  const most = ratios.reduce((a, b) => Math.max(a, b), 0);
  const border = most >= (wasSplit ? REJOIN_RATIO : SPLIT_RATIO) ? sorted[ratios.indexOf(most)] : Infinity;
  for (const curve of curves) curve.unit = ownsUnit(curve.line) ? unit : '';
  const owner = curves.find(curve => curve.unit) ?? curves[0];
  const isLeft = curve => sizeOf(curve) > border == sizeOf(owner) > border;
  return [['y', curves.filter(isLeft)], ['right', curves.filter(curve => !isLeft(curve))]]
    .filter(([, own]) => own.length).map(([scale, own]) => ({scale, curves: own,
      unit: own.every(curve => curve.unit) ? unit : '',
      isPrefixed: hasPrefixes(lowestOf(own), highestOf(own), own.includes(owner) ? owner.unit : '')}));
}

// What the heading of a panel says about its unit.
function unitHeading([left]) {
  const owner = left?.curves.find(curve => curve.unit);
  return !owner ? '' : left.unit || `${owner.line.label || owner.line.title} in ${owner.unit}`;
}

function axisTitle({curves, unit}) {
  const names = [...new Set(curves.map(({line}) => line.label || line.title))].join(', '), letters = [...names];
  return (letters.length > AXIS_TITLE_LENGTH ? letters.slice(0, AXIS_TITLE_LENGTH - 1).join('') + '…' : names) +
    (unit ? ` (${unit})` : '');
}

// ---- Ticks ----

// Ticks are at round local times. Those of less than an hour ignore a clock change, so a repeated hour has them too.
function timeTicks(plot, axis, from, to, every) {
  const first = new Date(wallOf(from)), months = every >= 28 * DAY && Math.round(every / 30.4 / DAY), ticks = [];
  const tick = at => months ? fromWall(Date.UTC(first.getUTCFullYear(), at * months))
    : every > HOUR ? fromWall((Math.floor(first / every) + at) * every) : nextStep(from, every) + at * every;
  for (let at = 0; tick(at) <= to && at < STEPS_MAX; at++) ticks.push(tick(at));
  return ticks.filter(ms => ms >= from);
}

// The first tick, and each that begins a day, has the date below its time.
function timeLabels(plot, ticks, axis, space, every) {
  const [start, end] = every >= MINUTE ? [11, 16] : every >= SECOND ? [11, 19] : [14, 23];
  const texts = ticks.map(tick => iso(wallOf(tick))), date = at => texts[at].slice(0, 10);
  return texts.map((text, at) => every >= DAY ? date(at)
    : text.slice(start, end) + (at && date(at) == date(at - 1) ? '' : '\n' + date(at)));
}

// uPlot's options for all axes. `axisAt` returns a vertical axis as of the last refresh. With two, each names its
// fields, and has the color of its line if it has only one.
function axisOptions(axes, axisAt) {
  const rule = {stroke: () => themed('--grid'), width: 1};
  const common = {stroke: () => themed('--dim'), grid: rule, ticks: {...rule, size: 4}, font: AXIS_FONT};
  const vertical = axes.map((axis, at) => ({...common, scale: axis.scale, ...at && {side: 1, grid: {show: false}},
    ...axes.length > 1 && {label: axisTitle(axis), labelFont: AXIS_FONT, labelSize: 16},
    ...axes.length > 1 && axis.curves.length == 1 && {stroke: () => colorOf(axis.curves[0].color, themed('--light'))},
    values: (plot, ticks) => ticks.map(tick => axisText(scaled(tick, axisAt(at), 14), axisAt(at))),
    size: (plot, labels) => 14 + 7.5 * Math.max(3, ...(labels ?? []).map(label => label.length))}));
  return [{...common, splits: timeTicks, values: timeLabels, space: 76, size: 42},
    ...axes.length ? vertical : [{show: false}]];
}
