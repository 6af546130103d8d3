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

// `colors` has the number of each line's color, by its name. A line keeps that as others come and go, and a new one
// gets the first that no other has had, if there is one. A chart of nothing but new lines begins anew.
function assignColors(curves, colors) {
  if (!curves.some(({line}) => colors.has(line.name))) colors.clear();
  const free = new Set(Array(LINES_MAX).keys());
  for (const curve of curves) {
    if (free.delete(colors.get(curve.line.name))) curve.color = colors.get(curve.line.name);
  }
  for (const curve of curves.filter(curve => curve.color == null)) {
    const used = new Set(colors.values());
    curve.color = [...free].find(color => !used.has(color)) ?? [...free][0];
    free.delete(curve.color);
    for (const [name, color] of colors) if (color == curve.color) colors.delete(name);
    colors.set(curve.line.name, curve.color);
  }
}

// The entries of a legend (chart.js). Each curve in them gets its `name`, its `table` of times and values, and the
// number of its `color` unless it is gray.
function entriesOf(curves, axes, namesOf, step, colors) {
  const colored = coloredCurves(curves, axes);
  const gray = grayCurves(curves.filter(curve => !colored.includes(curve)), axes);
  const drawn = [...colored, ...gray], names = namesOf(drawn.map(curve => curve.line));
  drawn.forEach((curve, at) => Object.assign(curve, {name: names[at], table: pointsOf(curve.line, step)}));
  assignColors(colored, colors);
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

// The point of a gray line that is nearest to a time, as {time, value}. Beyond its ends and in a gap, only a point
// within `reach` counts. If windows are shorter than the time between reports, each point is between two gaps.
function grayPointAt({table: [times, values]}, time, reach) {
  const next = times.findIndex(one => one >= time), isJoined = values[next - 1] != null && values[next] != null;
  const distance = at => values[at] == null ? Infinity : Math.abs(times[at] - time);
  const at = times.reduce((best, _, at) => distance(at) < distance(best) ? at : best, 0);
  return isJoined || distance(at) <= reach ? {time: times[at], value: values[at]} : {};
}
