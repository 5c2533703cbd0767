import { expect, onTestFinished, test } from 'vitest';
import { Testbed } from '../../api/handlers/storage/testing/storage-testbed.ts';
import { assertSpaceForNewDisks } from './resize.ts';

test('ignores the placeholder size of an EFI disk and a TPM state', async () => {
  const bed = await Testbed.make();
  onTestFinished(() => bed.cleanup());
  const huge = 'local:999999';
  await assertSpaceForNewDisks(bed.services, { efidisk0: huge, tpmstate0: huge });
  await expect(assertSpaceForNewDisks(bed.services, { scsi0: huge })).rejects.toThrow('does not fit');
});
