// chart.js - plots lines and states over time with uPlot, for a mouse, a finger or the keyboard.
//
// Each entry of the legend is a series of uPlot: {name, axis, curves, isGray}. It is one line with a color, or all gray
// lines of an axis.

// A mode of uPlot.join(): a gap of one line also covers the times that only other lines have.
const EXPAND_GAPS = 2;
// A drag of fewer pixels is a click or a tap.
const DRAG_MIN = 4, TOUCH_DRAG_MIN = 24;
const LIMIT_TEXT_HEIGHT = 16;
// How far from the pointer a lone point of a gray line is found.
const GRAY_REACH = 30;
// Hue, saturation, and what is added to the theme's lightness. None is red, which would look like an alarm. More colors
// could not be told apart, so further lines repeat them in dashes.
const LINE_COLORS = [[205, 72, 0], [28, 90, 6], [150, 72, -6], [272, 72, 8], [325, 80, 12], [52, 90, 0], [182, 90, 2],
  [236, 70, -8], [20, 55, -14], [92, 65, 10]];
const DASH = [6, 4];

const charts = new Set();

let theme;
const themed = name => (theme ??= {})[name] ??= getComputedStyle(document.body).getPropertyValue(name);
const isDashed = color => color >= LINE_COLORS.length;

function colorOf(color, light = 'var(--line)') {
  const [hue, saturation, more] = LINE_COLORS[color % LINE_COLORS.length];
  return `hsl(${hue} ${saturation}% calc(${light} + ${more}%))`;
}

const swatchOf = ({isGray, curves: [{color}]}) => isGray ? 'var(--dim)' : !isDashed(color) ? colorOf(color)
  : `repeating-linear-gradient(90deg, ${colorOf(color)} 0 5px, transparent 5px 8px)`;

const shownEntries = (plot, entries) => entries.filter((_, at) => plot.series[at + 1].show);

function drawBars({ctx, bbox, valToPos}, {axis: {scale}, curves: [{line, color}]}) {
  ctx.save();
  ctx.globalAlpha = 0.55;
  ctx.fillStyle = colorOf(color, themed('--line'));
  for (const {time, min, max} of line.bars) {
    const x = valToPos(time, 'x', true), top = valToPos(max, scale, true);
    if (x >= bbox.left - 1 && x <= bbox.left + bbox.width + 1)
      ctx.fillRect(x - devicePixelRatio, top, 2 * devicePixelRatio, valToPos(min, scale, true) - top);
  }
  ctx.restore();
}

// A mark is a limit, {value, text, scale}, or a period, {from, to}. Limits of one axis that are too close share a
// label. A limit disappears with its axis, when all lines of that are hidden.
function markElements(plot, marks) {
  const {clientWidth: width} = plot.over, xOf = ms => Math.min(Math.max(plot.valToPos(ms, 'x'), 0), width);
  const topOf = ({value, scale}) => value == null ? 0 : plot.valToPos(value, scale);
  const placed = marks.filter(({value, scale}) => value == null || plot.scales[scale].min != null);
  const labels = {};
  return placed.sort((a, b) => topOf(a) - topOf(b)).map(({value, text, scale, from, to}) => {
    const element = make('div', {class: value == null ? 'period' : scale == 'right' ? 'limit right' : 'limit'});
    if (value == null) {
      Object.assign(element.style, {left: `${xOf(from)}px`, width: `${xOf(to) - xOf(from)}px`});
      return element;
    }
    const top = topOf({value, scale});
    element.style.top = `${top}px`;
    if (top - labels[scale]?.top <= LIMIT_TEXT_HEIGHT) labels[scale].span.append(` · ${text}`);
    else element.append((labels[scale] = {top, span: make('span', {}, text)}).span);
    return element;
  });
}

// The range of an axis covers its lines that are shown, with their bars and limits. A state that is always false would
// get 0 to 100.
function rangeOf(plot, low, high, scale, {entries, marks}) {
  const own = shownEntries(plot, entries).filter(({axis}) => axis.scale == scale);
  if (!own.length) return [null, null];
  const limits = marks.filter(mark => mark.value != null && mark.scale == scale);
  const others = own.flatMap(({curves, isGray}) => isGray || curves[0].line.bars.length ? curves : []);
  for (const one of [...others, ...limits.map(({value}) => ({low: value, high: value}))])
    [low, high] = [Math.min(low ?? one.low, one.low), Math.max(high ?? one.high, one.high)];
  if (low === 0 && high === 0) high = 1;
  return low == null ? [null, null] : uPlot.rangeNum(low, high, 0.1, true);
}

