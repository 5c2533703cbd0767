import { once } from 'node:events';
import { expect, test } from 'vitest';
import { openTerminal } from './shell.ts';

test('ignores resizes and input after the program has exited', async () => {
  const terminal = await openTerminal('/bin/true', []);
  terminal.resume();
  // Keep sending input and resizes both before and after the exit is detected, because the file descriptor is
  // closed at some point in between.
  const end = performance.now() + 300;
  while (performance.now() < end) {
    terminal.resize(120, 40);
    if (!terminal.destroyed) terminal.write('x');
    await new Promise((resolve) => setImmediate(resolve));
  }
  terminal.resize(80, 24);
  terminal.destroy();
  terminal.resize(80, 25);
});

test('forwards input, output and the terminal size', async () => {
  const terminal = await openTerminal('/bin/sh', ['-c', 'read line; stty size; echo "got $line"']);
  let output = '';
  terminal.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  terminal.resize(101, 33);
  terminal.write('hello\n');
  await once(terminal, 'end');
  expect(output).toContain('33 101');
  expect(output).toContain('got hello');
});

test("does not pass the daemon's umask to the program", async () => {
  const before = process.umask(0o027);
  const terminal = await openTerminal('/bin/sh', ['-c', 'umask; read line']).finally(() =>
    process.umask(before),
  );
  const [output] = await once(terminal, 'data');
  terminal.destroy();
  expect(String(output)).toContain('0022');
});

test('stays open while the program closes and reopens its terminal, as login does', async () => {
  const script = 'name=$(tty); exec <&- >&- 2>&-; sleep 0.2; echo reopened >"$name"';
  const terminal = await openTerminal('/bin/sh', ['-c', script]);
  expect((await terminal.toArray()).join('')).toContain('reopened');
});
