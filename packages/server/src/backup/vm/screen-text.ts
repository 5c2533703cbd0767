/**
 * Searches for text on a guest's screen. Tesseract runs in a sandbox because the guest controls the content
 * of the screenshots.
 */
import { access, open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import { sandboxed } from '../../host/process/sandbox.ts';

const tesseractPath = '/usr/bin/tesseract';
const limits = { memory: 2 * 1024 ** 3, cpu: 120 };

/** Throws if Tesseract is not installed. It is an optional package that only this feature needs. */
export async function assertTesseractInstalled(): Promise<void> {
  await access(tesseractPath).catch((cause: unknown) => {
    throw new RyokanError(
      'unsupported',
      msg`[backup.noScreenReader] texts on the screen are read by the package tesseract-ocr, which is not installed. Run 'apt install tesseract-ocr' on the node`,
      { cause },
    );
  });
}

/**
 * Returns the text in a screenshot, line by line. The image is not scaled, because console text is recognized
 * best at its original size.
 */
export async function textInPicture(path: string, signal: AbortSignal): Promise<string> {
  const picture = await open(path, 'r');
  try {
    // Without the thread limit, Tesseract uses all CPUs. Page segmentation mode 11 finds text anywhere in the
    // image.
    const args = ['OMP_THREAD_LIMIT=1', tesseractPath, 'stdin', 'stdout', '--psm', '11'];
    const command = await sandboxed({ ...limits, read: {} }, '/usr/bin/env', args);
    return (await run(command.program, command.args, { signal, stdin: picture.fd })).stdout;
  } finally {
    await picture.close();
  }
}

/**
 * Returns whether the screen contains the text, ignoring case, whitespace and differences between characters
 * that look alike in console fonts.
 */
export function showsText(screen: string, wanted: string): boolean {
  return comparable(screen).includes(comparable(wanted));
}

const comparable = (text: string): string =>
  text.toLowerCase().replace(/\s/g, '').replaceAll('0', 'o').replace(/[1i|]/g, 'l').replace(/[–—]/g, '-');
