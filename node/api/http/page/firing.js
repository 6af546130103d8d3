// firing.js - watches the alerts that fire, for the header, the health view and the banners of a wall display.
//
// Those who pass a display take the lack of a banner to mean that all is well. So it also has a banner whenever its
// knowledge of the alerts or the problems is not current.

const ALERTS_ON_WALL = 5, SERIES_ON_WALL = 3, PROBLEMS_ON_WALL = 3;

// {alerts, at, time, error}: what was firing at the last read that succeeded, and why a later one has failed.
// The first read gets its time before the display complains.
let firing = {alerts: [], at: moment()};

const ruleDatabases = ({rules}) => rules?.loaded ? rules.databases ?? [rules.database] : [];

// Returns null for a database that this token may not read.
const readRules = (db, path, signal) => prometheusList({db, signal}, path, {}).catch(error => {
  if (error.cause != 403) throw error;
  return null;
});

const isSensorSilent = alert => alert.annotations?.sensor == 'silent';
const firingNames = () => [...new Set(firing.alerts.map(alert => alert.labels.alertname))];
const listOf = (texts, most) =>
  texts.slice(0, most).join(', ') + (texts.length > most ? ` and ${texts.length - most} more` : '');

// Returns the lines for the health view.
async function findFiringAlerts(signal, status) {
  const alerts = [], at = moment(), time = now();
  try {
    for (const db of ruleDatabases(status)) alerts.push(...(await readRules(db, 'alerts', signal))?.alerts ?? []);
    firing = {...firing, alerts: alerts.filter(alert => alert.state == 'firing')};
    await readAlarms(signal);
  } catch (error) {
    firing.error = error.message;
    throw error;
  } finally {
    put('alert-count', firingNames().length || '');
  }
  firing = {alerts: firing.alerts, at, time};
  return firingNames().map(name => `Alert ${name} is firing.`);
}

// The name of an alert. That of an alarm is followed by its series, since one alarm can watch many machines.
function firingText(name) {
  const series = firing.alerts.filter(({labels}) => labels.alertname == name && labels.alarm).map(alert =>
    [Object.values(seriesLabelsOf(alert.labels)).join(' '), isSensorSilent(alert) && 'sensor silent']
      .filter(Boolean).join(': ')).filter(Boolean);
  return name + (series.length ? ` (${listOf(series, SERIES_ON_WALL)})` : '');
}

// The node has already left out of the status what this token may not see.
function wallProblems() {
  const open = (statusBefore?.problems ?? []).filter(one => !one.acknowledged)
    .sort((a, b) => (a.severity == 'warning') - (b.severity == 'warning'));
  const blind = alarmList.alarms.filter(one => one.no_data || one.state == 'unknown').map(one => one.alarm.name);
  return [...open.slice(0, PROBLEMS_ON_WALL).map(one =>
    `Site ${one.severity == 'warning' ? 'warning' : 'problem'}: ${problemText(one)}`),
  ...open.length > PROBLEMS_ON_WALL ? [`The site has ${plural(open.length - PROBLEMS_ON_WALL, 'more problem')}.`] : [],
  ...blind.length ? [`No data for the alarm ${listOf(blind, ALERTS_ON_WALL)}`] : []];
}

function showWallBanners() {
  const names = firingNames(), problems = wallProblems();
  const isUnknown = !!(linkTrouble || firing.error) || since(firing.at) > ALARMS_AGE_MAX_MS;
  setText($('wall-alerts'), names.length ? `Firing: ${listOf(names.map(firingText), ALERTS_ON_WALL)}` : '');
  if ($('wall-problems').textContent != problems.join(''))
    put('wall-problems', ...problems.map(text => make('div', {}, text)));
  setText($('wall-unknown'), !isUnknown ? '' : 'Alarms and problems are unknown' +
    `${firing.time ? ` since ${localSecond(firing.time)}` : ''}. ${linkTrouble ? '' : firing.error ?? ''}`);
}
