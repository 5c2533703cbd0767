import { expect, it } from 'vitest';
import { requireRelease, versionAfterInstall } from './ceph-packages.ts';

const policy = (installed: string, candidate: string) =>
  `ceph-mon:\n  Installed: ${installed}\n  Candidate: ${candidate}\n`;

it('expects the candidate, unless a version is already installed', () => {
  expect(versionAfterInstall(policy('(none)', '1:19.2.3-1'))).toBe('19.2.3-1');
  expect(versionAfterInstall(policy('18.2.7+ds-1', '19.2.3-1'))).toBe('18.2.7+ds-1');
  expect(versionAfterInstall(policy('(none)', '(none)'))).toBeUndefined();
});

it('refuses to install another release than the requested one', () => {
  expect(requireRelease('19.2.3-1', 'squid')).toBe('19.2.3-1');
  expect(() => requireRelease('18.2.7+ds-1', 'squid')).toThrow("not the release 'squid'");
  expect(() => requireRelease(undefined, undefined)).toThrow('no repository');
});
