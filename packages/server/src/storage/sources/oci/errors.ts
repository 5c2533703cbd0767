/** Errors for images that cannot be used. */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { ExecError } from '../../../host/process/exec.ts';
import { printable } from '../../../util/text/printable.ts';

/** Thrown by code that does not know the name of the image. `withImageName` adds it. */
export class ImageProblem extends Error {
  constructor(readonly problem: AnyText) {
    super(String(problem));
  }
}

export const damaged = (detail: string): ImageProblem =>
  new ImageProblem(
    msg`[oci.damaged] it is damaged or incomplete (${printable(detail)}). Download or save it again`,
  );

/** The tar reader and the decompressors report damage with plain errors. Errors of the node's own files have `syscall`. */
export function asDamage(error: unknown): unknown {
  if (error instanceof ExecError) return damaged(error.stderr.trim().split('\n')[0] || error.message);
  const isPlain = error instanceof Error && error.constructor === Error && !('syscall' in error);
  return isPlain && error.name !== 'AbortError' ? damaged(String(textOf(error))) : error;
}

export async function withImageName<T>(name: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    if (!(cause instanceof ImageProblem)) throw cause;
    const text = msg`[lxc.imageUnusable] the image '${name}' cannot be unpacked: ${cause.problem}`;
    throw new RyokanError('unsupported', text, { cause });
  }
}
