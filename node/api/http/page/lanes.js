// lanes.js - draws states as colored bands, with one lane for each series, like a state timeline of Grafana.
//
// The lanes are above the lines of a chart, and share their time axis and cursor. Without lines, they fill the plot.

const LANES_MAX = 100;
// In pixels. A lane has its name above its bands, and grows if its panel has space to spare.
const LANE_HEIGHT = 38, LANE_HEIGHT_MAX = 64, LANE_NAME_HEIGHT = 17, LANE_GAP = 3, LANES_MARGIN = 6;
// More lanes than these are slim. They have their names on the left, and no labels, among which a fault would hide.
const TALL_LANES_MAX = 8, SLIM_HEIGHT = 11, SLIM_HEIGHT_MAX = 24, SLIM_NAME_WIDTH_MAX = 130;
// The least width of a band, and that of a mark.
const BAND_WIDTH_MIN = 2, MARK_WIDTH = 3;
// The colors of states are light in both themes.
const BAND_INK = '#10181f';

const stateLabel = text => text.trim() ? text : text ? '(blank)' : '(empty)';

// If some lanes must be left out, those with the rarest states stay, so that the only FAULT is not hidden. A state also
// counts as rare if few lanes end in it.
function rarestLanes(lanes) {
  const keysOf = ({line: {points}}) =>
    [...[...new Set(points.map(point => point.value))].map(text => `in ${text}`), `last ${points.at(-1)?.value}`];
  const counts = groupsOf(lanes.flatMap(keysOf), key => key);
  const ranked = lanes.map(lane => ({lane, count: Math.min(...keysOf(lane).map(key => counts.get(key).length))}))
    .sort((a, b) => a.count - b.count).slice(0, LANES_MAX);
  return lanes.filter(lane => ranked.some(one => one.lane == lane));
}

// Where a band is painted, as [left, right] in the pixels of the canvas. A short stop must not vanish.
function extentOfBand({bbox, valToPos}, {time, to}) {
  const start = Math.round(bbox.left), end = Math.round(bbox.left + bbox.width);
  const left = Math.round(valToPos(time, 'x', true)), right = Math.round(valToPos(to, 'x', true));
  if (right < start || left > end) return [start, start];
  const least = Math.round((time == to ? MARK_WIDTH : BAND_WIDTH_MIN) * devicePixelRatio);
  const first = Math.min(Math.max(left, start), end - least);
  return [first, Math.min(Math.max(right, first + least), end)];
}

// After the last report, the state is only assumed, since its device may have died. The lower half is pale there.
function drawBands(plot, {line: {reportedAt, points}, bands, colors}, y, height, hasLabels) {
  const {ctx} = plot, labels = [];
  for (const band of bands) {
    const [left, right] = extentOfBand(plot, band), top = Math.round(band.top * height);
    ctx.fillStyle = colors.get(band.value);
    ctx.fillRect(left, y + top, right - left, Math.max(1, Math.round(band.bottom * height) - top));
    const space = right - left - 8 * devicePixelRatio, isWhole = !band.top && band.bottom == 1;
    if (hasLabels && isWhole && space > 0 && ctx.measureText(band.value).width <= space)
      labels.push([band.value, left + right]);
  }
  const {time, to} = points.at(-1);
  const [left, right] = reportedAt < to ? extentOfBand(plot, {time: Math.max(time, reportedAt), to}) : [0, 0];
  ctx.fillStyle = themed('--card');
  ctx.globalAlpha = 0.65;
  if (right - left > MARK_WIDTH * devicePixelRatio) ctx.fillRect(left, y + height / 2, right - left, height / 2);
  Object.assign(ctx, {globalAlpha: 1, fillStyle: BAND_INK});
  for (const [text, edges] of labels) ctx.fillText(text, edges / 2, y + height / 2 + devicePixelRatio);
}

// For a tooltip at a time that is after the last report of a state or a step.
const lastReportOf = ({reportedAt}, time) =>
  reportedAt < time ? [make('span', {}, `Last reported at ${localSecond(reportedAt)}`)] : [];

// `all` has the lanes, each {line, name, bands, colors}. `above` is how far they reach above uPlot's plotting area,
// and `beside` how far their names reach to the left of it.
class Lanes {
  names = make('div', {class: 'lanes'});
  legend = make('div', {class: 'states'});

