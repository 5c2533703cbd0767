import { expect, test } from 'vitest';
import { storeWith } from '../../config-store/catalog/testing/samples.fixture.ts';
import { confirmationWrites } from '../../config-store/documents/confirmed-files.ts';
import { textOfBytes } from '../../config-store/documents/file-content.ts';
import { tableOf } from './format-helpers.ts';
import { applyTemplates, confirmTemplates, templatesCheck } from './message-templates.ts';

const prefix = 'notification-templates/default/vzdump';
const guests = tableOf(
  [
    ['name', 'Name'],
    ['size', 'Size', 'human-bytes'],
  ],
  [{ name: '<a>', size: 2048 }],
);
const event = {
  severity: 'error',
  time: 0,
  fields: { type: 'vzdump', hostname: 'one' },
  subject: 'built-in',
  text: '<b>',
  data: { guests, time: 61 },
} as const;

test('applies the templates of an earlier release only after a confirmation', async () => {
  const store = await storeWith({
    [`${prefix}-subject.txt.hbs`]: '{{hostname}}\n{{duration time}}\n',
    [`${prefix}-body.txt.hbs`]: '{{message}}\n{{table guests}}',
    [`${prefix}-body.html.hbs`]: '{{message}} {{{message}}} {{table guests}}',
  });
  expect(applyTemplates(store, event, 'ops')).toEqual(event);
  expect(await templatesCheck(store).run()).toHaveLength(1);
  await confirmTemplates(store, 'test');
  expect(applyTemplates(store, event, 'ops')).toMatchObject({
    subject: 'one 1m 1s',
    text: '<b>\nName    Size\n<a>     2.00 KiB\n',
    html: expect.stringMatching(/^&#60;b&#62; <b> <table.*<td>&#60;a&#62;</s),
  });
  expect(await templatesCheck(store).run()).toEqual([]);
});

test('reports invalid and misnamed templates, and keeps the built-in text', async () => {
  const store = await storeWith({ [`${prefix}-body.txt.hbs`]: '{{#if a}}', [`${prefix}-subject.hbs`]: 'x' });
  await confirmTemplates(store, 'test');
  expect(applyTemplates(store, event, 'ops')).toEqual(event);
  expect(await templatesCheck(store).run()).toHaveLength(2);
});

test('keeps the built-in text for a stored template in Shift JIS, and drops a byte order mark', async () => {
  const store = await storeWith({
    [`${prefix}-body.txt.hbs`]: textOfBytes(Buffer.from('8eb89473', 'hex')),
    [`${prefix}-body.html.hbs`]: '\uFEFF<p>',
  });
  // A template that an earlier release has already confirmed.
  await store.commit([], confirmationWrites(store.list('notification-templates/')), { author: 'test' });
  expect(applyTemplates(store, event, 'ops')).toEqual({ ...event, html: '<p>' });
  expect(await templatesCheck(store).run()).toHaveLength(1);
});
