// panel.js - one panel of a dashboard: a chart, current values or a table.
//
// A panel looks current only while its last query has succeeded, was for the present range and variables, and was
// sent recently. Otherwise it keeps what it has, but gray and with the reason.

const PANEL_CELLS_MAX = 60000, PANEL_ROWS = 100, PANEL_TIMEOUT_MS = 30000;
// A chart gives up on its states earlier, so that it can still show its numbers.
const RUNS_TIMEOUT_MS = 27000;

const widthOf = ({width, kind}) => width ?? (kind == 'value' ? 1 : 2);

// Reads go to the leaders. A node that is cut off then fails, instead of showing its own old rows.
async function queryPanel({db, policy, kind, query: q, language = 'influxql'}, span, values, signal) {
  const source = {db, policy, signal, consistency: 'leader'};
  if (kind == 'value') span = {...span, to: Math.min(span.to, now())};
  const bound = withVariables(q, language, values), selection = selectionOf(bound, language);
  if (kind == 'value' && language != 'influxql')
    return {...await promqlReadings(source, bound, span, PANEL_CELLS_MAX), selection};
  if (kind == 'chart') {
    return within(RUNS_TIMEOUT_MS, signal, runsSignal => chartedResult({...source, runsSignal},
      {q, language: language == 'instant' ? 'promql' : language}, span, PANEL_CELLS_MAX, values));
  }
  const run = (q, room = 1) => execute(source, {q, language}, span, room * PANEL_CELLS_MAX, values);
  if (kind == 'value') return {...await markedReadings(run, source, q, span, selection), selection};
  return (await run(q))[0];
}

class Panel {
  // `definition` is the panel in the dashboard's document, and `tools` has the buttons that edit it.
  constructor(definition, zoom, tools) {
    const {kind, title, unit} = this.definition = definition;
    this.zoom = zoom;
    this.link = make('a', {title: 'Open in Explore', tabindex: 0}, title || 'Untitled');
    this.unit = make('span', {}, kind == 'value' ? '' : unit ?? '');
    this.flag = badge('warn', '');
    this.body = make('div', {class: 'body'});
    this.remark = make('p', {class: 'remark'});
    this.problem = make('p', {class: 'error'});
    this.box = make('section', {class: `card panel loading ${kind}-panel w${widthOf(definition)}`},
      make('div', {class: 'head'}, make('h2', {}, this.link, this.unit),
        this.flag, make('div', {class: 'tools'}, ...tools)), this.problem, this.body, this.remark);
  }

  destroy() {
    this.chart?.destroy();
    this.chart = this.showAges = undefined;
    this.body.replaceChildren();
  }

  // `view` is {key, range, span, values, chosen, at}: what the dashboard shows, and the moment of its span.
  async load(view, signal) {
    const {db, policy, query, kind, title, language = 'influxql'} = withChoices(this.definition, view.chosen);
    setText(this.link, title || 'Untitled');
    this.link.href = addressOf({db, policy, language, range: view.range,
      q: withVariables(query, language, view.values)});
    try {
      const result = await within(PANEL_TIMEOUT_MS, signal, async signal => {
        this.fitted ??= {...this.definition, query: await fittingQuery(this.definition, signal)};
        return queryPanel(withChoices(this.fitted, view.chosen), view.span, view.values, signal);
      });
      if (signal.aborted) return;
      // The first part of a result lacks its newest rows.
      if (result.isCut && kind != 'table') {
        throw Error('The result is too large for a panel. ' + (language == 'influxql'
          ? 'Use GROUP BY time($interval), or fewer series.' : 'Select fewer series, or aggregate them.'));
      }
      const ignored = view.chosen.filter(variable => !follows(this.definition, variable)).map(({tag}) => tag);
      setText(this.remark, [this.draw(result, view), ...result.messages,
        ignored.length && `Not filtered by ${ignored.join(' or ')}.`].filter(Boolean).join(' '));
      Object.assign(this, {key: view.key, loadedAt: view.at, time: view.time, error: ''});
    } catch (error) {
      if (signal.aborted) return;
      this.error = error.message;
      if (error.cause == 401 || error.cause == 403 || this.key != view.key) {
        this.destroy();
        this.loadedAt = undefined;
      }
    }
  }

  // Returns a remark about what is left out.
  draw(result, {range, span}) {
    const {title, unit} = this.definition;
    const kind = result.hasFreeText && !result.lines.length ? 'table' : this.definition.kind;
    const items = kind == 'chart' ? result.lines : kind == 'value' ? result.readings : result.series;
    if (!items.length) {
      this.destroy();
      this.body.append(make('span', {class: 'empty'}, result.isCut ? 'The result is too large for a panel.'
        : result.series.length ? 'The result has no numbers or states over time.' : 'No data in this range.'));
    } else if (kind == 'chart') {
      if (!this.chart) {
        this.chart = newChart({label: `Chart of ${title ?? 'a query'}`, zoom: this.zoom, isPanel: true});
        this.body.replaceChildren(this.chart.box);
      }
      const remark = this.chart.show(result, span, {unit, marksOf: lines => limitsOf(this.definition, result, lines)});
      setText(this.unit, this.chart.axes ? unitHeading(this.chart.axes) : unit ?? '');
      return remark;
    } else if (kind == 'value') {
      const {box, showAges} = tilesOf(items, this.definition, !!range.last,
        reading => alarmStateOf(this.definition, result, reading), unitOwnerOf(result, items));
      this.showAges = showAges;
      this.body.replaceChildren(box);
      return items.length > READINGS_MAX && `These are the ${READINGS_MAX} oldest of ${items.length} values.`;
    } else {
      const {box, count} = tableOf(items, PANEL_ROWS);
      if (this.chart) this.destroy();
      replaceScrolled(this.body, box);
      return count > PANEL_ROWS && `These are the first ${PANEL_ROWS} rows.`;
    }
  }

  // Returns 'current', 'loading', 'stale' or 'failed'. `ageMax` is negative while the node is out of reach.
  showFreshness(key, ageMax) {
    const ms = since(this.loadedAt), hasData = this.loadedAt && this.key == key;
    const state = !hasData ? this.error ? 'failed' : 'loading' : this.error || ms > ageMax ? 'stale' : 'current';
    for (const name of ['loading', 'stale', 'failed']) this.box.classList.toggle(name, name == state);
    setText(this.flag, state == 'stale' ? 'Stale' : '');
    // The dashboard reports an unreachable node once, and not in each panel.
    setText(this.problem, state == 'stale' && ageMax < 0 ? '' : this.error ?? '');
    this.showAges?.();
    return state;
  }
}
