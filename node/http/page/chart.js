// chart.js - plots the numeric columns of a result over time, with uPlot.

const LINES_MAX = 20, CHART_HEIGHT = 320;
const SECOND = 1000, DAY = 864e5;
// A mode of uPlot.join(): a gap of one line also covers the times that only other lines have.
const EXPAND_GAPS = 2;

// The names of lines that were switched off in a legend. They stay off when the query runs again.
const hiddenLines = new Set();
// The charts that are shown, each with the observer of its width.
const charts = [];

const themed = name => getComputedStyle(document.body).getPropertyValue(name);
const colorOf = (at, light = 'var(--light)') => `hsl(${(205 + at * 137.5) % 360} 70% ${light})`;
const precise = value => value == null ? '–' : String(+value.toPrecision(10));

// A null is a gap. PromQL leaves steps without a value out, so those are added.
function pointsOf(values, column, step) {
  const times = [], numbers = [];
  for (const [time, row] of values.map(row => [Date.parse(row[0]), row]).sort((a, b) => a[0] - b[0])) {
    if (time - times.at(-1) > step) {
      times.push(times.at(-1) + step);
      numbers.push(null);
    }
    times.push(time);
    numbers.push(isNumber(row[column]) ? Number(row[column]) : null);
  }
  return [times, numbers];
}

function linesOf(series) {
  return series.flatMap(({name, tags = {}, columns, values}) => columns.flatMap((column, at) => {
    if (columns[0] != 'time' || !values.some(row => isNumber(row[at]))) return [];
    const title = [name, column != 'value' && column].filter(Boolean).join('.');
    return {name: [title, ...Object.entries(tags).map(tag => tag.join('='))].join(' ').trim() || 'value', values, at};
  }));
}

// The first tick, and each that begins a day, has the date below its time.
function timeLabels(plot, ticks, axis, space, every) {
  const [start, end] = every >= 60 * SECOND ? [11, 16] : every >= SECOND ? [11, 19] : [14, 23];
  const date = at => iso(ticks[at]).slice(0, 10);
  return ticks.map((tick, at) => every >= DAY ? date(at)
    : iso(tick).slice(start, end) + (at && date(at) == date(at - 1) ? '' : '\n' + date(at)));
}

function axesOf() {
  const rule = {stroke: () => themed('--rule'), width: 1};
  const axis = {stroke: () => themed('--dim'), grid: rule, ticks: rule, font: '12px system-ui, sans-serif'};
  return [
    {...axis, values: timeLabels, space: 84},
    {...axis, values: (plot, ticks) => ticks.map(tick => short(tick, 14)),
      size: (plot, labels) => 22 + 7.5 * Math.max(2, ...(labels ?? []).map(label => label.length))},
  ];
}

// Shows the time, and the value of the line that is nearest to the pointer, on the side that has room.
function showTooltip(plot, tooltip) {
  const {left, top, idxs} = plot.cursor;
  const distance = line => Math.abs(plot.valToPos(plot.data[line][idxs[line]], 'y') - top);
  const [line] = plot.series.map((_, line) => line)
    .filter(line => line && left >= 0 && plot.series[line].show && plot.data[line][idxs[line]] != null)
    .sort((a, b) => distance(a) - distance(b));
  tooltip.hidden = !line;
  if (!line) return;
  const name = make('div', {}, plot.series[line].label), width = plot.over.clientWidth, isLeft = left > width / 2;
  name.style.color = colorOf(line - 1);
  tooltip.replaceChildren(make('span', {}, utc(plot.data[0][idxs[line]]) + ' UTC'), name,
    make('b', {}, precise(plot.data[line][idxs[line]])));
  Object.assign(tooltip.style, {top: `${Math.max(0, top - 70)}px`,
    left: isLeft ? '' : `${left + 12}px`, right: isLeft ? `${width - left + 12}px` : ''});
}

// With a `span`, the chart covers it and a selection goes to `zoom`. Without, uPlot zooms into the data that it has.
function optionsOf(lines, span, zoom) {
  const tooltip = make('div', {class: 'tooltip', hidden: ''});
  const select = plot => {
    const {left, width} = plot.select, time = x => Math.round(plot.posToVal(x, 'x'));
    if (span && width > 4 && time(left) < time(left + width)) zoom({from: time(left), to: time(left + width)});
  };
  const toggle = (plot, line, {show}) => {
    if (show != null) hiddenLines[show ? 'delete' : 'add'](plot.series[line].label);
  };
  return {
    width: 300, height: CHART_HEIGHT, ms: 1, padding: [10, 36, 0, 0], axes: axesOf(),
    tzDate: ms => uPlot.tzDate(new Date(ms), 'Etc/UTC'),
    scales: {x: span ? {range: [span.from, span.to]} : {}},
    cursor: {y: false, drag: {setScale: !span}, hover: {skip: [undefined]}},
    legend: {markers: {fill: (plot, line) => colorOf(line - 1)}},
    series: [{label: 'UTC', value: (plot, ms) => ms == null ? '–' : utc(ms)}, ...lines.map(({name}, at) => ({
      label: name, show: !hiddenLines.has(name), width: 1.6, value: (plot, value) => precise(value),
      stroke: () => colorOf(at, themed('--light')),
      points: {size: 4, fill: () => colorOf(at, themed('--light')), filter: isolatedPoints},
    }))],
    hooks: {init: [plot => plot.over.append(tooltip)], setCursor: [plot => showTooltip(plot, tooltip)],
      setSelect: [select], setSeries: [toggle]},
  };
}

// Where there is no room to mark every point, one between two gaps is marked, because no line shows it.
function isolatedPoints(plot, line, isRoom) {
  if (isRoom) return null;
  const known = plot.data[line].flatMap((value, at) => value === undefined ? [] : at);
  const has = at => plot.data[line][known[at]] != null;
  return known.filter((_, at) => has(at) && !has(at - 1) && !has(at + 1));
}

// The elements of a result's chart; none if it has nothing to plot.
function chartOf({series, step}, span, zoom) {
  const all = linesOf(series), lines = all.slice(0, LINES_MAX);
  if (!all.some(line => line.values.length > 1)) return [];
  const box = make('div', {class: 'chart', role: 'figure', 'aria-label': 'Chart of the table below'});
  const data = uPlot.join(lines.map(({values, at}) => pointsOf(values, at, step)), lines.map(() => [0, EXPAND_GAPS]));
  const plot = new uPlot(optionsOf(lines, span, zoom), data, box);
  const observer = new ResizeObserver(() => requestAnimationFrame(() => {
    if (box.clientWidth && box.clientWidth != plot.width) plot.setSize({width: box.clientWidth, height: CHART_HEIGHT});
  }));
  plot.setSize({width: $('result').clientWidth || 300, height: CHART_HEIGHT});
  observer.observe(box);
  charts.push({plot, observer});
  return all.length > LINES_MAX ? [box, note(`The chart shows the first ${LINES_MAX} of ${all.length} lines.`)] : [box];
}

function destroyCharts() {
  for (const {plot, observer} of charts.splice(0)) {
    observer.disconnect();
    plot.destroy();
  }
}

matchMedia('(prefers-color-scheme: dark)').onchange = () => charts.forEach(({plot}) => plot.redraw());
