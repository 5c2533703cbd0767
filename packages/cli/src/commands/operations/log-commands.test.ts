import { expect, it } from 'vitest';
import { runTest } from '../../test-support.ts';
import { fakeDaemon } from '../../testing/daemon-testbed.ts';

const daemon = fakeDaemon();

async function notesOf(data: unknown, ...args: string[]): Promise<string> {
  daemon.handle = () => ({ body: { data } });
  const { code, err } = await runTest(['ryokan', ...args], { socket: daemon.socket });
  expect(code).toBe(0);
  return err;
}

it('notes that the timeline may have more entries in the requested time', async () => {
  const page = { entries: [], missing: [] };
  expect(await notesOf({ ...page, next: '1' }, 'timeline', '--since', '2d')).toContain('--limit');
  expect(await notesOf(page, 'timeline', '--since', '2d')).toBe('');
});

it('notes that the log may have more lines in the requested time', async () => {
  const lines = (length: number) => Array.from({ length }, () => ({ t: 0, id: 'kernel', msg: 'text' }));
  expect(await notesOf(lines(100), 'log', '--since', '2h')).toContain('--limit');
  expect(await notesOf(lines(99), 'log', '--since', '2h')).toBe('');
  expect(await notesOf(lines(100), 'log')).toBe('');
});
