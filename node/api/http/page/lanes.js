// lanes.js - draws states as colored bands, with one lane for each series, like a state timeline of Grafana.
//
// The lanes are above the lines of a chart, and share their time axis and cursor. Without lines, they fill the plot.

const LANES_MAX = 20;
// In pixels. A lane has its name above its bands, and grows if its panel has space to spare.
const LANE_HEIGHT = 38, LANE_HEIGHT_MAX = 64, LANE_NAME_HEIGHT = 17, LANE_GAP = 3, LANES_MARGIN = 6;
// The width of a band without a duration.
const MARK_WIDTH = 3;
// The colors of states are light in both themes.
const BAND_INK = '#10181f';

const stateLabel = text => text.trim() ? text : text ? '(blank)' : '(empty)';

// If some lanes must be left out, those with the rarest states stay, so that the only FAULT is not hidden. A state also
// counts as rare if few lanes end in it.
function rarestLanes(lanes) {
  const keysOf = ({bands}) => [...new Set(bands.map(band => `in ${band.text}`)), `last ${bands.at(-1)?.text}`];
  const counts = groupsOf(lanes.flatMap(keysOf), key => key);
  const ranked = lanes.map(lane => ({lane, count: Math.min(...keysOf(lane).map(key => counts.get(key).length))}))
    .sort((a, b) => a.count - b.count).slice(0, LANES_MAX);
  return lanes.filter(lane => ranked.some(one => one.lane == lane));
}

// A short stop must not vanish, so a band gets at least one pixel, unless its neighbors have already taken those.
function drawBands({ctx, bbox, valToPos}, {bands, colors}, top, height) {
  const end = Math.round(bbox.left + bbox.width), xOf = ms => Math.round(valToPos(ms, 'x', true));
  let painted = Math.round(bbox.left);
  for (const {from, to, text} of bands) {
    const least = from == to ? Math.round(MARK_WIDTH * devicePixelRatio) : 1;
    const left = Math.max(xOf(from) == end ? end - least : xOf(from), painted);
    const right = Math.min(Math.max(xOf(to), left + least), end);
    if (left > xOf(to) + 1 || left >= right) continue;
    ctx.fillStyle = colors.get(text);
    ctx.fillRect(left, top, right - left, height);
    painted = from == to ? left + 1 : right;
    const space = right - left - 8 * devicePixelRatio;
    if (space > 0 && ctx.measureText(text).width <= space) {
      ctx.fillStyle = BAND_INK;
      ctx.fillText(text, (left + right) / 2, top + height / 2 + devicePixelRatio);
    }
  }
}

// `all` has the lanes, each {line, name, bands, colors}. `above` is how far they reach above uPlot's plotting area.
class Lanes {
  names = make('div', {class: 'lanes'});
  legend = make('div', {class: 'states'});

  // `box` is the element of the chart, which grows by the height of the lanes. A series without a change in the range
  // comes last in `lines`, so they are sorted, or its lane would move with each change.
  show(lines, namesOf, box, isAlone) {
    const {compare} = new Intl.Collator('en', {numeric: true});
    const shown = rarestLanes([...lines].sort((a, b) => compare(a.name, b.name))
      .map(line => ({line, bands: bandsOf(line)})));
    const names = namesOf(shown.map(lane => lane.line)), height = shown.length * LANE_HEIGHT;
    const colors = stateColorsOf(shown.flatMap(({bands}) => bands.map(band => band.text)));
    this.all = shown.map((lane, at) => ({...lane, name: names[at], colors}));
    Object.assign(this, {isAlone, above: isAlone || !height ? 0 : height + LANES_MARGIN});
    box.classList.toggle('only-states', isAlone);
    box.style.setProperty('--lanes', `${height}px`);
    box.style.setProperty('--above', `${this.above}px`);
    this.names.replaceChildren(...names.map(name => make('div', {}, make('span', {}, name), make('b', {}))));
    this.legend.replaceChildren(...[...colors.keys()].sort().map(text => {
      const swatch = make('i', {});
      swatch.style.background = colors.get(text);
      return make('span', {}, swatch, stateLabel(text));
    }));
  }

  // The times at which a band begins or ends. The arrow keys stop there.
  edges() {
    return [...new Set(this.all.flatMap(({bands}) => bands.flatMap(({from, to}) => [from, to])))].sort((a, b) => a - b);
  }

  pitch({bbox}) {
    return this.isAlone ? Math.min(bbox.height / devicePixelRatio / this.all.length, LANE_HEIGHT_MAX) : LANE_HEIGHT;
  }

  draw(plot) {
    const {ctx, bbox} = plot, pitch = this.pitch(plot), pixels = size => Math.round(size * devicePixelRatio);
    this.names.style.setProperty('--pitch', `${pitch}px`);
    ctx.save();
    Object.assign(ctx, {font: `${pixels(11)}px system-ui, sans-serif`, textAlign: 'center', textBaseline: 'middle'});
    this.all.forEach((lane, at) => drawBands(plot, lane, bbox.top + pixels(at * pitch + LANE_NAME_HEIGHT - this.above),
      pixels(pitch - LANE_NAME_HEIGHT - LANE_GAP)));
    ctx.restore();
  }

  // The arrow keys put the cursor exactly on an edge, where a rounding error must not select the band before it.
  stateAtCursor(plot, {bands}) {
    const {left} = plot.cursor, time = plot.posToVal(left + 0.01, 'x');
    const reach = plot.posToVal(left + MARK_WIDTH, 'x') - time;
    return left < 0 ? undefined
      : bands.findLast(({from, to}) => from <= time && time <= (from == to ? to + reach : to))?.text;
  }

  // Each lane shows its state at the cursor beside its name, as the legend does for a line.
  showStates(plot) {
    this.all.forEach((lane, at) => {
      const text = this.stateAtCursor(plot, lane);
      setText(this.names.children[at].lastChild, text == null ? '' : stateLabel(text));
    });
  }

  // The content of the tooltip, or undefined in a gap. `top` counts from the top of the plotting area.
  describe(plot, top) {
    const {left} = plot.cursor, lane = this.all[Math.floor((top + this.above) / this.pitch(plot))];
    const text = lane && this.stateAtCursor(plot, lane), time = Math.round(plot.posToVal(left, 'x'));
    if (text == null) return;
    const isLong = plot.scales.x.max - plot.scales.x.min > MINUTE;
    return [make('span', {}, (isLong ? localSecond : localTime)(time)), make('div', {}, lane.name),
      make('b', {}, stateLabel(text))];
  }
}
