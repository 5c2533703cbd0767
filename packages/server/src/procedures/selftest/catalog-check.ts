/** Checks that the checksum lists of the image catalog can be fetched and verified. Downloads no image. */
import { msg } from '@ryokan/api/text.ts';
import { type CloudImage, cloudImage, cloudImageIds, isBuiltIn } from '../../launch/images/catalog.ts';
import { hasSignedList, ImageFetcher } from '../../launch/images/fetch.ts';
import type { Services } from '../../node/services.ts';
import { type CheckResult, passed, type Subject, skipped } from './report.ts';

type CatalogServices = Pick<Services, 'store' | 'paths' | 'settings'>;

async function checkList(
  services: CatalogServices,
  image: CloudImage,
  signal: AbortSignal,
): Promise<CheckResult> {
  const fetcher = new ImageFetcher(services, image, { signal, log() {}, progress() {} });
  const { url, checksum } = await fetcher.listedBuild();
  const detail = hasSignedList(image)
    ? msg`[selftest.listSigned] ${url} lists the image, and its signature is valid`
    : msg`[selftest.listUnsigned] ${url} lists the image. It is not signed, so only the connection protects it`;
  return { ...passed(detail), values: { [checksum.algorithm]: checksum.digest } };
}

/** Returns one step for each enabled entry that is downloaded. They run on this node. */
export function catalogSteps(services: CatalogServices, signal: AbortSignal) {
  const { store, settings } = services;
  const images = cloudImageIds(store).flatMap((id) => cloudImage(store, id) ?? []);
  return images
    .filter((image) => !image.disable && !isBuiltIn(image))
    .map((image): Subject & { run(): Promise<CheckResult> } => {
      const obstacle =
        image.checksum === undefined
          ? undefined
          : skipped(msg`[selftest.fixedChecksum] the entry has a fixed checksum instead of a list`);
      return {
        node: settings.node,
        check: 'catalog',
        title: msg`[selftest.catalogTitle] Fetch and verify the checksum list of '${image.id}'`,
        obstacle,
        run: async () => obstacle ?? checkList(services, image, signal),
      };
    });
}
