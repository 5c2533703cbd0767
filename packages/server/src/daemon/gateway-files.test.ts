import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { installGatewayFiles } from './gateway-files.ts';

let root = '';
const at = (path: string) => join(root, path);
const install = () => installGatewayFiles(at('copy'), { program: at('gateway.js'), webRoot: at('web') });

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'ryokan-gateway-files-'));
  mkdirSync(at('web/assets'), { recursive: true, mode: 0o700 });
  for (const path of ['gateway.js', 'web/index.html', 'web/assets/a.js'])
    writeFileSync(at(path), 'one', { mode: 0o600 });
  install();
  return () => rmSync(root, { recursive: true });
});

test('makes the files readable for the gateway without waiting for the event loop', () => {
  const modes = ['web/assets', 'web/assets/a.js', 'gateway.mjs'].map(
    (path) => statSync(at(`copy/${path}`)).mode & 0o777,
  );
  expect(modes).toEqual([0o755, 0o644, 0o644]);
});

test('copies nothing at the next start of the same build', () => {
  linkSync(at('copy/web/assets/a.js'), at('link'));
  install();
  expect(statSync(at('link')).nlink).toBe(2);
});

test('follows a new build, even if a file keeps its size', () => {
  writeFileSync(at('web/index.html'), 'two');
  utimesSync(at('web/index.html'), 1, 1);
  rmSync(at('web/assets'), { recursive: true });
  const { webRoot } = install();
  expect(readdirSync(webRoot)).toEqual(['index.html']);
  expect(readFileSync(join(webRoot, 'index.html'), 'utf8')).toBe('two');
});

test('repairs a copy that a power loss has left empty', () => {
  const { mtime } = statSync(at('copy/gateway.mjs'));
  truncateSync(at('copy/gateway.mjs'));
  utimesSync(at('copy/gateway.mjs'), mtime, mtime);
  expect(readFileSync(install().program, 'utf8')).toBe('one');
});

test('leaves the folder of the Web UI empty if it was not built', () => {
  rmSync(at('web'), { recursive: true });
  expect(readdirSync(install().webRoot)).toEqual([]);
});
