/**
 * Simulates services of type `fa`, whose ID digits define how they fail. The first digit has no meaning. The
 * following digits are, in order:
 * - the number of failed starts before a successful one
 * - the number of failed moves before a successful one
 * - whether stops fail
 * - whether the guest exists
 * - the only node on which starts and moves fail (3 for `node3`), or 0 for all nodes
 */
import type { Work } from '../env.ts';

export class FakeServices {
  private readonly failures = new Map<string, number>();

  fails({ sid, kind }: Pick<Work, 'sid' | 'kind'>, node: string): boolean {
    const digits = /^fa:\d(\d)(\d)(\d)?\d?(\d)?/
      .exec(sid)
      ?.slice(1)
      .map((digit) => Number(digit ?? 0));
    if (!digits) return false;
    const [starts = 0, moves = 0, stops = 0, only = 0] = digits;
    if (kind === 'stop') return stops > 0;
    if (only > 0 && node !== `node${only}`) return false;
    const key = `${kind} ${sid}`;
    const count = this.failures.get(key) ?? 0;
    const isFailure = count < (kind === 'start' ? starts : moves);
    this.failures.set(key, isFailure ? count + 1 : 0);
    return isFailure;
  }
}
