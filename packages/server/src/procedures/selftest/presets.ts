/** The hardware that the Web UI's wizard proposes for each OS type, with less memory. A test compares the two. */
import type { selftestPresets } from '@ryokan/api/methods/cluster/selftest.ts';

export type Preset = (typeof selftestPresets)[number];

export const wizardCpu = 'x86-64-v2-AES';

export interface VmSpec {
  readonly node: string;
  readonly storage: string;
  readonly preset: Preset;
  /** The `cpu` option, or undefined for a VM that has none. */
  readonly cpu: string | undefined;
  readonly cores: number;
  readonly hasIoThread: boolean;
  /** The VM has no network device if this is undefined. Otherwise, its link is down. */
  readonly bridge: string | undefined;
}

export const usesUefi = ({ preset }: VmSpec): boolean => preset === 'win11';

/** The monitor command that returns what the UEFI firmware has printed since the last call. */
export const firmwareLogCommand = 'ringbuf_read firmware 65536';

export function vmOptions(spec: VmSpec, imagePath: string) {
  const { storage, preset, cpu, cores, hasIoThread, bridge } = spec;
  const isWindows = preset.startsWith('win');
  const disk = `${storage}:0,import-from=${imagePath},discard=on`;
  const uefi = {
    bios: 'ovmf',
    efidisk0: `${storage}:1,efitype=4m,pre-enrolled-keys=1`,
    tpmstate0: `${storage}:1,version=v2.0`,
  } as const;
  const firmwareLog = ' -chardev ringbuf,id=firmware -device isa-serial,chardev=firmware';
  return {
    ostype: preset,
    machine: 'q35',
    scsihw: 'virtio-scsi-single' as const,
    cores,
    memory: usesUefi(spec) ? '256' : '128',
    ...(cpu === undefined ? {} : { cpu }),
    ...(isWindows
      ? { sata0: `${disk},ssd=1` }
      : { scsi0: `${disk}${hasIoThread ? ',iothread=1' : ''},ssd=1` }),
    ...(bridge === undefined
      ? {}
      : { net0: `${isWindows ? 'e1000e' : 'virtio'},bridge=${bridge},link_down=1` }),
    ...(usesUefi(spec) ? uefi : {}),
    boot: `order=${isWindows ? 'sata0' : 'scsi0'}`,
    // A VM that crashes or cannot boot then stops, so its failure is detected at once.
    reboot: usesUefi(spec),
    args: `-boot menu=off${usesUefi(spec) ? firmwareLog : ''}`,
  };
}
