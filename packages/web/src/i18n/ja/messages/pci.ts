/** Japanese messages about PCI passthrough. */
export const pci = {
  'pci.driverNotLoaded': 'カーネルモジュール {0} を読み込めませんでした: {1}',
  'pci.missing': 'このノードに PCI デバイス {0} はありません。',
  'pci.noIommu':
    'PCI デバイス {0} をパススルーできません。このノードの IOMMU が有効になっていません。ファームウェアで VT-d または AMD-Vi を有効にし、Intel の場合はカーネルパラメータ intel_iommu=on も指定してから、/sys/kernel/iommu_groups に項目があることを確認してください。',
  'pci.noMediatedType': 'PCI デバイス {0} は種類「{1}」の仲介デバイスに対応していません。',
  'pci.notBound':
    '{0} を PCI デバイス {1} にバインドできませんでした (現在のドライバ: {2})。dmesg を確認してください。',
  'pci.hasMediated': '仲介デバイス {0} を提供中',
  'pci.usedBy': '{0} を {1} が使用中',
  'pci.hasAddress': '{0} にアドレス {1} を設定済み',
  'pci.diskMounted': '{0} を {1} にマウント中',
  'pci.diskHeld': '{0} をスワップや ZFS プールなどで使用中',
  'pci.mediatedExhausted': '{0} には、タイプ「{1}」の仲介デバイスの空きがありません。',
  'pci.usedByNode':
    '{0} はノードが使用しています ({1})。先に使用を終了してください。オプションに force=1 を追加すると強制的に割り当てられますが、データが失われるおそれがあります。',
  'pci.sharedGroup':
    'PCI デバイス {0} は同じ IOMMU グループ ({1}) にあり、ノードが使用しています。これらもパススルーするか、PCI デバイスを別のスロットに移してください。',
};
