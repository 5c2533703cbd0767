/** Translates QEMU start failures into actionable messages that refer to the VM config. */

import { statSync } from 'node:fs';
import { type AnyText, msg, type Text } from '@ryokan/api/text.ts';
import { readTail } from '../../../host/line-file.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { findUser, guestUser } from '../../../host/process/users.ts';
import { holderNames } from '../../../storage/deletion/local-holders.ts';
import { withoutArgsValues } from '../args-secrets.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { qemuLogTail } from './process.ts';

/** The drive that a QEMU error line refers to. */
interface Subject {
  /** Message prefix such as `scsi0: `, or an empty string if the line names no drive. */
  readonly key: string;
  /** Path of the image as passed to QEMU. */
  readonly path: string;
}

interface Explanation {
  readonly pattern: RegExp;
  readonly text: (subject: Subject, match: RegExpExecArray) => Text | Promise<Text>;
}

const explanations: readonly Explanation[] = [
  {
    pattern: /Failed to get (?:shared )?"[\w ]+" lock/,
    async text({ key, path }) {
      const holders =
        (await holderNames(path)) || msg`[qemu.otherProcess] another process, possibly on another node`;
      return msg`[qemu.imageInUse] ${key}the image '${path}' is in use by ${holders}. Wait until it has finished, or stop it`;
    },
  },
  {
    pattern: /Could not open '(.+?)': Permission denied/,
    text: ({ key }, [, path = '']) =>
      msg`[qemu.imageNotReadable] ${key}QEMU has no permission to open '${path}'${ownerOf(path)}. Make the user of the guests its owner: chown ${guestUser} '${path}'`,
  },
  {
    pattern: /Could not open '(.+?)': No such file or directory/,
    text: ({ key }, [, path = '']) =>
      msg`[qemu.imageMissing] ${key}'${path}' is missing. Restore it, or remove the drive from the configuration`,
  },
  {
    pattern: /Could not open '(.+?)': Read-only file system/,
    text: ({ key }, [, path = '']) =>
      msg`[qemu.imageReadOnly] ${key}'${path}' is on a read-only file system. Check the kernel log of the node for the reason`,
  },
  {
    pattern: /Image is not in (\w+) format/,
    text: ({ key, path }, [, format]) =>
      msg`[qemu.imageFormat] ${key}'${path}' is not a ${format ?? ''} image: it is damaged, or has the wrong file extension. Check it with 'qemu-img info', or restore it from a backup`,
  },
  {
    pattern: /Image is corrupt|is marked corrupt/,
    text: ({ key, path }) =>
      msg`[qemu.imageDamaged] ${key}the image '${path}' is damaged. Restore it from a backup, or make a copy of it and try 'qemu-img check -r all'`,
  },
];

/**
 * Explains a failed start from the QEMU log after byte offset `from`. Returns advice for a known problem,
 * otherwise the last log lines, or an empty string if nothing was logged.
 */
export async function startFailure(
  paths: DataPaths,
  vmid: number,
  from: number,
  args: string | undefined,
): Promise<AnyText> {
  const rawTail = qemuLogTail(paths, vmid, from);
  const logTail = withoutArgsValues(rawTail, args);
  // An explanation would repeat the path.
  if (logTail !== rawTail)
    return msg`[qemu.argsHidden] ${logTail}. The values of 'args' are hidden; see ${qemuRunPaths(paths, vmid).log}`;
  // An error about a lock may name the image only in the hint on its next line.
  for (const line of readTail(qemuRunPaths(paths, vmid).log, from).split(/\n(?!Is another process using)/)) {
    for (const { pattern, text } of explanations) {
      const match = pattern.exec(line);
      if (match) return msg`[qemu.explained] ${await text(subjectOf(line), match)} (${logTail})`;
    }
  }
  return logTail;
}

/** Extracts the drive from a line such as `-blockdev {"node-name":"drive-scsi0",…,"filename":"/…"}: …`. */
export function subjectOf(line: string): Subject {
  const key = /"node-name":"(?:drive|format|file)-([a-z]+\d+)/.exec(line)?.[1];
  const path = /"filename":"((?:[^"\\]|\\.)*)"/.exec(line)?.[1];
  return {
    key: key === undefined ? '' : `${key}: `,
    path: path === undefined ? (/using the image \[(.+)\]\?/.exec(line)?.[1] ?? '') : JSON.parse(`"${path}"`),
  };
}

function ownerOf(path: string): AnyText {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats || stats.uid === findUser(guestUser)?.uid) return msg`[qemu.orFolders]  or the folders above it`;
  return msg`[qemu.ownedBy] , which belongs to uid ${stats.uid} (mode ${(stats.mode & 0o777).toString(8)})`;
}
