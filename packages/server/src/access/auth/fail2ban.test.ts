import { expect, test } from 'vitest';
import { failedLoginLine } from './fail2ban.ts';

test("the usual filter finds the client's address, whatever the reason quotes", () => {
  const line = failedLoginLine('192.0.2.1', 'a@pve', failedLoginLine('192.0.2.2', 'b@pve', 'wrong'));
  expect(/^.*authentication failure; rhost=(\S+) user=.* msg=/.exec(line)?.[1]).toBe('192.0.2.1');
});
