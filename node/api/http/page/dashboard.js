// dashboard.js - the list of dashboards, and the one that is open. Its address holds the range and the variables:
//
//   #dashboard=NAME&last=6h&refresh=10s&var.line=a&zone=Europe/Berlin&wall=1
//
// A refresh also reads the document again, so a display follows the edits of others. Nothing that fails ends the
// refreshes, and nothing that they allocate outlives the next one.

// A node runs four queries at once, and other clients need their turn.
const PANELS_AT_ONCE = 3;
const DOCUMENT_TIMEOUT_MS = 10000, CLOCK_AGE_MAX_MS = 10000, VARIABLES_AGE_MAX_MS = 60000;
// A panel is stale once it has missed a refresh by this much more.
const STALE_GRACE_MS = 10000;
const REFRESHES = ['2s', '10s', '1m'];

// {name, entries, panels, version, content, mayEdit, ...}: `entries` is its address, and `content` its document.
let board;

// Returns {may_edit, dashboards: [{name, version, dashboard}]}, for one name or for all.
const readDashboards = (name, signal) => within(DOCUMENT_TIMEOUT_MS, signal,
  async signal => (await get('page/dashboards', name ? {name} : {}, signal)).json());

// An editor of some databases may change the dashboards that use no other.
const mayEdit = ({may_edit: isEditor, editable_databases: databases}, {panels = [], variables = []} = {}) =>
  !!isEditor && [...panels, ...variables].every(({db}) => databases?.includes(db) ?? true);

const titleOf = ({name, dashboard}) => dashboard.title || name;

// ---- The list ----

const dashboardsView = {
  async open() {
    try {
      const {dashboards} = await readDashboards();
      put('dashboard-list', ...dashboards.sort((a, b) => compareNames(titleOf(a), titleOf(b))).map(one =>
        make('a', {class: 'card', href: addressFrom({dashboard: one.name})}, make('h2', {}, titleOf(one)),
          make('span', {}, `${plural(one.dashboard.panels?.length ?? 0, 'panel')} · ${one.name}`))));
      $('no-dashboards').hidden = dashboards.length > 0;
      put('dashboards-error');
    } catch (error) {
      put('dashboards-error', error.message);
    }
  },
};

// ---- What the address and the document choose ----

const isWall = () => !!board?.entries.wall;
const boardRange = () => rangeOfEntries(board.entries) ?? rangeOfEntries({last: board.content?.range}) ?? {last: '1h'};
const boardVariables = () => board.content?.variables ?? [];
const choiceOf = ({name}) => board.entries['var.' + name] ?? '';
const boardKey = () => JSON.stringify([boardRange(), boardVariables().map(choiceOf), zone]);

// It is empty if refreshing is off, which it never is on a wall.
const boardRefresh = () => board.entries.refresh == 'off' && !isWall() ? ''
  : [board.entries.refresh, board.content?.refresh, '10s'].find(text => REFRESHES.includes(text));

function navigate(changes) {
  location.hash = addressFrom({...board.entries, ...changes});
}

const showBoardRange = (range, more) => navigate({last: '', from: '', to: '', ...entriesOfRange(range), ...more});

// ---- Showing it ----

function showControls() {
  showRange(boardRange());
  $('refresh').value = boardRefresh();
  $('edit').hidden = !board.mayEdit || !board.content;
  put('board-title', board.content?.title || board.name);
  const focused = [...$('variables').elements].indexOf(document.activeElement);
  put('variables', ...boardVariables().map(variable => {
    const choice = choiceOf(variable), found = board.values?.get(variable.name) ?? [];
    const values = new Set([...found.slice(0, NAMES_MAX), choice]);
    // Without a choice, a panel that was made for one machine shows only that.
    const isAll = board.panels.every(({definition}) => !ownValuesOf(definition, variable).length);
    const onchange = ({target}) => navigate({['var.' + variable.name]: target.value});
    return make('label', {}, variable.tag, make('select', {onchange}, new Option(isAll ? 'All' : 'Default', ''),
      ...[...values].filter(Boolean).map(value => new Option(value, value, false, value == choice))),
    found.length > NAMES_MAX ? note(`Only ${NAMES_MAX} of its values are listed.`) : '');
  }));
  $('variables').elements[focused]?.focus();
}

