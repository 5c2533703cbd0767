/** Maps the address of a destination to its implementation. */
import type { BackupSettings } from '../../core/options.ts';
import type { BackupServices } from '../../core/services.ts';
import type { Destination } from './destination.ts';
import { folderDestination } from './folder.ts';
import { pipeDestination } from './pipe.ts';
import { storageDestination } from './storage.ts';

export function destinationOf(services: BackupServices, settings: BackupSettings): Destination {
  const { destination } = settings;
  switch (destination.kind) {
    case 'storage':
      return storageDestination(services, destination.storage, settings);
    case 'folder':
      return folderDestination(services, destination.path, settings);
    case 'pipe':
      return pipeDestination(services, destination.path);
  }
}
