/** Translates the server's notifications with the messages of the Web UI, as the built daemon does. */
import { msg } from '@ryokan/api/text.ts';
import { failureEvent } from '@ryokan/server/ha/runtime/failure-report.ts';
import { eventOf, newFindingsMessage, summaryMessage } from '@ryokan/server/health/messages.ts';
import { finding } from '@ryokan/server/host/health-check.ts';
import { testEvent } from '@ryokan/server/notifications/send.ts';
import { translateEvent } from '@ryokan/server/notifications/templates/translation.ts';
import { expect, test } from 'vitest';
import { messages } from '../../packages/web/src/i18n/ja/messages.ts';

const text = msg`[guest.missing] guest ${100} does not exist`;
const found = { ...finding('f1', 'warning', text, { evidence: text, remedy: text }), check: 'c1', since: 0 };

test.each([
  testEvent('t1', 'n1'),
  failureEvent({ node: 'n1', services: new Map([['vm:100', 'n2']]) }, 0),
  eventOf(newFindingsMessage([found], String), 'n1'),
  eventOf(summaryMessage([found], String), 'n1'),
])('leaves no English in the queued notification $subject', (event) => {
  const translated = translateEvent(JSON.parse(JSON.stringify(event)), messages);
  expect(translated.subject + translated.text.replace('ha-manager status', '')).not.toMatch(/[a-z]{3}/);
});

test('keeps a notification that an earlier release has queued', () => {
  const { texts: _texts, ...event } = testEvent('t1', 'n1');
  expect(translateEvent(event, messages)).toEqual(event);
});
