// chart.js - plots lines over time with uPlot, for a mouse, a finger or the keyboard.

// A mode of uPlot.join(): a gap of one line also covers the times that only other lines have.
const EXPAND_GAPS = 2;
// A drag of fewer pixels is a click or a tap.
const DRAG_MIN = 4, TOUCH_DRAG_MIN = 24;
const LIMIT_TEXT_HEIGHT = 16;
// No early line is red, which would look like an alarm.
const HUES = [205, 28, 155, 272, 325, 182, 52, 235];

const charts = new Set();

let theme;
const themed = name => (theme ??= {})[name] ??= getComputedStyle(document.body).getPropertyValue(name);
const colorOf = (at, light = 'var(--line)') => `hsl(${HUES[at] ?? at * 137.5 % 360} 72% ${light})`;

function drawBars({ctx, bbox, series, valToPos}, lines) {
  ctx.save();
  ctx.globalAlpha = 0.55;
  lines.forEach(({bars}, at) => {
    ctx.fillStyle = colorOf(at, themed('--line'));
    for (const {time, min, max} of series[at + 1].show ? bars : []) {
      const x = valToPos(time, 'x', true), top = valToPos(max, 'y', true);
      if (x >= bbox.left - 1 && x <= bbox.left + bbox.width + 1)
        ctx.fillRect(x - devicePixelRatio, top, 2 * devicePixelRatio, valToPos(min, 'y', true) - top);
    }
  });
  ctx.restore();
}

// A mark is a limit, {value, text}, or a period, {from, to}. Limits that are too close share a label.
function markElements(plot, marks) {
  const {clientWidth: width} = plot.over, xOf = ms => Math.min(Math.max(plot.valToPos(ms, 'x'), 0), width);
  let label, lastTop = -Infinity;
  return [...marks].sort((a, b) => (b.value ?? 0) - (a.value ?? 0)).map(({value, text, from, to}) => {
    const element = make('div', {class: value == null ? 'period' : 'limit'});
    if (value == null) {
      Object.assign(element.style, {left: `${xOf(from)}px`, width: `${xOf(to) - xOf(from)}px`});
      return element;
    }
    const top = plot.valToPos(value, 'y');
    element.style.top = `${top}px`;
    if (top - lastTop > LIMIT_TEXT_HEIGHT) {
      element.append(label = make('span', {}, text));
      lastTop = top;
    } else {
      label?.append(` · ${text}`);
    }
    return element;
  });
}

