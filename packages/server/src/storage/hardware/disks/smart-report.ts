/** The parts of smartctl's JSON output that are read. */

export interface AtaAttribute {
  readonly id: number;
  readonly name: string;
  readonly value: number;
  readonly worst: number;
  readonly thresh: number;
  readonly when_failed: string;
  readonly flags: { readonly string: string };
  readonly raw: { readonly string: string };
}

export interface SmartReport {
  readonly smartctl?: { readonly messages?: readonly { readonly string: string }[] };
  /** Only for a disk in the drive database of smartmontools. */
  readonly model_family?: string;
  readonly model_name?: string;
  readonly ata_device_statistics?: {
    readonly pages?: readonly {
      readonly table?: readonly { readonly name: string; readonly value?: number }[];
    }[];
  };
  readonly endurance_used?: { readonly current_percent?: number };
  readonly smart_support?: { readonly available?: boolean };
  readonly scsi_grown_defect_list?: number;
  /** By operation: `read`, `write` and `verify`. */
  readonly scsi_error_counter_log?: Readonly<Record<string, { readonly total_uncorrected_errors?: number }>>;
  readonly smart_status?: { readonly passed?: boolean };
  readonly ata_smart_attributes?: { readonly table: readonly AtaAttribute[] };
  readonly nvme_smart_health_information_log?: Readonly<Record<string, number | readonly number[]>>;
  readonly scsi_percentage_used_endurance_indicator?: number;
}
