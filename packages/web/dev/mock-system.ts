/** Mock server routes for a node's System page and power menu. */
import { ok, type Route } from './mock-reply.ts';

const service = (name: string, desc: string, active: string, more = {}) => ({
  service: name,
  name,
  desc,
  state: active === 'active' ? 'running' : 'dead',
  'active-state': active,
  'unit-state': 'enabled',
  ...more,
});

const services = [
  service('chrony', 'chrony, an NTP client/server', 'active'),
  service('cron', 'Regular background program processing daemon', 'inactive'),
  service('postfix', 'Postfix Mail Transport Agent', 'failed'),
  service('pvedaemon', 'Ryokan: API daemon', 'active', { 'built-in': 1 }),
  service('pveproxy', 'Ryokan: web gateway', 'active', { 'built-in': 1 }),
];

export const systemRoutes: readonly Route[] = [
  ['GET /nodes/[^/]+/services', () => ok(services)],
  [
    'GET /nodes/[^/]+/time',
    () => ok({ time: 1_790_000_000, localtime: 1_790_032_400, timezone: 'Asia/Tokyo' }),
  ],
  ['GET /nodes/[^/]+/time-sync', () => ok({ synchronized: 1, service: 'chrony', active: 1, servers: [] })],
  ['GET /nodes/[^/]+/dns', () => ok({ search: 'example.com', dns1: '192.0.2.53' })],
  ['GET /nodes/[^/]+/hosts', () => ok({ data: '127.0.0.1 localhost\n192.0.2.11 pve1\n', digest: '0' })],
  ['GET /nodes/[^/]+/config', () => ok({ wakeonlan: 'BC:24:11:00:00:01', digest: '0' })],
  [
    'GET /nodes/[^/]+/ups',
    () =>
      ok([
        {
          source: 'ups@localhost',
          state: 'online',
          model: 'Acme 1500',
          charge: 100,
          runtime: 1560,
          load: 34,
        },
      ]),
  ],
  [
    'GET /nodes/[^/]+/temperatures',
    () =>
      ok([
        { chip: 'coretemp.0', sensor: 'Package id 0', celsius: 48, high: 80, critical: 100 },
        { chip: 'nvme0', sensor: 'Composite', celsius: 82.9, high: 81.9 },
      ]),
  ],
  ['GET /nodes/[^/]+/watchdog', () => ok({ identity: 'iTCO_wdt', tested: 1 })],
];
