/**
 * Determines how much write endurance an SSD has left. The name of an ATA attribute does not reveal whether it counts
 * up or down, or whether the normalized or the raw value has the percentage. The rules here follow from comparing the
 * attributes with the standard indicator in the reports of https://github.com/bsdhw/SMART.
 */
import type { AtaAttribute, SmartReport } from './smart-report.ts';

type Reader = (normalized: number, raw: number) => number | undefined;

/** Firmware that does not maintain the attribute leaves it at 100 and 0. */
const fromRaw: Reader = (normalized, raw) => (raw === 0 && normalized === 100 ? undefined : raw);
/** A normalized value of 100 is only a placeholder if the raw value looks like another percentage. */
const fromNormalized: Reader = (normalized, raw) =>
  normalized === 100 && raw > 1 && raw < 100 ? undefined : normalized;
/** For attributes whose raw value counts erase cycles. */
const ignoringRaw: Reader = (normalized) => normalized;
const ifBothAgree: Reader = (normalized, raw) => (normalized === raw ? raw : undefined);

/** The first rule that matches an attribute, and the family or model if it names any, decides. */
const rules: readonly { attribute: RegExp; models?: RegExp; read: Reader }[] = [
  { attribute: /^SSD_Life_Left/, models: /Phison|KINGSTON SA400/i, read: fromRaw },
  { attribute: /^SSD_Life_Left/, models: /SandForce|UV400|hynix/i, read: fromNormalized },
  { attribute: /^SSD_Life_Left/, read: ifBothAgree },
  { attribute: /^Remaining_Lifetime_Perc/, read: fromRaw },
  { attribute: /^Wear_Leveling_Count/, models: /Samsung|hynix/i, read: ignoringRaw },
  { attribute: /^Media_Wearout_Indicator/, models: /Intel|Solidigm/i, read: fromNormalized },
  // The normalized value of these counts down, also where the name says "used".
  {
    attribute: /^(?:Percent_Life|Perc_Rated_Life|PCT_Life|Lifetime_(?:Left|Remaining))/,
    read: fromNormalized,
  },
];

function vendorEndurance(attributes: readonly AtaAttribute[], model: string): number | undefined {
  for (const { attribute, models, read } of rules) {
    const found = attributes.find(({ name }) => attribute.test(name));
    if (!found || models?.test(model) === false) continue;
    const percent = read(found.value, Number(found.raw.string));
    return percent !== undefined && percent <= 100 ? percent : undefined;
  }
  return undefined;
}

const leftAfter = (used: unknown): number | undefined =>
  typeof used === 'number' ? Math.max(0, 100 - used) : undefined;

/** Returns a percentage, or undefined if the disk reports none or an ambiguous one. */
export function remainingEndurance(report: SmartReport): number | undefined {
  const attributes = report.ata_smart_attributes?.table;
  const used = report.ata_device_statistics?.pages
    ?.flatMap(({ table = [] }) => table)
    .find(({ name }) => name === 'Percentage Used Endurance Indicator')?.value;
  // For an ATA disk, `endurance_used` may be smartctl's own guess from the name of an attribute.
  if (!attributes && used === undefined)
    return leftAfter(
      report.nvme_smart_health_information_log?.percentage_used ??
        report.scsi_percentage_used_endurance_indicator ??
        report.endurance_used?.current_percent,
    );
  const vendor = vendorEndurance(attributes ?? [], `${report.model_family} ${report.model_name}`);
  // Some firmware never updates the standard indicator. SandForce controllers report 255 from the first day.
  if (used === undefined || used === 255) return vendor;
  if (used > 0) return leftAfter(used);
  // If both values are 0, they contradict each other, and either may be the one that is not maintained.
  return vendor === 0 ? undefined : (vendor ?? 100);
}
