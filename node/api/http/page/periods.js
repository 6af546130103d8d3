// periods.js - how a series reports its state, and until when each of its rows therefore holds.
//
// Silence means "no change" for a series that reports on change, but "unknown" for one that reports regularly. The
// spacing of rows cannot tell them apart, because a machine may change its state in a steady cycle. Repetition can:
// only a regular series keeps sending a value that has not changed.
//
// A period is a point with the time `to` at which it ends. One that ends at its own time has no duration.

// A client also repeats its state after each reconnect. So repetitions count only among this many evenly spaced rows,
// or if there are this many in a row.
const EVEN_ROWS = 7, REPEATED_ROWS = 13;
// A regular series has an outage if it is silent for this many intervals.
const OUTAGE_INTERVALS = 2.5;

// The time between the reports of a series with these consecutive rows, or undefined if it reports on change.
function intervalOf(rows) {
  const steps = rows.slice(1).map(({time, value, min, max}, at) =>
    ({distance: time - rows[at].time, isRepeat: value != null && value === rows[at].value && min == max}));
  const runsOf = count => steps.slice(count - 2).map((_, at) => steps.slice(at, at + count - 1));
  const distances = run => run.map(step => step.distance), repeats = run => run.filter(step => step.isRepeat);
  const isEven = run => Math.max(...distances(run)) <= 2 * Math.min(...distances(run));
  // A number that keeps taking new values is measured, whatever its name, and need never repeat.
  const isMeasured = new Set(rows.map(row => row.value).filter(isNumber)).size >= REPEATED_ROWS;
  const even = runsOf(EVEN_ROWS).findLast(run => isEven(run) && (isMeasured || repeats(run).length > 1));
  if (even) return quantile(distances(even), 0.5);
  const repeated = runsOf(REPEATED_ROWS).findLast(run => run.every(step => step.isRepeat));
  return repeated && quantile(distances(repeated), 0.9);
}

// Each point lasts for its window, which is 0 for raw rows. A day with a clock change is longer than its `width`.
const windowPeriods = (points, width, end = Infinity) => points.map((point, at) => ({...point,
  to: points[at + 1]?.time - point.time < 1.5 * width ? points[at + 1].time
    : Math.max(point.time, Math.min(point.time + width, end))}));

// The periods of the points of one series, within `from` and `to`. `history` has raw rows of that series: the last one
// `before` those times, the `latest` up to their end, and the first ones `after` it.
function heldPeriods(points, {before, latest, after}, {from, to, width, hasRowLimit}) {
  const interval = intervalOf([...latest, ...after]), newest = latest.at(-1);
  const all = [...hasRowLimit || points[0]?.time <= from ? [] : before, ...points];
  const isOutage = (at, distance) => {
    const exceeds = usual => distance > Math.max(width + OUTAGE_INTERVALS * usual, 1.5 * width);
    if (!interval || !exceeds(interval)) return false;
    // The series may have reported less often at that time.
    const earlier = intervalOf(all.slice(Math.max(0, at - EVEN_ROWS), at + EVEN_ROWS + 1));
    return !(earlier > width) || exceeds(earlier);
  };
  const endOf = ({time}, at) => {
    const isLast = at == all.length - 1, own = time < from && all[at] == before[0] ? 0 : width;
    if (isLast && hasRowLimit && newest?.time > time + own) return time + own;
    const next = all[at + 1]?.time ?? after[0]?.time ?? Infinity;
    if (!isOutage(at, next - time)) return next;
    // The time of a window is not that of its last row.
    return Math.min(next, isLast && newest?.time >= time ? newest.time + interval : time + Math.max(own, interval));
  };
  return all.map((point, at) => ({...point, to: Math.max(point.time, Math.min(endOf(point, at), to))}))
    .flatMap((period, at) => all[at] != before[0] ? period : period.to > from ? {...period, time: from} : []);
}

// The points of a stepped line that is drawn only during these periods. A null must not share its time with a value.
function pointsOfPeriods(periods) {
  return periods.flatMap(({to, ...point}, at) => {
    const {time, value} = point, next = periods[at + 1], margin = Math.min(0.5, ((next?.time ?? Infinity) - time) / 4);
    if (value == null || next?.time <= to && next.value != null) return [point];
    const last = next ? Math.min(to, next.time - 2 * margin) : to;
    return [point, ...last > time ? [{time: last, value}] : [],
      ...next?.value != null ? [{time: last + margin, value: null}] : []];
  });
}
