import { expect, test } from 'vitest';
import { remoteSessionStart } from './login.ts';

interface Process {
  readonly parent: number;
  /** Start time in seconds since boot. */
  readonly start: number;
  readonly name?: string;
  readonly title?: string;
  readonly environment?: string;
}

const login = (processes: Readonly<Record<number, Process>>) =>
  remoteSessionStart(
    (path) => {
      if (path === '/data/run/daemon.pid') return '40 4000\n';
      const [, pid, file] = /^\/proc\/(\d+)\/(\w+)$/.exec(path) ?? [];
      const proc = processes[Number(pid)];
      if (!proc) return undefined;
      const { parent, start, name = 'bash', title = '', environment = '' } = proc;
      const before = Array.from({ length: 17 }, () => 0).join(' ');
      if (file === 'stat') return `${pid} (${name}) S ${parent} ${before} ${start * 100} 0 0`;
      return file === 'cmdline' ? title : environment;
    },
    100,
    '/data',
  );
const listener = { parent: 1, start: 10, name: 'sshd', title: 'sshd: /usr/sbin/sshd -D [listener]' };

test('returns undefined for a local console login', () => {
  expect(
    login({ 100: { parent: 90, start: 500 }, 90: { parent: 1, start: 20, name: 'login' } }),
  ).toBeUndefined();
});

test('returns the start time of the outermost sshd process of the connection', () => {
  const processes = {
    100: { parent: 90, start: 500, environment: 'A=1\0SSH_CONNECTION=192.0.2.1 1 192.0.2.2 22\0' },
    90: { parent: 80, start: 310, name: 'sshd', title: 'sshd: admin@pts/0' },
    80: { parent: 50, start: 300, name: 'sshd', title: 'sshd: admin [priv]' },
    50: listener,
  };
  expect(login(processes)).toBe(300);
});

test('returns 0 inside a tmux session that has outlived its SSH connection', () => {
  const environment = 'SSH_CONNECTION=192.0.2.1 1 192.0.2.2 22\0';
  expect(
    login({
      100: { parent: 90, start: 500 },
      90: { parent: 1, start: 200, name: 'tmux: server', environment },
    }),
  ).toBe(0);
});

test('returns the start time of the login process for a browser console', () => {
  const processes = {
    100: { parent: 90, start: 500 },
    90: { parent: 40, start: 400, name: 'login' },
    40: { parent: 80, start: 40, name: 'node' },
    80: { parent: 50, start: 30, name: 'sshd', title: 'sshd: root@pts/0' },
  };
  expect(login(processes)).toBe(400);
});
