import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { describe, expect, test } from 'vitest';
import { maxNames, parseReport } from './report.ts';

const apt = `@apt
3 upgraded, 1 newly installed, 0 to remove and 2 not upgraded.
Inst tzdata [2025a-1] (2025b-1 Debian:13.1/stable [all])
Inst security-tool [1] (2 Debian:13.1/stable [amd64]) [other:amd64 ]
Inst libssl3:amd64 [3.5.0-1] (3.5.1-1 Debian:13.1/stable, Debian-Security:13/stable-security [amd64])
Inst linux-image-6.12.2 (6.12.2-1 Debian-Security:13/stable-security [amd64])
Conf tzdata (2025b-1 Debian:13.1/stable [all])
Conf half-done (1 Debian:13.1/stable [all])
`;

describe('parseReport', () => {
  test("counts apt's upgrades and unconfigured packages, but no new dependency", () => {
    expect(parseReport(`ended 0\n${apt}@reboot\n@end\n`)).toEqual({
      count: 4,
      security: 1,
      held: 2,
      needsReboot: true,
      isHalfInstalled: true,
      names: ['libssl3:amd64', 'tzdata', 'security-tool', 'half-done'],
    });
  });

  test('names the held packages, and counts the security updates among them', () => {
    const upgradable = `@upgradable
Listing...
curl/stable 2 amd64 [upgradable from: 1]
libssl3/stable-security 3.5.1-1 amd64 [upgradable from: 3.5.0-1]
sudo/stable,stable-security 2 amd64 [upgradable from: 1]
`;
    expect(parseReport(`${apt}${upgradable}@end`)).toMatchObject({
      held: 2,
      heldSecurity: 1,
      heldNames: ['sudo', 'curl'],
    });
  });

  test("reads dnf's wrapped lines, and leaves out obsoleted packages", () => {
    const all =
      '\nopenssl.x86_64  1:3.2.2-6.el9  baseos\npython3.12-long.noarch\n    1.0-1.el9  appstream\nObsoleting Packages\nold.noarch  1-1  baseos\n';
    expect(parseReport(`@dnf\n${all}@security\nopenssl.x86_64  1:3.2.2-6.el9  baseos\n@end`)).toMatchObject({
      count: 2,
      security: 1,
      names: ['openssl', 'python3.12-long'],
    });
  });

  test.each([
    '@dnf\nbash.x86_64  5-1  baseos\n@end',
    '@apk\n( 1/10) Upgrading musl (1.2.5-r0 -> 1.2.5-r1)\n@end',
  ])('leaves the number of security updates unknown for %j', (report) =>
    expect(parseReport(report)).toEqual({
      count: 1,
      held: 0,
      needsReboot: false,
      names: [expect.any(String)],
    }),
  );

  test.each(['', apt, '@apt\n@end', '@end'])('refuses the incomplete report %#', (report) => {
    expect(() => parseReport(report)).toThrow('valid list');
  });

  test('returns only bounded, plain names for any text', () => {
    const random = seededRandom(1);
    const pick = (items: readonly string[]) => items[Math.floor(random() * items.length)] ?? '';
    const pieces = [
      '\nInst ',
      '\nConf ',
      '\n(1/1) Upgrading ',
      '\n@security\n',
      '\n',
      ' [1] (2 security)',
      '.x 1 r',
    ];
    const noise = ['a', 'b1', ' ', '\x1b[2J', '<b>', '日本', '\r', '\0', 'x'.repeat(2000)];
    for (let round = 0; round < 300; round++) {
      const text = Array.from({ length: 400 }, () => pick(random() < 0.4 ? pieces : noise)).join('');
      const { names, count, security = 0 } = parseReport(`${pick([apt, '@dnf\n', '@apk\n'])}${text}\n@end`);
      expect(names.join('')).toMatch(/^[\w.+:-]*$/);
      expect(names.length).toBeLessThanOrEqual(maxNames);
      expect(security).toBeLessThanOrEqual(count);
    }
  });
});