// Where there is no room to mark every point, those next to a gap are marked, because a short line is invisible.
function endPoints(plot, line, isRoom) {
  if (isRoom) return null;
  const known = plot.data[line].flatMap((value, at) => value === undefined ? [] : at);
  const has = at => plot.data[line][known[at]] != null;
  return known.filter((_, at) => has(at) && !(has(at - 1) && has(at + 1)));
}

// A chart keeps its elements while it gets the same lines, so a refresh disturbs neither the pointer nor the focus.
// With a span, it covers that, and a selection goes to `zoom`. Without, it zooms into the data that it has.
// `hidden` has the names of the lines that are switched off, and `colors` their colors (gray.js). The charts of panels
// share their cursor.
class Chart {
  constructor({label, zoom, hidden = new Set(), colors = new Map(), isPanel = false}) {
    Object.assign(this, {zoom, hidden, colors, isPanel});
    this.area = make('div', {class: 'area'});
    this.legend = make('div', {class: 'legend'});
    this.overlay = make('div', {class: 'marks'});
    this.tooltip = make('div', {class: 'tooltip', hidden: ''});
    this.lanes = new Lanes();
    this.box = make('figure', {class: 'chart', tabindex: 0, 'aria-label': `${label}. Arrow keys move the cursor.`,
      onkeydown: event => this.handleKey(event), onblur: () => this.moveCursor(-10)},
    this.area, this.lanes.legend, this.legend);
    this.observer = new ResizeObserver(([{contentRect: {width, height}}]) => {
      this.size = width ? {width: Math.floor(width), height: Math.floor(height)} : this.size;
      this.plot?.setSize(this.size);
    });
    // uPlot keeps its cursor within the plotting area, so it does not know over which lane the pointer is.
    this.area.addEventListener('mousemove', ({clientY}) =>
      this.pointerTop = clientY - this.plot.over.getBoundingClientRect().top, {capture: true});
    this.size = {width: 300, height: 200};
    this.observer.observe(this.area);
    charts.add(this);
  }

  destroy() {
    this.observer.disconnect();
    this.plot?.destroy();
    charts.delete(this);
  }

  // `result` has at least one line. Returns a note about what is left out.
  // `marksOf` gets the lines that are drawn on an axis, and returns their marks. It is called again by showMarks().
  show(result, span, {unit = '', marksOf}) {
    const all = inOrderOfTags(result.lines), margin = result.window ?? span?.step;
    const namesOf = lines => this.isPanel ? shortNames(lines) : lines.map(line => line.name);
    const curves = all.filter(line => !line.isText).map(curveOf), states = all.filter(line => line.isText);
    this.axes = verticalAxesOf(curves, unit, unitOwnerOf(result, all), this.axes?.length > 1);
    const entries = this.entries =
      entriesOf(curves, this.axes, namesOf, result.isSampled ? undefined : result.step, this.colors);
    this.lanes.show(states, namesOf, this.box, !curves.length);
    const tables = [...entries.map(({curves, isGray}) => isGray ? placeholderOf(curves) : curves[0].table),
      ...states.length ? [[this.lanes.edges()]] : []];
    const data = uPlot.join(tables, tables.map(() => [0, EXPAND_GAPS]));
    // The first and the last window may have their times just outside the span.
    const times = [...entries.flatMap(entry => entry.curves), ...this.lanes.all]
      .flatMap(({line: {points}}) => [points[0].time, points.at(-1).time])
      .filter(time => time >= span?.from - margin && time <= span?.to + margin);
    this.covered = span && [Math.min(span.from, ...times), Math.max(span.to, ...times)];
    this.marksOf = marksOf;
    this.marks = this.findMarks();
    const shape = JSON.stringify([this.lanes.all.length, this.lanes.beside, !span, this.axes.map(axis => axis.unit),
      entries.map(({name, axis, curves: [{line, color}]}) => [name, axis.scale, !!line.isStepped, color])]);
    if (shape == this.shape) {
      this.plot.setData(data);
    } else {
      this.shape = shape;
      this.plot?.destroy();
      this.plot = new uPlot(this.options(), data, this.area);
      for (const name of [...this.legend.querySelectorAll('th')].slice(1)) name.tabIndex = 0;
      this.followTouch();
    }
    return [grayNote(entries, curves.length), missingFields(result), states.length > LANES_MAX &&
      `The chart shows ${LANES_MAX} of ${states.length} series of states, and prefers those with rare ones.`,
    ...durationNotes([...curves, ...this.lanes.all].map(one => one.line))].filter(Boolean).join(' ');
  }

