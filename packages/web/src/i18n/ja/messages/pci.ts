/** Japanese messages about PCI passthrough. */
export const pci = {
  'pci.driverNotLoaded': 'カーネルモジュール {0} を読み込めませんでした: {1}',
  'pci.missing': 'このノードに PCI デバイス {0} はありません。',
  'pci.noIommu':
    'PCI デバイス {0} をパススルーできません。このノードの IOMMU が有効になっていません。ファームウェアで VT-d または AMD-Vi を有効にし、Intel の場合はカーネルパラメータ intel_iommu=on も指定してから、/sys/kernel/iommu_groups に項目があることを確認してください。',
  'pci.noMediatedType': 'PCI デバイス {0} は種類「{1}」の仲介デバイスに対応していません。',
  'pci.notBound':
    '{0} を PCI デバイス {1} にバインドできませんでした (現在のドライバ: {2})。dmesg を確認してください。',
  'pci.sharedGroup':
    'PCI デバイス {0} は同じ IOMMU グループ ({1}) にあり、ノードが使用しています。これらもパススルーするか、PCI デバイスを別のスロットに移してください。',
};