// The vertical range of the lines that are shown, with their bars and limits. A state that is always false would get
// 0 to 100.
function rangeOf(plot, low, high, {lines, marks}) {
  const limits = marks.filter(({value}) => value != null).map(({value}) => ({min: value, max: value}));
  for (const {min, max} of [...lines.flatMap(({bars}, at) => plot.series[at + 1].show ? bars : []), ...limits])
    [low, high] = [Math.min(low ?? min, min), Math.max(high ?? max, max)];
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

function axesOf() {
  const rule = {stroke: () => themed('--grid'), width: 1};
  const axis = {stroke: () => themed('--dim'), grid: rule, ticks: {...rule, size: 4},
    font: '12px system-ui, sans-serif'};
  return [
    {...axis, splits: timeTicks, values: timeLabels, space: 76, size: 42},
    {...axis, values: (plot, ticks) => ticks.map(tick => short(tick, 14)),
      size: (plot, labels) => 14 + 7.5 * Math.max(3, ...(labels ?? []).map(label => label.length))},
  ];
}

// A chart keeps its elements while it gets the same lines, so a refresh disturbs neither the pointer nor the focus.
// With a span, it covers that, and a selection goes to `zoom`. Without, it zooms into the data that it has.
// `hidden` has the names of the lines that are switched off. The charts of panels share their cursor.
class Chart {
  constructor({label, zoom, hidden = new Set(), isPanel = false}) {
    Object.assign(this, {zoom, hidden, isPanel});
    this.area = make('div', {class: 'area'});
    this.legend = make('div', {class: 'legend'});
    this.overlay = make('div', {class: 'marks'});
    this.tooltip = make('div', {class: 'tooltip', hidden: ''});
    this.box = make('figure', {class: 'chart', tabindex: 0, 'aria-label': `${label}. Arrow keys move the cursor.`,
      onkeydown: event => this.handleKey(event), onblur: () => this.moveCursor(-10)}, this.area, this.legend);
    this.observer = new ResizeObserver(([{contentRect: {width, height}}]) => {
      this.size = width ? {width: Math.floor(width), height: Math.floor(height)} : this.size;
      this.plot?.setSize(this.size);
    });
    this.size = {width: 300, height: 200};
    this.observer.observe(this.area);
    charts.add(this);
  }

  destroy() {
    this.observer.disconnect();
    this.plot?.destroy();
    charts.delete(this);
  }

  // `all` has the lines of `result`, at least one. Returns a note about what is left out.
  // `marksOf` gets the lines that are drawn, and returns their marks. It is called again by showMarks().
  show(all, result, span, {unit = '', marksOf}) {
    const lines = linesShown(all), names = this.isPanel ? shortNames(lines) : lines.map(line => line.name);
    const shape = JSON.stringify([names, lines.map(line => !!line.isStepped), !span]);
    // The first and the last window may have their times just outside the span.
    const times = lines.flatMap(({points}) => [points[0].time, points.at(-1).time])
      .filter(time => time >= span?.from - span?.step && time <= span?.to + span?.step);
    const step = result.isSampled ? undefined : result.step;
    const data = uPlot.join(lines.map(line => pointsOf(line, step)), lines.map(() => [0, EXPAND_GAPS]));
    const covered = span && [Math.min(span.from, ...times), Math.max(span.to, ...times)];
    Object.assign(this, {lines, unit, covered, marksOf, marks: marksOf(lines)});
    if (shape == this.shape) {
      this.plot.setData(data);
    } else {
      this.shape = shape;
      this.plot?.destroy();
      this.plot = new uPlot(this.optionsOf(names), data, this.area);
      for (const name of [...this.legend.querySelectorAll('th')].slice(1)) name.tabIndex = 0;
      this.followTouch();
    }
    return all.length > LINES_MAX
      ? `The chart shows ${LINES_MAX} of ${all.length} lines, including the highest and the lowest.`
      : missingFields(result);
  }

  showMarks() {
    const marks = this.marksOf?.(this.lines);
    if (isSame(marks, this.marks)) return;
    this.marks = marks;
    this.plot.setData(this.plot.data);
  }

  rounded(value) {
    return rounded(value, this.isPanel ? 4 : 6);
  }

  optionsOf(names) {
    const color = at => () => colorOf(at, themed('--line'));
    const toggle = (plot, line, {show}) => {
      if (show != null) this.hidden[show ? 'delete' : 'add'](plot.series[line].label);
    };
    const mount = (plot, legend) => this.legend.replaceChildren(legend);
    // A drag belongs to one chart, so only the movements are shared.
    const sync = {key: 'panels', scales: ['x', null], filters: {pub: type => /move|leave/.test(type)}};
    return {
      ...this.size, ms: 1, padding: [8, 36, 0, 0], axes: axesOf(),
      scales: {x: this.covered ? {range: () => this.covered} : {},
        y: {range: (plot, low, high) => rangeOf(plot, low, high, this)}},
      cursor: {y: false, drag: {setScale: false}, hover: {skip: [undefined]}, ...this.isPanel && {sync}},
      legend: {mount, markers: {fill: (plot, line) => colorOf(line - 1)}},
      series: [{label: 'Time', value: (plot, ms) => ms == null ? '' : localTime(ms)}, ...names.map((label, at) => ({
        label, show: !this.hidden.has(label), width: 1.6, stroke: color(at),
        value: (plot, value) => value == null ? '' : this.rounded(value),
        ...this.lines[at].isStepped && {paths: uPlot.paths.stepped({align: 1})},
        points: {size: 4, fill: color(at), filter: endPoints},
      }))],
      hooks: {init: [plot => plot.over.append(this.overlay, this.tooltip)], setCursor: [plot => this.showTooltip(plot)],
        drawAxes: [plot => drawBars(plot, this.lines)], setSelect: [() => this.endSelection(DRAG_MIN)],
        draw: [plot => this.overlay.replaceChildren(...markElements(plot, this.marks))], setSeries: [toggle]},
    };
  }

  // Shows the time, and the value of the line that is nearest to the pointer, on the side that has room.
  showTooltip(plot) {
    const {left, top, idxs} = plot.cursor, {tooltip} = this;
    const distance = line => Math.abs(plot.valToPos(plot.data[line][idxs[line]], 'y') - top);
    const [line] = plot.series.map((_, line) => line)
      .filter(line => line && left >= 0 && plot.series[line].show && plot.data[line][idxs[line]] != null)
      .sort((a, b) => distance(a) - distance(b));
    tooltip.hidden = !line;
    if (!line) return;
    const name = make('div', {}, plot.series[line].label), width = plot.over.clientWidth, isLeft = left > width / 2;
    const time = plot.data[0][idxs[line]], bar = this.lines[line - 1].bars.find(bar => bar.time == time);
    name.style.color = colorOf(line - 1, 'var(--light)');
    tooltip.replaceChildren(make('span', {}, localTime(time)), name,
      make('b', {}, `${this.rounded(plot.data[line][idxs[line]])} ${this.unit}`.trim()),
      bar ? ` (${this.rounded(bar.min)} to ${this.rounded(bar.max)})` : '');
    Object.assign(tooltip.style, {top: `${Math.max(0, top - 70)}px`,
      left: isLeft ? '' : `${left + 12}px`, right: isLeft ? `${width - left + 12}px` : ''});
  }

  moveCursor(left) {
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

matchMedia('(prefers-color-scheme: dark)').onchange = () => {
  theme = undefined;
  charts.forEach(({plot}) => plot?.redraw());
};
