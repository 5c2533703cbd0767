/** Finds a text on a guest's screen. Its pictures are read by Tesseract, in the sandbox: a guest draws what it likes. */
import { access, open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';

const reader = '/usr/bin/tesseract';
const limits = { memory: 2 * 1024 ** 3, cpu: 120 };

/** Administrators install it only for this. */
export async function demandScreenReader(): Promise<void> {
  await access(reader).catch((cause: unknown) => {
    throw new RyokanError(
      'unsupported',
      msg(
        'backup.noScreenReader',
      )`Texts on the screen are read by the package tesseract-ocr, which is not installed. Run 'apt install tesseract-ocr' on the node`,
      { cause },
    );
  });
}

/** What stands in a picture, line by line. Text of consoles is read best in its own size. */
export async function textInPicture(path: string, signal: AbortSignal): Promise<string> {
  const picture = await open(path, 'r');
  try {
    // It would keep all processors busy. Mode 11 finds text anywhere.
    const args = ['OMP_THREAD_LIMIT=1', reader, 'stdin', 'stdout', '--psm', '11'];
    const command = await sandboxed({ ...limits, read: {} }, '/usr/bin/env', args);
    return (await run(command.program, command.args, { signal, stdin: picture.fd })).stdout;
  } finally {
    await picture.close();
  }
}

/** Without regard to letter case, white space and characters that look the same in the fonts of consoles. */
export function showsText(screen: string, wanted: string): boolean {
  return comparable(screen).includes(comparable(wanted));
}

const comparable = (text: string): string =>
  text.toLowerCase().replace(/\s/g, '').replaceAll('0', 'o').replace(/[1i|]/g, 'l').replace(/[–—]/g, '-');
