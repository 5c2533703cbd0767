import { describe, expect, it } from 'vitest';
import {
  emptyPending,
  type GuestConfigFile,
  newConfigFile,
  parseConfigFile,
  serializeConfigFile,
} from './config-file.ts';

const path = 'nodes/pve1/qemu-server/100.conf';
const parse = (text: string) => parseConfigFile(text, path);
const plain = (file: GuestConfigFile) => JSON.parse(JSON.stringify(file)) as GuestConfigFile;

const full = `#A web server
#%E6%97%A5%E6%9C%AC%E8%AA%9E%3A 100%25 sure
boot: order=scsi0;ide2;net0
cores: 2
net0: virtio=BC:24:11:00:00:01,bridge=vmbr0
parent: before-update

[PENDING]
cores: 4
delete: !unused1,agent

[special:cloudinit]
ciuser: debian

[before-update]
#first
cores: 1
snaptime: 1700000000

[zeta]
cores: 3
`;

describe('parseConfigFile', () => {
  it('parses every section type', () => {
    expect(plain(parse(full))).toEqual({
      properties: {
        description: 'A web server\n日本語: 100% sure',
        boot: 'order=scsi0;ide2;net0',
        cores: '2',
        net0: 'virtio=BC:24:11:00:00:01,bridge=vmbr0',
        parent: 'before-update',
      },
      pending: { properties: { cores: '4' }, delete: { agent: { force: false }, unused1: { force: true } } },
      snapshots: {
        'before-update': { description: 'first', cores: '1', snaptime: '1700000000' },
        zeta: { cores: '3' },
      },
      special: { cloudinit: { ciuser: 'debian' } },
    });
  });

  it.each([
    ['blanks around values and lines', 'cores:   2  \n\n\nname:web\r\n', { cores: '2', name: 'web' }],
    ['no newline at the end', 'cores: 2', { cores: '2' }],
    ['colons in a value', 'ide2: local:iso/a.iso,media=cdrom', { ide2: 'local:iso/a.iso,media=cdrom' }],
    ['an empty value', 'searchdomain:\n', { searchdomain: '' }],
    ['unknown keys', 'future-option: yes=1', { 'future-option': 'yes=1' }],
    ['notes typed by hand', '#50% of #1\n', { description: '50% of #1' }],
    ['a % before letters', '#zu 80%ca. voll, %E3%81%82\n', { description: 'zu 80%ca. voll, あ' }],
    ['a byte order mark', '\ufeffcores: 2\r\n', { cores: '2' }],
    ['empty note lines', '#a\n#\n#b\n#\n', { description: 'a\n\nb\n' }],
    ['notes between keys', 'cores: 2\n#late\nname: x\n', { cores: '2', description: 'late', name: 'x' }],
    ['names of Object.prototype', 'constructor: 1\n', { constructor: '1' }],
    ['a repeated key', 'cores: 2\ncores: 3\n', { cores: '3' }],
    [
      'booleans as words',
      'protection: Yes\nonboot: off\nname: on\n',
      { protection: '1', onboot: '0', name: 'on' },
    ],
    ['a description key', '#a\ndescription: b%3A%0Ac\n', { description: 'a\nb:\nc' }],
    ['a quoted choice', 'ostype: "l26"\n', { ostype: 'l26' }],
    ['a size in GiB', 'scsi0: a:b,size=32GiB,ssd=on\n', { scsi0: 'a:b,size=32G,ssd=on' }],
    ['an empty document', '', {}],
  ])('accepts %s', (_what, text, properties) => {
    expect(plain(parse(text)).properties).toEqual(properties);
  });

  it.each([
    [
      'a line without colon',
      'cores: 2\ngarbage here\n',
      2,
      "'garbage here' does not have the form 'key: value'",
    ],
    ['binary rubbish', '\u0000\u0001\u0002', 1, "'key: value'"],
    ['a key with blanks', 'my key: 1', 1, "'key: value'"],
    ['a snapshot without its header', 'cores: 2\n\ncores: 3\nsnaptime: 1\n', 3, "duplicate key 'cores'"],
    ['a damaged header', 'cores: 2\n[first\nname: x\n', 2, "does not have the form '[section]'"],
    ['a repeated section', '[a1]\n[b1]\n[a1]\n', 3, 'duplicate section [a1]'],
    ['an odd section', '[no spaces please]\n', 1, 'is not a valid section name'],
  ])('rejects %s and reports the path and line number', (_what, text, line, problem) => {
    expect(() => parse(text)).toThrowError(
      expect.objectContaining({
        code: 'failed',
        message: expect.stringContaining(problem),
        context: { path, line },
      }),
    );
    expect(() => parse(text)).toThrowError(`'${path}' is damaged: line ${line}:`);
  });
});

