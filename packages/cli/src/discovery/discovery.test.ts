import { expect, it } from 'vitest';
import { runTest } from '../test-support.ts';

const usages = 'up [--port N]\nstatus\nlab up|down [--ceph] [--output-format text|json]\nlab cut NODE';
const run = (line: string) => runTest(line.split(' '), { env: { RYOKAN_USAGES: usages } });

it.each([
  ['qm help start --verbose', /^USAGE: qm start/],
  ['qm help --verbose 1 start', /^USAGE: qm start/],
  ['qm help start --verbose 0', /^qm start .*\n$/],
  ['qm h conf', /^USAGE: qm config/],
  ['qm help --verbose', /USAGE: qm create.*USAGE: qm start/s],
  ['qm disk --help', /^qm disk import/],
  ['qm disk help resize', /^USAGE: qm disk resize/],
  ['qm guest cmd 100 --help', /qm agent ping/],
  ['pvesh help get -v', /^USAGE: pvesh get/],
  ['pvesh usage /nodes/x/qemu --command create --returns', /^USAGE: pvesh create .*\nRETURNS/],
])('%s prints help', async (line, expected) => {
  expect(await run(line)).toEqual({ code: 0, out: expect.stringMatching(expected), err: '' });
});

it('treats help as a value after a complete command', async () => {
  expect((await run('qm set 100 --description help')).out).toBe('');
});

it.each([
  ['ryokan upp', 'ryokan up'],
  ['ryokan help statsu', 'ryokan status'],
  ['ryokan pvehs get', 'ryokan pvesh'],
  ['ryokan rm web', 'ryokan remove'],
  ['ryokan reboot web', 'ryokan restart'],
  ['qm dsik resize', 'qm disk'],
  ['qm disk reszie', 'qm disk resize'],
])('%s suggests %s', async (line, meant) => {
  expect((await run(line)).err).toContain(`did you mean '${meant}'?`);
});

it.each([
  ['stat', 'status'],
  ['help stat', 'status'],
  ['lab ', 'up down cut'],
  ['lab up --c', '--ceph'],
  ['lab up --output-format ', 'text json'],
])('completes ryokan %s', async (line, expected) => {
  expect((await run(`ryokan --complete ${line}`)).out.trim().split('\n')).toEqual(expected.split(' '));
});
