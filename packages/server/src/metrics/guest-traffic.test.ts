import { expect, it } from 'vitest';
import { totalTraffic, trafficByGuest } from './guest-traffic.ts';

const traffic = trafficByGuest(
  new Map([
    ['tap100i0', { received: 1, sent: 10 }],
    ['tap100i2', { received: 2, sent: 20 }],
    ['tap100i2.5', { received: 64, sent: 64 }],
    ['tap1001i0', { received: 4, sent: 40 }],
    ['veth101i31', { received: 8, sent: 80 }],
  ]),
);

it('counts the network devices after a gap in the numbering', () => {
  expect(totalTraffic(traffic, 100)).toEqual({ netin: 30, netout: 3 });
});

it('counts the traffic of a guest without net0', () => {
  expect(totalTraffic(traffic, 101)).toEqual({ netin: 80, netout: 8 });
});

it('reports no traffic for a guest without network devices', () => {
  expect(totalTraffic(traffic, 102)).toEqual({ netin: 0, netout: 0 });
});