  findMarks() {
    return this.axes.flatMap(axis => this.marksOf(this.entries.filter(entry => entry.axis == axis)
      .flatMap(({curves}) => curves.map(curve => curve.line))).map(mark => ({...mark, scale: axis.scale})));
  }

  showMarks() {
    if (!this.plot) return;
    const marks = this.findMarks();
    if (isSame(marks, this.marks)) return;
    this.marks = marks;
    this.plot.setData(this.plot.data);
  }

  // Returns [figure, prefix]. A constant line needs the digits that tell it from the other lines of its axis.
  scaled(value, curve, axis) {
    curve.resolution ??= resolutionOf(curve) || (highestOf(axis.curves) - lowestOf(axis.curves)) / 100;
    return scaled(value, axis, this.isPanel ? 4 : 6, curve.resolution);
  }

  seriesOptions({name, axis: {scale}, curves: [{line, color}], isGray}, at) {
    const common = {label: name, scale, show: !this.hidden.has(name), ...scale == 'right' && {class: 'right'}};
    if (isGray)
      return {...common, stroke: () => themed('--dim'), paths: () => null, points: {show: false}, value: () => ''};
    const stroke = () => colorOf(color, themed('--line'));
    const text = (value, {axis, curves}) => axisText(this.scaled(value, curves[0], axis), axis, curves[0].unit);
    return {...common, width: 1.6, stroke, value: (plot, value) => value == null ? '' : text(value, this.entries[at]),
      ...line.isStepped && {paths: uPlot.paths.stepped({align: 1})}, ...isDashed(color) && {dash: DASH},
      points: {size: 4, fill: stroke, filter: endPoints}};
  }

  options() {
    const {axes, lanes} = this, range = (plot, low, high, scale) => rangeOf(plot, low, high, scale, this);
    const toggle = (plot, line, {show}) => {
      if (show != null) this.hidden[show ? 'delete' : 'add'](plot.series[line].label);
    };
    const mount = (plot, legend) => this.legend.replaceChildren(legend);
    const fill = (plot, line) => swatchOf(this.entries[line - 1]);
    const drawBehind = plot => shownEntries(plot, this.entries).reverse()
      .forEach(entry => (entry.isGray ? drawGrayLines : drawBars)(plot, entry));
    // A drag belongs to one chart, so only the movements are shared.
    const sync = {key: 'panels', scales: ['x', null], filters: {pub: type => /move|leave/.test(type)}};
    return {
      ...this.size, ms: 1, axes: axisOptions(axes, at => this.axes[at]),
      padding: [8 + lanes.above, (plot, side, hasAxis) => hasAxis[1] ? 0 : 36, 0,
        (plot, side, hasAxis) => Math.max(lanes.beside - 36, 0) + (hasAxis[3] ? 0 : 36)],
      scales: {x: this.covered ? {range: () => this.covered} : {},
        ...Object.fromEntries(axes.map(({scale}) => [scale, {range}]))},
      cursor: {y: false, drag: {setScale: false}, hover: {skip: [undefined]}, ...this.isPanel && {sync}},
      legend: {mount, markers: {fill}},
      series: [{label: 'Time', value: (plot, ms) => ms == null ? '' : localTime(ms)},
        ...this.entries.map((entry, at) => this.seriesOptions(entry, at))],
      hooks: {init: [plot => plot.over.append(lanes.names, this.overlay, this.tooltip)], drawAxes: [drawBehind],
        setCursor: [plot => lanes.showStates(plot), plot => this.showTooltip(plot)],
        setSelect: [() => this.endSelection(DRAG_MIN)], setSeries: [toggle],
        draw: [plot => lanes.draw(plot), plot => this.overlay.replaceChildren(...markElements(plot, this.marks))]},
    };
  }