// A panel whose definition is unchanged keeps what it shows.
function setContent(version, content) {
  const old = board.panels, focused = document.activeElement, place = old.findIndex(({box}) => box.contains(focused));
  board.panels = (content?.panels ?? []).map(definition => {
    const at = old.findIndex(panel => isSame(panel.definition, definition));
    return at < 0 ? new Panel(definition, showBoardRange, toolsFor(definition)) : old.splice(at, 1)[0];
  });
  old.forEach(panel => panel.destroy());
  Object.assign(board, {version, content, valuesAt: undefined});
  put('panels', ...board.panels.map(panel => panel.box));
  // If the panel with the focus was changed or removed, the keyboard continues with the one in its place.
  (focused?.isConnected ? focused : (board.panels[place] ?? board.panels.at(-1))?.link)?.focus();
  showControls();
}

function showFreshness() {
  const range = boardRange(), every = boardRefresh(), key = boardKey(), trouble = linkTrouble || board.clockTrouble;
  const ageMax = trouble ? -1 : every ? 2 * lengthOf(every) + STALE_GRACE_MS : range.last ? MINUTE : Infinity;
  const states = board.panels.map(panel => panel.showFreshness(key, ageMax));
  const oldest = wanted => Math.min(...board.panels.filter((_, at) => states[at] == wanted).map(panel => panel.time));
  const stale = states.filter(state => state == 'stale').length;
  const chosen = boardVariables().filter(choiceOf).map(variable => `${variable.tag} ${choiceOf(variable)}`);
  setText($('stale'), !stale ? '' : `${stale == states.length ? 'This dashboard is' : `${plural(stale, 'panel')} ` +
    (stale == 1 ? 'is' : 'are')} stale: last updated ${localSecond(oldest('stale'))}. ${trouble || ''}`);
  setText($('board-error'), trouble && stale ? '' : trouble || board.error || '');
  setText($('updated'), [...isWall() ? [...chosen, LIVE_RANGES[range.last], zone] : [],
    !stale && states.includes('current') && `Updated ${localSecond(oldest('current')).slice(11)}`]
    .filter(Boolean).join(' · '));
  if (isWall()) showWallBanners();
  fitWall();
  $('not-live').hidden = !!range.last;
  $('no-panels').hidden = !board.content || states.length > 0;
}

// ---- Refreshing it ----

// Returns whether the document has changed. If it cannot be read, the last one stays in use.
async function loadDocument(own, signal) {
  const response = await readDashboards(own.name, signal).catch(error => ({error}));
  if (signal.aborted) return false;
  const {version = 0, dashboard} = response.dashboards?.[0] ?? {};
  own.error = response.error ? own.content ? '' : response.error.message
    : dashboard ? '' : `There is no dashboard "${own.name}".`;
  if (response.error) return false;
  own.mayEdit = mayEdit(response, dashboard);
  $('edit').hidden = !own.mayEdit || !dashboard;
  followUpgrade();
  // A site that was restored from a backup uses version numbers again.
  if (version == own.version && isSame(dashboard, own.content)) return false;
  setContent(version, dashboard);
  return true;
}

async function loadVariables(own, signal) {
  if (isWall() || since(own.valuesAt) < VARIABLES_AGE_MAX_MS) return;
  const values = new Map();
  for (const variable of boardVariables()) {
    values.set(variable.name,
      await valuesOfVariable(variable, own.content).catch(() => own.values?.get(variable.name)));
  }
  if (signal.aborted) return;
  const isKnown = isSame([...values], [...own.values ?? []]);
  Object.assign(own, {values, valuesAt: [...values.values()].every(Boolean) && moment()});
  if (!isKnown) showControls();
}

// After the machine has slept, the clock is behind, and the panels would show the past as the present.
async function loadPanels(own, signal) {
  const trouble = since(clockSetAt) > CLOCK_AGE_MAX_MS && await readStatus(signal).then(() => '', e => e.message);
  if (signal.aborted || (own.clockTrouble = trouble)) return;
  const range = boardRange(), view = {key: boardKey(), range, span: spanOf(range), at: moment(), time: now(),
    values: Object.fromEntries(boardVariables().map(variable => [variable.name, regexOf(choiceOf(variable))])),
    chosen: boardVariables().filter(choiceOf).map(variable => ({...variable, value: choiceOf(variable)}))};
  // The oldest goes first, so that refreshes which are cut short still reach every panel.
  const queue = [...own.panels].sort((a, b) => (a.time ?? 0) - (b.time ?? 0));
  await Promise.all(Array.from({length: PANELS_AT_ONCE}, async () => {
    while (queue.length && !signal.aborted) {
      await queue.shift().load(view, signal);
      if (!signal.aborted) showFreshness();
    }
  }));
}

