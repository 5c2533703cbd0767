/** The sandboxed parser needs a build, which unit tests do not have. */
import { onTestFinished, vi } from 'vitest';
import { imageFormatOf } from '../images/untrusted-image.ts';
import * as imageFormat from '../sources/import/image-format.ts';

/** Runs the format detection in this process until the current test ends. */
export function detectFormatsInProcess(): void {
  const spy = vi
    .spyOn(imageFormat, 'detectImageFormat')
    .mockImplementation((name, path) => imageFormatOf(name, path));
  onTestFinished(() => spy.mockRestore());
}