describe('serializeConfigFile', () => {
  it('reproduces the parsed text exactly', () => {
    expect(serializeConfigFile(parse(full))).toBe(full);
  });

  it('sorts keys and omits empty sections', () => {
    const file = newConfigFile({ scsi0: 'b', name: 'a', cores: '1', description: 'x' });
    expect(serializeConfigFile(file)).toBe('#x\ncores: 1\nname: a\nscsi0: b\n');
  });

  it.each([
    ['a line break in a value', newConfigFile({ name: 'a\nlock: backup' })],
    ['a carriage return', newConfigFile({ name: 'a\rb' })],
    ['an odd key', newConfigFile({ 'a b': '1' })],
    ['a key that would open a section', newConfigFile({ '[x]': '1' })],
    ['a snapshot called PENDING', { ...newConfigFile({}), snapshots: { pending: {} } }],
    ['a snapshot with a bracket', { ...newConfigFile({}), snapshots: { 'a]b': {} } }],
  ])('rejects %s', (_what, file) => {
    expect(() => serializeConfigFile(file)).toThrowError(expect.objectContaining({ code: 'parameter' }));
  });

  it('round-trips 500 random configs', () => {
    const random = generator(20240229);
    for (let i = 0; i < 500; i++) {
      const file = randomFile(random);
      const text = serializeConfigFile(file);
      expect(plain(parse(text))).toEqual(file);
      expect(serializeConfigFile(parse(text))).toBe(text);
    }
  }, 30_000);
});

/** Returns a small seeded random number generator (mulberry32), so that failures are reproducible. */
function generator(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) % below;
  };
}

function randomFile(random: (below: number) => number): GuestConfigFile {
  const pick = (alphabet: readonly string[], length: number) =>
    Array.from({ length }, () => alphabet[random(alphabet.length)]).join('');
  const letters = [...'abcxyz'];
  const key = () => pick(letters, 1) + pick([...letters, '0', '9', '-', '_'], random(8));
  const value = () => pick([...'a0:=,;/%#[]"\'日\\', ' '], random(20)).trim();
  const note = () => pick([...'ab:%# 日😀é\t\u0007', '\n'], random(30));
  const properties = () => {
    const result: Record<string, string> = {};
    for (let i = random(6); i > 0; i--) result[key()] = value();
    delete result.delete;
    delete result.description;
    const text = note();
    if (text !== '') result.description = text;
    return result;
  };
  const sections = () => {
    const result: Record<string, Record<string, string>> = {};
    for (let i = random(3); i > 0; i--) result[`s${i}${key()}`] = properties();
    return result;
  };
  // Notes are never pending.
  const { description: _notes, ...changes } = properties();
  const pending = random(2)
    ? { properties: changes, delete: Object.fromEntries([[key(), { force: random(2) === 1 }]]) }
    : emptyPending;
  return { properties: properties(), pending, snapshots: sections(), special: sections() };
}

it('writes each environment variable on its own line, without NUL separators', () => {
  const properties = { env: 'A=1\0B=x y', hostname: 'back\\0slash' };
  const text = serializeConfigFile(newConfigFile(properties));
  expect(text).toBe('hostname: back\\0slash\nlxc.environment.runtime: A=1\nlxc.environment.runtime: B=x y\n');
  expect(parse(text).properties).toEqual(properties);
});

describe('container config', () => {
  const text = `arch: amd64
lxc.environment.runtime: A=1
lxc.environment.runtime: B=two words
lxc.idmap: u 0 100000 65536

[pve:pending]
cores: 2
delete: net1

[before]
arch: amd64
`;

  it('reads and writes pending changes and environment variables in the Proxmox VE format', () => {
    const file = parse(text);
    expect(plain(file)).toEqual({
      properties: { arch: 'amd64', env: 'A=1\0B=two words', lxc: 'lxc.idmap: u 0 100000 65536' },
      pending: { properties: { cores: '2' }, delete: { net1: { force: false } } },
      snapshots: { before: { arch: 'amd64' } },
      special: {},
    });
    expect(serializeConfigFile(file, 'lxc')).toBe(text);
  });

  it('parses the legacy `env` line and [PENDING] header', () => {
    const earlier = 'arch: amd64\nenv: A=1\\0B=two words\n\n[PENDING]\ncores: 2\n';
    expect(serializeConfigFile(parse(earlier), 'lxc')).toBe(
      'arch: amd64\nlxc.environment.runtime: A=1\nlxc.environment.runtime: B=two words\n\n[pve:pending]\ncores: 2\n',
    );
  });
});

it('adds raw LXC lines that were appended after the pending section to the other raw lines', () => {
  const [first, appended] = ['lxc.idmap: u 0 200000 65536', 'lxc.cgroup2.devices.allow: c 10:200 rwm'];
  const file = parse(`hostname: a\n${first}\n\n[pve:pending]\nhostname: b\n${appended}\n`);
  expect(serializeConfigFile(file, 'lxc')).toBe(
    `hostname: a\n${first}\n${appended}\n\n[pve:pending]\nhostname: b\n`,
  );
});

it('adds comments that were appended after the pending section to the notes', () => {
  const file = parse('#my notes\n\n[pve:pending]\nhostname: b\n# USB passthrough\n');
  expect(file.properties.description).toBe('my notes\n USB passthrough');
  expect(file.pending.properties).toEqual({ hostname: 'b' });
});

it('reads environment lines in the pending section as the whole new value, as Proxmox VE writes it', () => {
  const file = parse('lxc.environment.runtime: A=1\n\n[pve:pending]\nlxc.environment.runtime: B=2\n');
  expect([file.properties.env, file.pending.properties.env]).toEqual(['A=1', 'B=2']);
});

it('stores a variable of several lines in one line', () => {
  const env = 'KEY=a%20\r\nlock: 鍵 \n\0PLAIN=%0A';
  const text = serializeConfigFile(newConfigFile({ env }), 'lxc');
  expect(text).toMatch(/^lxc.environment.runtime: KEY%=.*\nlxc.environment.runtime: PLAIN=%0A\n$/);
  expect({ ...parseConfigFile(text, 'test').properties }).toEqual({ env });
});
