import { expect, test } from 'vitest';
import { remainingEndurance } from './endurance.ts';

const unknown = undefined;

test.each<[string, string, number, number, number | undefined, number | undefined]>([
  ['WD Blue / Red / Green SSDs', 'Media_Wearout_Indicator', 1, 0x0110000a0110, unknown, unknown],
  ['WD Blue / Red / Green SSDs', 'Media_Wearout_Indicator', 1, 0x0110000a0110, 1, 99],
  ['Phison Driven SSDs', 'SSD_Life_Left', 100, 4, unknown, 4],
  ['Phison Driven SSDs', 'SSD_Life_Left', 3, 97, unknown, 97],
  ['Phison Driven SSDs', 'SSD_Life_Left', 100, 0, unknown, unknown],
  ['Phison Driven SSDs', 'SSD_Life_Left', 0, 0, 0, unknown],
  ['Kingston SSDNow UV400/500', 'SSD_Life_Left', 3, 97, unknown, 3],
  ['SandForce Driven SSDs', 'SSD_Life_Left', 100, 1, 255, 100],
  ['another SSD', 'SSD_Life_Left', 3, 97, unknown, unknown],
  ['another SSD', 'Wear_Leveling_Count', 100, 0, 130, 0],
  ['another SSD', 'Wear_Leveling_Count', 100, 0, unknown, unknown],
  ['Intel 520 Series SSDs', 'Media_Wearout_Indicator', 95, 0, 255, 95],
  ['Samsung based SSDs', 'Wear_Leveling_Count', 7, 2000, 0, 7],
  ['Crucial/Micron Client SSDs', 'Percent_Lifetime_Remain', 4, 96, unknown, 4],
])('rates %s with %s %i, raw %i and the indicator %s as %s', (family, name, value, raw, used, left) => {
  const attribute = { id: 231, name, value, worst: value, thresh: 0, when_failed: '', flags: { string: '' } };
  const table = used === undefined ? [] : [{ name: 'Percentage Used Endurance Indicator', value: used }];
  expect(
    remainingEndurance({
      model_family: family,
      ata_smart_attributes: { table: [{ ...attribute, raw: { string: String(raw) } }] },
      ata_device_statistics: { pages: [{ table }] },
    }),
  ).toBe(left);
});