  // The time, the name and the value of the line that is nearest to the pointer, if there is one.
  nearestValue(plot) {
    const {top, left, idxs} = plot.cursor;
    const pointed = plot.posToVal(left, 'x'), reach = plot.posToVal(left + GRAY_REACH, 'x') - pointed;
    const distance = ({value, axis}) => Math.abs(plot.valToPos(value, axis.scale) - top);
    const [nearest] = this.entries.flatMap(({axis, curves, isGray}, at) => !plot.series[at + 1].show ? []
      : isGray ? curves.map(curve => ({axis, curve, ...grayPointAt(curve, pointed, reach)}))
      : {axis, curve: curves[0], time: plot.data[0][idxs[at + 1]], value: plot.data[at + 1][idxs[at + 1]]})
      .filter(({value}) => value != null).sort((a, b) => distance(a) - distance(b));
    if (!nearest) return;
    const {axis, curve, time, value} = nearest, bar = curve.line.bars.find(bar => bar.time == time);
    const name = make('div', {}, curve.name), parts = value => this.scaled(value, curve, axis);
    if (curve.color != null) name.style.color = colorOf(curve.color, 'var(--light)');
    const text = value => axisText(parts(value), axis, curve.unit);
    return [make('span', {}, localTime(time)), name, make('b', {}, withUnit(parts(value), curve.unit)),
      ...parts(value)[1] ? [make('span', {}, withUnit([rounded(value), ''], curve.unit))] : [],
      bar ? ` (${text(bar.min)} to ${text(bar.max)})` : '', ...lastReportOf(curve.line, time)];
  }

  // The tooltip is on the side of the pointer that has more space.
  showTooltip(plot) {
    const {left, top} = plot.cursor, {tooltip, lanes} = this, width = plot.over.clientWidth, isLeft = left > width / 2;
    const laneTop = this.pointerTop ?? top;
    const content = left >= 0 && (lanes.isAlone || lanes.above && laneTop < 0 ? lanes.describe(plot, laneTop)
      : this.nearestValue(plot));
    tooltip.hidden = !content;
    if (!content) return;
    tooltip.replaceChildren(...content);
    Object.assign(tooltip.style, {top: `${Math.max(-lanes.above, Math.min(top, laneTop) - 70)}px`,
      left: isLeft ? '' : `${left + 12}px`, right: isLeft ? `${width - left + 12}px` : ''});
  }

  moveCursor(left) {
    this.pointerTop = undefined;
    this.plot?.setCursor({left, top: left < 0 ? left : 10}, true, true);
  }

  endSelection(widthMin) {
    const {plot} = this, {left, width} = plot.select;
    const [from, to] = [left, left + width].map(x => Math.round(plot.posToVal(x, 'x')));
    plot.setSelect({width: 0, height: 0}, false);
    if (width <= widthMin || from >= to) return;
    if (this.covered) this.zoom({from, to});
    else plot.setScale('x', {min: from, max: to});
  }

  // uPlot knows only the mouse. A vertical swipe still scrolls the page, and cancels the selection.
  followTouch() {
    const {plot} = this, {over} = plot;
    const xOf = event => Math.min(Math.max(event.clientX - over.getBoundingClientRect().left, 0), over.clientWidth);
    const onTouch = (type, handle) =>
      over.addEventListener(type, event => event.pointerType == 'touch' && handle(xOf(event)));
    let start;
    onTouch('pointerdown', x => start = x);
    onTouch('pointermove', x => plot.setSelect(
      {left: Math.min(start, x), width: Math.abs(x - start), top: 0, height: over.clientHeight}, false));
    onTouch('pointerup', () => this.endSelection(TOUCH_DRAG_MIN));
    onTouch('pointercancel', () => this.endSelection(Infinity));
  }

  // An arrow key moves by one point, or by ten with Shift. Enter in the legend switches a line.
  handleKey(event) {
    const {plot} = this, sign = {ArrowLeft: -1, ArrowRight: 1}[event.key], [times] = plot.data;
    if (event.key == 'Enter' && event.target.matches('th')) event.target.click();
    if (!sign || event.altKey) return;
    const at = plot.cursor.idx == null ? times.length - 1 : plot.cursor.idx + sign * (event.shiftKey ? 10 : 1);
    this.moveCursor(Math.max(0, plot.valToPos(times[Math.min(Math.max(at, 0), times.length - 1)], 'x')));
    event.preventDefault();
  }
}

// A build may lack uPlot. This then takes the place of each chart.
class MissingChart {
  box = make('p', {class: 'notice no-chart'}, 'There is no chart, because this build lacks the chart library uPlot. ' +
    'Install npm and build Millrace again, as docs/internals/building.md describes.');

  show() {
    return '';
  }

  showMarks() {}

  destroy() {}
}

const newChart = options => typeof uPlot == 'undefined' ? new MissingChart() : new Chart(options);

matchMedia('(prefers-color-scheme: dark)').onchange = () => {
  theme = undefined;
  charts.forEach(({plot}) => plot?.redraw());
};
