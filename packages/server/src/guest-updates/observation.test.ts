import { expect, test } from 'vitest';
import { findRegression, parseObservation, restartedUnits, runningServices } from './observation.ts';

const unit = (name: string, state: string, file = 'enabled', pid = 7) => {
  const [active, sub] = state.split('/');
  return `MainPID=${pid}\nId=${name}.service\nActiveState=${active}\nSubState=${sub}\nUnitFileState=${file}\n\n`;
};
const listener = (address: string) => `   0: ${address} 00000000:0000 0A 00000000:00000000\n`;
const web = unit('web', 'active/running');
const http = listener('00000000:0050');
const first = parseObservation(
  web +
    unit('packagekit', 'active/running', 'static') +
    unit('user@0', 'active/running') +
    http +
    listener('0100007F:177A') +
    listener('00000000:9C40'),
);
const before = runningServices(first);
const regression = (text: string) => findRegression(before, parseObservation(text));

test('watches no login, loopback port or ephemeral port', () => {
  expect(before).toEqual({ units: ['web.service', 'packagekit.service'], ports: [80] });
});

test('accepts the exit of a service that runs on demand, and the removal of a unit', () => {
  expect(regression(unit('packagekit', 'inactive/dead', 'static') + http)).toBeUndefined();
});

test.each([
  ['failed/failed', true],
  ['activating/auto-restart', false],
  ['inactive/dead', false],
])('names a service that is %s', (state, isFinal) => {
  const found = regression(unit('web', state) + http);
  expect([String(found?.reason), found?.isFinal]).toEqual([expect.stringContaining('web.service'), isFinal]);
});

test('names a port that has closed', () => {
  expect(String(regression(web)?.reason)).toMatch(/ports .*: 80$/);
});

test('finds a service that has another process', () => {
  expect(
    restartedUnits(before, first, parseObservation(unit('web', 'active/running', 'enabled', 8))),
  ).toEqual(['web.service']);
});
