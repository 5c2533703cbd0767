/** Tests the configuration and the requests of webhook and Gotify targets, and the presets. */
import { webhookPresets } from '@ryokan/api/methods/cluster/notification-extensions.ts';
import { expect, test } from 'vitest';
import { notificationSections, originOf } from './config.ts';
import { createSection, removeSection, subscriptionNotes, updateSection } from './edit.ts';
import { formatPair } from './http-request.ts';
import { presetValues } from './presets.ts';
import { httpReceiver, notificationTestbed } from './testing/notification-testbed.ts';

const setUp = () => Promise.all([notificationTestbed(), httpReceiver()]);
const awkward = '旅館 "web" \\ {{secrets.path}} <!channel> @everyone [a](b) ``` & \r\nX-Other: 1';

test('renders the URL, headers and body of a webhook', async () => {
  const [bed, server] = await setUp();
  await bed.add('webhook', 'hook', {
    url: `${server.url}/{{ url-encode secrets.key }}?job={{ fields.job-id }}`,
    method: 'put',
    header: [formatPair('X-Title', '{{ title }}')],
    body: btoa('{"text": "{{ escape message }}", "at": {{ timestamp }}, "fields": {{ json fields }}}'),
    secret: [formatPair('key', "it's (a) key")],
  });
  const fields = { 'job-id': 'daily' };
  await bed.notify({ subject: awkward, text: awkward, time: 5999, fields });
  await bed.flush();
  const [{ method, url, headers, body } = expect.fail()] = server.received;
  expect([method, url]).toEqual(['PUT', '/it%27s%20%28a%29%20key?job=daily']);
  expect(Buffer.from(String(headers['x-title']), 'latin1').toString()).toBe(awkward.replace('\r\n', ' '));
  expect([headers['x-other'], headers['content-type']]).toEqual([undefined, undefined]);
  expect(JSON.parse(body)).toEqual({ text: awkward, at: 5, fields });
});

test('sends a readable message to a webhook that has only a URL', async () => {
  const [bed, server] = await setUp();
  await bed.add('webhook', 'hook', { url: server.url, method: 'post' });
  await bed.notify({
    subject: 'Backup of <web> failed',
    text: awkward,
    time: 5999,
    fields: { type: 'vzdump' },
  });
  await bed.flush();
  const [{ headers, body } = expect.fail()] = server.received;
  expect(headers['content-type']).toBe('application/json');
  expect(JSON.parse(body)).toEqual({
    text: expect.stringMatching(/^Backup of &lt;web&gt; failed\n旅館 "web".*&lt;!channel&gt;/),
    title: 'Backup of <web> failed',
    message: awkward,
    severity: 'error',
    timestamp: 5,
    fields: { type: 'vzdump' },
  });
});

test.each([
  [
    'plain text if its header asks for it',
    formatPair('content-type', 'text/plain'),
    'Backup failed\n\nNo space',
  ],
  ['no body if a header has the message', formatPair('Message', '{{ message }}'), ''],
])('a webhook without a body sends %s', async (_, header, body) => {
  const [bed, server] = await setUp();
  await bed.add('webhook', 'hook', { url: server.url, method: 'post', header: [header] });
  await bed.notify({ text: 'No space' });
  await bed.flush();
  expect(server.received).toMatchObject([{ body }]);
});

test('sends a Gotify message with its token and priority', async () => {
  const [bed, server] = await setUp();
  await bed.add('gotify', 'phone', { server: `${server.url}/push/`, token: 'A.token' });
  await bed.notify({ text: 'a ``` b' });
  await bed.flush();
  expect(server.received).toMatchObject([
    { url: '/push/message', headers: { authorization: 'Bearer A.token', 'x-gotify-key': 'A.token' } },
  ]);
  expect(JSON.parse(server.received[0]?.body ?? '')).toEqual({
    title: 'Backup failed',
    message: '```\na `\u200b`\u200b` b\n```',
    priority: 9,
    extras: { 'client::display': { contentType: 'text/markdown' } },
  });
});

