// gray.js - charts with more lines than a legend can tell apart.
//
// Leaving lines out would show a gap where there is none, and make the highest line look like an outlier. So the lines
// without a color are drawn in gray. They are no series of uPlot, which would give each a value for every time of the
// others.

const GRAY_LINES_MAX = 300;
// How many of them are chosen for their highs and lows.
const GRAY_EXTREMES = 100;

// The first lines, which stay the same from one refresh to the next. The highest and the lowest of each axis are among
// them, so each peak has a name.
function coloredCurves(curves, axes) {
  const extremes = axes.flatMap(({curves}) => [curves.reduce((a, b) => b.high > a.high ? b : a),
    curves.reduce((a, b) => b.low < a.low ? b : a)]);
  const colored = new Set([...new Set([...extremes, ...curves])].slice(0, LINES_MAX));
  return curves.filter(curve => colored.has(curve));
}

// Lines at even steps of rank are dense where all lines are dense.
function spreadByRank(curves, count) {
  if (curves.length <= count) return curves;
  const ranked = [...curves].sort((a, b) => a.mean - b.mean);
  return Array.from({length: count}, (_, at) => ranked[Math.round(at * (ranked.length - 1) / (count - 1))]);
}

// A short spike hardly changes the mean of its line, so the highest and lowest peaks of each axis are chosen first.
function grayCurves(curves, axes) {
  const count = GRAY_EXTREMES / 2 / axes.length, candidates = new Set(curves);
  const extremes = new Set(axes.map(axis => axis.curves.filter(curve => candidates.has(curve))).flatMap(own =>
    [...own.sort((a, b) => b.high - a.high).slice(0, count), ...own.sort((a, b) => a.low - b.low).slice(0, count)]));
  return new Set([...extremes,
    ...spreadByRank(curves.filter(curve => !extremes.has(curve)), GRAY_LINES_MAX - extremes.size)]);
}

// The entries of a legend (chart.js). Each curve in them gets its `name`, its `table` of times and values, and the
// number of its `color` unless it is gray.
function entriesOf(curves, axes, namesOf, step) {
  const colored = coloredCurves(curves, axes);
  const gray = grayCurves(curves.filter(curve => !colored.includes(curve)), axes);
  const drawn = [...colored, ...gray], names = namesOf(drawn.map(curve => curve.line));
  drawn.forEach((curve, at) => Object.assign(curve,
    {name: names[at], table: pointsOf(curve.line, step), color: at < colored.length ? at : undefined}));
  const others = axes.map(axis => ({axis, isGray: true, curves: axis.curves.filter(curve => gray.has(curve))}));
  const axisOf = curve => axes.find(axis => axis.curves.includes(curve));
  return [...colored.map(curve => ({name: curve.name, axis: axisOf(curve), curves: [curve]})),
    ...others.filter(({curves}) => curves.length).map(entry => ({...entry, name: `${entry.curves.length} more`}))];
}

function grayNote(entries, count) {
  const drawn = entries.flatMap(entry => entry.curves).length;
  if (count <= LINES_MAX) return '';
  return `${LINES_MAX} of ${count} lines have a color, including the highest and the lowest. ` + (drawn == count
    ? 'The others are gray.'
    : `Of the others, ${drawn - LINES_MAX} are drawn in gray: the most extreme, and an even choice of the rest.`);
}

// The series that stands for gray lines has no values, but its times make the time axis cover them.
function placeholderOf(curves) {
  const times = curves.flatMap(({table: [times]}) => [times[0], times.at(-1)]);
  const edges = [...new Set([Math.min(...times), Math.max(...times)])];
  return [edges, edges.map(() => undefined)];
}

function drawGrayLines({ctx, bbox, valToPos}, {axis: {scale}, curves}) {
  ctx.save();
  ctx.beginPath();
  ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
  ctx.clip();
  Object.assign(ctx, {strokeStyle: themed('--dim'), globalAlpha: 0.45, lineWidth: devicePixelRatio});
  ctx.setLineDash([]);
  for (const {line, table: [times, values]} of curves) {
    ctx.beginPath();
    values.forEach((value, at) => {
      if (value == null) return;
      const x = valToPos(times[at], 'x', true), y = valToPos(value, scale, true), before = values[at - 1];
      // A point between two gaps becomes a short dash.
      if (before == null) ctx.moveTo(x - 2 * devicePixelRatio, y);
      else if (line.isStepped) ctx.lineTo(x, valToPos(before, scale, true));
      ctx.lineTo(x, y);
    });
    ctx.stroke();
  }
  ctx.restore();
}

// The point of a gray line that is nearest to a time, as {time, value}. Beyond its ends and in a gap, it has no value.
function grayPointAt({table: [times, values]}, time) {
  const next = times.findIndex(one => one >= time);
  if (next < 1 || values[next - 1] == null || values[next] == null) return {};
  const at = time - times[next - 1] < times[next] - time ? next - 1 : next;
  return {time: times[at], value: values[at]};
}
