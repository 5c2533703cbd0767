/** An untouched node for a journey that uses only the command line. */

import { onTestFinished } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ApiSession, logIn } from './api-session.ts';
import { projectRoot, ryokanProgram, startNode } from './node.ts';

export type Journey = Awaited<ReturnType<typeof startJourney>>;

export async function startJourney() {
  const node = await startNode({ natBridge: true, controlGroups: true });
  const env = { ...process.env, HOME: node.dataDir, SUDO_USER: '', RYOKAN_DATA: node.dataDir };
  /** Runs in the node's network namespace, where `pct exec` finds LXC's sockets. */
  const call = (line: string, more: readonly string[], okCodes = [0]) => {
    const [program = '', ...args] = [...node.prefix, ryokanProgram(projectRoot), ...line.split(' '), ...more];
    return run(program, args, { timeout: 600_000, env, okCodes });
  };
  const json = async <T>(line: string) => JSON.parse((await call(line, ['-o', 'json'])).stdout) as T;
  return {
    node,
    json,
    /** Splits `line` at its spaces, and returns all output. */
    async ryokan(line: string, ...more: string[]): Promise<string> {
      const { stdout, stderr } = await call(line, more);
      return stderr + stdout;
    },
    /** Returns all output of a command that may end with one of these exit codes. */
    async withCodes(okCodes: number[], line: string): Promise<string> {
      const { stdout, stderr } = await call(line, [], okCodes);
      return stderr + stdout;
    },
    /** Creates a user, and logs her in to the API, because the command line always acts as root. */
    async addUser(userid: string): Promise<ApiSession> {
      const password = 'journey-password';
      await (await node.admin()).call('POST', '/access/users', { userid, password });
      const session = await logIn(node.url, userid, password);
      onTestFinished(() => session.close());
      return session;
    },
    async stop(): Promise<void> {
      for (const { type, vmid } of await json<{ type: string; vmid: number }[]>('list').catch(() => []))
        if (type === 'lxc') await call(`pct stop ${vmid}`, []).catch(() => {});
      await node.stop();
    },
  };
}
