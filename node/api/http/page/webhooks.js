// webhooks.js - lets an admin add, change, test and remove webhooks, at the end of the Alerts view.
//
// The node never returns a URL or a credential. So their fields start empty, which keeps what is stored. Once one is
// entered, the node needs all of them.

// The node ends a test after 8 s, and may first wait for a leader.
const WEBHOOK_TIMEOUT_MS = 20000;
const WEBHOOK_FORMATS = {ntfy: 'ntfy, or plain text', teams: 'Microsoft Teams',
  alertmanager: 'JSON, as from Alertmanager (Node-RED)'};
const WEBHOOK_LOGINS = {none: 'None', token: 'Bearer token', basic: 'User and password'};
const WEBHOOK_SECRETS = {url: Object.keys(WEBHOOK_LOGINS), token: ['token'], user: ['basic'], password: ['basic']};

// The result of the last test of each webhook, by its name: {style, text}. It has no style while the test runs.
const webhookTests = new Map();
let storedWebhooks = [];

const callWebhooks = (parameters, body) => within(WEBHOOK_TIMEOUT_MS, undefined,
  async signal => (await get('page/webhooks', parameters, signal, body)).json());

// ---- The elements ----

const webhookChoice = (text, name, choices) => make('label', {}, text,
  make('select', {name}, ...Object.entries(choices).map(([value, title]) => new Option(title, value))));
const webhookInput = (text, name, attributes) => make('label', {}, text,
  make('input', {name, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes}));

$('alerts').append(make('section', {id: 'webhooks', class: 'card', hidden: ''},
  make('div', {class: 'bar title'}, make('h2', {}, 'Webhooks'),
    make('div', {class: 'actions'}, button('Add webhook', () => editWebhook(), {id: 'add-webhook'}))),
  make('p', {id: 'webhooks-error', class: 'error', role: 'alert'}),
  make('div', {id: 'webhook-list'})));
$('webhooks').style.marginTop = '12px';

document.body.append(make('dialog', {id: 'webhook-dialog', class: 'card', 'aria-labelledby': 'webhook-heading'},
  make('form', {id: 'webhook-form'},
    make('h2', {id: 'webhook-heading'}),
    webhookInput('Name', 'name', {required: '', maxlength: 64, pattern: '[A-Za-z0-9][A-Za-z0-9._\\-]*',
      title: 'Letters, digits, dots, hyphens and underscores', placeholder: 'phone'}),
    webhookChoice('Format', 'format', WEBHOOK_FORMATS),
    webhookInput('URL', 'url', {type: 'url'}),
    webhookChoice('Authentication', 'login', WEBHOOK_LOGINS),
    webhookInput('Token', 'token'),
    webhookInput('User', 'user'),
    webhookInput('Password', 'password'),
    make('label', {class: 'check'}, make('input', {type: 'checkbox', name: 'resolved'}),
      'Also notify when an alert is resolved'),
    note('It gets the alerts of all databases. The URL and the credentials are stored encrypted, and never shown.'),
    make('p', {class: 'error', role: 'alert'}),
    make('div', {class: 'actions'}, make('button', {type: 'button', class: 'cancel'}, 'Cancel'),
      make('button', {class: 'primary'}, 'Save')))));

// A browser would offer to save a field of the type password, and fill it in with the token of the sign-in form.
for (const key of ['token', 'password']) $('webhook-form').elements[key].style.webkitTextSecurity = 'disc';

// What was typed must not stay in the page.
$('webhook-dialog').onclose = () => $('webhook-dialog').open || $('webhook-form').reset();

// ---- Changes and tests ----