test.each(webhookPresets)('the %s preset fits the service and hides its URL', async (preset) => {
  const [bed, server] = await setUp();
  await bed.add(
    'webhook',
    'chat',
    presetValues(preset, `${server.url}/hooks/hidden-path?sig=hidden%2Fsig`, 'hidden token'),
  );
  server.reply.status = 400;
  await bed.notify({ subject: awkward.repeat(9), text: `${awkward}${'`'.repeat(9000)}` });
  await bed.flush();
  const [{ url, headers, body } = expect.fail()] = server.received;
  expect(url).toBe('/hooks/hidden-path?sig=hidden%2Fsig');
  const history = JSON.stringify(await bed.history());
  expect(history).toContain('400 (echo /<masked> Bearer <masked>)');
  expect(history + bed.store.get('notifications.cfg')?.text).not.toContain('hidden');
  if (preset === 'ntfy') {
    expect([headers.priority, body.startsWith(awkward), Buffer.byteLength(body)]).toEqual(['5', true, 4000]);
    return;
  }
  const payload = JSON.parse(body);
  if (preset === 'slack') {
    expect(payload.text).not.toContain('<');
    const [header, section] = payload.blocks.map(({ text }: { text: object }) => text);
    expect([header.type, section.type]).toEqual(['plain_text', 'plain_text']);
    expect([header.text.length <= 150, section.text.length <= 3000]).toEqual([true, true]);
  } else if (preset === 'discord') {
    expect(payload.allowed_mentions).toEqual({ parse: [] });
    expect(payload.embeds[0].description.length).toBeLessThanOrEqual(4096);
    expect(payload.embeds[0].description.split('```')).toHaveLength(3);
  } else {
    const [run] = payload.attachments[0].content.body[1].inlines;
    expect([run.type, run.text.startsWith(awkward)]).toEqual(['TextRun', true]);
  }
});

test('keeps, replaces and removes secrets together with their target', async () => {
  const [bed, server] = await setUp();
  const stored = () => bed.store.get('priv/notifications.cfg')?.text;
  await bed.add('webhook', 'hook', {
    url: server.url,
    method: 'get',
    secret: [formatPair('a', '1'), formatPair('b', '2')],
  });
  await bed.change('webhook', 'hook', { secret: ['name=a', formatPair('c', '3')] });
  await bed.change('webhook', 'hook', { comment: 'x' });
  expect(stored()).toBe('webhook: hook\n\tsecret name=a,value=MQ==\n\tsecret name=c,value=Mw==\n');
  await bed.change('matcher', 'default-matcher', {}, ['target']);
  await removeSection(bed.store, 'webhook', 'hook', 'test');
  expect(stored()).toBe('');
});

test.each<[string, unknown]>([
  ['url', 'ftp://127.0.0.1/'],
  ['url', undefined],
  ['body', 'not base64'],
  ['body', btoa('{{#if title}}')],
  ['header', ['name=A']],
  ['header', [formatPair('A', '{{ nothing title }}')]],
  ['secret', ['name=unknown']],
  ['secret', [formatPair('a', '1'), formatPair('a', '2')]],
])('rejects a webhook whose %s is %j and changes nothing', async (key, value) => {
  const [bed, server] = await setUp();
  await bed.add('webhook', 'hook', { url: server.url, method: 'get' });
  const before = bed.store.list('');
  await expect(bed.change('webhook', 'hook', { [key]: value })).rejects.toMatchObject({
    errors: { [key]: expect.any(String) },
  });
  expect(bed.store.list('')).toEqual(before);
});

test('applies the egress policy of the user who last changed the request', async () => {
  const [bed, server] = await setUp();
  const limited = { author: 'ops@pve', reach: 'network' } as const;
  const change = (name: string, values: object, removed: string[] = []) =>
    updateSection(bed.store, 'webhook', name, { values: { ...values }, removed, digest: undefined }, limited);
  const forbidden = { code: 'forbidden' };
  const values = { url: server.url, method: 'get' };
  await expect(createSection(bed.store, 'webhook', 'own', values, limited)).rejects.toMatchObject(forbidden);
  await bed.add('webhook', 'hook', values);
  await change('hook', { ...values, comment: 'the request stays the same' });
  await expect(change('hook', { body: btoa('other') })).rejects.toMatchObject(forbidden);
  // A name is checked when it is resolved.
  await change('hook', { url: server.url.replace('127.0.0.1', 'localhost') });
  await expect(change('hook', {}, ['url-reach'])).rejects.toMatchObject(forbidden);
  await bed.notify();
  await bed.flush();
  expect(await bed.history()).toMatchObject([
    { status: 'failed', error: expect.stringContaining('permission') },
  ]);
  expect(server.received).toEqual([]);
});

test('rejects an expression next to other rules', async () => {
  const bed = await notificationTestbed();
  const values = { expression: '{"constant":true}' };
  await expect(bed.change('matcher', 'default-matcher', values)).rejects.toMatchObject({
    errors: { expression: expect.stringContaining("'mode'") },
  });
  await bed.change('matcher', 'default-matcher', values, ['mode']);
});

test('restores the defaults when a modified built-in target is deleted', async () => {
  const { store, change } = await notificationTestbed();
  await change('sendmail', 'mail-to-root', { mailto: ['it@example.com'] });
  expect(notificationSections(store, 'sendmail').map(originOf)).toEqual(['modified-builtin']);
  await removeSection(store, 'sendmail', 'mail-to-root', 'test');
  expect(notificationSections(store, 'sendmail').map(originOf)).toEqual(['builtin']);
});

test('rejects a matcher with a missing target, and the removal of a target in use', async () => {
  const bed = await notificationTestbed();
  const missing = { errors: { target: expect.stringContaining("'typo'") } };
  await bed.add('sendmail', 'local', { mailto: ['root'] });
  await expect(bed.add('matcher', 'new', { target: ['local', 'typo'] })).rejects.toMatchObject(missing);
  await expect(bed.change('matcher', 'default-matcher', { target: ['typo'] })).rejects.toMatchObject(missing);
  await expect(removeSection(bed.store, 'sendmail', 'local', 'test')).rejects.toMatchObject({
    errors: { name: expect.stringContaining('default-matcher') },
  });
  await bed.store.commit([], [{ path: 'notifications.cfg', text: 'matcher: old\n\ttarget gone\n' }]);
  await bed.change('matcher', 'old', { target: ['gone', 'mail-to-root'] });
});

test('removes a target and its entries in all matchers together', async () => {
  const bed = await notificationTestbed();
  await bed.add('sendmail', 'local', { mailto: ['root'] });
  await bed.add('matcher', 'both', { target: ['local', 'mail-to-root'] });
  await removeSection(bed.store, 'sendmail', 'local', 'test', { unsubscribe: true });
  expect(bed.store.get('notifications.cfg')?.text).not.toContain('local');
  expect(notificationSections(bed.store, 'matcher').find(({ id }) => id === 'both')?.lines).toEqual([
    ['target', 'mail-to-root'],
  ]);
});

test('rejects a calendar rule with an impossible time', async () => {
  const bed = await notificationTestbed();
  const set = (text: string) => bed.change('matcher', 'default-matcher', { 'match-calendar': [text] });
  for (const text of ['9:75-99', '9:60-17', 'mon 9-25', '9-24:01'])
    await expect(set(text)).rejects.toMatchObject({ errors: { 'match-calendar': expect.any(String) } });
  for (const text of ['0-24', 'fri 22:59-06:00', 'sat,sun']) await set(text);
});

test('notes that a disabled default matcher sends nothing to a new target', async () => {
  const bed = await notificationTestbed();
  expect(subscriptionNotes(bed.store, 'chat')).toEqual([]);
  await bed.change('matcher', 'default-matcher', { disable: true });
  expect(String(subscriptionNotes(bed.store, 'chat'))).toContain("'chat' receives no notifications");
});
