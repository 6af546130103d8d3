// rejected.js - the MQTT and CoAP messages that were not understood, from the policy in which a database keeps them.

const REJECTED_READ = 500, REJECTED_SHOWN = 100, REJECTED_DATABASES_MAX = 32, PAYLOAD_SHOWN = 2000;
const REJECTED_TABLE = '"_rejected"."_messages"';

// A payload can have megabytes, so it is read only on request, and one at a time.
function payloadButton({db, time, topic}) {
  return button('Show', async ({target}) => {
    const q = `SELECT "payload", "payload_hex" FROM ${REJECTED_TABLE} WHERE time = ${literal(time)}` +
      `${topic == null ? '' : ` AND "topic" = ${literal(topic)}`} LIMIT 1`;
    const text = await deviceQuery(undefined, db, q).then(([one]) => {
      const [, payload, hex] = one?.values[0] ?? [];
      return payload || (hex ? '0x' + hex : '(empty)');
    }, error => error.message);
    target.replaceWith(detail(make('code', {}, text.slice(0, PAYLOAD_SHOWN), text.length > PAYLOAD_SHOWN ? '…' : '')));
  }, {class: 'small'});
}

// One row stands for the messages that have the same topic and reason.
async function showRejected(databases, signal) {
  const groups = new Map(), remarks = [];
  for (const db of databases.slice(0, REJECTED_DATABASES_MAX)) {
    const [{values = []} = {}] = await deviceQuery(signal, db, `SELECT "topic", "reason", "rejected" FROM ` +
      `${REJECTED_TABLE} WHERE "replayed" = false ORDER BY time DESC LIMIT ${REJECTED_READ}`).catch(error => {
      remarks.push(make('p', {class: 'error'}, `The messages of ${db} cannot be read: ${error.message}`));
      return [];
    });
    signal.throwIfAborted();
    if (values.length == REJECTED_READ) remarks.push(note(`Only the newest ${REJECTED_READ} of ${db} are counted.`));
    for (const [time, topic, reason, isRejected] of values) {
      const key = JSON.stringify([db, topic, reason]);
      if (!groups.has(key)) groups.set(key, {db, time, topic, reason, isRejected, count: 0});
      groups.get(key).count++;
    }
  }
  if (databases.length > REJECTED_DATABASES_MAX) remarks.push(note('Choose a database to see the messages of others.'));
  if (groups.size > REJECTED_SHOWN) remarks.push(note(`These are the newest ${REJECTED_SHOWN} topics and reasons.`));
  const rows = [...groups.values()].sort((a, b) => Date.parse(b.time) - Date.parse(a.time)).slice(0, REJECTED_SHOWN)
    .map(one => [one.topic ?? '(binary)', one.isRejected ? badge('bad', 'rejected') : badge('warn', 'values left out'),
      detail(one.reason ?? ''), one.count, localSecond(Date.parse(one.time)), one.db, payloadButton(one)]);
  putScrolled('rejected', ...remarks, ...rows.length
    ? [cardTable(['topic', 'outcome', 'reason', 'messages', 'last', 'database', 'payload'], rows),
      note('Remove the cause, and store them with ', make('code', {}, 'millrace mqtt replay'), '.')]
    : remarks.length ? [] : [note('No such message is kept.')]);
}
