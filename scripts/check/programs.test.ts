import { expect, test } from 'vitest';
import {
  commandsIn,
  missingProgramPackages,
  readProgramPackages,
  startedPrograms,
  wrongRecords,
} from './programs.ts';

const owners = readProgramPackages(`
# comment
acl: getfacl setfacl
coreutils: cat  # always there
qemu-utils: qemu-img
`);
const lists = { node: new Set(['qemu-utils']), tests: new Set<string>() };
const check = (path: string, text: string) => missingProgramPackages([{ path, text }], owners, lists);

test('finds programs started by name, by path, through wrappers and in shell scripts', () => {
  const text = `
    await run('qemu-img', ['info']);
    spawnSync('mount', args);
    const { stdout } = await run('ip', ['link']);
    admin.run('POST', '/nodes');
    run(\`qm start\`);
    const slapd = '/usr/sbin/slapd';
    run(program, ['--', 'sh', '-c', 'cd /x && LANG=C setfacl -m u:1:r file | grep "a b"; exit 1']);`;
  expect([...startedPrograms({ path: 'a.ts', text })].sort()).toEqual([
    'grep',
    'ip',
    'mount',
    'qemu-img',
    'setfacl',
    'slapd',
  ]);
  expect(commandsIn('if mkfifo a; then exec cat <a; fi')).toEqual(expect.arrayContaining(['mkfifo', 'cat']));
});

test('reports a program whose package is unknown or missing from the package list', () => {
  expect(check('packages/server/src/a.ts', "run('qemu-img', []); run('cat', [])")).toEqual([]);
  expect(check('packages/server/src/a.ts', "run('setfacl', [])")).toEqual([
    "packages/server/src/a.ts starts 'setfacl' of the package acl, which is not in packaging/debian-packages.txt",
  ]);
  expect(check('test/a.test.ts', "run('setfacl', [])")[0]).toContain('not in test/packages.txt');
  expect(check('test/a.test.ts', "run('unheard-of', [])")[0]).toContain('does not say which package has it');
});

test('reports an entry of programs.txt that contradicts dpkg', () => {
  const search =
    'acl: /usr/bin/getfacl\nfileutils: /bin/cat\ndiversion by dash from: /bin/sh\nlibc6:amd64: /usr/bin/other';
  expect(wrongRecords(owners, search)).toEqual([
    "packaging/programs.txt says that coreutils has 'cat', but fileutils does",
  ]);
});
