// fleet.js - the sites whose uplinks send to this one, for admins. A site chooses its texts, so they stay text nodes.

const FLEET_REFRESH_MS = 10000, FLEET_TIMEOUT_MS = 30000, FLEET_SHOWN = 200;
// A list of thousands of sites takes megabytes, and is read less often.
const FLEET_PAUSE_MS_PER_SITE = 10;
const SITE_STATES = {connected: 'good', disconnected: 'warn', silent: 'bad', refused: 'bad'};

// The last list, and {controller, nextAt} of the request for it. While that runs, `nextAt` is infinite.
let fleetSites, fleetLoad;

const openProblemsOf = site => (site.problems ?? []).filter(one => !one.acknowledged);
const isFailingSite = site => openProblemsOf(site).some(one => one.severity != 'warning');
const siteRank = site => SITE_STATES[site.state] == 'bad' ? 0 : isFailingSite(site) ? 1
  : site.state != 'connected' || openProblemsOf(site).length ? 2 : 3;

async function readFleet(signal) {
  const sites = [];
  for (let after = ''; after != null;) {
    const page = await (await get('page/fleet', {after}, signal)).json();
    sites.push(...page.sites);
    after = page.next;
  }
  const names = new Intl.Collator('en', {numeric: true});
  return sites.sort((a, b) => siteRank(a) - siteRank(b) || names.compare(a.site, b.site));
}

function siteProblems(site) {
  if (site.state == 'refused') return detail('This site refuses the uplink. millrace uplink status says why.');
  if (site.expected_client) return detail(`Never heard: its client ${site.expected_client} has not connected.`);
  if (!site.problems) return 'not reported';
  if (!site.problems.length) return 'none';
  const line = ({kind, subject, cause, remedy, severity, acknowledged}) => make('p', {},
    make('b', {class: acknowledged ? 'plain' : severity == 'warning' ? 'warn' : 'bad'},
      subject || kind.replaceAll('_', ' ')), ': ', cause || 'see the status at the site',
    make('span', {}, ` (${acknowledged ? 'acknowledged' : severity})${remedy && ` Remedy: ${remedy}.`}`));
  return make('div', {class: 'detail'}, ...site.problems.map(line),
    ...site.problems_omitted ? [make('p', {}, `and ${site.problems_omitted} more`)] : []);
}

function showFleet() {
  if (!fleetSites) return;
  const filter = $('fleet-filter').value.trim().toLowerCase();
  const sites = fleetSites.filter(one =>
    [one.site, one.state, one.version, one.database, one.id].join(' ').toLowerCase().includes(filter));
  const count = test => fleetSites.filter(test).length;
  put('fleet-totals', ...Object.entries({
    Sites: fleetSites.length, Connected: count(one => one.state == 'connected'),
    Silent: count(one => one.state == 'silent'), 'With problems': count(one => openProblemsOf(one).length),
  }).map(([name, value]) => make('div', {class: 'card'}, make('dt', {}, name), make('dd', {}, value))));
  const rows = sites.slice(0, FLEET_SHOWN).map(one => [
    make('div', {}, make('b', {}, one.site), make('span', {}, `${one.uplink} → ${one.database} · ${one.id}`)),
    badge(SITE_STATES[one.state] ?? 'plain', one.state),
    one.last_contact_unix_s ? `${age(Math.max(0, Math.round(now() / 1000 - one.last_contact_unix_s)))} ago` : '–',
    one.lag_s == null ? '–' : age(one.lag_s), one.version ?? '–', siteProblems(one)]);
  putScrolled('sites', rows.length ? cardTable(['site', 'state', 'last contact', 'lag', 'version', 'problems'], rows)
    : note(fleetSites.length ? 'No site matches the filter.'
      : 'No site sends to this one. Invite one with millrace uplink invite.'),
    ...sites.length > rows.length ? [note(`${sites.length - rows.length} more sites are not shown. Filter them.`)] : []);
}

async function loadFleet() {
  const load = fleetLoad = {controller: new AbortController(), nextAt: Infinity};
  let trouble = '', isRefused = false;
  try {
    fleetSites = await within(FLEET_TIMEOUT_MS, load.controller.signal, readFleet);
    showFleet();
  } catch (error) {
    if (load.controller.signal.aborted) return;
    trouble = error.cause == 403 ? 'Only an admin can see the fleet.' : error.message;
    isRefused = error.cause == 401 || error.cause == 403;
    if (isRefused) fleetSites = undefined;
  }
  setText($('fleet-error'), trouble);
  $('fleet-list').hidden = $('fleet-totals').hidden = !fleetSites;
  $('fleet-list').classList.toggle('outdated', trouble != '');
  // Each refusal is counted, so a display that stays on this view does not ask again.
  if (!isRefused) load.nextAt = performance.now() + FLEET_REFRESH_MS + FLEET_PAUSE_MS_PER_SITE * (fleetSites?.length ?? 0);
}

const fleetView = {
  open() {
    this.close();
    loadFleet();
  },
  close: () => fleetLoad?.controller.abort(),
  tick: () => performance.now() >= fleetLoad.nextAt && loadFleet(),
};

$('fleet-filter').oninput = showFleet;
