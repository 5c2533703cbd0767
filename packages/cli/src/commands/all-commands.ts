/**
 * Returns all CLI commands with their descriptions, sorted by name: registry commands, hand-written commands
 * and pvesh.
 */
import { type DescribedCommand, describedCommands } from '../help.ts';
import type { CliHelp, CliManifest } from '../manifest.ts';
import { pveshCommands } from './pvesh-help.ts';

export function allCommands(manifest: CliManifest, help: CliHelp): DescribedCommand[] {
  const all = [...describedCommands(manifest, help), ...pveshCommands];
  return all.sort((a, b) => (a.spec.words < b.spec.words ? -1 : 1));
}
