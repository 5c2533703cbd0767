/** Types for the machine description that the import parser process returns. */

/** Warning types. The types of the public API come first, followed by Ryokan's additions. */
export const importWarnings = [
  'cdrom-image-ignored',
  'efi-state-lost',
  'guest-is-running',
  'nvme-unsupported',
  'ova-needs-extracting',
  'ovmf-with-lsi-unsupported',
  'serial-port-socket-only',
  'tpm-state-lost',
  'device-not-imported',
  'device-replaced',
  'disk-damaged',
  'disk-missing',
  'disk-unsupported',
  'manifest-missing',
  'more-machines',
  'no-disks',
  'os-unknown',
  'value-not-recognised',
] as const;
export type ImportWarningType = (typeof importWarnings)[number];

export interface ImportWarning {
  readonly type: ImportWarningType;
  /** Config key or name of the affected item. */
  readonly key?: string;
  readonly value?: string;
}

export interface RecognizedDisk {
  /** Name of the image file next to the descriptor. Undefined for an empty disk. */
  readonly file?: string;
  /** Virtual size in bytes, according to the descriptor. */
  readonly size?: number;
}

export interface RecognizedNet {
  readonly model: string;
  readonly macaddr?: string;
  /** Network that the device was connected to on the source platform. */
  readonly network?: string;
}

export interface RecognizedMachine {
  /** Config keys and values that can be passed to a create request. */
  readonly config: Readonly<Record<string, string | number>>;
  /** Disks by config key. `1` marks a state volume that must be newly created (efidisk0, tpmstate0). */
  readonly disks: Readonly<Record<string, RecognizedDisk | 1>>;
  readonly nets: Readonly<Record<string, RecognizedNet>>;
  /** True if Secure Boot is enabled. The EFI variables are then initialized with the standard keys. */
  readonly secureBoot: boolean;
  readonly warnings: readonly ImportWarning[];
}
