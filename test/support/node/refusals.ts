/** Helpers for invalid-input tests, which check how a request was rejected and which files it left behind. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ApiSession, Verb } from './api-session.ts';
import { jsonOf, type Parameters } from './http-client.ts';
import type { TestNode } from './node.ts';
import { waitFor } from './wait.ts';

export interface Refusal {
  readonly status: number;
  /** First line of the message. */
  readonly message: string;
  readonly errors: Readonly<Record<string, string>>;
}

/**
 * Sends a request and expects an error status. Also checks the invariants of all error responses: `data` is
 * null and the HTTP reason phrase matches the message.
 */
export async function expectRejected(
  session: ApiSession,
  verb: Verb,
  path: string,
  parameters?: Parameters,
): Promise<Refusal> {
  const answer = await session.request(verb, path, parameters);
  expect(answer.status, `${verb} ${path} was accepted: ${answer.body.toString()}`).toBeGreaterThanOrEqual(
    400,
  );
  const { data, message = '', errors = {} } = jsonOf<null>(answer);
  expect(data).toBeNull();
  const firstLine = message.split('\n')[0] ?? '';
  if (/^[\x20-\x7e]{1,200}$/.test(firstLine)) expect(answer.reason).toBe(firstLine);
  return { status: answer.status, message: firstLine, errors };
}

/**
 * Sends a request that must fail and returns the error text. The request may be rejected directly or its task
 * may fail. Both are valid, and clients handle both.
 */
export async function failureText(
  session: ApiSession,
  verb: Verb,
  path: string,
  parameters?: Parameters,
): Promise<string> {
  const answer = await session.request(verb, path, parameters);
  const { data, message = '', errors = {} } = jsonOf<string | null>(answer);
  if (answer.status !== 200) return describeErrors(message, errors);
  const { exitstatus } = await session.waitForTask(data ?? '');
  expect(exitstatus, `${verb} ${path} was done`).not.toBe('OK');
  return exitstatus;
}

/** Formats the message and the per-parameter errors, one per line. */
export function describeErrors(message: string, errors: Readonly<Record<string, string>>): string {
  return [message.trim(), ...Object.entries(errors).map(([name, text]) => `${name}: ${text}`)].join('\n');
}

/**
 * Returns the sorted paths of all files and directories in the node's `local` storage and spool directory.
 */
export async function storedFiles(node: TestNode): Promise<string[]> {
  const found: string[] = [];
  for (const folder of ['storage', 'spool']) {
    for (const path of await readdir(join(node.dataDir, folder), { recursive: true })) {
      found.push(`${folder}/${path}`);
    }
  }
  return found.sort();
}

/** Waits until the stored files match `before` again, because cleanup is asynchronous. */
export async function waitForFileCleanup(node: TestNode, before: readonly string[]): Promise<void> {
  const expected = before.join('\n');
  let now = '';
  await waitFor(
    async () => {
      now = (await storedFiles(node)).join('\n');
      return now === expected;
    },
    { timeout: 10, what: () => `the state before. There is:\n${now}\ninstead of:\n${expected}` },
  );
}
