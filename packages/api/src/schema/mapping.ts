/**
 * Schemas of resource mappings, which give cluster-wide names to node devices and directories. A mapping has
 * one property string per node.
 */
import { PropertyString } from './property-string.ts';
import { Format, type Static, Type } from './types.ts';

const Optional = Type.Optional;
const ids = (description: string) => Type.String({ pattern: '[0-9A-Fa-f]{4}:[0-9A-Fa-f]{4}', description });
const pciAddress = '[a-f0-9]{4,}:[a-f0-9]{2}:[a-f0-9]{2}(?:\\.[a-f0-9])?';
const description = Optional(Type.String({ maxLength: 4096, description: 'Description of the mapping.' }));
const node = Format('pve-node', { description: 'Node of this entry.' });

export const pciMapFields = Type.Object({
  node,
  path: Type.String({
    pattern: `${pciAddress}(?:;${pciAddress})*`,
    description:
      'PCI addresses, separated by semicolons. Without a function number: all functions of the device.',
  }),
  id: ids('Expected vendor and device ID.'),
  'subsystem-id': Optional(ids('Expected subsystem vendor and device ID.')),
  iommugroup: Optional(Type.Integer({ description: 'Expected IOMMU group.' })),
  description,
});
export type PciMap = Static<typeof pciMapFields>;

export const usbMapFields = Type.Object({
  node,
  id: ids('Vendor and product ID.'),
  path: Optional(
    Type.String({
      pattern: '\\d+-\\d+(?:\\.\\d+)*',
      description: 'Bus and port. Default: the first device with this ID.',
    }),
  ),
  description,
});
export type UsbMap = Static<typeof usbMapFields>;

export const dirMapFields = Type.Object({
  node,
  path: Type.String({ pattern: '/[^,;\\x00-\\x1f]*', description: 'Absolute path of the directory.' }),
});
export type DirMap = Static<typeof dirMapFields>;

export const PciMapEntry = PropertyString(pciMapFields, { description: 'The device on one node.' });
export const UsbMapEntry = PropertyString(usbMapFields, { description: 'The device on one node.' });
export const DirMapEntry = PropertyString(dirMapFields, { description: 'The directory on one node.' });
