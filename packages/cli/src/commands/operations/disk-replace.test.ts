import { disksReplace } from '@ryokan/api/methods/storage/disk-replacement.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../../manifest-build.ts';
import { runTest } from '../../test-support.ts';
import { fakeDaemon } from '../../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest([disksReplace], '1.2.3');
const results: Readonly<Record<string, unknown>> = {
  members: [
    { member: 'md/md0/sda3', array: 'md md0', state: 'unbootable', disk: '/dev/sda' },
    { member: 'md/md0/missing1', array: 'md md0', state: 'missing' },
  ],
  list: [{ devpath: '/dev/sdc', size: 1024 ** 4 }],
  replace: { steps: ['Copy.'], warnings: [] },
};

it.each<[string, string[], string[] | undefined, string[]]>([
  ['replaces the selected disks', [], ['2', '1', 'yes'], ['md/md0/missing1 /dev/sdc']],
  ['completes an interrupted replacement', [], ['1', 'yes'], ['md/md0/sda3 /dev/sda']],
  ['completes it for a given member', ['md/md0/sda3', '--yes'], undefined, ['md/md0/sda3 /dev/sda']],
  ['asks nothing with --yes', ['md/md0/sdb3', '/dev/sdd', '--yes'], undefined, ['md/md0/sdb3 /dev/sdd']],
  ['changes nothing without a confirmation', [], ['2', '1', ''], []],
  ['changes nothing without a terminal', ['md/md0/sdb3', '/dev/sdd'], undefined, []],
  ['changes nothing in a dry run', ['md/md0/sdb3', '/dev/sdd', '--yes', '--dry-run'], undefined, []],
])('pvenode disk replace %s', async (_title, args, answers, expected) => {
  daemon.handle = ({ verb, path }) =>
    verb === 'GET'
      ? { body: { data: results[path.split('/').at(-1) ?? ''] } }
      : { status: 500, body: { data: null } };
  await runTest(['pvenode', 'disk', 'replace', ...args], {
    socket: daemon.socket,
    manifest: () => manifest,
    askLine: answers && (async () => answers.shift() ?? ''),
  });
  const posts = daemon.received.filter(({ verb }) => verb === 'POST');
  expect(posts.map(({ params }) => `${params.get('member')} ${params.get('disk')}`)).toEqual(expected);
});
