import { describe, expect, test } from 'vitest';
import { driverKit } from './external-drivers.ts';

describe('run options of drivers written for release cf882228', () => {
  test.each([true, false])(
    'ownGroup: %s decides whether the program leads a process group',
    async (ownGroup) => {
      const { stdout } = await driverKit.run('cat', ['/proc/self/stat'], { ownGroup });
      const [pid, , , , group] = stdout.split(' ');
      expect(pid === group).toBe(ownGroup);
    },
  );

  test('untilGone rejects an aborted call only after the program has exited', async () => {
    const controller = new AbortController();
    let pid = 0;
    const onLine = (line: string) => {
      pid = Number(line);
      controller.abort();
    };
    const program = ['-e', 'console.log(String(process.pid)); setTimeout(() => {}, 10_000)'];
    const options = { untilGone: true, signal: controller.signal, onLine };
    await expect(driverKit.run(process.execPath, program, options)).rejects.toThrow();
    expect(() => process.kill(pid, 0)).toThrow('ESRCH');
  });
});
