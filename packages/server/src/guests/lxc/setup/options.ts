/** The input of the steps that set up a container's files. */
import type { AnyText } from '@ryokan/api/text.ts';
import type { IdRange } from '../../../host/process/user-namespace.ts';
import type { ContainerSetup } from './container-setup.ts';

export interface SetUpOptions {
  /** Mount point of the container's root file system. The container must be stopped. */
  readonly root: string;
  readonly ids: readonly IdRange[];
  readonly config: ContainerSetup;
  /** Root password in clear text. Only its hash is written to the container. */
  readonly password?: string;
  /** Lines to add to root's authorized_keys file. */
  readonly sshKeys?: string;
  /** Set if the container has just been created from a template or copied, so that it gets its own identity. */
  readonly origin?: 'new' | 'clone';
  /** Where new host keys are generated. The daemon removes what a killed worker leaves in the node's run folder. */
  readonly scratchFolder?: string;
  readonly log: (line: AnyText) => void;
  /** Called for a new container whose root user has neither a password nor an SSH key. */
  readonly onNoLogin?: () => void;
}
