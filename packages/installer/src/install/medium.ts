/** Detects a damaged installation medium while the disks are still untouched. */
import { messageOf } from '@ryokan/api/errors.ts';
import { InstallError, type Machine } from './machine.ts';

/**
 * MD5 is enough against a bad download or a worn USB stick, and it is the fastest choice on old processors. The files
 * stay in the page cache, so the installation does not read them from the medium again.
 */
export async function assertMediumIntact({ run, medium }: Machine): Promise<void> {
  try {
    await run('md5sum', ['--check', '--strict', '--quiet', 'md5sum.txt'], { cwd: medium });
  } catch (error) {
    const reason = messageOf(error);
    throw new InstallError(
      {
        en: `the installation medium is damaged or unreadable (${reason}). Nothing was written. Verify the checksum of the ISO and write it to the medium again`,
        ja: `インストールメディアが破損しているか、読み取れません (${reason})。何も書き込んでいません。ISO のチェックサムを確認して、メディアに書き込み直してください。`,
      },
      error,
    );
  }
}