async function refreshBoard() {
  const own = board;
  own.running?.abort();
  const {signal} = own.running = new AbortController();
  own.startedAt = moment();
  $('panels').ariaBusy = true;
  try {
    await Promise.all([loadDocument(own, signal).then(hasChanged => hasChanged && void refreshBoard()),
      loadPanels(own, signal), loadVariables(own, signal)]);
  } catch (error) {
    own.error = error.message;
  }
  if (signal.aborted) return;
  own.running = undefined;
  $('panels').ariaBusy = false;
  showFreshness();
}

// ---- A wall display ----

// Smaller text could not be read.
const WALL_ZOOM_MIN = 0.4;

let wakeLock;

// Browsers offer the lock only over TLS, and release it whenever the page is hidden.
async function keepScreenOn() {
  if (isWall() && !(wakeLock?.released === false)) wakeLock = await navigator.wakeLock?.request().catch(() => {});
  else if (!isWall()) wakeLock?.release();
}

// Nobody scrolls a wall, so its panels shrink until they fit. Those of a phone are in one column, and cannot. They grow
// again only for another screen or dashboard, and do not jump with each banner.
function fitWall() {
  const {style} = $('panels'), page = document.documentElement;
  const screen = [isWall(), innerWidth, innerHeight, board.version, boardKey()];
  if (!isSame(screen, board.screen)) style.zoom = '';
  board.screen = screen;
  if (!isWall() || matchMedia('(max-width: 50rem)').matches) return;
  while (page.scrollHeight > page.clientHeight && (style.zoom || 1) > WALL_ZOOM_MIN)
    style.zoom = (style.zoom || 1) * 0.95;
}

// An upgraded node has a new page. This runs just after the node has served a dashboard, so the reload ends neither on
// an error page nor in a release without dashboards. Behind a load balancer, versions alternate during an upgrade.
function followUpgrade() {
  if (!isUpgraded || $('dashboard').matches('.editing') || now() - sessionStorage.reloadedAt < 10 * MINUTE) return;
  sessionStorage.reloadedAt = now();
  location.reload();
}

const dashboardView = {
  open() {
    const entries = addressEntries();
    if (board?.name != entries.dashboard) {
      this.close();
      board = {name: entries.dashboard, panels: []};
    }
    board.entries = entries;
    document.body.classList.toggle('wall', isWall());
    if (isWall()) showEditing(false);
    borrowTimeBar('board-time', () => showBoardRange(readRange(), {refresh: $('refresh').value || 'off'}));
    showControls();
    showFreshness();
    keepScreenOn();
    refreshBoard();
  },
  close() {
    board?.running?.abort();
    board?.panels.forEach(panel => panel.destroy());
    board = undefined;
    put('panels');
    showEditing(false);
    document.body.classList.remove('wall');
    keepScreenOn();
  },
  // When the node is back, requests that still wait on the old connections are given up.
  tick() {
    const isBack = board.wasCut && !linkTrouble, every = board.content ? boardRefresh() : '2s';
    board.wasCut = !!linkTrouble;
    showFreshness();
    if (isBack || !linkTrouble && !board.running && every && since(board.startedAt) >= lengthOf(every) - SECOND / 2)
      refreshBoard();
  },
};

function leaveWall() {
  if (document.fullscreenElement) document.exitFullscreen();
  navigate({wall: ''});
}

$('refresh-now').onclick = () => refreshBoard();
$('go-live').onclick = () => navigate({last: '', from: '', to: ''});
$('enter-wall').onclick = () => {
  navigate({wall: 1, zone: $('zone').value});
  document.documentElement.requestFullscreen?.().catch(() => {});
};
$('leave-wall').onclick = leaveWall;
addEventListener('keydown', event => event.key == 'Escape' && isWall() && leaveWall());
document.addEventListener('visibilitychange', keepScreenOn);
