import { expect, test } from 'vitest';
import { updateSection, type Values } from './edit.ts';
import { formatPair } from './http-request.ts';
import { notificationTestbed } from './testing/notification-testbed.ts';

const secret = [formatPair('host', 'old.example'), formatPair('key', 'hush')];
const targets = {
  smtp: { server: 'old.example', username: 'pve', password: 'hush' },
  gotify: { server: 'https://old.example', token: 'hush' },
  webhook: { url: 'https://{{ secrets.host }}/a', method: 'post', secret },
};

async function editorOf(type: keyof typeof targets) {
  const { store, add } = await notificationTestbed();
  await add(type, 'one', targets[type]);
  return (author: string, values: Values, removed: string[] = []) =>
    updateSection(store, type, 'one', { values, removed, digest: undefined }, { author, reach: 'any' });
}

test.each<[keyof typeof targets, Values, string]>([
  ['smtp', { server: 'new.example' }, 'password'],
  ['smtp', { port: 2525 }, 'password'],
  ['smtp', { mode: 'insecure', port: 465 }, 'password'],
  ['gotify', { server: 'http://old.example' }, 'token'],
  ['webhook', { url: 'https://{{ secrets.host }}/b', secret: ['name=host', 'name=key'] }, 'secret'],
  ['webhook', { url: 'https://{{#if fields.job-id}}new.example/{{/if}}{{ secrets.host }}/a' }, 'secret'],
  ['webhook', { secret: [formatPair('host', 'new.example'), 'name=key'] }, 'secret'],
])('lets only root@pam keep the secrets of %s with %j', async (type, values, option) => {
  const change = await editorOf(type);
  await expect(change('ops@pve', values)).rejects.toMatchObject({
    errors: { [option]: expect.stringContaining('Enter these again') },
  });
  await change('root@pam', values);
});

test.each<[keyof typeof targets, Values, string[]]>([
  ['smtp', { server: 'old.example', port: 465, mode: 'tls' }, []],
  ['smtp', { server: 'new.example', password: 'hush' }, []],
  ['smtp', { server: 'new.example' }, ['password']],
  ['gotify', { server: 'https://old.example/' }, []],
  ['gotify', { server: 'https://new.example', token: 'hush' }, []],
  ['webhook', { ...targets.webhook, secret: ['name=host', formatPair('key', 'new')] }, []],
  ['webhook', { url: 'https://new.example', secret }, []],
])('lets any editor change %s with %j, deleting %j', async (type, values, removed) => {
  await (await editorOf(type))('ops@pve', values, removed);
});
