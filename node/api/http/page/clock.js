// clock.js - the site's time, and how long ago something happened. Neither trusts the browser's clock to be right.

const SECOND = 1000, MINUTE = 6e4, HOUR = 36e5, DAY = 864e5;

// The browser's wall clock can be set back, and its monotonic clock stops while the machine sleeps. So a moment is
// noted on both, and the longer of the two durations counts. What has never happened is infinitely long ago.
const moment = () => ({wall: Date.now(), steady: performance.now()});
const since = then => then ? Math.max(Date.now() - then.wall, performance.now() - then.steady) : Infinity;

// The site's time in the last status, and the moment at which that arrived.
let siteClock = {ms: Date.now(), steady: performance.now()}, clockSetAt;

function setClock(ms) {
  siteClock = {ms, steady: performance.now()};
  clockSetAt = moment();
}

const now = () => Math.round(siteClock.ms + performance.now() - siteClock.steady);
