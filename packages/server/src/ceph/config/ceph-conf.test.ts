import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { expect, test } from 'vitest';
import { CephConf } from './ceph-conf.ts';
import { lookUpOptions } from './options.ts';

const sample = `# by hand
[global] ; the cluster
  public network = 10.0.0.0/24 # office
  mon-host = 10.0.0.1 \\
10.0.0.2
  quoted = " a ; b "
  escaped = a\\#b
  twice = 1
[mon.a]
  host = pve1
[global]
  twice = 2
`;

test('parses comments, quotes, escapes, continued lines and repeated keys', () => {
  expect(Object.fromEntries(new CephConf(sample).options('global'))).toEqual({
    public_network: '10.0.0.0/24',
    mon_host: '10.0.0.1 10.0.0.2',
    quoted: ' a ; b ',
    escaped: 'a#b',
    twice: '2',
  });
});

test('keeps the text of the lines that an edit does not affect', () => {
  const conf = new CephConf(sample);
  conf.set('global', 'twice', '3');
  conf.deleteSection('mon.a');
  expect(conf.toString()).toBe(
    sample.replace('  twice = 2', '\ttwice = 3').replace('[mon.a]\n  host = pve1\n', ''),
  );
});

test('refuses a value or section that would add lines', () => {
  expect(() => new CephConf().set('global', 'a', 'b\nkey = c')).toThrow('cannot write');
  expect(() => new CephConf().set('a]\n[b', 'a', 'b')).toThrow('cannot write');
});

test('hides keys and passwords, also in comments', () => {
  const key = `AQ${'x'.repeat(36)}==`;
  const conf = new CephConf(
    `[client]\nkey = one\n# key = ${key}\nrgw keystone admin password = two\nkeyring = /k\n`,
  );
  expect(conf.toRedactedString()).not.toMatch(/one\n|two|AQx/);
  expect(conf.toRedactedString()).toContain('keyring = /k');
  expect(lookUpOptions(conf, [], ['client:key'])).toEqual({ client: { key: '(hidden)' } });
});

test('prefers the file to the database, and omits unset and masked options', () => {
  const row = { section: 'global', value: 'db', level: 'basic', mask: '', can_update_at_runtime: true };
  const database = [
    { ...row, name: 'twice' },
    { ...row, name: 'only_db' },
    { ...row, name: 'masked', mask: 'class:ssd' },
  ];
  const items = ['global:twice', 'global:only_db', 'global:masked', 'osd:unset'];
  expect(lookUpOptions(new CephConf(sample), database, items)).toEqual({
    global: { twice: '2', 'only-db': 'db' },
  });
});

test('preserves any text, and reads back any value that is set in it without changing other options', () => {
  const random = seededRandom(7);
  const pieces = [
    '[global]',
    '[a]',
    '[',
    ']',
    '=',
    ' = ',
    'k',
    'x y',
    '\\',
    '"',
    "'",
    '#',
    ';',
    ' ',
    '\t',
    'é',
  ];
  const textOf = (from: readonly string[], length: number) =>
    Array.from(
      { length: Math.floor(random() * length) },
      () => from[Math.floor(random() * from.length)],
    ).join('');
  for (let round = 0; round < 1500; round++) {
    const text = `${textOf([...pieces, '\n', '\n', '\n', '\r\n'], 30)}\n`;
    const conf = new CephConf(text);
    expect(conf.toString()).toBe(text);
    const [section, value] = [random() < 0.5 ? 'global' : 'a', textOf(pieces, 6)];
    const expected = new Map([...conf.options(section), ['new', value]]);
    conf.set(section, 'new', value);
    expect(new CephConf(conf.toString()).options(section), JSON.stringify(text)).toEqual(expected);
  }
});
