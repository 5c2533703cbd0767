import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { assertPlausibleProject } from './precheck.ts';
import type { ProjectFiles } from './staging.ts';

const check = async (files: ProjectFiles) => assertPlausibleProject(files);
const web = (lines = '') => `services:\n  web:\n    image: nginx\n${lines}`;

it.each([
  ['a tab', 'services:\n\tweb: {}\n', 'not valid YAML near line 2'],
  ['a wrong indentation', web('   ports: []\n'), 'not valid YAML'],
  ['an open bracket', 'services: [\n', 'not valid YAML'],
  ['an open quote', web('    command: "secret\n'), 'not valid YAML'],
  ['a repeated key', web('    image: other\n'), 'line 4 of the Compose file repeats a key'],
  ['plain text', 'secret', 'no services'],
  ['a list', '- web\n', 'no services'],
  ['only a comment', '# nothing\n', 'no services'],
  ['only volumes', 'volumes: { data: {} }\n', 'no services'],
  ['empty services', 'services: {}\n', 'no services'],
  ['a list of services', 'services:\n  - web\n', 'no services'],
  ['the format of version 1', 'web:\n  image: nginx\n', 'line 1 of the Compose file has a top-level key'],
  ['a service without an image', web('  db:\n    ports: ["1:1"]\n'), "'db' has neither"],
  ['required variables', web(`    user: \${A:-1}$$:\${B:?secret}\${C?}\n`), 'a value for B, C.'],
  ['an empty service', web('  db:\n'), "'db' has neither"],
])('refuses a file with %s, and quotes no value', async (_title, compose, text) => {
  await expect(check({ compose })).rejects.toMatchObject({
    errors: {
      compose: expect.toSatisfy((error: string) => error.includes(text) && !error.includes('secret')),
    },
  });
});

it.each([
  ['a build', 'services:\n  web:\n    build: .\n'],
  ['an anchor', 'x-base: &base { image: nginx }\nservices:\n  a: *base\n  b:\n    <<: *base\n'],
  ['extends', web('  copy:\n    extends: web\n')],
  ['only an include', 'include: [other.yaml]\n'],
  ['a service of an unused profile', web('  debug:\n    profiles: [debug]\n')],
  ['several documents', `services:\n  web:\n    init: true\n---\n${web()}`],
  ['a reset', web('  gone: !reset null\nother: !reset null\n')],
  ['a list that continues without indentation', web('    command: [\n  a,\nb\n]\n')],
  ['a string that continues without indentation', web('    command: "a\nb: c"\n')],
  ['a comment right after a quote', web('    command: "a"#b\n')],
  ['an escaped variable', web(`    command: echo $\${A:?}\n`)],
  ['a required variable in a default', web(`    user: \${A:-\${B:?}}\n`)],
  ['a required variable in a comment or a reset', web(`    # \${A:?}\n    dns: !reset ["\${A:?}"]\n`)],
  ['a required variable that the guest has', web(`    working_dir: \${PWD:?}\n`)],
  ['CRLF and a byte order mark', `\uFEFF${web().replaceAll('\n', '\r\n')}`],
])('leaves a file with %s to Compose', async (_title, compose) => {
  await expect(check({ compose })).resolves.toBeUndefined();
});

it('leaves an incomplete file to Compose if other files can complete it', async () => {
  const compose = 'services:\n  web:\n    init: true\n';
  const withFile = (name: string) => check({ compose, 'compose-files': gzipSync(name).toString('base64') });
  await expect(withFile('./docker-compose.override.yml')).resolves.toBeUndefined();
  await expect(check({ compose, 'compose-env': 'COMPOSE_FILE=a:b' })).resolves.toBeUndefined();
  await expect(withFile('./nginx.conf')).rejects.toMatchObject({ code: 'parameter' });
});

it('leaves a required variable to Compose if .env or another file mentions it', async () => {
  const compose = web(`    user: \${OWNER:?}\n`);
  await expect(check({ compose, 'compose-env': 'OWNER=1' })).resolves.toBeUndefined();
  await expect(
    check({ compose, 'compose-files': gzipSync('OWNER=1').toString('base64') }),
  ).resolves.toBeUndefined();
});

it.each(['OWNER=\r\n', 'A=1\nexport OWNER=""', '# OWNER=1\n'])(
  'refuses a required variable if .env is %j',
  async (env) => {
    await expect(
      check({ compose: web(`    user: \${OWNER:?}\n`), 'compose-env': env }),
    ).rejects.toMatchObject({
      errors: { compose: expect.stringContaining('a value for OWNER.') },
    });
  },
);

it('accepts an empty value for a variable that only has to be set', async () => {
  await expect(
    check({ compose: web(`    user: \${OWNER?}\n`), 'compose-env': 'OWNER=\n' }),
  ).resolves.toBeUndefined();
});
