// rejected.js - the MQTT and CoAP messages that were not understood, from the policy in which a database keeps them.

const REJECTED_READ = 1000, REJECTED_READS_MAX = 20, REJECTED_COUNTED = 100, REJECTED_SHOWN = 300;
const SENDERS_PER_TOPIC = 10, TOPICS_PER_SENDER = 100, REJECTED_DATABASES_MAX = 32, PAYLOAD_SHOWN = 2000;
const REJECTED_POLICY = '_rejected', REJECTED_TABLE = `"${REJECTED_POLICY}"."_messages"`;

// A payload can have megabytes, so it is read only on request, and one at a time.
function payloadButton({db, time, topic}) {
  return button('Show', async ({target}) => {
    const q = `SELECT "payload", "payload_hex" FROM ${REJECTED_TABLE} WHERE time = ${literal(time)}` +
      `${topic == null ? '' : ` AND "topic" = ${literal(topic)}`} LIMIT 1`;
    const text = await deviceQuery(undefined, {db}, q).then(([one]) => {
      const [, payload, hex] = one?.values[0] ?? [];
      return payload || (hex ? '0x' + hex : '(empty)');
    }, error => error.message);
    target.replaceWith(detail(make('code', {}, text.slice(0, PAYLOAD_SHOWN), text.length > PAYLOAD_SHOWN ? '…' : '')));
  }, {class: 'small'});
}

// The port gives a device without an identifier another one for each connection.
const isAssigned = source => source.startsWith('auto-');

// The fields that the messages of one row share: a topic and a sender. One that keeps changing either of them gets a
// last row for all the rest.
function rejectedKey({topic, source}, groups) {
  const ofTopic = groups.filter(one => one.topic == topic), ofSender = groups.filter(one => one.source == source);
  if (ofTopic.some(one => one.key.source == source && 'topic' in one.key)) return {topic, source};
  if (ofSender.length >= TOPICS_PER_SENDER) return {source};
  return isAssigned(source) || ofTopic.length >= SENDERS_PER_TOPIC ? {topic} : {topic, source};
}

// Reads from the newest message back. Later queries skip the rows that have over REJECTED_COUNTED messages, and so
// reach those of others. Each row keeps its newest message.
async function readRejected(db, signal, remarks) {
  if (!(await deviceNames(signal, {db}, 'SHOW RETENTION POLICIES')).includes(REJECTED_POLICY)) return [];
  const groups = new Map(), differs = ([field, value]) => `${quote(field)}::field != ${literal(value ?? '')}`;
  for (let reads = 0, before; reads < REJECTED_READS_MAX && groups.size <= REJECTED_SHOWN; reads++) {
    const skipped = [...groups.values()].filter(one => one.count > REJECTED_COUNTED);
    const conditions = ['"replayed" = false', ...before ? [`time < ${literal(before)}`] : [],
      ...skipped.map(({key}) => `(${Object.entries(key).map(differs).join(' OR ')})`)];
    const [{values = []} = {}] = await deviceQuery(signal, {db}, 'SELECT "topic", "source", "reason", "rejected" ' +
      `FROM ${REJECTED_TABLE} WHERE ${conditions.join(' AND ')} ORDER BY time DESC LIMIT ${REJECTED_READ}`);
    for (const [time, topic, sender, reason, isRejected] of values) {
      const source = sender ?? '', key = rejectedKey({topic, source}, [...groups.values()]), id = JSON.stringify(key);
      if (!groups.has(id)) groups.set(id, {db, key, time, topic, source, reason, isRejected, count: 0});
      groups.get(id).count++;
      before = time;
    }
    if (values.length < REJECTED_READ) return [...groups.values()];
  }
  remarks.push(note(`The older messages of ${db} are not counted.`));
  return [...groups.values()];
}

function rejectedRow(one) {
  const {key, count} = one;
  return ['topic' in key ? key.topic ?? '(binary)' : `Further topics, such as ${one.topic}`,
    one.isRejected ? badge('bad', 'rejected') : badge('warn', 'values left out'), detail(one.reason ?? ''),
    count > REJECTED_COUNTED ? `over ${REJECTED_COUNTED}` : count, localSecond(Date.parse(one.time)),
    isAssigned(one.source) ? 'no client ID' : key.source ?? 'further senders', one.db, payloadButton(one)];
}

async function showRejected(databases, signal) {
  const groups = [], remarks = [];
  for (const db of databases.slice(0, REJECTED_DATABASES_MAX)) {
    groups.push(...await readRejected(db, signal, remarks).catch(error => {
      remarks.push(make('p', {class: 'error'}, `The messages of ${db} cannot be read: ${error.message}`));
      return [];
    }));
    signal.throwIfAborted();
  }
  if (databases.length > REJECTED_DATABASES_MAX) remarks.push(note('Choose a database to see the messages of others.'));
  if (groups.length > REJECTED_SHOWN) remarks.push(note(`These are the newest ${REJECTED_SHOWN} topics and senders.`));
  const rows = groups.sort((a, b) => Date.parse(b.time) - Date.parse(a.time)).slice(0, REJECTED_SHOWN).map(rejectedRow);
  putScrolled('rejected', ...remarks, ...rows.length
    ? [cardTable(['topic', 'outcome', 'last reason', 'messages', 'last', 'sender', 'database', 'payload'], rows),
      note('Remove the cause, and store them with ', make('code', {}, 'millrace mqtt replay'), '.')]
    : remarks.length ? [] : [note('No such message is kept.')]);
}
