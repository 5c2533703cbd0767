import { expect, it } from 'vitest';
import { splitContainerCommand } from '../../../util/text/split-words.ts';
import type { LxcConfig } from '../config.ts';
import { formatImageSettings, imageSettings, parseImageSettings } from './image-settings.ts';
import { consoleModeOf, isApplication, readsConsole } from './kind.ts';
import { mergeProgram } from './program.ts';

const files: Record<string, string> = {
  '/etc/passwd': 'root:x:0:0::/root:/bin/sh\napp:x:33:44::/home/app:/bin/sh\nbad:x:4294967295:0::/:\n',
  '/etc/group': 'root:x:0:\napp:x:44:\nssl:x:101:other,app\nvideo:x:102:application\n',
};
const merge = (image: object, config: LxcConfig = {}) =>
  mergeProgram(imageSettings(image), config, 'db', { read: (path) => files[path] });
const stored = (image: object) => ({ 'oci-config': formatImageSettings(imageSettings(image)) });

it("adds the user's variables to those of the image, and replaces those of the same name", () => {
  const { env } = merge({ Env: ['PATH=/opt', 'A=1', 'B=x\ny'], User: 'app' }, { env: 'A=2=3\0C=' });
  expect(env).toEqual([
    'PATH=/opt',
    'HOSTNAME=db',
    'HOME=/home/app',
    'TERM=xterm',
    'container=lxc',
    'A=2=3',
    'B=x\ny',
    'C=',
  ]);
});

it.each<[LxcConfig, string[]]>([
  [{}, ['entry', 'a b']],
  [{ cmd: "-v 'x y'" }, ['entry', '-v', 'x y']],
  [{ entrypoint: '/bin/sh -i' }, ['/bin/sh', '-i']],
  [{ entrypoint: 'sh', cmd: '-i' }, ['sh', '-i']],
])('combines the command of the image with %j', (config, command) => {
  expect(merge({ Entrypoint: ['entry'], Cmd: ['a b'] }, config).command).toEqual(command);
});

it.each<[string, LxcConfig, object]>([
  ['', {}, { uid: 0, gid: 0, groups: [0] }],
  ['app', {}, { uid: 33, gid: 44, groups: [44, 101] }],
  ['33', {}, { uid: 33, gid: 44, groups: [44, 101] }],
  ['app:video', {}, { uid: 33, gid: 102, groups: [102] }],
  ['1000', {}, { uid: 1000, gid: 0, groups: [0] }],
  ['app', { 'run-as': '5:6' }, { uid: 5, gid: 6, groups: [6] }],
  ['app', { lxc: 'lxc.init.uid: 0\nlxc.init.groups: 7,8' }, { uid: 0, gid: 0, groups: [0, 7, 8] }],
])("resolves the user '%s' with %j", (User, config, ids) => {
  expect(merge({ User }, config)).toMatchObject(ids);
});

it.each(['nobody', 'app:nogroup', 'bad', '4294967295'])(
  "refuses the user '%s' instead of running as root",
  (User) => {
    expect(() => merge({ User })).toThrow(/does not exist in the container/);
  },
);

it('accepts every form of a stop signal, and uses SIGTERM for an invalid one', () => {
  const signals = ['SIGINT', 'quit', '9', 'SIGRTMIN+3', '', 'SIGNONE', '99', '2\nlxc.hook.stop = x'];
  expect(signals.map((StopSignal) => merge({ StopSignal }).stopSignal)).toEqual([
    2, 3, 9, 37, 15, 15, 15, 15,
  ]);
});

it('derives the kind and the console from the command that is in effect', () => {
  const system = stored({ Cmd: ['/sbin/init'] });
  const configs = [{ entrypoint: '/app' }, stored({}), system, { ...system, entrypoint: '/app' }];
  expect(configs.map(isApplication)).toEqual([false, false, false, true]);
  expect(configs.map(consoleModeOf)).toEqual([undefined, undefined, undefined, 'console']);
  expect(consoleModeOf({ ...stored({ Cmd: ['app'] }), cmode: 'shell' })).toBe('shell');
});

it('gives the console as input only to a bare interpreter, or on request', () => {
  const reads = (line: string) => readsConsole(splitContainerCommand(line), {});
  expect(['bash', '/bin/sh -l', 'python3', 'docker-entrypoint.sh node'].filter(reads)).toHaveLength(4);
  expect(['apache2-foreground', 'bash /run.sh', 'node server.js', '/entry.sh', ''].filter(reads)).toEqual([]);
  expect(readsConsole(['/start'], { cmode: 'console' })).toBe(true);
});

it('round-trips random words through quoting and through the stored settings', () => {
  let seed = 1;
  const random = (limit: number) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % limit;
  };
  const characters = [...'a \t"\'\\$=\n\u2028日😀'];
  const word = () => Array.from({ length: random(6) }, () => characters[random(characters.length)]).join('');
  for (let i = 0; i < 500; i++) {
    const Cmd = Array.from({ length: random(4) }, word);
    expect(splitContainerCommand(Cmd.map((text) => `"${text.replace(/["\\]/g, '\\$&')}"`).join(' '))).toEqual(
      Cmd,
    );
    const settings = imageSettings({ Cmd, Env: [`A=${word()}`], Volumes: { [word()]: {} } });
    expect(formatImageSettings(settings)).toMatch(/^[ -~]+$/);
    expect(parseImageSettings(formatImageSettings(settings))).toEqual(settings);
  }
});
