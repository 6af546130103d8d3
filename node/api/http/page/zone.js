// zone.js - times in the chosen zone. A wall time is what that zone's clocks show, counted as if it were UTC.

// Browsers still report these former names, which the zone data of Debian 13 lacks.
const RENAMED_ZONES = {'Asia/Calcutta': 'Asia/Kolkata', 'Asia/Katmandu': 'Asia/Kathmandu', 'Europe/Kiev': 'Europe/Kyiv',
  'Asia/Rangoon': 'Asia/Yangon', 'Asia/Saigon': 'Asia/Ho_Chi_Minh',
  'America/Buenos_Aires': 'America/Argentina/Buenos_Aires'};
// Clocks change only at quarters of an hour. Intl is slow, so the offsets of that many quarters are cached.
const QUARTER = 15 * MINUTE, OFFSETS_MAX = 2000;

const zoneName = name => RENAMED_ZONES[name] ?? name;
const zoneOffsets = new Map();
let zone, zoneFormat;

// An empty or unknown name selects the browser's zone.
function setZone(name) {
  const fields = ['year', 'month', 'day', 'hour', 'minute', 'second'].map(field => [field, 'numeric']);
  try {
    zoneFormat = new Intl.DateTimeFormat('en-US',
      {timeZone: name || undefined, hourCycle: 'h23', ...Object.fromEntries(fields)});
  } catch {
    return setZone('');
  }
  zone = zoneName(zoneFormat.resolvedOptions().timeZone ?? 'UTC');
  zoneOffsets.clear();
  if (name && ![...$('zone').options].some(option => option.value == zone)) $('zone').add(new Option(zone, zone));
  $('zone').value = name ? zone : '';
}

function offsetAt(ms) {
  const quarter = Math.floor(ms / QUARTER) * QUARTER;
  if (!zoneOffsets.has(quarter)) {
    const [month, day, year, ...time] = zoneFormat.format(quarter).match(/\d+/g).map(Number);
    if (zoneOffsets.size == OFFSETS_MAX) zoneOffsets.clear();
    zoneOffsets.set(quarter, Date.UTC(year, month - 1, day, ...time) - quarter);
  }
  return zoneOffsets.get(quarter);
}

const wallOf = ms => ms + offsetAt(ms);

// A wall time that occurs twice means the first. One that is skipped means as much after the change.
function fromWall(wall) {
  const candidates = [wall - offsetAt(wall - DAY), wall - offsetAt(wall + DAY)];
  return candidates.find(ms => wallOf(ms) == wall) ?? candidates[0];
}

const midnightOf = (ms, daysLater = 0) => fromWall((Math.floor(wallOf(ms) / DAY) + daysLater) * DAY);

const wallText = ms => iso(wallOf(ms)).replace('T', ' ').replace(/(\.000)?Z/, '');
const offsetText = ms => (offsetAt(ms) < 0 ? '-' : '+') + iso(Math.abs(offsetAt(ms))).slice(11, 16);
const localTime = ms => wallText(ms) + offsetText(ms);
const localSecond = ms => localTime(Math.floor(ms / SECOND) * SECOND);

// The text for a box in which the user edits a time. An offset would be wrong once the date is changed, so only the
// hour that occurs twice in autumn gets one, the second time.
const editableTime = ms => fromWall(wallOf(ms)) == ms ? wallText(ms) : localTime(ms);

// The same moment as a text of RFC 3339, which keeps the nanoseconds that a Date would lose. Before standard time, an
// offset has seconds, which that format cannot express.
function exactTime(text) {
  const ms = Date.parse(text.replace(/\.\d+/, '')), offset = Number.isNaN(ms) ? NaN : offsetAt(ms);
  return offset % MINUTE != 0 ? text
    : iso(ms + offset).slice(0, 19) + (/\.\d+/.exec(text) ?? '') + (zone == 'UTC' ? 'Z' : offsetText(ms));
}

// The node writes the times in its messages in UTC.
const inZone = text => text.replace(/\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z\b/g,
  time => Number.isNaN(Date.parse(time)) ? time : localTime(Date.parse(time)));

setZone('');
put('zone', new Option(`Local (${zone})`, ''),
  ...[...new Set(['UTC', ...Intl.supportedValuesOf('timeZone').map(zoneName).sort()])]
    .map(name => new Option(name, name)));
setZone(remembered('zone'));
