/** Names the other ways to get an image after a failed download. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';

/** A missing permission or a mismatch with the caller's own checksum is no problem of the source. */
const isTransferError = ({ code, context }: RyokanError): boolean =>
  ['failed', 'unavailable', 'not-found'].includes(code) && context?.expected === undefined;

/** Returns a handler for a rejected download. An image of the catalog has an `id`, and can also come from a mirror. */
export const withAlternatives =
  (signal: AbortSignal, id?: string) =>
  (cause: unknown): never => {
    if (signal.aborted || !(cause instanceof RyokanError)) throw cause;
    if (id === undefined ? !isTransferError(cause) : cause.code === 'no-space') throw cause;
    const proxy = msg`[launch.setProxy] a proxy with 'pvesh set /cluster/options --http_proxy URL'`;
    const setting =
      id === undefined
        ? proxy
        : msg`[launch.setMirror] ${proxy} or a mirror with 'ryokan image set ${id} --mirror URL'`;
    throw new RyokanError(
      cause.code,
      msg`[launch.otherWays] cannot download the image (${textOf(cause)}). Set ${setting}, upload an image and run 'ryokan launch VOLUME-OR-FILE NAME', make one from the node's apt mirror with 'ryokan image build debian-13', or launch the built-in image 'tiny'`,
      { cause },
    );
  };
