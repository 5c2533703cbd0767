/** Japanese messages about resource mappings. */
export const mapping = {
  'mapping.exists': 'ID「{1}」のマッピングはすでに存在します。',
  'mapping.missing': 'マッピング「{0}」({1}) は存在しません。',
  'mapping.empty': 'デバイスかディレクトリを 1 つ以上指定してください。',
  'mapping.directoryTwice':
    'ノード「{0}」に複数のディレクトリが指定されています。ノードごとに指定できるのは 1 つだけです。',
  'mapping.noneForNode': 'ノード {0} のマッピングがありません',
  'mapping.noPciDevice': '{0} に PCI デバイスがありません。別のスロットに移動した可能性があります。',
  'mapping.pciDiffers': '{0} のデバイスの {1} は {2} ですが、マッピングでは {3} です',
  'mapping.deviceId': 'ID',
  'mapping.subsystemId': 'サブシステム ID',
  'mapping.iommuGroup': 'IOMMU グループ',
  'mapping.usbNotConnected': 'USB デバイス {0} は接続されていません',
  'mapping.usbPortEmpty': 'ポート {0} に USB デバイスがありません',
  'mapping.usbDiffers': 'ポート {0} の USB デバイスは {1} ですが、マッピングでは {2} です',
  'mapping.noDirectory': 'ディレクトリ「{0}」は存在しません',
  'mapping.notDirectory': '「{0}」はディレクトリではありません',
  'mapping.noEntry': 'ノード {0} の設定がありません',
  'mapping.noPciAt': '{0} に PCI デバイスがありません',
  'mapping.pciInUse': '{0} は VM {1} が使用しています',
  'mapping.named': 'マッピング「{0}」',
};
