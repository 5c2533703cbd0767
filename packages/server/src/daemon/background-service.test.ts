import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, expect, test } from 'vitest';
import { createLogger } from '../host/log.ts';
import { type BackgroundService, fromComponent, fromStarter, startServices } from './background-service.ts';

const log = createLogger('test', 'silent');
let events: string[];
beforeEach(() => {
  events = [];
});

const record = (event: string) => void events.push(event);
const fail = (message: string) => () => Promise.reject(new Error(message));

const fast = (name: string) =>
  fromStarter(name, () => {
    record(`start ${name}`);
    return () => record(`stop ${name}`);
  });

const slow = (name: string) =>
  fromComponent(name, {
    open: () => nextTurn(`start ${name}`).then(record),
    close: () => nextTurn(`stop ${name}`).then(record),
  });

test('starts services one at a time and stops them in reverse order', async () => {
  const stop = await startServices([fast('a'), slow('b'), fast('c')], log);
  expect(events).toEqual(['start a', 'start b', 'start c']);
  await stop();
  expect(events.slice(3)).toEqual(['stop c', 'stop b', 'stop a']);
});

test('stops only the earlier services when one fails to start', async () => {
  const alreadyOpen: BackgroundService = { name: 'a', stop: () => record('stop a') };
  const broken = { ...fast('c'), start: fail('port in use'), stop: () => record('stop c') };
  await expect(startServices([alreadyOpen, slow('b'), broken, fast('d')], log)).rejects.toThrow(
    'port in use',
  );
  expect(events).toEqual(['start b', 'stop b', 'stop a']);
});

test('stops the remaining services and reports the start error when a stop fails', async () => {
  const services = [fast('a'), { name: 'b', stop: fail('stop') }, { name: 'c', start: fail('start') }];
  await expect(startServices(services, log)).rejects.toThrow('start');
  expect(events).toEqual(['start a', 'stop a']);
});

test('stops each service once when stopped twice', async () => {
  const stop = await startServices([slow('a')], log);
  await Promise.all([stop(), stop()]);
  expect(events).toEqual(['start a', 'stop a']);
});
