/** NIC models offered in the UI, fastest first. The API accepts more models for imported guests. */
export const nicModels = [
  { value: 'virtio', label: 'VirtIO' },
  { value: 'e1000e', label: 'Intel E1000E' },
  { value: 'e1000', label: 'Intel E1000' },
  { value: 'rtl8139', label: 'Realtek RTL8139' },
  { value: 'vmxnet3', label: 'VMware vmxnet3' },
] as const;