  // `box` is the element of the chart, which grows by the height of the lanes.
  show(lines, namesOf, box, isAlone) {
    const shown = rarestLanes(lines.map(line => ({line}))).map(lane => lane.line);
    const isSlim = shown.length > TALL_LANES_MAX, hasOneField = shown.every(line => line.title == shown[0].title);
    const names = isSlim ? shortNames(shown.map(line => hasOneField ? {...line, label: null} : line)) : namesOf(shown);
    const colors = stateColorsOf(shown.flatMap(({points}) => points.flatMap(point => point.value ?? [])));
    this.all = namesOf(shown).map((name, at) => ({line: shown[at], name, bands: bandsOf(shown[at]), colors}));
    this.least = !isSlim ? LANE_HEIGHT
      : Math.min(Math.max(Math.floor(TALL_LANES_MAX * LANE_HEIGHT / shown.length), SLIM_HEIGHT), SLIM_HEIGHT_MAX);
    const height = shown.length * this.least;
    Object.assign(this, {isAlone, isSlim, above: isAlone || !height ? 0 : height + LANES_MARGIN,
      beside: isSlim ? Math.min(8 + 6 * Math.max(...names.map(name => name.length)), SLIM_NAME_WIDTH_MAX) : 0});
    box.classList.toggle('only-states', isAlone);
    this.names.classList.toggle('slim', isSlim);
    for (const [name, size] of Object.entries({lanes: height, above: this.above, beside: this.beside}))
      box.style.setProperty(`--${name}`, `${size}px`);
    this.names.replaceChildren(...names.map(name => make('div', {}, make('span', {}, name), make('b', {}))));
    this.legend.replaceChildren(...[...colors.keys()].sort().map(text => {
      const swatch = make('i', {});
      swatch.style.background = colors.get(text);
      return make('span', {}, swatch, stateLabel(text));
    }));
  }

  // The times at which a band begins or ends. The arrow keys stop there.
  edges() {
    return [...new Set(this.all.flatMap(({bands}) => bands.flatMap(({time, to}) => [time, to])))].sort((a, b) => a - b);
  }

  pitch({bbox}) {
    const most = this.isSlim ? SLIM_HEIGHT_MAX : LANE_HEIGHT_MAX;
    return this.isAlone ? Math.min(bbox.height / devicePixelRatio / this.all.length, most) : this.least;
  }

  draw(plot) {
    const {ctx, bbox} = plot, pitch = this.pitch(plot), pixels = size => Math.round(size * devicePixelRatio);
    this.names.style.setProperty('--pitch', `${pitch}px`);
    ctx.save();
    const [nameHeight, gap] = this.isSlim ? [0, 1] : [LANE_NAME_HEIGHT, LANE_GAP];
    Object.assign(ctx, {font: `${pixels(11)}px system-ui, sans-serif`, textAlign: 'center', textBaseline: 'middle'});
    this.all.forEach((lane, at) => drawBands(plot, lane, bbox.top + pixels(at * pitch + nameHeight - this.above),
      pixels(pitch - nameHeight - gap), !this.isSlim));
    ctx.restore();
  }

  // The state that is painted at the cursor, or those of all stripes there. It is empty in a gap.
  stateAtCursor(plot, {bands}) {
    const x = Math.min(Math.round(plot.bbox.left + plot.cursor.left * devicePixelRatio),
      Math.round(plot.bbox.left + plot.bbox.width) - 1);
    const found = plot.cursor.left >= 0 && bands.findLast(band => {
      const [left, right] = extentOfBand(plot, band);
      return left <= x && x < right;
    });
    return bands.filter(band => found && band.time == found.time).map(band => stateLabel(band.value)).sort()
      .join(', ');
  }

  // Each tall lane shows its state at the cursor beside its name, as the legend does for a line.
  showStates(plot) {
    if (this.isSlim) return;
    this.all.forEach((lane, at) => setText(this.names.children[at].lastChild, this.stateAtCursor(plot, lane)));
  }

  // The content of the tooltip, or undefined in a gap. `top` counts from the top of the plotting area.
  describe(plot, top) {
    const {left} = plot.cursor, lane = this.all[Math.floor((top + this.above) / this.pitch(plot))];
    const text = lane && this.stateAtCursor(plot, lane), time = Math.round(plot.posToVal(left, 'x'));
    if (!text) return;
    const isLong = plot.scales.x.max - plot.scales.x.min > MINUTE;
    return [make('span', {}, (isLong ? localSecond : localTime)(time)), make('div', {}, lane.name),
      make('b', {}, text), ...lastReportOf(lane.line, time)];
  }
}