// Without a webhook, it adds one.
function editWebhook(webhook) {
  const form = $('webhook-form').elements;
  const showSecrets = () => {
    const used = Object.keys(WEBHOOK_SECRETS).filter(key => WEBHOOK_SECRETS[key].includes(form.login.value));
    const areKept = used.every(key => WEBHOOK_SECRETS[key].includes(webhook?.login) && !form[key].value);
    for (const key of Object.keys(WEBHOOK_SECRETS)) {
      form[key].parentNode.hidden = form[key].disabled = !used.includes(key);
      form[key].required = !areKept;
      form[key].placeholder = areKept ? 'Unchanged' : key == 'url' ? 'https://' : '';
      form[key].oninput = showSecrets;
    }
  };
  $('webhook-form').reset();
  put('webhook-heading', webhook ? 'Change webhook' : 'Add webhook');
  form.name.value = webhook?.name ?? '';
  form.name.disabled = !!webhook;
  form.format.value = webhook?.format ?? 'ntfy';
  form.login.value = webhook?.login ?? 'none';
  form.resolved.checked = webhook?.send_resolved ?? true;
  (form.login.onchange = showSecrets)();
  openDialog('webhook-dialog', async () => {
    // The node would let a stored webhook replace a file of the same name.
    if (!webhook && storedWebhooks.some(({name}) => name == form.name.value))
      throw Error('A webhook of this name exists; choose another name.');
    const secrets = Object.keys(WEBHOOK_SECRETS).filter(key => !form[key].disabled).map(key => [key, form[key].value]);
    await callWebhooks({name: form.name.value, base: webhook?.version ?? 0}, JSON.stringify({format: form.format.value,
      login: form.login.value, send_resolved: form.resolved.checked, ...Object.fromEntries(secrets)}));
    webhookTests.delete(form.name.value);
    reloadAlerts();
    await showWebhooks();
  });
}

async function removeWebhook({name, version}) {
  if (!confirm(`Remove the webhook ${name}? It then gets no more notifications.`)) return;
  const {error} = await callWebhooks({name, base: version, drop: true}, '').catch(error => ({error}));
  webhookTests.delete(name);
  reloadAlerts();
  await showWebhooks();
  if (error) put('webhooks-error', error.message);
}

async function testWebhook(name) {
  if (webhookTests.has(name) && !webhookTests.get(name).style) return;
  webhookTests.set(name, {text: 'Sending a test alert…'});
  drawWebhooks();
  webhookTests.set(name, await callWebhooks({name, test: true}, '').then(({delivered, status, error}) => delivered
    ? {style: 'good', text: `Delivered, with HTTP status ${status}.`} : {style: 'bad', text: `Not delivered: ${error}`},
  ({message}) => ({style: 'bad', text: `The test has no result: ${message}`})));
  drawWebhooks();
}

// ---- The list ----

// Only the form's own documents can be changed here, and a file of the nodes can only be tested.
function webhookRow(webhook) {
  const {name, format, version} = webhook, {style = '', text = ''} = webhookTests.get(name) ?? {};
  const action = (title, onclick) => button(title, onclick, {class: 'small', 'aria-label': `${title} ${name}`});
  return [name, WEBHOOK_FORMATS[format] ?? (version ? 'Its own, from millrace config' : 'A file on the nodes'),
    make('div', {class: 'detail ' + style, role: 'status'}, text),
    make('div', {}, action('Test', () => testWebhook(name)),
      ...WEBHOOK_FORMATS[format] ? [' ', action('Change', () => editWebhook(webhook))] : [],
      ...version ? [' ', action('Remove', () => removeWebhook(webhook))] : [])];
}

function drawWebhooks() {
  putScrolled('webhook-list', storedWebhooks.length
    ? cardTable(['name', 'format', 'test', 'actions'], storedWebhooks.map(webhookRow))
    : note('There are no webhooks. Add one to get each alert on a phone, in Teams or in Node-RED.'));
}

// The status also has the webhooks from files. It lags, so it may still have one that was stored and is now removed.
const onceStored = new Set();

async function showWebhooks() {
  const {webhooks, error} = await callWebhooks({}).catch(error => ({error}));
  const isRefused = error?.cause == 403;
  // On a site without authentication, the message names the alternatives. Other users have no use for this card.
  $('webhooks').hidden = isRefused && !error.message.includes('access.required');
  $('add-webhook').hidden = $('webhook-list').hidden = isRefused;
  $('webhooks-error').className = isRefused ? 'notice' : 'error';
  put('webhooks-error', error ? error.message.replace(/^./, first => first.toUpperCase()) + '.' : '');
  if (error) return;
  for (const {name} of webhooks) onceStored.add(name);
  const files = (statusBefore?.rules?.webhooks ?? []).filter(({name}) => !onceStored.has(name));
  storedWebhooks = [...webhooks, ...files.map(({name}) => ({name}))];
  drawWebhooks();
}
